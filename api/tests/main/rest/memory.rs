//! What a request costs the server in memory if its sender has not logged in (I9).

use std::net::SocketAddr;

use bytes::Bytes;
use futures_util::{StreamExt as _, future::select_all, stream};
use hermod_sdk::{PushProtocol, PushRejection, PushRejectionKind};
use hermod_testkit::{AllocationMeter, CountingAllocator};
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::{Request, body::Frame};
use prost::Message as _;
use tonic::{Code, Status, body::Body};

use super::harness::{TestApi, TestCaller};
use crate::{
    grpc::client::{connect, request_to},
    node::{MockIntake, mock_node, run},
    raw_http::{RawHttpClient, request},
};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const BODY_BYTES: usize = 600 << 10;

/// The buffers of both ends of a connection, and the response.
const OVERHEAD_BYTES_MAX: usize = 256 << 10;

const PUBLISH: &str = "hermod.source.grpc.v1.SourceService/Publish";

fn grpc_call(method: &str, body: Body) -> Request<Body> {
    Request::post(format!("http://hermod.test/{method}"))
        .header("content-type", "application/grpc")
        .body(body)
        .unwrap()
}

fn zeros(bytes: usize) -> String {
    format!("[{}10]", "0,".repeat(bytes / 2 - 2))
}

/// Sends a request to a route such as `POST /api/login`. Returns its status and its memory.
async fn measure(address: SocketAddr, route: &str, body: &str) -> (u16, usize) {
    let head = format!(
        "{route} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n",
        body.len()
    );

    let meter = AllocationMeter::start();
    let mut client = RawHttpClient::connect(address).await;
    client.send(head).await;
    client.send(body).await;
    let status = client.read_response().await.status;
    (status, meter.peak_bytes())
}

#[tokio::test]
async fn i9_no_route_keeps_the_large_body_of_a_stranger() {
    let api = TestApi::start().await;
    let mut routes = Vec::new();
    for path in [
        "/",
        "/livez",
        "/readyz",
        "/metrics",
        "/streams/sse",
        "/api/unknown",
    ] {
        routes.extend([format!("GET {path}"), format!("POST {path}")]);
    }
    let openapi = api
        .get(&TestCaller::anonymous(), "/api/openapi.json")
        .await
        .json();
    for (path, operations) in openapi["paths"].as_object().unwrap() {
        let path = path.replace(['{', '}'], "");
        for method in operations.as_object().unwrap().keys() {
            routes.push(format!("{} {path}", method.to_uppercase()));
        }
    }
    assert!(routes.iter().any(|route| route == "POST /api/login"));

    let body = zeros(BODY_BYTES);
    for route in routes {
        // Some responses are large by themselves.
        let (_, baseline) = measure(api.server.address, &route, "").await;
        let (_, bytes) = measure(api.server.address, &route, &body).await;
        assert!(bytes < baseline + OVERHEAD_BYTES_MAX, "{route}: {bytes}");
    }
}

#[tokio::test]
async fn i9_login_and_setup_parse_only_small_bodies() {
    let api = TestApi::start().await;
    let address = api.server.address;
    let largest = zeros(16 << 10);
    for route in ["POST /api/login", "POST /api/setup"] {
        // The first request compiles the schema.
        measure(address, route, "{}").await;

        let (status, bytes) = measure(address, route, &largest).await;
        assert_eq!(status, 422, "{route}");
        assert!(bytes < 2 << 20, "{route}: {bytes}");
        assert_eq!(measure(address, route, &format!("{largest} ")).await.0, 413);
    }
}

#[tokio::test]
async fn i9_push_request_is_held_once() {
    let refusing = MockIntake::rejecting(PushRejection::new(
        PushRejectionKind::Unauthenticated,
        "no signature",
    ));
    let body = zeros(BODY_BYTES);
    for (intake, expected) in [(refusing, 401), (MockIntake::new(), 200)] {
        let node = mock_node([("in", intake.clone())]).with(PushProtocol::Graphql, "in", &intake);
        let server = run(node).await;
        for route in ["POST /api/webhooks/in", "POST /api/graphql/in"] {
            let (status, bytes) = measure(server.address, route, &body).await;
            assert_eq!(status, expected, "{route}");
            assert!(bytes < BODY_BYTES + OVERHEAD_BYTES_MAX, "{route}: {bytes}");
        }
    }
}

#[tokio::test]
async fn i9_grpc_services_decode_no_large_name() {
    let server = run(mock_node([])).await;
    // The first field of each service's request is a name.
    let message = request_to(&"a//".repeat(1 << 20)).encode_to_vec();
    let length = (message.len() as u32).to_be_bytes();
    let frame = Bytes::from([&[0][..], &length, &message].concat());

    for (method, expected, copies) in [
        (PUBLISH, Code::NotFound, 1),
        ("grpc.health.v1.Health/Check", Code::OutOfRange, 0),
        ("grpc.health.v1.Health/Watch", Code::OutOfRange, 0),
        // Reflection ends its stream at the first request that it cannot read.
        (
            "grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
            Code::Ok,
            0,
        ),
        (
            "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
            Code::Ok,
            0,
        ),
    ] {
        let (mut channel, _connection) = connect(server.grpc.unwrap()).await;
        let call = grpc_call(method, Body::new(Full::new(frame.clone())));

        let meter = AllocationMeter::start();
        let (head, body) = channel.0.send_request(call).await.unwrap().into_parts();
        let status = match Status::from_header_map(&head.headers) {
            Some(status) => status,
            None => {
                Status::from_header_map(body.collect().await.unwrap().trailers().unwrap()).unwrap()
            }
        };
        let bytes = meter.peak_bytes();

        assert_eq!(status.code(), expected, "{method}");
        // HTTP/2 buffers a window of 1 MiB.
        assert!(
            bytes < copies * frame.len() + (5 << 19),
            "{method}: {bytes}"
        );
    }
}

#[tokio::test]
async fn i9_unfinished_bodies_share_one_budget() {
    let intake = MockIntake::limited(16 << 20);
    let node = mock_node([("in", intake.clone())]).with(PushProtocol::Grpc, "in", &intake);
    let server = run(node).await;
    let body = vec![b' '; 16 << 20];
    let head = format!(
        "POST /api/webhooks/in HTTP/1.1\r\nhost: x\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );

    let mut clients = Vec::new();
    for _ in 0..16 {
        let mut client = RawHttpClient::connect(server.address).await;
        client.send(&head).await;
        client.send(&body[1..]).await;
        clients.push(client);
    }

    let (mut channel, _connection) = connect(server.grpc.unwrap()).await;
    let message = [&[0][..], &(body.len() as u32).to_be_bytes(), &body[1..]].concat();
    let frame = Ok::<_, Status>(Frame::data(Bytes::from(message)));
    let unfinished = StreamBody::new(stream::iter([frame]).chain(stream::pending()));
    let call = grpc_call(PUBLISH, Body::new(unfinished));

    // Sixteen bodies fit. Which one is refused depends on the order in which they are read.
    let responses = clients
        .iter_mut()
        .map(|client| Box::pin(client.read_response()));
    tokio::select! {
        (response, ..) = select_all(responses) => assert_eq!(response.status, 503),
        response = channel.0.send_request(call) => {
            let status = Status::from_header_map(response.unwrap().headers()).unwrap();
            assert_eq!(status.code(), Code::ResourceExhausted);
        }
    }

    let small = request(server.address, "POST", "/api/webhooks/in", "{}").await;
    assert_eq!(small.status, 200);
}
