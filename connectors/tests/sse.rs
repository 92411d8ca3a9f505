//! The source `sse` against a scripted server. Each answer is a stream that ends, so that the source connects again and again.

mod sink;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    ErrorKind, Policy, SourceFactory, Weight,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::{Answer, Http};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

use crate::reader::{Reader, source, text};

fn stream(text: impl Into<Vec<u8>>) -> Answer {
    Answer::status(200)
        .with_header("Content-Type", "text/event-stream; charset=utf-8")
        .with_body(text)
}

/// A service that gives all events behind the one that is named.
struct Events {
    count: Arc<Mutex<usize>>,
    server: Http,
}

impl Events {
    fn new() -> Self {
        let count = Arc::new(Mutex::new(0));
        let made = Arc::clone(&count);
        let server = Http::start_with(move |seen| {
            assert_eq!(seen.header("accept"), Some("text/event-stream"));
            let last = seen
                .header("last-event-id")
                .map_or(0, |id| id.parse().unwrap());
            let events = (last..*made.lock().unwrap()).map(|nth| {
                let number = nth + 1;
                format!("id: {number}\nevent: change\ndata: {{\"number\":\ndata: {number}}}\n\n")
            });
            let events: String = events.collect();
            stream(format!("retry: 5\n\n{events}"))
        });
        Self { count, server }
    }
}

#[async_trait]
impl SourceDriver for Events {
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
    check_source(&mut Events::new()).await;
}

#[tokio::test]
async fn an_event_comes_at_once_with_its_name_and_id() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/v2/prices", listener.local_addr().unwrap());
    let factory = source("sse", &json!({"url": url, "events": ["message", "price"]}));
    let mut reader = Reader::open(&*factory, None).await;
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = [0; 4096];
    assert!(stream.read(&mut request).await.unwrap() > 0);
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n";
    stream.write_all(head.as_bytes()).await.unwrap();
    // The stream stays open after each of them.
    for (sent, id, event) in [
        (
            ": hello\n\nid: a7\nevent: price\ndata: 1.50\n\n",
            "prices:a7",
            "price",
        ),
        ("event: other\ndata: 0\n\ndata: 2\n\n", "", "message"),
    ] {
        stream.write_all(sent.as_bytes()).await.unwrap();
        let messages = reader.batch().await.unwrap();
        assert_eq!(messages.len(), 1);
        let message = &messages[0];
        assert_eq!(message.table, "prices");
        assert_eq!(message.metadata.get("sse_event").unwrap(), event);
        if !id.is_empty() {
            assert_eq!(message.id, id);
            assert_eq!(message.metadata.get("sse_id").unwrap(), "a7");
        }
    }
    // The machine that listened goes on behind the last id.
    let position = reader.position.clone();
    drop((reader, stream));
    let _reader = Reader::open(&*factory, position).await;
    let (mut stream, _) = listener.accept().await.unwrap();
    let length = stream.read(&mut request).await.unwrap();
    let asked = String::from_utf8_lossy(&request[..length]).to_lowercase();
    assert!(asked.contains("last-event-id: a7\r\n"), "{asked}");
}

#[tokio::test]
async fn a_stream_without_ids_says_that_it_cannot_be_resumed() {
    let server = Http::start_with(|_| stream("retry: 5\ndata: 1\n\n"));
    let factory = source("sse", &json!({"url": server.url("/s")}));
    let mut reader = Reader::open(&*factory, None).await;
    let first = reader.batch().await.unwrap();
    let second = reader.batch().await.unwrap();
    assert_eq!(
        (text(&first[0]), text(&second[0])),
        ("1".to_owned(), "1".to_owned())
    );
    assert_ne!(first[0].id, second[0].id, "each is an event of its own");
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("is gone"), "{warning}");
    assert!(
        server
            .seen()
            .iter()
            .all(|seen| seen.header("last-event-id").is_none())
    );
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .any(|finding| finding.weight == Weight::Warning)
    );
    let datasets = factory.discover().await.unwrap();
    assert_eq!(factory.sample(&datasets[0], 2).await.unwrap().len(), 2);
}

#[tokio::test]
async fn a_service_that_has_no_more_ends_the_source() {
    let server = Http::start();
    server.script([
        stream("retry: 5\nid: 1\ndata: last\n\n"),
        Answer::status(204),
    ]);
    let factory = source("sse", &json!({"url": server.url("/s")}));
    let mut reader = Reader::open(&*factory, None).await;
    assert_eq!(reader.payloads(1).await, ["last"]);
    let limit = hermod_sdk::ReadLimit {
        messages: 1,
        bytes: 1,
    };
    assert!(reader.limited(limit).await.unwrap().is_none());
    assert_eq!(server.seen()[1].header("last-event-id"), Some("1"));
}

#[tokio::test]
async fn refusals_say_what_to_look_at() {
    for (answer, kind, words) in [
        (Answer::status(401), ErrorKind::Auth, "credentials"),
        (
            Answer::status(503).with_header("Retry-After", "7"),
            ErrorKind::Unavailable,
            "503",
        ),
        (
            Answer::status(200).with_header("Content-Type", "application/json"),
            ErrorKind::Auth,
            "no stream of events",
        ),
        (Answer::Close, ErrorKind::Unavailable, "no stream from"),
    ] {
        let server = Http::start_with(move |_| answer.clone());
        let config = json!({"url": server.url("/s"), "event_bytes_max": 1024});
        let mut reader = Reader::open(&*source("sse", &config), None).await;
        let error = reader.error().await;
        assert_eq!(error.kind(), kind, "{}", error.report());
        assert_eq!(error.kind().policy(), Policy::Pause);
        assert!(error.report().contains(words), "{}", error.report());
    }
}

#[tokio::test]
async fn a_silent_stream_is_taken_for_lost_where_that_is_told() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/s", listener.local_addr().unwrap());
    let factory = source("sse", &json!({"url": url, "idle_timeout_ms": 100}));
    let _reader = Reader::open(&*factory, None).await;
    let (mut first, _) = listener.accept().await.unwrap();
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\nretry: 5\n\n";
    first.write_all(head.as_bytes()).await.unwrap();
    let again = tokio::time::timeout(Duration::from_secs(20), listener.accept()).await;
    assert!(again.is_ok(), "it does not connect again");
}

#[tokio::test]
async fn i13_an_oversized_event_is_one_dead_letter() {
    let events = format!(
        "data: a\n\nid: 2\ndata: {}\n\ndata: c\n\n",
        "x".repeat(2000)
    );
    let server = Http::start_with(move |_| stream(events.clone()));
    let config = json!({"url": server.url("/s"), "event_bytes_max": 1024});
    let mut reader = Reader::open(&*source("sse", &config), None).await;
    let mut messages = Vec::new();
    while messages.len() < 3 {
        messages.extend(reader.batch().await.unwrap());
    }
    assert_eq!((&*text(&messages[0]), &*text(&messages[2])), ("a", "c"));
    let reason = messages[1].unreadable().unwrap();
    assert!(
        reason.contains("`s:2`") && reason.contains("`event_bytes_max`"),
        "{reason}"
    );
}
