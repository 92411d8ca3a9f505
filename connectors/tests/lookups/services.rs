//! Lookups in HTTP services.

use hermod_testkit::{MockHttpAction, MockHttpServer};

use super::*;

fn json_response(body: &Value) -> MockHttpAction {
    MockHttpAction::status(200).with_body(body.to_string())
}

#[tokio::test]
async fn key_cannot_escape_its_url_segment() {
    let server = MockHttpServer::start_with(|received| {
        json_response(&json!({"data": {"at": received.target}}))
    });
    let config = json!({"url": server.url("/v1/customers?limit=1"), "data_path": "data"});
    let request = LookupQuery::by(["id"]).with_path("{1}/address?lang=de&of={1}");
    let by_path = lookup("http", &config, &request);
    let keys = [
        json!(7),
        json!("a/b?c=d&e#%2f {1}é"),
        json!(".."),
        json!(""),
        json!("../x"),
    ];
    let results = find_rendered(&by_path, &keys).await;
    assert_eq!(
        results[0],
        r#"{"at":"/v1/customers/7/address?limit=1&lang=de&of=7"}"#
    );
    let encoded = "a%2Fb%3Fc%3Dd%26e%23%252f%20%7B1%7D%C3%A9";
    let expected =
        format!(r#"{{"at":"/v1/customers/{encoded}/address?limit=1&lang=de&of={encoded}"}}"#);
    assert_eq!(results[1], expected);
    assert!(results[2].starts_with('!'), "{results:?}");
    assert_eq!(results[3], "-", "an empty key would fetch the whole list");
    assert!(
        results[4].contains("/v1/customers/..%2Fx/address"),
        "{results:?}"
    );

    let by_name = lookup("http", &config, &LookupQuery::by(["id", "country"]));
    let results = by_name
        .find(&[vec![json!("a&b=c"), json!("DE")]])
        .await
        .unwrap();
    let expected = json!({"at": "/v1/customers?limit=1&id=a%26b%3Dc&country=DE"});
    assert_eq!(results, [LookupResult::Found(expected)]);
}

#[tokio::test]
async fn distinguishes_zero_one_and_multiple_matches() {
    let server =
        MockHttpServer::start_with(
            |received| match received.target.rsplit('/').next().unwrap() {
                "gone" => MockHttpAction::status(404).with_body("{}"),
                "silent" => MockHttpAction::status(204),
                "none" => json_response(&json!([])),
                "null" => json_response(&json!(null)),
                "one" => json_response(&json!([{"n": 1}])),
                "two" => json_response(&json!([{"n": 1}, {"n": 2}])),
                "odd" => MockHttpAction::status(400).with_body("odd"),
                _ => {
                    MockHttpAction::status(302).with_header("location", "http://elsewhere.example/")
                }
            },
        );
    let config = json!({"url": server.url("/c")});
    let lookup = lookup("http", &config, &LookupQuery::by(["id"]).with_path("/{1}"));
    let odd = [vec![json!("odd")]];
    // Before the first success, a 400 may mean that the service rejects every request.
    let error = lookup.find(&odd).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(!error.report().contains("odd`"), "{}", error.report());
    let keys = ["gone", "silent", "none", "null", "one", "two"].map(Value::from);
    let results = find_rendered(&lookup, &keys).await;
    assert_eq!(results[..5], ["-", "-", "-", "-", r#"{"n":1}"#]);
    assert!(
        results[5].contains("2 records for the key, expected one"),
        "{results:?}"
    );
    assert!(find_rendered(&lookup, &[json!("odd")]).await[0].starts_with('!'));
    let moved = lookup.find(&[vec![json!("moved")]]).await.unwrap_err();
    assert_eq!(
        moved.kind(),
        ErrorKind::ACTION_REQUIRED,
        "a redirect is not followed"
    );
}

#[tokio::test]
async fn outage_error_has_retry_after_and_omits_key() {
    let server =
        MockHttpServer::start_with(|_| MockHttpAction::status(503).with_header("retry-after", "7"));
    let config = json!({"url": server.url("/c")});
    let request = LookupQuery::by(["id"]).with_path("/{1}");
    let error = lookup("http", &config, &request)
        .find(&[vec![json!("4711")]])
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert_eq!(error.retry_after(), Some(std::time::Duration::from_secs(7)));
    assert!(!error.report().contains("4711"), "{}", error.report());
    let request = LookupQuery::by(["a", "b"]).with_path("/{1}");
    let problems = validation_errors("http", &config, &request);
    assert_eq!(
        problems,
        ["/path: is missing the placeholder `{2}` for one of the keys"]
    );
}
