//! Tests the `sse` sink with a stand-in for the engine.

use std::{future::Future, pin::Pin, sync::Arc, time::Duration};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::{
    Batch, BatchToken, BroadcastEvent, BroadcastRegistry, ConnectorError, ConnectorSpec,
    DeliveryGuarantee, ErrorKind, FindingSeverity, Message, RecordOutcome, Sink, SinkContext,
    SinkFactory, SinkHost, SinkOwnership, SinkRecord, SinkWriteResult,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use serde_json::{Value, json};

type ConnectorFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// Opens a sink with a host, as the engine does.
struct HostedSinkFactory {
    sink: Arc<dyn SinkFactory>,
    host: SinkHost,
}

impl SinkFactory for HostedSinkFactory {
    fn spec(&self) -> ConnectorSpec {
        self.sink.spec()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.sink.repeats()
    }

    fn open(&self, cx: SinkContext) -> ConnectorFuture<'_, Box<dyn Sink>> {
        self.sink.open_in(cx, &self.host)
    }

    fn probe(&self) -> ConnectorFuture<'_, ()> {
        self.sink.probe()
    }
}

fn sink_factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("sse").expect("the connector is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open(config: &Value, host: &SinkHost) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let opened = sink_factory(config).open_in(context, host).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn batch(payloads: impl IntoIterator<Item = Vec<u8>>) -> Batch {
    let records = payloads
        .into_iter()
        .zip(1..)
        .map(|(payload, seq)| SinkRecord {
            seq,
            message: Message::new(format!("m{seq}"), payload),
        });
    let records: Vec<_> = records.collect();
    let token = BatchToken {
        stream: "n1/1".into(),
        epoch: 1,
        first: 1,
        last: records.len() as u64,
        position: None,
    };
    Batch { records, token }
}

/// Returns all retained events of the stream `suite`.
async fn retained_events(broadcasts: &BroadcastRegistry) -> Vec<BroadcastEvent> {
    let subscription = broadcasts.find_last("suite").unwrap();
    let (mut events, mut cursor) = (Vec::new(), "none".to_owned());
    loop {
        // Retained events are available immediately.
        let next = subscription.next(Some(&cursor));
        let Ok(received) = tokio::time::timeout(Duration::ZERO, next).await else {
            return events;
        };
        cursor = received.place.to_string();
        events.extend(received.events);
    }
}

/// Decodes an event's data as a client would.
fn decode_data(event: &BroadcastEvent) -> Vec<u8> {
    let text = std::str::from_utf8(&event.text).unwrap();
    let text = text.strip_suffix("\n\n").unwrap();
    if let Some(binary) = text.strip_prefix("event: binary\ndata: ") {
        return STANDARD.decode(binary).unwrap();
    }
    let lines = text.split('\n').map(|line| line.strip_prefix("data: "));
    let lines: Vec<_> = lines.map(Option::unwrap).collect();
    lines.join("\n").into_bytes()
}

#[derive(Default)]
struct SseSinkDriver(SinkHost);

#[async_trait]
impl SinkDriver for SseSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.0 = SinkHost::default();
        Arc::new(HostedSinkFactory {
            sink: sink_factory(&json!({"stream": "suite"})),
            host: self.0.clone(),
        })
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let events = retained_events(&self.0.broadcasts).await;
        let effect = |event| TargetEffect {
            id: "".into(),
            payload: decode_data(event),
        };
        events.iter().map(effect).collect()
    }

    /// Clients join data lines with LF.
    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        Some(match std::str::from_utf8(payload) {
            Ok(text) => text.replace("\r\n", "\n").into_bytes(),
            Err(_) => payload.to_vec(),
        })
    }
}

#[tokio::test]
async fn sink_sse() {
    check_sink(&mut SseSinkDriver::default()).await;
}

#[tokio::test]
async fn wait_for_reader_holds_messages_until_client_connects() {
    let host = SinkHost::default();
    let config = json!({"stream": "suite", "wait_for_reader": true});
    let mut sink = open(&config, &host).await;
    let error = sink.write(&batch([b"1".to_vec()])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(
        error.report().contains("no client is reading"),
        "{}",
        error.report()
    );
    let subscription = host.broadcasts.find("suite").unwrap();
    let single_message = batch([b"1".to_vec()]);
    let (written, initial) = tokio::join!(sink.write(&single_message), subscription.next(None));
    assert_eq!(written.unwrap(), SinkWriteResult::All);
    let received = subscription.next(Some(&initial.place.to_string())).await;
    assert_eq!(decode_data(&received.events[0]), b"1");
}

#[tokio::test]
async fn rejects_only_oversized_event() {
    let host = SinkHost::default();
    let mut sink = open(&json!({"stream": "suite"}), &host).await;
    let batch = batch([b"1".to_vec(), vec![b'\n'; 4 << 20], b"3".to_vec()]);
    let SinkWriteResult::Each(outcomes) = sink.write(&batch).await.unwrap() else {
        panic!("expected one rejection");
    };
    assert!(
        matches!(&outcomes[1], RecordOutcome::Rejected { reason } if reason.contains("16777216"))
    );
    let payloads: Vec<_> = retained_events(&host.broadcasts)
        .await
        .iter()
        .map(decode_data)
        .collect();
    assert_eq!(payloads, [b"1", b"3"]);
}

#[tokio::test]
async fn enforces_auth_token_and_validates_allowed_origins() {
    let host = SinkHost::default();
    let config = json!({
        "stream": "suite", "auth_token": "s3cret", "allowed_origins": "https://a.example, http://localhost:3000",
    });
    let _sink = open(&config, &host).await;
    let subscription = host.broadcasts.find("suite").unwrap();
    assert!(subscription.admits(Some("s3cret")));
    assert!(
        ![None, Some(""), Some("s3cre"), Some("S3cret")]
            .iter()
            .any(|token| subscription.admits(*token))
    );
    assert!(subscription.allows_origin("http://localhost:3000"));
    assert!(!subscription.allows_origin("https://b.example"));

    let entry = hermod_connectors::sink("sse").unwrap();
    for origin in ["a.example", "https://a.example/", "https://*.example"] {
        let config = json!({"stream": "suite", "allowed_origins": [origin]});
        let problems = entry.configure(&config).err().unwrap();
        assert_eq!(
            problems.iter().next().unwrap().pointer,
            "/allowed_origins/0"
        );
    }
    let unauthenticated_findings = sink_factory(&json!({"stream": "suite"}))
        .check()
        .await
        .unwrap();
    assert_eq!(unauthenticated_findings[0].weight, FindingSeverity::Warning);
    assert!(sink_factory(&config).check().await.unwrap().is_empty());
}

#[tokio::test]
async fn cannot_be_opened_without_engine() {
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let opened = sink_factory(&json!({"stream": "suite"}))
        .open(context)
        .await;
    assert_eq!(opened.err().unwrap().kind(), ErrorKind::Internal);
}
