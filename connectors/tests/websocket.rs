//! Tests the `websocket` source and sink against a mock server.

mod contract;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use futures_util::{SinkExt as _, StreamExt as _};
use hermod_sdk::{
    Batch, BatchToken, DeliveryGuarantee, ErrorKind, ErrorPolicy, FindingSeverity, Message,
    RecordOutcome, Sink, SinkContext, SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult,
};
use hermod_testkit::{MockHttpAction, MockHttpServer, free_port};
use serde_json::{Value, json};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::broadcast,
    task::JoinSet,
};
use tokio_tungstenite::{
    accept_hdr_async,
    tungstenite::{
        Message as Frame,
        handshake::server::{ErrorResponse, Request, Response},
    },
};

use crate::reader::{TestSourceReader, source};

/// Computes the server's reply to a message, or `None` for no reply.
type ReplyFn = fn(&str) -> Option<String>;

/// Messages and handshakes that the server has received.
#[derive(Default)]
struct ReceivedTraffic {
    messages: Vec<Vec<u8>>,
    requests: Vec<(String, Vec<(String, String)>)>,
}

/// A server that records what it receives and broadcasts the test's frames to all clients.
struct MockWebSocketServer {
    address: SocketAddr,
    received: Arc<Mutex<ReceivedTraffic>>,
    outbound: broadcast::Sender<Frame>,
    tasks: JoinSet<()>,
}

impl MockWebSocketServer {
    async fn start(reply: ReplyFn) -> Self {
        Self::start_at(([127, 0, 0, 1], free_port()).into(), reply, Arc::default()).await
    }

    async fn start_at(
        address: SocketAddr,
        reply: ReplyFn,
        received: Arc<Mutex<ReceivedTraffic>>,
    ) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (outbound, _) = broadcast::channel(100);
        let (shared_received, sender) = (Arc::clone(&received), outbound.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve_connection(
                    stream,
                    reply,
                    Arc::clone(&shared_received),
                    sender.subscribe(),
                ));
            }
        });
        Self {
            address,
            received,
            outbound,
            tasks,
        }
    }

    /// Stops the server and closes all its connections before returning.
    async fn stop(mut self) -> (SocketAddr, Arc<Mutex<ReceivedTraffic>>) {
        self.tasks.shutdown().await;
        (self.address, self.received)
    }

    fn url(&self) -> String {
        format!("ws://{}/v1/prices", self.address)
    }

    fn texts(&self) -> Vec<String> {
        let received = self.received.lock().unwrap();
        let text = |message: &Vec<u8>| String::from_utf8_lossy(message).into_owned();
        received.messages.iter().map(text).collect()
    }
}

async fn serve_connection(
    stream: TcpStream,
    reply: ReplyFn,
    received: Arc<Mutex<ReceivedTraffic>>,
    mut outbound: broadcast::Receiver<Frame>,
) {
    let record_handshake =
        |request: &Request, mut response: Response| -> Result<Response, ErrorResponse> {
            let headers = request.headers().iter();
            let headers =
                headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().to_owned()));
            let target = request.uri().to_string();
            received
                .lock()
                .unwrap()
                .requests
                .push((target, headers.collect()));
            if let Some(names) = request.headers().get("sec-websocket-protocol") {
                let first = names.to_str().unwrap().split(',').next().unwrap();
                response
                    .headers_mut()
                    .insert("sec-websocket-protocol", first.parse().unwrap());
            }
            Ok(response)
        };
    let Ok(mut stream) = accept_hdr_async(stream, record_handshake).await else {
        return;
    };
    loop {
        tokio::select! {
            Ok(frame) = outbound.recv() => {
                if stream.send(frame).await.is_err() {
                    return;
                }
            }
            next = stream.next() => match next {
                Some(Ok(message @ (Frame::Text(_) | Frame::Binary(_)))) => {
                    let message = message.into_data().to_vec();
                    let reply_text = reply(&String::from_utf8_lossy(&message));
                    received.lock().unwrap().messages.push(message);
                    if let Some(reply_text) = reply_text {
                        stream.send(Frame::text(reply_text)).await.ok();
                    }
                }
                Some(Ok(_)) => {}
                _ => return,
            },
        }
    }
}

fn sink(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("websocket").expect("the connector is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open(config: &Value) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let opened = sink(config).open(context).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn batch(texts: &[&'static str]) -> Batch {
    let records = texts.iter().zip(1..).map(|(text, seq)| SinkRecord {
        seq,
        message: Message::new(*text, *text),
    });
    Batch {
        token: BatchToken {
            stream: "n1/1".into(),
            epoch: 1,
            first: 1,
            last: texts.len() as u64,
            position: None,
        },
        records: records.collect(),
    }
}

fn no_reply(_: &str) -> Option<String> {
    None
}

#[tokio::test]
async fn receives_only_messages_sent_while_connected() {
    let server = MockWebSocketServer::start(|text| Some(format!("hello {text}"))).await;
    let factory = source(
        "websocket",
        &json!({
            "url": server.url(), "subscribe": ["me", {"channel": 15}], "subprotocols": ["v2", "v1"],
            "auth": {"type": "bearer", "token": "t0ken"}, "parameters": {"key": "k"},
        }),
    );
    let mut reader = TestSourceReader::open(&*factory, None).await;
    assert_eq!(
        reader.payloads(2).await,
        ["hello me", r#"hello {"channel":15}"#]
    );
    server.outbound.send(Frame::binary(vec![0, 255])).unwrap();
    let message = reader.read_batch().await.unwrap().remove(0);
    assert_eq!(
        (&message.payload.bytes()[..], &*message.table),
        (&[0, 255][..], "prices")
    );
    {
        let received = server.received.lock().unwrap();
        let (target, headers) = &received.requests[0];
        assert_eq!(target, "/v1/prices?key=k");
        let has_header =
            |name: &str, value: &str| headers.contains(&(name.to_owned(), value.to_owned()));
        assert!(
            has_header("authorization", "Bearer t0ken")
                && has_header("sec-websocket-protocol", "v2, v1"),
            "{headers:?}"
        );
    }
    let position = reader.position.clone();
    reader.source.close().await.unwrap();
    let mut reopened = TestSourceReader::open(&*factory, position.clone()).await;
    reopened.payloads(1).await;
    // Positions must keep increasing across reopens, for sinks that store them.
    let (earlier, later) = (position.unwrap(), reopened.position.unwrap());
    assert!(factory.covers(&later, &earlier).unwrap());
    assert!(!factory.covers(&earlier, &later).unwrap());
}

#[tokio::test]
async fn spec_schema_and_check_all_warn_that_it_is_not_durable() {
    let entry = hermod_connectors::source("websocket").unwrap();
    assert!(entry.spec.title.contains("not durable") && entry.spec.summary.contains("Not durable"));
    assert!(!entry.spec.rereadable);
    let sink = hermod_connectors::sink("websocket").unwrap();
    assert_eq!(sink.spec.repeats, DeliveryGuarantee::AtLeastOnce);
    let description = sink.schema()["properties"]["require_ack"]["description"].to_string();
    assert!(description.contains("not durable"), "{description}");
    let server = MockWebSocketServer::start(no_reply).await;
    let findings = source("websocket", &json!({"url": server.url()}))
        .check()
        .await
        .unwrap();
    assert_eq!(findings[0].weight, FindingSeverity::Warning);
}

#[tokio::test]
async fn error_reply_rejects_message_and_later_ones_wait() {
    let server = MockWebSocketServer::start(|text| {
        Some(match text {
            "bad" => r#"{"error":"no such field"}"#.to_owned(),
            _ => r#"{"ok":true}"#.to_owned(),
        })
    })
    .await;
    let mut sink = open(&json!({"url": server.url(), "require_ack": true})).await;
    let SinkWriteResult::Each(outcomes) = sink.write(&batch(&["1", "bad", "3"])).await.unwrap()
    else {
        panic!("expected one rejection");
    };
    assert_eq!(outcomes[0], RecordOutcome::Written);
    assert!(
        matches!(&outcomes[1], RecordOutcome::Rejected { reason } if reason.contains("no such field"))
    );
    assert!(matches!(outcomes[2], RecordOutcome::Retry { .. }));
    assert_eq!(server.texts(), ["1", "bad"]);
}

#[tokio::test]
async fn ack_timeout_is_treated_as_outage() {
    let server = MockWebSocketServer::start(no_reply).await;
    let mut sink =
        open(&json!({"url": server.url(), "require_ack": true, "ack_timeout_ms": 50})).await;
    let error = sink.write(&batch(&["1"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(
        error.report().contains("`require_ack`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn outage_pauses_and_unconfirmed_messages_are_resent() {
    let server = MockWebSocketServer::start(no_reply).await;
    let config = json!({"url": server.url()});
    let mut sink = open(&config).await;
    let mut reader = TestSourceReader::open(&*source("websocket", &config), None).await;
    sink.write(&batch(&["1"])).await.unwrap();
    let (address, received) = server.stop().await;
    for error in [
        sink.write(&batch(&["2"])).await.unwrap_err(),
        reader.read_error().await,
    ] {
        assert_eq!(
            error.kind().policy(),
            ErrorPolicy::Pause,
            "{}",
            error.report()
        );
    }
    let server = MockWebSocketServer::start_at(address, no_reply, received).await;
    sink.write(&batch(&["2"])).await.unwrap();
    assert_eq!(server.texts(), ["1", "2"]);
}

#[tokio::test]
async fn heartbeat_detects_unresponsive_peer() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}", listener.local_addr().unwrap());
    let factory = source(
        "websocket",
        &json!({"url": url, "heartbeat_interval_ms": 100}),
    );
    let (reader, stream) = tokio::join!(TestSourceReader::open(&*factory, None), async {
        let (stream, _) = listener.accept().await.unwrap();
        tokio_tungstenite::accept_async(stream).await.unwrap()
    });
    // The peer stays connected but never reads.
    let mut reader = reader;
    let error = reader.read_error().await;
    assert!(
        error.report().contains("stopped responding"),
        "{}",
        error.report()
    );
    drop(stream);
}

#[tokio::test]
async fn handshake_and_size_errors_include_hints() {
    for (response, kind, expected) in [
        (
            MockHttpAction::status(401),
            ErrorKind::ACTION_REQUIRED,
            "credentials",
        ),
        (
            MockHttpAction::status(404),
            ErrorKind::ACTION_REQUIRED,
            "check `url`",
        ),
        (MockHttpAction::status(503), ErrorKind::Unavailable, "503"),
        (
            MockHttpAction::status(200),
            ErrorKind::ACTION_REQUIRED,
            "200",
        ),
        (
            MockHttpAction::Close,
            ErrorKind::Unavailable,
            "ws://127.0.0.1",
        ),
    ] {
        let server = MockHttpServer::start_with(move |_| response.clone());
        let url = format!("ws://127.0.0.1:{}/", server.port());
        for error in [
            source("websocket", &json!({"url": url}))
                .probe()
                .await
                .unwrap_err(),
            sink(&json!({"url": url})).probe().await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), kind, "{}", error.report());
            assert!(error.report().contains(expected), "{}", error.report());
        }
    }
    let server = MockWebSocketServer::start(|_| Some("x".repeat(2000))).await;
    let config = json!({"url": server.url(), "subscribe": ["a"], "max_message_bytes": 1000});
    let mut reader = TestSourceReader::open(&*source("websocket", &config), None).await;
    let dead_letters = reader.read_batch().await.unwrap();
    assert!(
        dead_letters[0]
            .unreadable()
            .unwrap()
            .contains("longer than 1000 bytes")
    );
    let error = reader.read_error().await;
    assert!(
        error.report().contains("`max_message_bytes`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn tls_accepts_only_certificate_from_configured_ca() {
    let server = MockWebSocketServer::start(no_reply).await;
    let proxy = crate::http::tls::TlsProxy::for_port(server.address.port()).await;
    let url = format!("wss://{}/in", proxy.address);
    let config = json!({"url": url, "tls": {"ca_file": proxy.ca_file}});
    let mut sink = open(&config).await;
    sink.write(&batch(&["1"])).await.unwrap();
    assert_eq!(server.texts(), ["1"]);
    // The proxy serves one connection at a time.
    drop(sink);

    let other_proxy = crate::http::tls::TlsProxy::for_port(server.address.port()).await;
    let config = json!({"url": url, "tls": {"ca_file": other_proxy.ca_file}});
    let error = source("websocket", &config).probe().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}
