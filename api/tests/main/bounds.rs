use std::time::Duration;

use hermod_api::BindError;

use crate::{
    node::{MockIntake, mock_node, options, run, try_run},
    raw_http::{RawHttpClient, request},
};

const HEAD: &str = "POST /api/webhooks/orders HTTP/1.1\r\nhost: x\r\n";

#[tokio::test]
async fn i9_rejects_oversized_content_length_before_reading_body() {
    let server = run(mock_node([("orders", MockIntake::limited(10))])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    client
        .send(format!("{HEAD}content-length: 11\r\n\r\n"))
        .await;
    let response = client.read_response().await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (413, "HMD-0102")
    );
    assert_eq!(response.header("connection"), Some("close"));
    client.send("01234567890").await;
    assert!(client.read_until_close().await.is_empty());
}

#[tokio::test]
async fn i9_sender_of_huge_body_receives_413() {
    let source = MockIntake::limited(1 << 20);
    let server = run(mock_node([("orders", source.clone())])).await;
    for framing in ["content-length: 104857600", "transfer-encoding: chunked"] {
        let mut client = RawHttpClient::connect(server.address).await;
        client.send(format!("{HEAD}{framing}\r\n\r\n")).await;
        let mut chunk = b"100000\r\n".to_vec();
        chunk.resize(chunk.len() + (1 << 20), b'x');
        chunk.extend_from_slice(b"\r\n");
        for _ in 0..100 {
            // The server may have stopped reading, but its response is still readable.
            if client.try_send(&chunk).await.is_err() {
                break;
            }
        }
        let response = client.read_response().await;
        assert_eq!(
            (response.status, response.code().as_str()),
            (413, "HMD-0102"),
            "{framing}"
        );
    }
    assert!(source.payloads().is_empty());
}

#[tokio::test]
async fn accepts_body_at_limit() {
    let source = MockIntake::limited(10);
    let server = run(mock_node([("orders", source.clone())])).await;
    let response = request(server.address, "POST", "/api/webhooks/orders", "0123456789").await;
    assert_eq!(response.status, 200);
    assert_eq!(source.payloads(), ["0123456789"]);
}

#[tokio::test]
async fn slow_body_returns_408_and_stores_nothing() {
    let source = MockIntake::new();
    let mut options = options();
    options.body_timeout = Duration::from_millis(50);
    let server = try_run(mock_node([("orders", source.clone())]), options)
        .await
        .unwrap();
    let mut client = RawHttpClient::connect(server.address).await;
    client
        .send(format!("{HEAD}content-length: 10\r\n\r\n12345"))
        .await;
    let response = client.read_response().await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (408, "HMD-0103")
    );
    drop(client);
    assert!(source.payloads().is_empty());
}

#[tokio::test]
async fn slow_request_head_times_out() {
    let mut options = options();
    options.head_timeout = Duration::from_millis(50);
    let server = try_run(mock_node([]), options).await.unwrap();
    let mut client = RawHttpClient::connect(server.address).await;
    client.send("GET /livez HTTP/1.1\r\n").await;
    let rest = client.read_until_close().await;
    assert!(
        rest.is_empty() || rest.starts_with(b"HTTP/1.1 408"),
        "{rest:?}"
    );
}

#[tokio::test]
async fn idle_keep_alive_connection_outlives_head_timeout() {
    let mut options = options();
    options.head_timeout = Duration::from_secs(1);
    let server = try_run(mock_node([]), options).await.unwrap();
    let mut idle = RawHttpClient::connect(server.address).await;
    assert_eq!(idle.request("GET", "/livez", "").await.status, 200);
    // Both slow connections time out. The idle one does not, and still serves requests.
    for head in ["", "GET /livez HTTP/1.1\r\n"] {
        let mut slow = RawHttpClient::connect(server.address).await;
        slow.send(head).await;
        slow.read_until_close().await;
    }
    assert_eq!(idle.request("GET", "/livez", "").await.status, 200);
    idle.send("GET /livez HTTP/1.1\r\n").await;
    assert!(
        idle.read_until_close().await.is_empty(),
        "incomplete headers must time out"
    );
}

#[tokio::test]
async fn i9_idle_connections_are_closed_near_connection_limit() {
    let mut options = options();
    options.head_timeout = Duration::from_secs(1);
    options.connections_max = 2;
    let server = try_run(mock_node([]), options).await.unwrap();
    let mut idle = RawHttpClient::connect(server.address).await;
    assert_eq!(idle.request("GET", "/livez", "").await.status, 200);
    let mut other = RawHttpClient::connect(server.address).await;
    assert_eq!(other.request("GET", "/livez", "").await.status, 200);
    assert!(idle.read_until_close().await.is_empty() && other.read_until_close().await.is_empty());
}

#[tokio::test]
async fn truncated_body_stores_nothing() {
    let source = MockIntake::new();
    let server = run(mock_node([("orders", source.clone())])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    client
        .send(format!("{HEAD}content-length: 10\r\n\r\n12345"))
        .await;
    drop(client);
    let mut client = RawHttpClient::connect(server.address).await;
    client
        .send(format!("{HEAD}transfer-encoding: chunked\r\n\r\nzz\r\n"))
        .await;
    let response = client.read_response().await;
    assert_eq!(response.status, 400);
    assert!(source.payloads().is_empty());
}

#[tokio::test]
async fn i9_connection_over_limit_receives_503() {
    let mut options = options();
    options.connections_max = 1;
    let server = try_run(mock_node([]), options).await.unwrap();
    let mut first = RawHttpClient::connect(server.address).await;
    assert_eq!(first.request("GET", "/livez", "").await.status, 200);
    let response = RawHttpClient::connect(server.address)
        .await
        .read_response()
        .await;
    assert_eq!(
        (response.status, response.json()["code"].as_str()),
        (503, Some("HMD-0112"))
    );
    assert_eq!(response.header("retry-after"), Some("1"));
    drop(first);
    // The slot is released as soon as the server sees the close.
    let retry = async { while request(server.address, "GET", "/livez", "").await.status != 200 {} };
    tokio::time::timeout(Duration::from_mins(1), retry)
        .await
        .unwrap();
}

#[tokio::test]
async fn shutdown_finishes_in_flight_request_and_accepts_no_more() {
    let source = MockIntake::gated();
    let server = run(mock_node([("orders", source.clone())])).await;
    let mut client = RawHttpClient::connect(server.address).await;
    client
        .send(format!("{HEAD}content-length: 1\r\n\r\nx"))
        .await;
    let mut idle = RawHttpClient::connect(server.address).await;
    assert_eq!(idle.request("GET", "/livez", "").await.status, 200);
    server.stop.cancel();
    assert!(
        idle.read_until_close().await.is_empty(),
        "an idle connection is closed"
    );
    source.gate.add_permits(1);
    assert_eq!(client.read_response().await.status, 200);
    assert!(client.read_until_close().await.is_empty());
    server.task.await.unwrap();
    assert!(
        tokio::net::TcpStream::connect(server.address)
            .await
            .is_err()
    );
}

#[tokio::test]
async fn port_in_use_gives_clear_error() {
    let server = run(mock_node([])).await;
    let mut options = options();
    options.address = server.address;
    let error = try_run(mock_node([]), options).await.err().unwrap();
    assert!(matches!(error, BindError::InUse { .. }), "{error}");
    assert!(error.to_string().contains(&server.address.to_string()));
    assert_eq!(error.code().text(), "HMD-0006");
}
