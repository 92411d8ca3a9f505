//! Tests of the gRPC listener, using a real gRPC client.

mod builtin_services;
pub(crate) mod client;
mod limits;

use std::time::Duration;

use hermod_engine::SubmitError;
use hermod_proto::source::grpc::v1::PublishRequest;
use hermod_sdk::{PushProtocol, PushRejection, PushRejectionKind};
use prost::Message as _;
use tonic::{Code, Status};

use self::client::{connect, publish, publish_with_timeout, request_to, spawn};
use crate::node::{MockIntake, MockNode, RunningServer, mock_node, run};

fn node_with_source(intake: &MockIntake) -> MockNode {
    mock_node([]).with(PushProtocol::Grpc, "orders", intake)
}

async fn publish_once(server: &RunningServer, path: &str) -> Result<String, Status> {
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let response = publish(&channel, request_to(path)).await?;
    assert_eq!(response.status, "accepted");
    Ok(response.id)
}

#[tokio::test]
async fn i1_publish_responds_only_after_submit_completes() {
    let intake = MockIntake::gated();
    let server = run(node_with_source(&intake)).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let call = spawn(async move { publish(&channel, request_to("/orders")).await });
    intake.entered.notified().await;
    assert!(intake.payloads().is_empty());
    assert!(!call.is_finished());
    intake.gate.add_permits(1);
    let response = call.await.unwrap().unwrap();
    assert_eq!((&*response.id, &*response.status), ("k", "accepted"));
    // The source receives the request unchanged, with the gRPC metadata as headers.
    let submitted = intake.submitted.lock().unwrap();
    let request = PublishRequest::decode(submitted[0].payload.bytes()).unwrap();
    assert_eq!(request, request_to("/orders"));
    assert_eq!(submitted[0].metadata.get("x-api-key").unwrap(), "hunter2");
    assert_eq!(submitted[0].metadata.get("path").unwrap(), "orders");
}

#[tokio::test]
async fn path_slashes_are_trimmed_and_empty_path_uses_default() {
    let (orders, default) = (MockIntake::new(), MockIntake::new());
    let server =
        run(node_with_source(&orders).with(PushProtocol::Grpc, "grpc/default", &default)).await;
    for path in ["orders", "/orders", "/orders/"] {
        assert_eq!(publish_once(&server, path).await.unwrap(), "k", "{path}");
    }
    for path in ["", "/", "/grpc/default"] {
        assert_eq!(publish_once(&server, path).await.unwrap(), "k", "{path}");
    }
    assert_eq!((orders.payloads().len(), default.payloads().len()), (3, 3));
    let status = publish_once(&server, "other").await.unwrap_err();
    assert_eq!(status.code(), Code::NotFound);
    assert_eq!(status.metadata().get("hermod-code").unwrap(), "HMD-0100");
}

#[tokio::test]
async fn failures_map_to_grpc_status_codes() {
    let retry_after = Duration::from_millis(2500);
    let reason = "postgres://user:hunter2@db".to_owned();
    let rejecting = |kind| MockIntake::rejecting(PushRejection::new(kind, "because"));
    let failing = MockIntake::failing;
    let too_large = SubmitError::TooLarge {
        reason: "too large".to_owned(),
    };
    for (intake, code, expected_pushback) in [
        (
            rejecting(PushRejectionKind::Malformed),
            Code::InvalidArgument,
            None,
        ),
        (
            rejecting(PushRejectionKind::Unauthenticated),
            Code::Unauthenticated,
            None,
        ),
        (
            rejecting(PushRejectionKind::TooLarge),
            Code::OutOfRange,
            None,
        ),
        (
            rejecting(PushRejectionKind::UnsupportedType),
            Code::InvalidArgument,
            None,
        ),
        (
            rejecting(PushRejectionKind::Unavailable),
            Code::Unavailable,
            None,
        ),
        (
            failing(SubmitError::Full { retry_after }),
            Code::ResourceExhausted,
            Some("2500"),
        ),
        (
            failing(SubmitError::Draining),
            Code::Unavailable,
            Some("5000"),
        ),
        (
            failing(SubmitError::NotRunning { reason }),
            Code::Unavailable,
            Some("5000"),
        ),
        (failing(too_large), Code::OutOfRange, None),
        (failing(SubmitError::Unknown), Code::Unknown, None),
    ] {
        let server = run(node_with_source(&intake)).await;
        let status = publish_once(&server, "orders").await.unwrap_err();
        assert_eq!(status.code(), code, "{status:?}");
        let pushback = status.metadata().get("grpc-retry-pushback-ms");
        assert_eq!(
            pushback.map(|value| value.to_str().unwrap()),
            expected_pushback
        );
        // The details are a `google.rpc.Status` whose first field is the code.
        assert_eq!(status.details()[..2], [8, code as u8]);
        // I10: failure reasons go only to the node's log, never to the client.
        assert!(!format!("{status:?}").contains("hunter2"));
        assert!(intake.payloads().is_empty());
    }
}

#[tokio::test]
async fn i1_exceeded_deadline_is_not_reported_as_success() {
    let intake = MockIntake::gated();
    let server = run(node_with_source(&intake)).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let timeout = Some(Duration::from_millis(50));
    let status = publish_with_timeout(&channel, request_to("orders"), timeout)
        .await
        .unwrap_err();
    assert_eq!(status.code(), Code::DeadlineExceeded);
    assert!(
        status.message().contains("may have been stored"),
        "{status}"
    );
    // The submit was canceled along with the call.
    intake.gate.add_permits(1);
    publish(&channel, request_to("orders")).await.unwrap();
    assert_eq!(intake.payloads().len(), 1);
}

#[tokio::test]
async fn concurrent_calls_share_one_connection() {
    let intake = MockIntake::gated();
    let server = run(node_with_source(&intake)).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let calls: Vec<_> = (0..100)
        .map(|_| {
            let channel = channel.clone();
            spawn(async move { publish(&channel, request_to("orders")).await })
        })
        .collect();
    intake.entered.notified().await;
    intake.gate.add_permits(100);
    for call in calls {
        assert_eq!(call.await.unwrap().unwrap().id, "k");
    }
    assert_eq!(intake.payloads().len(), 100);
}
