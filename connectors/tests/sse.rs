//! Tests the `sse` source against a mock server. Each response is a finite stream, so the source
//! keeps reconnecting.

mod sink;

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use hermod_sdk::{
    ErrorKind, ErrorPolicy, FindingSeverity, SourceFactory,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::{MockHttpAction, MockHttpServer, WAIT_TIMEOUT};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

use crate::reader::{TestSourceReader, payload_text, source};

fn event_stream(text: impl Into<Vec<u8>>) -> MockHttpAction {
    MockHttpAction::status(200)
        .with_header("Content-Type", "text/event-stream; charset=utf-8")
        .with_body(text)
}

/// A mock service that returns all events after `Last-Event-ID`.
struct SseSourceDriver {
    count: Arc<Mutex<usize>>,
    server: MockHttpServer,
}

impl SseSourceDriver {
    fn new() -> Self {
        let count = Arc::new(Mutex::new(0));
        let shared_count = Arc::clone(&count);
        let server = MockHttpServer::start_with(move |received| {
            assert_eq!(received.header("accept"), Some("text/event-stream"));
            let last = received
                .header("last-event-id")
                .map_or(0, |id| id.parse().unwrap());
            let events = (last..*shared_count.lock().unwrap()).map(|index| {
                let number = index + 1;
                format!("id: {number}\nevent: change\ndata: {{\"number\":\ndata: {number}}}\n\n")
            });
            let events: String = events.collect();
            event_stream(format!("retry: 5\n\n{events}"))
        });
        Self { count, server }
    }
}

#[async_trait]
impl SourceDriver for SseSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        *self = Self::new();
        source("sse", &json!({"url": self.server.url("/changes")}))
    }

    async fn produce(&mut self, count: usize) {
        *self.count.lock().unwrap() += count;
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn source_sse() {
    check_source(&mut SseSourceDriver::new()).await;
}

#[tokio::test]
async fn emits_event_immediately_with_name_and_id() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/v2/prices", listener.local_addr().unwrap());
    let factory = source("sse", &json!({"url": url, "events": ["message", "price"]}));
    let mut reader = TestSourceReader::open(&*factory, None).await;
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = [0; 4096];
    assert!(stream.read(&mut request).await.unwrap() > 0);
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n";
    stream.write_all(head.as_bytes()).await.unwrap();
    // The stream stays open after each event.
    for (sent, id, event) in [
        (
            ": hello\n\nid: a7\nevent: price\ndata: 1.50\n\n",
            "prices:a7",
            "price",
        ),
        ("event: other\ndata: 0\n\ndata: 2\n\n", "", "message"),
    ] {
        stream.write_all(sent.as_bytes()).await.unwrap();
        let messages = reader.read_batch().await.unwrap();
        assert_eq!(messages.len(), 1);
        let message = &messages[0];
        assert_eq!(message.table, "prices");
        assert_eq!(message.metadata.get("sse_event").unwrap(), event);
        if !id.is_empty() {
            assert_eq!(message.id, id);
            assert_eq!(message.metadata.get("sse_id").unwrap(), "a7");
        }
    }
    // After a reopen, the source resumes from the last event ID.
    let position = reader.position.clone();
    drop((reader, stream));
    let _reader = TestSourceReader::open(&*factory, position).await;
    let (mut stream, _) = listener.accept().await.unwrap();
    let length = stream.read(&mut request).await.unwrap();
    let request_text = String::from_utf8_lossy(&request[..length]).to_lowercase();
    assert!(
        request_text.contains("last-event-id: a7\r\n"),
        "{request_text}"
    );
}

#[tokio::test]
async fn warns_that_stream_without_ids_cannot_be_resumed() {
    let server = MockHttpServer::start_with(|_| event_stream("retry: 5\ndata: 1\n\n"));
    let factory = source("sse", &json!({"url": server.url("/s")}));
    let mut reader = TestSourceReader::open(&*factory, None).await;
    let first = reader.read_batch().await.unwrap();
    let second = reader.read_batch().await.unwrap();
    assert_eq!(
        (payload_text(&first[0]), payload_text(&second[0])),
        ("1".to_owned(), "1".to_owned())
    );
    assert_ne!(first[0].id, second[0].id, "each event has its own id");
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("are lost"), "{warning}");
    assert!(
        server
            .seen()
            .iter()
            .all(|received| received.header("last-event-id").is_none())
    );
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .any(|finding| finding.weight == FindingSeverity::Warning)
    );
    let datasets = factory.discover().await.unwrap();
    assert_eq!(factory.sample(&datasets[0], 2).await.unwrap().len(), 2);
}

#[tokio::test]
async fn no_content_response_ends_source() {
    let server = MockHttpServer::start();
    server.script([
        event_stream("retry: 5\nid: 1\ndata: last\n\n"),
        MockHttpAction::status(204),
    ]);
    let factory = source("sse", &json!({"url": server.url("/s")}));
    let mut reader = TestSourceReader::open(&*factory, None).await;
    assert_eq!(reader.payloads(1).await, ["last"]);
    let limit = hermod_sdk::ReadLimit {
        messages: 1,
        bytes: 1,
    };
    assert!(reader.read_with_limit(limit).await.unwrap().is_none());
    assert_eq!(server.seen()[1].header("last-event-id"), Some("1"));
}

#[tokio::test]
async fn http_errors_include_hints() {
    for (response, kind, expected) in [
        (
            MockHttpAction::status(401),
            ErrorKind::ACTION_REQUIRED,
            "credentials",
        ),
        (
            MockHttpAction::status(503).with_header("Retry-After", "7"),
            ErrorKind::Unavailable,
            "503",
        ),
        (
            MockHttpAction::status(200).with_header("Content-Type", "application/json"),
            ErrorKind::ACTION_REQUIRED,
            "not an event stream",
        ),
        (
            MockHttpAction::Close,
            ErrorKind::Unavailable,
            "cannot open the event stream",
        ),
    ] {
        let server = MockHttpServer::start_with(move |_| response.clone());
        let config = json!({"url": server.url("/s"), "event_bytes_max": 1024});
        let mut reader = TestSourceReader::open(&*source("sse", &config), None).await;
        let error = reader.read_error().await;
        assert_eq!(error.kind(), kind, "{}", error.report());
        assert_eq!(error.kind().policy(), ErrorPolicy::Pause);
        assert!(error.report().contains(expected), "{}", error.report());
    }
}

#[tokio::test]
async fn reconnects_after_idle_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/s", listener.local_addr().unwrap());
    let factory = source("sse", &json!({"url": url, "idle_timeout_ms": 2000}));
    let _reader = TestSourceReader::open(&*factory, None).await;
    let (mut first, _) = listener.accept().await.unwrap();
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\nretry: 5\n\n";
    first.write_all(head.as_bytes()).await.unwrap();
    let reconnect = tokio::time::timeout(WAIT_TIMEOUT, listener.accept()).await;
    assert!(reconnect.is_ok(), "the source did not reconnect");
}

#[tokio::test]
async fn i13_oversized_event_produces_one_dead_letter() {
    let events = format!(
        "data: a\n\nid: 2\ndata: {}\n\ndata: c\n\n",
        "x".repeat(2000)
    );
    let server = MockHttpServer::start_with(move |_| event_stream(events.clone()));
    let config = json!({"url": server.url("/s"), "event_bytes_max": 1024});
    let mut reader = TestSourceReader::open(&*source("sse", &config), None).await;
    let mut messages = Vec::new();
    while messages.len() < 3 {
        messages.extend(reader.read_batch().await.unwrap());
    }
    assert_eq!(
        (&*payload_text(&messages[0]), &*payload_text(&messages[2])),
        ("a", "c")
    );
    let reason = messages[1].unreadable().unwrap();
    assert!(
        reason.contains("`s:2`") && reason.contains("`event_bytes_max`"),
        "{reason}"
    );
}
