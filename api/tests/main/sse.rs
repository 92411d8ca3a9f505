//! Server-sent event (SSE) streams that sinks publish.

use std::net::SocketAddr;

use hermod_api::{ServerLimits, SsePollResponse};
use hermod_sdk::{
    BatchToken, BroadcastEvent, BroadcastOptions, BroadcastPublisher, BroadcastRegistry, EventId,
    Message, SinkContext, SinkOwnership, SinkRecord,
};

use crate::{
    node::{mock_node, options, run, try_run_with},
    raw_http::{RawHttpClient, RawHttpResponse, request},
};

const STREAM: &str = "/streams/sse?stream=orders";

/// The sink's end of a stream.
struct StreamPublisher {
    broadcast: BroadcastPublisher,
    next_seq: u64,
}

impl StreamPublisher {
    fn new(broadcasts: &BroadcastRegistry, broadcast_options: BroadcastOptions) -> Self {
        let context = SinkContext {
            workflow: "w".into(),
            sink: "s".into(),
            stream: "n1/1".into(),
            epoch: 1,
            tenure: SinkOwnership::Owner,
        };
        let broadcast = broadcasts.offer(broadcast_options, &context).unwrap();
        Self {
            broadcast,
            next_seq: 1,
        }
    }

    fn publish(&mut self, text: &str) {
        let record = SinkRecord {
            seq: self.next_seq,
            message: Message::new(text, ""),
        };
        self.next_seq += 1;
        let token = BatchToken {
            stream: "n1/1".into(),
            epoch: 1,
            first: record.seq,
            last: record.seq,
            position: None,
        };
        let event = BroadcastEvent::new(EventId::new("n1/1", &record), format!("data: {text}\n\n"));
        self.broadcast.publish(&token, vec![event]).unwrap();
    }
}

/// An SSE client that follows the standard.
struct SseClient {
    client: RawHttpClient,
    last_id: String,
}

impl SseClient {
    /// Connects, resuming after `last_id` unless it is empty.
    async fn open(address: SocketAddr, last_id: &str) -> Self {
        let mut client = RawHttpClient::connect(address).await;
        let response = get(
            &mut client,
            STREAM,
            &format!("last-event-id: {last_id}\r\n"),
        )
        .await;
        assert_eq!(response.status, 200);
        assert_eq!(response.header("content-type"), Some("text/event-stream"));
        assert_eq!(response.header("cache-control"), Some("no-store"));
        let last_id = last_id.to_owned();
        Self { client, last_id }
    }

    /// Reads up to the blank line that ends the next event, and returns the event's name and data.
    async fn next_event(&mut self) -> (String, String) {
        let (mut name, mut data) = ("message".to_owned(), None);
        loop {
            // Chunk size lines contain no colon, so they are skipped.
            let line = self.client.read_line().await;
            match line.split_once(": ") {
                Some(("id", id)) => self.last_id = id.to_owned(),
                Some(("event", event)) => event.clone_into(&mut name),
                Some(("data", text)) => data = Some(text.to_owned()),
                _ if line.is_empty() => {
                    if let Some(data) = data {
                        return (name, data);
                    }
                }
                _ => {}
            }
        }
    }

    /// Reads until the server has sent an ID to resume from.
    async fn wait_for_id(&mut self) {
        while self.last_id.is_empty() {
            if let Some(id) = self.client.read_line().await.strip_prefix("id: ") {
                id.clone_into(&mut self.last_id);
            }
        }
    }
}

async fn get(client: &mut RawHttpClient, path: &str, headers: &str) -> RawHttpResponse {
    client
        .send(format!("GET {path} HTTP/1.1\r\nhost: x\r\n{headers}\r\n"))
        .await;
    client.read_response().await
}

fn message(text: &str) -> (String, String) {
    ("message".to_owned(), text.to_owned())
}

#[tokio::test]
async fn reconnecting_client_resumes_without_loss_and_is_notified_of_gaps() {
    let node = mock_node([]);
    let mut broadcast_options = BroadcastOptions::new("orders");
    broadcast_options.messages_max = 3;
    let mut publisher = StreamPublisher::new(&node.broadcasts, broadcast_options);
    let server = run(node).await;
    // A client gets an ID to resume from even before the first event.
    let mut reader = SseClient::open(server.address, "").await;
    reader.wait_for_id().await;
    let initial_id = reader.last_id.clone();
    drop(reader);
    publisher.publish("1");
    let mut reader = SseClient::open(server.address, &initial_id).await;
    assert_eq!(reader.next_event().await, message("1"));
    publisher.publish("2");
    assert_eq!(reader.next_event().await, message("2"));
    let second_id = reader.last_id.clone();
    drop(reader);
    for text in ["3", "4", "5"] {
        publisher.publish(text);
    }
    let mut reader = SseClient::open(server.address, &second_id).await;
    for text in ["3", "4", "5"] {
        assert_eq!(reader.next_event().await, message(text));
    }
    drop(reader);
    publisher.publish("6");
    let mut reader = SseClient::open(server.address, &second_id).await;
    let (name, data) = reader.next_event().await;
    assert!(name == "gap" && data.contains(&second_id), "{name}: {data}");
    for text in ["4", "5", "6"] {
        assert_eq!(reader.next_event().await, message(text));
    }
}

#[tokio::test]
async fn rejects_invalid_and_unauthorized_requests_with_error_codes() {
    let node = mock_node([]);
    let mut broadcast_options = BroadcastOptions::new("orders");
    broadcast_options.admits = std::sync::Arc::new(|token| token == Some("right"));
    let mut publisher = StreamPublisher::new(&node.broadcasts, broadcast_options);
    let server = run(node).await;
    for (path, status, code) in [
        ("/streams/sse", 400, "HMD-0105"),
        ("/streams/sse?stream=others", 404, "HMD-0100"),
        (STREAM, 401, "HMD-0104"),
        ("/streams/sse?stream=orders&token=wrong", 401, "HMD-0104"),
    ] {
        let response = request(server.address, "GET", path, "").await;
        assert_eq!(
            (response.status, &*response.code()),
            (status, code),
            "{path}"
        );
    }
    let response = request(server.address, "POST", STREAM, "").await;
    assert_eq!(
        (response.status, response.header("allow")),
        (405, Some("GET, OPTIONS"))
    );
    let path = format!("{STREAM}&token=right");
    for (path, headers) in [(&*path, ""), (STREAM, "authorization: Bearer right\r\n")] {
        let mut client = RawHttpClient::connect(server.address).await;
        assert_eq!(get(&mut client, path, headers).await.status, 200);
        publisher.publish("x");
        while client.read_line().await != "data: x" {}
    }
}

#[tokio::test]
async fn unavailable_stream_responds_with_retry_after() {
    for (outcome, status, code) in [
        (SsePollResponse::Unknown, 503, "HMD-0134"),
        (SsePollResponse::Stopped, 503, "HMD-0109"),
        (SsePollResponse::TooMany, 429, "HMD-0126"),
    ] {
        let mut node = mock_node([]);
        node.remote_subscription = outcome;
        let server = run(node).await;
        let response = request(server.address, "GET", STREAM, "").await;
        assert_eq!((response.status, &*response.code()), (status, code));
        assert!(response.header("retry-after").is_some(), "{code}");
    }
}

#[tokio::test]
async fn i9_subscribers_are_limited_and_disconnected_on_shutdown() {
    let node = mock_node([]);
    let _publisher = StreamPublisher::new(&node.broadcasts, BroadcastOptions::new("orders"));
    let mut limits = ServerLimits::default();
    limits.readers_max = 1;
    let server = try_run_with(node, options(), limits).await.unwrap();
    let mut reader = SseClient::open(server.address, "").await;
    let rejected = request(server.address, "GET", STREAM, "").await;
    assert_eq!(rejected.status, 429);
    server.stop.cancel();
    reader.client.read_until_close().await;
    // Shutdown waits up to a minute for connections that stay open; here it has none to wait for.
    server.task.await.unwrap();
}

#[tokio::test]
async fn cors_allows_only_configured_origins() {
    let node = mock_node([]);
    let mut broadcast_options = BroadcastOptions::new("orders");
    broadcast_options.origins = vec!["https://shop.example".to_owned()];
    let _publisher = StreamPublisher::new(&node.broadcasts, broadcast_options);
    let server = run(node).await;
    for (origin, may_read) in [("https://shop.example", true), ("https://b.example", false)] {
        let origin_header = format!("origin: {origin}\r\n");
        let expected = may_read.then_some(origin);
        let mut client = RawHttpClient::connect(server.address).await;
        let preflight_header = "access-control-request-method: GET\r\n";
        client
            .send(format!(
                "OPTIONS {STREAM} HTTP/1.1\r\nhost: x\r\n{origin_header}{preflight_header}\r\n"
            ))
            .await;
        let response = client.read_response().await;
        assert_eq!(response.status, 204);
        assert_eq!(response.header("access-control-allow-origin"), expected);
        let headers = response.header("access-control-allow-headers");
        assert_eq!(headers.is_some(), may_read);
        let response = get(&mut client, STREAM, &origin_header).await;
        assert_eq!(response.status, 200);
        assert_eq!(response.header("access-control-allow-origin"), expected);
        assert_eq!(response.header("vary"), Some("origin"));
    }
}
