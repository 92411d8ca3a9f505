//! Forwarding of requests whose source runs on another node.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_api::{ForwardOutcome, ForwardedRequest, ForwardedResponse, handle_forwarded};
use hermod_engine::SubmitError;
use hermod_proto::source::grpc::v1::PublishRequest;
use hermod_sdk::{PushProtocol, PushRejection, PushRejectionKind};
use prost::Message as _;
use serde_json::{Value, json};
use tonic::{Code, Status};

use crate::{
    grpc::client::{connect, publish, publish_with_timeout, request_to, spawn},
    node::{MockIntake, MockNode, MockRouting, RunningServer, gateway, mock_node, run},
    raw_http::{RawHttpClient, request},
};

const WEBHOOK: &str = "/api/webhooks/orders";
const GRAPHQL: &str = "/api/graphql/orders";

/// Returns a node that has a source for each protocol.
fn owner(source: &MockIntake) -> Arc<MockNode> {
    let node = mock_node([("orders", source.clone())])
        .with(PushProtocol::Graphql, "orders", source)
        .with(PushProtocol::Grpc, "orders", source);
    Arc::new(node)
}

/// Returns a node without sources, whose peer has all of them.
fn forwarding_node(source: &MockIntake) -> Arc<MockNode> {
    Arc::new(gateway(MockRouting::Peer(owner(source))))
}

async fn call(server: &RunningServer) -> Result<String, Status> {
    let (client, _connection) = connect(server.grpc.unwrap()).await;
    publish(&client, request_to("orders"))
        .await
        .map(|response| response.id)
}

#[tokio::test]
async fn i1_forwarded_request_succeeds_only_after_owner_submits() {
    let source = MockIntake::gated();
    let server = run(forwarding_node(&source)).await;
    for path in [WEBHOOK, GRAPHQL] {
        let mut client = RawHttpClient::connect(server.address).await;
        let head = format!("POST {path} HTTP/1.1\r\nhost: x\r\nidempotency-key: k\r\n");
        client
            .send(format!("{head}content-length: 2\r\n\r\nhi"))
            .await;
        source.entered.notified().await;
        assert!(!client.has_response());
        source.gate.add_permits(1);
        let response = client.read_response().await;
        let expected = match path {
            WEBHOOK => json!({"id": "k"}),
            _ => json!({"data": {"accepted": true, "id": "k"}}),
        };
        assert_eq!((response.status, response.json()), (200, expected));
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
    }
    let (grpc_client, _connection) = connect(server.grpc.unwrap()).await;
    let call = spawn(async move { publish(&grpc_client, request_to("orders")).await });
    source.entered.notified().await;
    assert!(!call.is_finished());
    source.gate.add_permits(1);
    let response = call.await.unwrap().unwrap();
    assert_eq!((&*response.id, &*response.status), ("k", "accepted"));
    assert_eq!(source.payloads().len(), 3);
}

#[tokio::test]
async fn owner_receives_request_unchanged() {
    let source = MockIntake::new();
    let gateway = forwarding_node(&source);
    let server = run(gateway.clone()).await;
    let mut client = RawHttpClient::connect(server.address).await;
    let head = format!(
        "POST {WEBHOOK}?shop=7 HTTP/1.1\r\nhost: x\r\nX-Hub-Signature-256: sha256=00\r\n\
         authorization: Bearer t\r\nconnection: x-hop\r\nx-hop: 1\r\ntransfer-encoding: chunked\r\n\r\n"
    );
    client.send(head).await;
    client.send("3\r\n\u{0}\n{\r\n2\r\n}}\r\n0\r\n\r\n").await;
    assert_eq!(client.read_response().await.status, 200);
    let stored = source.submitted.lock().unwrap();
    assert_eq!(stored[0].payload.bytes(), "\u{0}\n{}}");
    let metadata = |name: &str| stored[0].metadata.get(name).map(ToString::to_string);
    assert_eq!(metadata("path").unwrap(), "orders");
    assert_eq!(metadata("query").unwrap(), "shop=7");
    assert_eq!(metadata("x-hub-signature-256").unwrap(), "sha256=00");
    assert_eq!(metadata("authorization").unwrap(), "Bearer t");
    for hop in ["connection", "x-hop", "transfer-encoding"] {
        assert_eq!(metadata(hop), None, "{hop}");
    }
    let forwarded = gateway.forwarded.lock().unwrap();
    assert_eq!(forwarded[0].deadline_ms, 30_000);
}

#[tokio::test]
async fn grpc_message_is_forwarded_with_metadata_and_deadline() {
    let source = MockIntake::new();
    let gateway = forwarding_node(&source);
    let server = run(gateway.clone()).await;
    let (client, _connection) = connect(server.grpc.unwrap()).await;
    let deadline = Some(Duration::from_secs(7));
    publish_with_timeout(&client, request_to("/orders"), deadline)
        .await
        .unwrap();
    let stored = source.submitted.lock().unwrap();
    let sent = PublishRequest::decode(stored[0].payload.bytes()).unwrap();
    assert_eq!(sent, request_to("/orders"));
    assert_eq!(stored[0].metadata.get("x-api-key").unwrap(), "hunter2");
    let forwarded = gateway.forwarded.lock().unwrap();
    assert_eq!(
        (&*forwarded[0].path, forwarded[0].deadline_ms),
        ("orders", 7_000)
    );
}

#[tokio::test]
async fn owner_rejection_is_returned_like_a_local_one() {
    let retry_after = Duration::from_secs(3);
    let malformed = PushRejection::new(PushRejectionKind::Malformed, "because");
    let unsigned = PushRejection::new(PushRejectionKind::Unauthenticated, "because");
    for (source, status, code, retry_header, grpc_code) in [
        (
            MockIntake::rejecting(malformed),
            400,
            "HMD-0105",
            None,
            Code::InvalidArgument,
        ),
        (
            MockIntake::rejecting(unsigned),
            401,
            "HMD-0104",
            None,
            Code::Unauthenticated,
        ),
        (
            MockIntake::limited(1),
            413,
            "HMD-0102",
            None,
            Code::OutOfRange,
        ),
        (
            MockIntake::failing(SubmitError::Full { retry_after }),
            503,
            "HMD-0107",
            Some("3"),
            Code::ResourceExhausted,
        ),
        (
            MockIntake::failing(SubmitError::Unknown),
            504,
            "HMD-0110",
            None,
            Code::Unknown,
        ),
    ] {
        let server = run(forwarding_node(&source)).await;
        let response = request(server.address, "POST", WEBHOOK, "hi").await;
        assert_eq!((response.status, &*response.code()), (status, code));
        assert_eq!(response.header("retry-after"), retry_header);
        let response = request(server.address, "POST", GRAPHQL, "hi").await;
        assert_eq!(response.status, status);
        assert_eq!(response.json()["errors"][0]["extensions"]["code"], code);
        assert_eq!(response.header("retry-after"), retry_header);
        let error = call(&server).await.unwrap_err();
        assert_eq!(error.code(), grpc_code, "{error}");
        assert_eq!(error.metadata().get("hermod-code").unwrap(), code);
        assert!(source.payloads().is_empty());
    }
}

#[tokio::test]
async fn push_to_stopped_workflow_returns_retry_after() {
    let server = run(gateway(MockRouting::Stopped)).await;
    for path in [WEBHOOK, GRAPHQL] {
        let response = request(server.address, "POST", path, "hi").await;
        assert_eq!(
            (response.status, response.header("retry-after")),
            (503, Some("30"))
        );
    }
    let error = call(&server).await.unwrap_err();
    assert_eq!(error.code(), Code::Unavailable, "{error}");
    assert_eq!(error.metadata().get("hermod-code").unwrap(), "HMD-0109");
    assert_eq!(
        error.metadata().get("grpc-retry-pushback-ms").unwrap(),
        "30000"
    );
}

#[tokio::test]
async fn each_forwarding_failure_maps_to_its_status() {
    let retry_after = Duration::from_secs(2);
    for (outcome, status, code, retry_header, grpc_code) in [
        (
            ForwardOutcome::Nobody,
            404,
            "HMD-0100",
            None,
            Code::NotFound,
        ),
        (
            ForwardOutcome::OwnerUnknown { retry_after },
            503,
            "HMD-0111",
            Some("2"),
            Code::Unavailable,
        ),
        (
            ForwardOutcome::OwnerUnreachable,
            503,
            "HMD-0134",
            Some("1"),
            Code::Unavailable,
        ),
        (
            ForwardOutcome::OutcomeUnknown,
            504,
            "HMD-0110",
            None,
            Code::Unknown,
        ),
    ] {
        let server = run(gateway(MockRouting::Always(outcome))).await;
        let response = request(server.address, "POST", WEBHOOK, "hi").await;
        assert_eq!((response.status, &*response.code()), (status, code));
        assert_eq!(response.header("retry-after"), retry_header, "{code}");
        let response = request(server.address, "POST", GRAPHQL, "hi").await;
        assert_eq!(response.status, status);
        assert_eq!(response.json()["errors"][0]["extensions"]["code"], code);
        let error = call(&server).await.unwrap_err();
        assert_eq!(
            (error.code(), retry_header.is_some()),
            (
                grpc_code,
                error.metadata().contains_key("grpc-retry-pushback-ms"),
            )
        );
    }
}

#[tokio::test]
async fn node_without_routing_information_returns_retryable_error() {
    let server = run(gateway(MockRouting::Unknown)).await;
    let response = request(server.address, "POST", WEBHOOK, "hi").await;
    assert_eq!((response.status, &*response.code()), (503, "HMD-0111"));
    assert_eq!(response.header("retry-after"), Some("1"));
    let response = request(server.address, "POST", GRAPHQL, "hi").await;
    assert_eq!(response.status, 503);
    assert_eq!(call(&server).await.unwrap_err().code(), Code::Unavailable);
}

#[tokio::test]
async fn i1_malformed_owner_response_is_not_success() {
    for (status, body) in [(200, ""), (204, "{}"), (503, "no json"), (7, "{}")] {
        let response = ForwardedResponse {
            status,
            headers: Vec::new(),
            body: Bytes::from_static(body.as_bytes()),
        };
        let server = run(gateway(MockRouting::Always(ForwardOutcome::Answer(
            response,
        ))))
        .await;
        let error = call(&server).await.unwrap_err();
        assert_eq!(error.code(), Code::Unknown, "{status}");
        if !matches!(status, 200 | 503) {
            let response = request(server.address, "POST", WEBHOOK, "hi").await;
            assert_eq!((response.status, &*response.code()), (504, "HMD-0110"));
        }
    }
}

#[tokio::test]
async fn former_owner_rejects_request_instead_of_forwarding_again() {
    let former = Arc::new(gateway(MockRouting::Hang));
    let server = run(gateway(MockRouting::Peer(former.clone()))).await;
    let response = request(server.address, "POST", WEBHOOK, "hi").await;
    assert_eq!((response.status, &*response.code()), (503, "HMD-0111"));
    assert_eq!(response.header("retry-after"), Some("1"));
    let error = call(&server).await.unwrap_err();
    assert_eq!(error.code(), Code::Unavailable);
    assert!(former.forwarded.lock().unwrap().is_empty());
}

#[tokio::test]
async fn i9_request_too_large_for_any_source_is_not_forwarded() {
    let gateway = Arc::new(gateway(MockRouting::Hang));
    let server = run(gateway.clone()).await;
    let mut client = RawHttpClient::connect(server.address).await;
    let length = (16 << 20) + 1;
    client
        .send(format!(
            "POST {WEBHOOK} HTTP/1.1\r\nhost: x\r\ncontent-length: {length}\r\n\r\n"
        ))
        .await;
    let response = client.read_response().await;
    assert_eq!((response.status, &*response.code()), (413, "HMD-0102"));
    let response = request(server.address, "PUT", WEBHOOK, "").await;
    assert_eq!((response.status, &*response.code()), (405, "HMD-0101"));
    assert!(gateway.forwarded.lock().unwrap().is_empty());
}

#[tokio::test]
async fn chunked_bodies_reserve_only_the_memory_they_use() {
    let source = MockIntake::gated();
    let server = run(forwarding_node(&source)).await;
    let mut clients = Vec::new();
    // More requests than would fit if each reserved the maximum body size.
    for _ in 0..20 {
        let mut client = RawHttpClient::connect(server.address).await;
        let head = format!("POST {WEBHOOK} HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked");
        client
            .send(format!("{head}\r\n\r\n2\r\nhi\r\n0\r\n\r\n"))
            .await;
        source.entered.notified().await;
        clients.push(client);
    }
    source.gate.add_permits(clients.len());
    for mut client in clients {
        assert_eq!(client.read_response().await.status, 200);
    }
}

#[tokio::test]
async fn owner_times_out_at_deadline_and_rejects_expired_requests() {
    let source = MockIntake::gated();
    let owner = owner(&source);
    for (deadline_ms, status, code) in [(0, 503, "HMD-0111"), (20, 504, "HMD-0110")] {
        let request = ForwardedRequest {
            protocol: PushProtocol::Webhook,
            path: "orders".to_owned(),
            method: "POST".to_owned(),
            query: String::new(),
            headers: Vec::new(),
            body: Bytes::from_static(b"hi"),
            deadline_ms,
        };
        let response = handle_forwarded(&*owner, request).await;
        assert_eq!(response.status, status);
        let problem: Value = serde_json::from_slice(&response.body).unwrap();
        assert_eq!(problem["code"], code);
    }
    assert!(source.payloads().is_empty());
}

#[tokio::test]
async fn forwarding_to_unknown_owner_respects_sender_deadline() {
    let server = run(gateway(MockRouting::Hang)).await;
    let (client, _connection) = connect(server.grpc.unwrap()).await;
    let deadline = Some(Duration::from_millis(50));
    let error = publish_with_timeout(&client, request_to("orders"), deadline)
        .await
        .unwrap_err();
    assert_eq!(error.code(), Code::DeadlineExceeded);
}
