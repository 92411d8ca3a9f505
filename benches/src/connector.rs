//! Drives a sink or a source as the engine does: sequential calls with the default batch size.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Instant,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use bytes::Bytes;
use hermod_engine::DeliveryPlan;
use hermod_sdk::{
    Batch, BatchSize, BatchToken, Message, ReadLimit, ReadOutcome, RecordOutcome, SinkContext,
    SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, SourceContext, SourceFactory,
    SourceOpener, Text,
};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::records::records;

/// The limit that the engine passes to each source read.
const READ_LIMIT: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 1 << 20,
};

/// Writes `count` messages to a sink and returns the confirmed messages per second.
pub(crate) fn write(
    runtime: &Runtime,
    kind: &str,
    config: &Value,
    count: usize,
) -> anyhow::Result<f64> {
    let entry = hermod_connectors::sink(kind).context("unknown sink type")?;
    let default_size = DeliveryPlan::default().batch;
    let default_size = BatchSize::new(default_size.messages, default_size.bytes);
    let factory = entry.configure(config);
    let factory = factory.map_err(|problems| anyhow!("{problems}"))?;
    let name = unique_name();
    let batches = batches(&name, count, entry.batch().unwrap_or(default_size));
    let elapsed = runtime.block_on(deliver(&*factory, &name, &batches))?;
    Ok(count as f64 / elapsed)
}

/// Reads `count` messages from a source and returns the messages per second, timed from the first
/// batch.
pub(crate) fn read(
    runtime: &Runtime,
    kind: &str,
    config: &Value,
    count: usize,
) -> anyhow::Result<f64> {
    let entry = hermod_connectors::source(kind).context("unknown source type")?;
    let opener = entry.configure(config);
    match opener.map_err(|problems| anyhow!("{problems}"))? {
        SourceOpener::Pull(factory) => runtime.block_on(consume(&*factory, count)),
        SourceOpener::Push { .. } => bail!("push sources are not supported"),
    }
}

/// Returns a unique workflow name per run, so that servers do not drop its messages as duplicates.
fn unique_name() -> Text {
    static RUNS: AtomicU64 = AtomicU64::new(0);
    let run = RUNS.fetch_add(1, Ordering::Relaxed);
    format!("bench-{}-{run}", std::process::id()).into()
}

async fn deliver(
    factory: &dyn SinkFactory,
    workflow: &Text,
    batches: &[Batch],
) -> anyhow::Result<f64> {
    let context = SinkContext {
        workflow: workflow.clone(),
        sink: Text::from_static("out"),
        stream: workflow.clone(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let mut sink = factory.open(context).await?;
    let started = Instant::now();
    for batch in batches {
        if let SinkWriteResult::Each(outcomes) = sink.write(batch).await? {
            let rejected = outcomes
                .iter()
                .find(|outcome| **outcome != RecordOutcome::Written);
            ensure!(
                rejected.is_none(),
                "a message was not written: {rejected:?}"
            );
        }
    }
    sink.flush().await?;
    let elapsed = started.elapsed().as_secs_f64();
    sink.close().await?;
    Ok(elapsed)
}

async fn consume(factory: &dyn SourceFactory, count: usize) -> anyhow::Result<f64> {
    let context = SourceContext {
        workflow: unique_name(),
        source: Text::from_static("in"),
        generation: 1,
    };
    let mut source = factory.open(None, context.clone()).await?;
    // Matches the engine's setting, except with sinks that commit their offset in a transaction.
    source.mark_each(false);
    let (mut received, mut first_batch) = (0, None);
    while received < count {
        let ReadOutcome::Batch(batch) = source.read(READ_LIMIT).await? else {
            bail!("the source ended after {received} messages");
        };
        received += batch.messages.len();
        if received > 0 && first_batch.is_none() {
            first_batch = Some((received, Instant::now()));
        }
        source.acknowledge(&batch.position).await?;
    }
    let (first_batch_count, started) = first_batch.context("no messages were received")?;
    let rate = (received - first_batch_count) as f64 / started.elapsed().as_secs_f64();
    source.close().await?;
    factory.remove(&context).await?;
    Ok(rate)
}

fn batches(name: &Text, count: usize, size: BatchSize) -> Vec<Batch> {
    let payloads: Vec<Bytes> = records().into_iter().map(Bytes::from).collect();
    let message = |index: usize| {
        let payload = payloads[index % payloads.len()].clone();
        Message::new(format!("{name}-{index:08}"), payload)
    };
    let batch_len = (size.bytes / message(0).size()).clamp(1, size.messages);
    let batch = |first: usize| {
        let record = |index: usize| SinkRecord {
            seq: index as u64,
            message: message(index),
        };
        let records: Vec<_> = (first..count.min(first + batch_len)).map(record).collect();
        let token = BatchToken {
            stream: name.clone(),
            epoch: 1,
            first: first as u64,
            last: (first + records.len() - 1) as u64,
            position: None,
        };
        Batch { records, token }
    };
    (0..count).step_by(batch_len).map(batch).collect()
}
