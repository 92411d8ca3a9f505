//! Limits and shutdown of the gRPC listener.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use hermod_api::BindError;
use hermod_proto::source::grpc::v1::PublishRequest;
use hyper::{Request, StatusCode, body::Frame};
use tokio::io::AsyncReadExt as _;
use tonic::{Code, body::Body, codegen::Service as _};

use super::{
    client::{GrpcChannel, connect, publish, request_to, spawn},
    node_with_source,
};
use crate::node::{MockIntake, mock_node, options, run, try_run};

const PUBLISH: &str = "http://hermod.test/hermod.source.grpc.v1.SourceService/Publish";

#[tokio::test]
async fn i9_rejects_message_larger_than_any_source_accepts() {
    let intake = MockIntake::new();
    let server = run(node_with_source(&intake)).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let large = PublishRequest {
        payload: Bytes::from(vec![b'x'; 16 << 20]),
        ..request_to("orders")
    };
    let status = publish(&channel, large).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange, "{status}");
    assert!(intake.payloads().is_empty());
    assert!(
        publish(&channel, request_to("orders")).await.is_ok(),
        "the connection stays open"
    );
}

#[tokio::test]
async fn i9_closes_excess_connections_and_rejects_excess_calls() {
    let intake = MockIntake::gated();
    let mut options = options();
    options.connections_max = 1;
    let server = try_run(node_with_source(&intake), options).await.unwrap();
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let first = {
        let channel = channel.clone();
        spawn(async move { publish(&channel, request_to("orders")).await })
    };
    intake.entered.notified().await;
    let status = publish(&channel, request_to("orders")).await.unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted);
    assert!(status.metadata().get("grpc-retry-pushback-ms").is_some());
    let (_other, closed) = connect(server.grpc.unwrap()).await;
    let timeout = Duration::from_mins(1);
    let closed = tokio::time::timeout(timeout, closed).await.unwrap();
    drop(closed.unwrap());
    intake.gate.add_permits(1);
    first.await.unwrap().unwrap();
    assert_eq!(intake.payloads().len(), 1);
}

#[tokio::test]
async fn body_timeout_stores_nothing() {
    let intake = MockIntake::new();
    let mut options = options();
    options.body_timeout = Duration::from_millis(50);
    let server = try_run(node_with_source(&intake), options).await.unwrap();
    let (GrpcChannel(mut sender), _connection) = connect(server.grpc.unwrap()).await;
    // Announces a 9-byte message but sends only 2 bytes.
    let partial = Bytes::from_static(&[0, 0, 0, 0, 9, 0x0a, 7]);
    let frames =
        stream::iter([Ok::<_, tonic::Status>(Frame::data(partial))]).chain(stream::pending());
    let request = Request::post(PUBLISH)
        .header("content-type", "application/grpc")
        .body(Body::new(http_body_util::StreamBody::new(frames)))
        .unwrap();
    let response = sender.send_request(request).await.unwrap();
    assert_eq!(response.headers()["grpc-status"], "4");
    assert!(intake.payloads().is_empty());
}

#[tokio::test]
async fn closes_idle_connection() {
    let mut options = options();
    options.head_timeout = Duration::from_secs(1);
    let intake = MockIntake::gated();
    let server = try_run(node_with_source(&intake), options).await.unwrap();
    let (channel, connection) = connect(server.grpc.unwrap()).await;
    intake.gate.add_permits(1);
    publish(&channel, request_to("orders")).await.unwrap();
    let timeout = Duration::from_mins(1);
    let result = tokio::time::timeout(timeout, connection).await.unwrap();
    result.unwrap().unwrap();
}

#[tokio::test]
async fn closes_connection_that_never_sends_data() {
    let mut options = options();
    options.head_timeout = Duration::from_millis(50);
    let server = try_run(mock_node([]), options).await.unwrap();
    let mut stream = tokio::net::TcpStream::connect(server.grpc.unwrap())
        .await
        .unwrap();
    let mut received = Vec::new();
    let timeout = Duration::from_mins(1);
    let read = tokio::time::timeout(timeout, stream.read_to_end(&mut received));
    read.await.unwrap().unwrap();
}

#[tokio::test]
async fn shutdown_finishes_in_flight_call_and_refuses_new_ones() {
    let intake = MockIntake::gated();
    let server = run(node_with_source(&intake)).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let (_idle, idle) = connect(server.grpc.unwrap()).await;
    let call = spawn(async move { publish(&channel, request_to("orders")).await });
    intake.entered.notified().await;
    server.stop.cancel();
    idle.await.unwrap().unwrap();
    intake.gate.add_permits(1);
    assert_eq!(call.await.unwrap().unwrap().id, "k");
    server.task.await.unwrap();
    let refused = tokio::net::TcpStream::connect(server.grpc.unwrap()).await;
    assert!(refused.is_err());
}

#[tokio::test]
async fn shutdown_aborts_call_after_stop_timeout() {
    let intake = MockIntake::gated();
    let mut options = options();
    options.stop_timeout = Duration::from_millis(50);
    let server = try_run(node_with_source(&intake), options).await.unwrap();
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let call = spawn(async move { publish(&channel, request_to("orders")).await });
    intake.entered.notified().await;
    server.stop.cancel();
    server.task.await.unwrap();
    assert!(call.await.unwrap().is_err());
    assert!(intake.payloads().is_empty());
}

#[tokio::test]
async fn rejects_invalid_grpc_requests() {
    let server = run(mock_node([])).await;
    let (mut channel, _connection) = connect(server.grpc.unwrap()).await;
    let non_grpc = Request::post(PUBLISH).body(Body::empty()).unwrap();
    let response = channel.call(non_grpc).await.unwrap();
    assert_eq!(response.status(), StatusCode::UNSUPPORTED_MEDIA_TYPE);
    for (path, timeout, code) in [
        ("http://hermod.test/other.Service/Call", "1S", "12"),
        (PUBLISH, "soon", "3"),
    ] {
        let request = Request::post(path)
            .header("content-type", "application/grpc")
            .header("grpc-timeout", timeout)
            .body(Body::empty())
            .unwrap();
        let response = channel.call(request).await.unwrap();
        assert_eq!(response.headers()["grpc-status"], code, "{path}");
    }
}

#[tokio::test]
async fn reports_port_in_use_and_listener_can_be_disabled() {
    let server = run(mock_node([])).await;
    let mut options = options();
    options.grpc = server.grpc;
    let error = try_run(mock_node([]), options.clone()).await.err().unwrap();
    assert!(matches!(error, BindError::InUse { address } if Some(address) == server.grpc));
    options.grpc = None;
    assert_eq!(try_run(mock_node([]), options).await.unwrap().grpc, None);
}
