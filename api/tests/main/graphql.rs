use std::time::Duration;

use hermod_engine::SubmitError;
use hermod_sdk::{PushProtocol, PushRejection, PushRejectionKind};
use serde_json::json;

use crate::{
    node::{MockIntake, RunningServer, mock_node, run},
    raw_http::{RawHttpClient, RawHttpResponse, request},
};

const PATH: &str = "/api/graphql/orders";
const BODY: &str = r#"{"query": "mutation { order }"}"#;

async fn start_server(intake: &MockIntake) -> RunningServer {
    run(mock_node([]).with(PushProtocol::Graphql, "orders", intake)).await
}

/// Returns the error code of a GraphQL error response.
fn error_code(response: &RawHttpResponse) -> String {
    assert_eq!(response.header("content-type"), Some("application/json"));
    let json = response.json();
    let errors = json["errors"].as_array().unwrap();
    assert_eq!((errors.len(), json.get("data")), (1, None));
    assert!(errors[0]["message"].is_string());
    errors[0]["extensions"]["code"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn i1_graphql_responds_only_after_submit_completes() {
    let intake = MockIntake::gated();
    let server = start_server(&intake).await;
    let mut client = RawHttpClient::connect(server.address).await;
    let head = format!("POST {PATH} HTTP/1.1\r\nhost: x\r\nidempotency-key: k\r\n");
    let length = BODY.len();
    client
        .send(format!("{head}content-length: {length}\r\n\r\n{BODY}"))
        .await;
    intake.entered.notified().await;
    assert!(intake.payloads().is_empty());
    assert!(!client.has_response());
    intake.gate.add_permits(1);
    let response = client.read_response().await;
    assert_eq!(response.status, 200);
    assert_eq!(
        response.json(),
        json!({"data": {"accepted": true, "id": "k"}})
    );
    assert_eq!(response.header("content-type"), Some("application/json"));
    assert_eq!(intake.payloads(), [BODY]);
}

#[tokio::test]
async fn paths_are_scoped_to_their_protocol() {
    let (webhook, graphql) = (MockIntake::new(), MockIntake::new());
    let node = mock_node([("orders", webhook.clone())]);
    let server = run(node.with(PushProtocol::Graphql, "orders", &graphql)).await;
    assert_eq!(request(server.address, "POST", PATH, "g").await.status, 200);
    let path = "/api/webhooks/orders";
    assert_eq!(request(server.address, "POST", path, "w").await.status, 200);
    assert_eq!(
        (graphql.payloads(), webhook.payloads()),
        (vec!["g".into()], vec!["w".into()])
    );
}

#[tokio::test]
async fn failures_are_graphql_errors_with_webhook_status_codes() {
    let retry_after = Duration::from_secs(3);
    let reason = "postgres://user:hunter2@db".to_owned();
    let rejecting = |kind| MockIntake::rejecting(PushRejection::new(kind, "`query` is missing"));
    let failing = MockIntake::failing;
    let too_large = SubmitError::TooLarge {
        reason: "too large".to_owned(),
    };
    for (intake, status, expected_code, retry_header) in [
        (
            rejecting(PushRejectionKind::Malformed),
            400,
            "HMD-0105",
            None,
        ),
        (
            rejecting(PushRejectionKind::Unauthenticated),
            401,
            "HMD-0104",
            None,
        ),
        (
            rejecting(PushRejectionKind::TooLarge),
            413,
            "HMD-0102",
            None,
        ),
        (
            rejecting(PushRejectionKind::UnsupportedType),
            415,
            "HMD-0106",
            None,
        ),
        (
            rejecting(PushRejectionKind::Unavailable),
            503,
            "HMD-0111",
            None,
        ),
        (MockIntake::limited(3), 413, "HMD-0102", None),
        (
            failing(SubmitError::Full { retry_after }),
            503,
            "HMD-0107",
            Some("3"),
        ),
        (failing(SubmitError::Draining), 503, "HMD-0108", Some("5")),
        (
            failing(SubmitError::NotRunning { reason }),
            503,
            "HMD-0109",
            Some("5"),
        ),
        (failing(too_large), 413, "HMD-0102", None),
        (failing(SubmitError::Unknown), 504, "HMD-0110", None),
    ] {
        let server = start_server(&intake).await;
        let response = request(server.address, "POST", PATH, BODY).await;
        assert_eq!(
            (response.status, &*error_code(&response)),
            (status, expected_code)
        );
        assert_eq!(
            response.header("retry-after"),
            retry_header,
            "{expected_code}"
        );
        // I10: failure reasons go only to the node's log, never to the client.
        assert!(!String::from_utf8_lossy(&response.body).contains("hunter2"));
        assert!(intake.payloads().is_empty());
    }
}

#[tokio::test]
async fn unknown_paths_and_wrong_methods_return_graphql_errors() {
    let server = start_server(&MockIntake::new()).await;
    for path in ["/api/graphql/other", "/api/graphql/", "/api/graphql/%ff"] {
        let response = request(server.address, "POST", path, BODY).await;
        assert_eq!(
            (response.status, &*error_code(&response)),
            (404, "HMD-0100"),
            "{path}"
        );
    }
    let response = request(server.address, "GET", PATH, "").await;
    assert_eq!(
        (response.status, &*error_code(&response)),
        (405, "HMD-0101")
    );
    assert_eq!(response.header("allow"), Some("POST"));
}
