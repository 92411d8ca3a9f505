use std::time::Duration;

use hermod_engine::SubmitError;
use hermod_sdk::{PushRejection, PushRejectionKind};

use crate::{
    node::{MockIntake, mock_node, run},
    raw_http::{RawHttpClient, request},
};

const PATH: &str = "/api/webhooks/orders";

#[tokio::test]
async fn i1_responds_only_after_submit_completes() {
    let intake = MockIntake::gated();
    let server = run(mock_node([("orders", intake.clone())])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    let head = format!("POST {PATH} HTTP/1.1\r\nhost: x\r\nidempotency-key: k\r\n");
    client
        .send(format!("{head}content-length: 12\r\n\r\n{{\"total\": 1}}"))
        .await;
    intake.entered.notified().await;
    assert!(intake.payloads().is_empty());
    assert!(!client.has_response());
    intake.gate.add_permits(1);
    let response = client.read_response().await;
    assert_eq!(response.status, 200);
    assert_eq!(response.json(), serde_json::json!({"id": "k"}));
    assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
    assert_eq!(intake.payloads(), ["{\"total\": 1}"]);
}

#[tokio::test]
async fn accepts_non_json_bodies_over_one_connection() {
    let intake = MockIntake::new();
    let server = run(mock_node([("orders", intake.clone())])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    for body in ["{malformed", "", "text"] {
        assert_eq!(client.request("POST", PATH, body).await.status, 200);
    }
    assert_eq!(intake.payloads(), ["{malformed", "", "text"]);
}

#[tokio::test]
async fn reassembles_chunked_body() {
    let intake = MockIntake::new();
    let server = run(mock_node([("orders", intake.clone())])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    let head = format!("POST {PATH}?a=1 HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n");
    client.send(head).await;
    for chunk in [
        "3\r\none\r\n",
        "3\r\ntwo\r\n",
        "5\r\nthree\r\n",
        "0\r\n\r\n",
    ] {
        client.send(chunk).await;
        tokio::task::yield_now().await;
    }
    assert_eq!(client.read_response().await.status, 200);
    let submitted = intake.submitted.lock().unwrap();
    assert_eq!(submitted[0].payload.bytes(), "onetwothree");
    assert_eq!(submitted[0].metadata.get("query").unwrap(), "a=1");
}

#[tokio::test]
async fn paths_are_decoded_and_unknown_paths_return_404() {
    let server = run(mock_node([("a b/c", MockIntake::new())])).await;
    for path in [
        "/api/webhooks/a%20b/c",
        "/api/webhooks/a%20b/c/",
        "//api/webhooks//a%20b%2F%2Fc?x=//",
    ] {
        let known = request(server.address, "POST", path, "x").await;
        assert_eq!(known.status, 200, "{path}");
    }
    for path in ["/api/webhooks/other", "/api/webhooks/", "/api/webhooks/%ff"] {
        let unknown = request(server.address, "POST", path, "x").await;
        assert_eq!(
            (unknown.status, unknown.code().as_str()),
            (404, "HMD-0100"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn wrong_method_returns_405_with_allow_header() {
    let server = run(mock_node([("orders", MockIntake::new())])).await;
    for method in ["GET", "PUT", "DELETE"] {
        let response = request(server.address, method, PATH, "").await;
        assert_eq!(
            (response.status, response.code().as_str()),
            (405, "HMD-0101")
        );
        assert_eq!(response.header("allow"), Some("POST"));
    }
}

#[tokio::test]
async fn request_during_workflow_update_reaches_restarted_workflow() {
    let restarted = MockIntake::new();
    let mut node = mock_node([("orders", MockIntake::failing(SubmitError::Draining))]);
    node.restarted = Some(restarted.clone());
    let server = run(node).await;
    let response = request(server.address, "POST", PATH, "1").await;
    assert_eq!(response.status, 200);
    assert_eq!(restarted.payloads(), ["1"]);
}

#[tokio::test]
async fn responds_to_head_and_options_probes() {
    let intake = MockIntake::new();
    let server = run(mock_node([("orders", intake.clone())])).await;
    for (method, status) in [("HEAD", 200), ("OPTIONS", 204)] {
        let response = request(server.address, method, PATH, "").await;
        assert_eq!(response.status, status, "{method}");
        assert_eq!(response.header("allow"), Some("POST, HEAD, OPTIONS"));
    }
    let unknown = request(server.address, "OPTIONS", "/api/webhooks/other", "").await;
    assert_eq!(unknown.status, 404);
    assert!(intake.payloads().is_empty());
}

#[tokio::test]
async fn rejections_map_to_http_statuses() {
    let cases = [
        (PushRejectionKind::Malformed, 400, "HMD-0105"),
        (PushRejectionKind::Unauthenticated, 401, "HMD-0104"),
        (PushRejectionKind::TooLarge, 413, "HMD-0102"),
        (PushRejectionKind::UnsupportedType, 415, "HMD-0106"),
        (PushRejectionKind::Unavailable, 503, "HMD-0111"),
    ];
    for (kind, status, code) in cases {
        let mut rejection = PushRejection::new(kind, "because");
        rejection.retry_after = Some(Duration::from_millis(1500));
        let server = run(mock_node([("orders", MockIntake::rejecting(rejection))])).await;
        let response = request(server.address, "POST", PATH, "the payload").await;
        assert_eq!((response.status, response.code().as_str()), (status, code));
        assert_eq!(response.json()["detail"], "because");
        assert_eq!(response.header("retry-after"), Some("2"));
        assert!(!String::from_utf8_lossy(&response.body).contains("payload"));
    }
}

#[tokio::test]
async fn submit_errors_map_to_http_statuses() {
    let retry_after = Duration::from_secs(3);
    let reason = "postgres://user:hunter2@db".to_owned();
    let cases = [
        (
            SubmitError::Full { retry_after },
            503,
            "HMD-0107",
            Some("3"),
        ),
        (SubmitError::Draining, 503, "HMD-0108", Some("5")),
        (
            SubmitError::NotRunning { reason },
            503,
            "HMD-0109",
            Some("5"),
        ),
        (
            SubmitError::TooLarge {
                reason: "too large".to_owned(),
            },
            413,
            "HMD-0102",
            None,
        ),
        (SubmitError::Unknown, 504, "HMD-0110", None),
    ];
    for (error, status, code, retry_header) in cases {
        let server = run(mock_node([("orders", MockIntake::failing(error))])).await;
        let response = request(server.address, "POST", PATH, "x").await;
        assert_eq!((response.status, response.code().as_str()), (status, code));
        assert_eq!(response.header("retry-after"), retry_header, "{code}");
        // I10: failure reasons go only to the node's log, never to the client.
        assert!(!String::from_utf8_lossy(&response.body).contains("hunter2"));
    }
}
