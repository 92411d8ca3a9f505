//! Authentication, TLS, and endpoints that are not Elasticsearch.

use hermod_sdk::{ErrorKind, Message, RecordOutcome};
use hermod_testkit::{MockHttpAction, MockHttpServer, OpenSearchTestServer, free_port};
use serde_json::{Value, json};

use super::{batch, factory, open, stored_documents, unique_name, write};
use crate::http::tls::TlsProxy;

async fn probe_error(url: &str, config: Value) -> (ErrorKind, String) {
    let result = factory(url, "i", config).probe().await;
    let error = result.expect_err("config should fail");
    (error.kind(), error.report())
}

#[tokio::test]
async fn wrong_password_is_reported_without_being_shown() {
    // The security plugin is not available as a package, so this mock imitates its responses.
    let server = MockHttpServer::start_with(|request| match request.header("authorization") {
        // `ann:secret` in Base64.
        Some("Basic YW5uOnNlY3JldA==") => MockHttpAction::status(400),
        _ => MockHttpAction::status(401).with_body(format!("{:?}", request.headers)),
    });
    let user = |password: &str| json!({"username": "ann", "password": password});
    factory(&server.url(""), "i", user("secret"))
        .probe()
        .await
        .unwrap();
    for credentials in [user("guessed"), json!({"api_key": "guessed"}), json!({})] {
        let (kind, report) = probe_error(&server.url(""), credentials).await;
        assert_eq!(kind, ErrorKind::ACTION_REQUIRED);
        assert!(report.contains("authentication with"), "{report}");
        assert!(!report.contains("guessed"), "{report}");
    }
}

#[tokio::test]
async fn distinguishes_wrong_service_from_unreachable_server() {
    let web_server =
        MockHttpServer::start_with(|_| MockHttpAction::status(404).with_body("<html>"));
    let (kind, report) = probe_error(&web_server.url("/shop"), json!({})).await;
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED);
    assert!(
        report.contains("points to Elasticsearch or OpenSearch"),
        "{report}"
    );
    assert_eq!(web_server.seen()[0].target, "/shop/_bulk");
    let (kind, report) = probe_error(&format!("http://127.0.0.1:{}", free_port()), json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(report.contains("cannot connect to"), "{report}");
    // A server that answers every request with an HTML page must not count as accepting messages.
    let web_server =
        MockHttpServer::start_with(|_| MockHttpAction::status(200).with_body("<html>"));
    let mut sink = open(&*factory(&web_server.url(""), "i", json!({}))).await;
    let error = sink
        .write(&batch([Message::new("a", "{}")]))
        .await
        .unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn verifies_certificate_and_reports_plaintext_to_tls_port() {
    let server = MockHttpServer::start();
    let tls_proxy = TlsProxy::in_front_of(&server).await;
    let https_url = format!("https://{}", tls_proxy.address);
    factory(
        &https_url,
        "i",
        json!({"tls": {"ca_file": tls_proxy.ca_file}}),
    )
    .probe()
    .await
    .unwrap();
    let (kind, report) = probe_error(&https_url, json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(report.contains("UnknownIssuer"), "{report}");
    let (_, report) = probe_error(&format!("http://{}", tls_proxy.address), json!({})).await;
    assert!(report.contains("use `https`"), "{report}");
}

#[tokio::test]
async fn fails_over_to_next_node() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let urls = format!("http://127.0.0.1:{}, {}", free_port(), server.url());
    let mut sink = open(&*factory(&urls, &index, json!({}))).await;
    let single = batch([Message::new("a", "{}")]);
    assert_eq!(write(&mut *sink, &single).await, [RecordOutcome::Written]);
    assert_eq!(stored_documents(server, &index).len(), 1);
}

#[test]
fn rejects_invalid_config() {
    let entry = hermod_connectors::sink("elasticsearch").unwrap();
    let url = "https://a:9200";
    for (config, pointer) in [
        (json!({"url": "a:9200", "index": "x"}), "/url"),
        (
            json!({"url": "https://ann:secret@a:9200", "index": "x"}),
            "/url",
        ),
        (json!({"url": url, "index": "Orders"}), "/index"),
        (json!({"url": url, "index": "x-{column}"}), "/index"),
        (json!({"url": url, "index": "x", "id": "one"}), "/id"),
        (
            json!({"url": url, "index": "x", "id": "{key}-{yyyy}"}),
            "/id",
        ),
        (
            json!({"url": url, "index": "x", "id": "{key}", "operation": "create"}),
            "/id",
        ),
        (
            json!({"url": url, "index": "x", "username": "a", "api_key": "b"}),
            "/api_key",
        ),
        (
            json!({"url": url, "index": "x", "password": "b"}),
            "/password",
        ),
        (json!({"url": url, "index": "x", "indx": "b"}), "/indx"),
    ] {
        let problems = entry.configure(&config).err().expect("config should fail");
        let pointers: Vec<_> = problems.iter().map(|problem| &problem.pointer).collect();
        assert_eq!(pointers, [pointer], "{problems}");
        assert!(!problems.to_string().contains("secret"));
    }
}

#[tokio::test]
async fn compressed_and_signed_requests_are_indexed() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let identity =
        json!({"type": "aws", "access_key": "a", "secret_key": "b", "region": "eu-west-1"});
    let config = json!({"compression": "gzip", "identity": identity});
    let mut sink = open(&*factory(&server.url(), &index, config.clone())).await;
    let outcomes = write(&mut *sink, &batch([Message::new("1", r#"{"n":1}"#)])).await;
    assert_eq!(outcomes, [RecordOutcome::Written]);
    assert_eq!(
        stored_documents(server, &index),
        [("1".to_owned(), r#"{"n":1}"#.to_owned())]
    );

    let observer = MockHttpServer::start_with(|_| MockHttpAction::status(403));
    probe_error(&observer.url(""), config).await;
    let requests = observer.seen();
    let signature = requests[0].header("authorization").unwrap();
    assert!(
        signature.contains("/eu-west-1/es/aws4_request"),
        "{signature}"
    );
}
