//! An outside program written against 333a044: a workflow with a stateful step keeps its state
//! across a restart. It must compile and run unchanged.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use hermod::{
    Buffer, Connectors, Engine, PushError, RunningEngine,
    connectors::{FileAppender, WebhookSource},
    sdk::PushRequest,
};
use serde_json::json;

async fn start(directory: &Path) -> Result<RunningEngine, hermod::Error> {
    let document = json!({
        "workflow": {
            "id": "orders",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "hook"},
                {"id": "once", "type": "deduplicate", "config": {"by": ["id"]}},
                {"id": "out", "type": "sink", "ref_id": "file"},
            ],
            "edges": [
                {"id": "a", "source_id": "in", "target_id": "once"},
                {"id": "b", "source_id": "once", "target_id": "out"},
            ],
        },
        "sources": [{"id": "hook", "type": "webhook", "config": {"path": "orders"}}],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": directory.join("out.ndjson")}}],
    });
    let connectors = Connectors::none()
        .push_source::<WebhookSource>()
        .sink::<FileAppender>();

    Engine::from_document_with(&document, connectors)?
        .buffer(Buffer::file(directory.join("buffer")))
        .start()
        .await
}

async fn push(engine: &RunningEngine, id: u32) -> Result<(), Box<dyn Error>> {
    let request = PushRequest {
        method: &http::Method::POST,
        path: "orders",
        query: "",
        headers: &http::HeaderMap::new(),
    };
    // The engine refuses messages while it starts.
    for _ in 0..6000 {
        match engine
            .push(&request, json!({"id": id}).to_string().into())
            .await
        {
            Ok(1) => return Ok(()),
            Err(PushError::NotTaken(_)) => tokio::time::sleep(Duration::from_millis(10)).await,
            other => return Err(format!("{other:?}").into()),
        }
    }
    Err("the engine does not accept messages".into())
}

async fn wait_for_lines(file: &Path, count: usize) -> Result<(), Box<dyn Error>> {
    for _ in 0..6000 {
        if fs::read_to_string(file).is_ok_and(|text| text.lines().count() >= count) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Err("the messages were not delivered".into())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = PathBuf::from(std::env::args_os().nth(1).ok_or("name a directory")?);

    for (ids, lines) in [([1, 2], 2), ([2, 3], 3)] {
        let engine = start(&directory).await?;
        for id in ids {
            push(&engine, id).await?;
        }
        wait_for_lines(&directory.join("out.ndjson"), lines).await?;
        engine.stop(Duration::from_mins(1)).await;
    }

    let written = fs::read_to_string(directory.join("out.ndjson"))?;
    assert_eq!(written, "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n");
    Ok(())
}
