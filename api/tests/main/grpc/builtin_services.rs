//! The gRPC reflection and health services.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use hermod_api::LogState;
use tonic::{Code, Request};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};
use tonic_reflection::pb::{v1, v1alpha};

use super::client::{GrpcChannel, connect, origin};
use crate::node::{RunningServer, mock_node, run};

const SERVICE: &str = "hermod.source.grpc.v1.SourceService";

async fn start() -> (RunningServer, GrpcChannel) {
    let server = run(mock_node([])).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    (server, channel)
}

macro_rules! ask {
    ($version:ident, $wire:expr, $request:expr) => {{
        use $version::server_reflection_client::ServerReflectionClient;
        let mut client = ServerReflectionClient::with_origin($wire.clone(), origin());
        let request = $version::ServerReflectionRequest {
            host: String::new(),
            message_request: Some($request),
        };
        let answers = client.server_reflection_info(stream::iter([request])).await;
        let mut answers = answers.unwrap().into_inner();
        let answer = answers.next().await.unwrap();
        answer.map(|answer| answer.message_response.unwrap())
    }};
}

#[tokio::test]
async fn reflection_lists_public_services_but_not_cluster_services() {
    let (_server, channel) = start().await;
    let list = v1::server_reflection_request::MessageRequest::ListServices(String::new());
    let response = ask!(v1, channel, list).unwrap();
    let v1::server_reflection_response::MessageResponse::ListServicesResponse(list) = response
    else {
        panic!("{response:?}");
    };
    let mut names: Vec<_> = list
        .service
        .into_iter()
        .map(|service| service.name)
        .collect();
    names.sort();
    let expected = [
        "grpc.health.v1.Health",
        "grpc.reflection.v1.ServerReflection",
        SERVICE,
    ];
    assert_eq!(names, expected);

    let symbol = |name: &str| {
        v1::server_reflection_request::MessageRequest::FileContainingSymbol(name.to_owned())
    };
    let response = ask!(v1, channel, symbol(SERVICE)).unwrap();
    let v1::server_reflection_response::MessageResponse::FileDescriptorResponse(file) = response
    else {
        panic!("{response:?}");
    };
    let text = String::from_utf8_lossy(&file.file_descriptor_proto[0]).into_owned();
    assert!(text.contains("PublishRequest"), "{text}");
    let status = ask!(v1, channel, symbol("hermod.cluster.v1.Node")).unwrap_err();
    assert_eq!(status.code(), Code::NotFound);
}

#[tokio::test]
async fn serves_v1alpha_reflection() {
    let (_server, channel) = start().await;
    let list = v1alpha::server_reflection_request::MessageRequest::ListServices(String::new());
    let response = ask!(v1alpha, channel, list).unwrap();
    assert!(format!("{response:?}").contains(SERVICE), "{response:?}");
}

#[tokio::test]
async fn health_tracks_log_state_and_watch_ends_on_shutdown() {
    let node = std::sync::Arc::new(mock_node([]));
    let server = run(node.clone()).await;
    let (channel, _connection) = connect(server.grpc.unwrap()).await;
    let mut client = HealthClient::with_origin(channel, origin());
    let health_request = |service: &str| HealthCheckRequest {
        service: service.to_owned(),
    };
    let unknown = client.check(health_request("other")).await.unwrap_err();
    assert_eq!(unknown.code(), Code::NotFound);
    let watch = client
        .watch(Request::new(health_request("")))
        .await
        .unwrap();
    let mut watch = watch.into_inner();
    let mut expect_status = async |expected: ServingStatus| {
        let timeout = Duration::from_mins(1);
        let status = tokio::time::timeout(timeout, watch.next()).await.unwrap();
        assert_eq!(status.unwrap().unwrap().status(), expected);
    };
    expect_status(ServingStatus::Serving).await;
    *node.log.lock().unwrap() = LogState::Failed {
        reason: "disk".to_owned(),
    };
    expect_status(ServingStatus::NotServing).await;
    let status = client
        .check(health_request(""))
        .await
        .unwrap()
        .into_inner()
        .status();
    assert_eq!(status, ServingStatus::NotServing);
    let readiness = client
        .watch(Request::new(health_request("readiness")))
        .await;
    let mut readiness = readiness.unwrap().into_inner();
    while readiness.next().await.unwrap().unwrap().status() != ServingStatus::NotServing {}
    // A full log is backpressure, not a failure.
    *node.log.lock().unwrap() = LogState::Full;
    expect_status(ServingStatus::Serving).await;
    assert_eq!(
        readiness.next().await.unwrap().unwrap().status(),
        ServingStatus::Serving
    );
    server.stop.cancel();
    assert!(readiness.next().await.is_none());
    assert!(
        watch.next().await.is_none(),
        "a watch must not block shutdown"
    );
    server.task.await.unwrap();
}
