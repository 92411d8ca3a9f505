use std::sync::Mutex;

use async_trait::async_trait;
use hermod_connectors::{GeneratorConfig, GeneratorSource};
use hermod_engine::WorkflowOutcome;
use hermod_sdk::{Batch, ReadLimit, ReadOutcome, SinkWriteResult, SourceBatch, TypedPosition};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::*;

#[derive(Serialize, Deserialize)]
struct NumberPosition(u64);

impl TypedPosition for NumberPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

/// Emits the numbers from `next` through 2.
struct NumberSource {
    next: u64,
}

#[async_trait]
impl Source for NumberSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        if self.next == 3 {
            return Ok(ReadOutcome::End);
        }
        let position = Position::encode(1, &NumberPosition(self.next));
        let id = self.next.to_string();
        let message = hermod_sdk::Message::new(id.clone(), id).with_position(position.clone());
        self.next += 1;
        Ok(ReadOutcome::Batch(SourceBatch {
            messages: vec![message],
            position,
        }))
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

/// Collects payloads in memory.
#[derive(Clone, Default)]
struct CollectingSink(Arc<Mutex<Vec<String>>>);

#[async_trait]
impl Sink for CollectingSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut collected = self.0.lock().unwrap();
        for record in &batch.records {
            collected.push(String::from_utf8(record.message.payload.bytes().to_vec()).unwrap());
        }
        Ok(SinkWriteResult::All)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[tokio::test]
async fn source_and_sink_objects_run_to_completion_with_ring_buffer() {
    let (one, two) = (CollectingSink::default(), CollectingSink::default());
    let engine = Engine::new("numbers").source(NumberSource { next: 0 });
    let running = engine
        .sink("one", one.clone())
        .sink("two", two.clone())
        .start()
        .await
        .unwrap();
    assert_eq!(running.ended().await, WorkflowOutcome::Completed);
    assert_eq!(running.stop(Duration::from_mins(1)).await.undelivered, 0);
    assert_eq!(*one.0.lock().unwrap(), ["0", "1", "2"]);
    assert_eq!(*two.0.lock().unwrap(), ["0", "1", "2"]);
}

#[tokio::test]
async fn i2_restarted_engine_resumes_source_from_saved_position() {
    let directory = tempfile::tempdir().unwrap();
    let collected = CollectingSink::default();
    let opened: Arc<Mutex<Vec<Option<u64>>>> = Arc::default();
    for _ in 0..2 {
        let positions = opened.clone();
        let open = move |position: Option<Position>, _| {
            let offset = position.map(|position| position.decode::<NumberPosition>().unwrap().0);
            positions.lock().unwrap().push(offset);
            async move {
                Ok(NumberSource {
                    next: offset.map_or(0, |offset| offset + 1),
                })
            }
        };
        let engine = Engine::new("numbers")
            .source_with(open)
            .sink("out", collected.clone());
        let running = engine
            .buffer(Buffer::file(directory.path()))
            .start()
            .await
            .unwrap();
        assert_eq!(running.ended().await, WorkflowOutcome::Completed);
        assert_eq!(running.stop(Duration::from_mins(1)).await.undelivered, 0);
    }
    assert_eq!(*opened.lock().unwrap(), [None, Some(2)]);
    assert_eq!(*collected.0.lock().unwrap(), ["0", "1", "2"]);
}

#[tokio::test]
async fn runs_builtin_connectors_and_documents() {
    let config: GeneratorConfig = serde_json::from_value(json!({"count": 5})).unwrap();
    let collected = CollectingSink::default();
    let engine = Engine::new("made").source_of::<GeneratorSource>(config);
    let running = engine.sink("out", collected.clone()).start().await.unwrap();
    assert_eq!(running.ended().await, WorkflowOutcome::Completed);
    assert_eq!(collected.0.lock().unwrap().len(), 5);

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("out.ndjson");
    let document = json!({
        "workflow": {
            "id": "made", "buffer": {"type": "ring"},
            "nodes": [{"id": "in", "type": "source", "ref_id": "g"}, {"id": "out", "type": "sink", "ref_id": "f"}],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "g", "type": "generator", "config": {"count": 5}}],
        "sinks": [{"id": "f", "type": "file", "config": {"filename": file}}],
    });
    let running = Engine::from_document(&document)
        .unwrap()
        .start()
        .await
        .unwrap();
    assert_eq!(running.ended().await, WorkflowOutcome::Completed);
    assert_eq!(std::fs::read_to_string(file).unwrap().lines().count(), 5);
}

#[async_trait]
impl SinkConnector for CollectingSink {
    const SPEC: hermod_sdk::ConnectorSpec = hermod_sdk::ConnectorSpec {
        kind: "kept",
        title: "Kept",
        summary: "Keeps payloads.",
        ..hermod_connectors::StdoutSink::SPEC
    };
    type Config = GeneratorConfig;

    async fn open(_: Self::Config, _: hermod_sdk::SinkContext) -> Result<Self, ConnectorError> {
        Ok(SHARED_SINK.clone())
    }

    async fn probe(_: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

static SHARED_SINK: std::sync::LazyLock<CollectingSink> =
    std::sync::LazyLock::new(CollectingSink::default);

#[tokio::test]
async fn document_can_use_custom_connector_and_in_process_webhook() {
    let document = json!({
        "workflow": {
            "id": "pushed", "buffer": {"type": "ring"},
            "nodes": [{"id": "in", "type": "source", "ref_id": "w"}, {"id": "out", "type": "sink", "ref_id": "k"}],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "w", "type": "webhook", "config": {"path": "orders"}}],
        "sinks": [{"id": "k", "type": "kept", "config": {}}],
    });
    assert!(matches!(
        Engine::from_document(&document),
        Err(Error::Document(_))
    ));
    let engine =
        Engine::from_document_with(&document, Connectors::default().sink::<CollectingSink>());
    let running = engine.unwrap().start().await.unwrap();
    let headers = http::HeaderMap::new();
    let request = hermod_sdk::PushRequest {
        method: &http::Method::POST,
        path: "orders",
        query: "",
        headers: &headers,
    };
    // Pushes are accepted only after the sink has responded.
    let accepted = loop {
        match running.push(&request, "{\"id\":1}".into()).await {
            Err(PushError::NotTaken(_)) => tokio::task::yield_now().await,
            accepted => break accepted.unwrap(),
        }
    };
    assert_eq!(accepted, 1);
    assert_eq!(*SHARED_SINK.0.lock().unwrap(), ["{\"id\":1}"]);
    running.stop(std::time::Duration::from_secs(5)).await;
}

#[tokio::test]
async fn rejects_invalid_engine_configuration() {
    let start_error = |engine: Engine| async { engine.start().await.err().unwrap() };
    let numbers = || Engine::new("n").source(NumberSource { next: 0 });
    assert!(matches!(
        start_error(Engine::new("n").sink("s", CollectingSink::default())).await,
        Error::NoSource
    ));
    assert!(matches!(start_error(numbers()).await, Error::NoSink));
    let duplicate_sink = numbers()
        .sink("s", CollectingSink::default())
        .sink("s", CollectingSink::default());
    assert!(matches!(
        start_error(duplicate_sink).await,
        Error::SameSink { .. }
    ));
    let slash = Engine::new("a/b")
        .source(NumberSource { next: 0 })
        .sink("s", CollectingSink::default());
    assert!(matches!(start_error(slash).await, Error::Id { .. }));
    let durable = numbers()
        .sink("s", CollectingSink::default())
        .acknowledge(AcknowledgmentLevel::Durable);
    assert!(matches!(start_error(durable).await, Error::RingNotDurable));
    assert!(matches!(
        Engine::from_document(&json!({})),
        Err(Error::Document(_))
    ));
}
