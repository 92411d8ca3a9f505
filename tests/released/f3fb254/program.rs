//! An outside program written against f3fb254: a workflow document with steps, a push source, a sink connector of its own,
//! and a dead letter that is replayed. It must compile and run unchanged.

use std::{
    error::Error,
    path::PathBuf,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod::{
    Batch, Buffer, ConnectorError, Connectors, Engine, Outcome, PushError, Running, Sink, Written,
    async_trait,
    connectors::{LocalFilesConfig, WebhookSource},
    sdk::{
        Confirms, ConnectorConfig, Locality, Payload, Repeats, Request, Secret, SecretError,
        SinkConnector, SinkContext, Spec, Stability, parse_json, parse_number,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

static ROWS: Mutex<Vec<String>> = Mutex::new(Vec::new());
static ACCEPTS_REFUNDS: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct LedgerConfig {
    token: Secret,
}

impl ConnectorConfig for LedgerConfig {
    fn example() -> Value {
        json!({"token": "${env:LEDGER_TOKEN}"})
    }
}

struct Ledger;

#[async_trait]
impl SinkConnector for Ledger {
    type Config = LedgerConfig;

    const SPEC: Spec = Spec {
        kind: "ledger",
        title: "Ledger",
        summary: "Keeps rows in memory.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Accepted,
        repeats: Repeats::AtLeastOnce,
        rereadable: false,
        partial: false,
    };

    async fn open(config: LedgerConfig, _: SinkContext) -> Result<Self, ConnectorError> {
        assert_eq!(config.token.resolve()?, "a literal");
        Ok(Self)
    }

    async fn probe(_: &LedgerConfig) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl Sink for Ledger {
    async fn write(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        let outcomes = batch.records.iter().map(|record| {
            let row = String::from_utf8_lossy(&record.message.payload.bytes()).into_owned();
            if row.contains("refund") && !ACCEPTS_REFUNDS.load(Ordering::SeqCst) {
                let reason = "no refunds".to_owned();
                return Outcome::Rejected { reason };
            }
            ROWS.lock().expect("not poisoned").push(row);
            Outcome::Written
        });
        Ok(Written::Each(outcomes.collect()))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

fn document() -> Value {
    let edge = |from: &str, to: &str| json!({"id": format!("{from}-{to}"), "source_id": from, "target_id": to});
    json!({
        "workflow": {
            "id": "payments",
            "acknowledge": "delivered",
            "max_retries": 0,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "hook"},
                {"id": "private", "type": "drop_fields", "config": {"fields": ["card"]}},
                {"id": "out", "type": "sink", "ref_id": "ledger"},
            ],
            "edges": [edge("in", "private"), edge("private", "out")],
        },
        "sources": [{"id": "hook", "type": "webhook", "config": {"path": "payments"}}],
        "sinks": [{"id": "ledger", "type": "ledger", "config": {"token": "a literal"}}],
    })
}

async fn push(running: &Running, body: &'static str) -> Result<(), Box<dyn Error>> {
    let request = Request {
        method: &http::Method::POST,
        path: "payments",
        query: "",
        headers: &http::HeaderMap::new(),
    };
    // Until the sinks have been probed, a push at the level `delivered` is refused.
    for _ in 0..6000 {
        match running.push(&request, body.into()).await {
            Ok(1) => return Ok(()),
            Err(PushError::NotTaken(_)) => tokio::time::sleep(Duration::from_millis(10)).await,
            other => return Err(format!("{other:?}").into()),
        }
    }
    Err("the engine does not accept messages".into())
}

fn check_values() -> Result<(), Box<dyn Error>> {
    let text = r#"{"z":9007199254740993,"a":0.10}"#;
    assert_eq!(parse_json(text.as_bytes())?.to_string(), text);
    assert_eq!(parse_number("1.50").ok_or("no number")?.to_string(), "1.50");
    let mut payload = Payload::from(r#"{"big":1E400}"#);
    payload.value_mut()?["seen"] = true.into();
    assert_eq!(payload.bytes(), r#"{"big":1E400,"seen":true}"#);
    match Secret::new("${env:SURELY_UNSET}").resolve() {
        Err(SecretError::MissingVariable { name }) => assert_eq!(name, "SURELY_UNSET"),
        Err(SecretError::UnreadableFile { .. }) | Ok(_) => return Err("not missing".into()),
    }
    let mut files = LocalFilesConfig::new("in");
    files.pattern = Some("*.csv".to_owned());
    assert!(files.has_header);
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = PathBuf::from(std::env::args_os().nth(1).ok_or("name a directory")?);
    check_values()?;
    let connectors = Connectors::none()
        .push_source::<WebhookSource>()
        .sink::<Ledger>();
    let running = Engine::from_document_with(&document(), connectors)?
        .buffer(Buffer::file(directory.join("buffer")))
        .start()
        .await?;
    push(&running, r#"{"total":12.50,"card":"4111"}"#).await?;
    push(&running, r#"{"refund":3.00,"card":"4111"}"#).await?;
    assert_eq!(*ROWS.lock().expect("not poisoned"), [r#"{"total":12.50}"#]);

    ACCEPTS_REFUNDS.store(true, Ordering::SeqCst);
    assert_eq!(running.replay(&[0]).await?, 1);
    let drained = running.stop(Duration::from_mins(1)).await;
    assert_eq!(drained.undelivered, 0);
    assert_eq!(ROWS.lock().expect("not poisoned")[1], r#"{"refund":3.00}"#);
    Ok(())
}
