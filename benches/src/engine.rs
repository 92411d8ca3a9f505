//! Engine throughput in isolation: 1 KiB messages from an in-memory source to a null sink.
//!
//! | workload | setup | reference |
//! |---|---|---|
//! | `ram` | ring buffer, level `delivered` | `channel`: the same messages and batches through a bounded channel |
//! | `durable` | file buffer, level `durable`, 256 messages in flight | `raw-prealloc`: 256 records in flight on the raw device |

pub(crate) mod memory;
pub(crate) mod plan;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{bail, ensure};
use hermod_engine::{
    AcknowledgmentLevel, BufferPlan, Engine, EngineMetrics, EngineOptions, WorkflowOutcome,
    WorkflowPlan,
};
use hermod_sdk::{Message, ReadLimit, ReadOutcome, Source as _};
use hermod_wal::{Log, LogOptions};
use tokio::{runtime::Runtime, sync::mpsc};

use crate::{
    case::BenchCase,
    options::BenchOptions,
    raw::{GroupCommitter, PreallocatedFile},
    records::records,
    report::{BenchReport, print_line},
    steady,
};

use memory::{MemorySourceFactory, NullSinkFactory, SourceLimit};

/// Messages per repetition of the `ram` workload.
const RAM_MESSAGES: u64 = 2_000_000;

/// Maximum in-flight messages in the `durable` workload.
const IN_FLIGHT: u64 = 256;

/// Capacity of the reference channel, in batches.
const CHANNEL_BATCHES: usize = 4;

/// Runs both workloads.
pub(crate) fn run(bench_options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let messages = messages();

    if bench_options.is_selected("ram") {
        let mut case = BenchCase::new("ram", "messages/s", "channel");
        for _ in 0..bench_options.runs {
            case.sample(
                "channel",
                runtime.block_on(channel(messages.clone(), RAM_MESSAGES))?,
            );
            case.sample(
                "hermod",
                runtime.block_on(ram(messages.clone(), RAM_MESSAGES))?,
            );
        }
        report.add(&case)?;
        print_line(
            "for comparison, the Go Hermod with a RAM ring on similar hardware: 24,900 messages/s",
        )?;
    }
    if bench_options.is_selected("durable") {
        let duration = bench_options.pick(Duration::from_secs(1), Duration::from_secs(5));
        let raw_dir = report.fresh_dir()?;
        let mut raw = PreallocatedFile::create(raw_dir.path())?;
        let mut case = BenchCase::new("durable", "messages/s", "raw-prealloc");
        for _ in 0..bench_options.runs {
            let rate;
            (raw, rate) = raw_pipelined(raw, duration)?;
            case.sample("raw-prealloc", rate);
            case.sample(
                "hermod",
                durable(&runtime, report, messages.clone(), duration)?,
            );
        }
        report.add(&case)?;
    }
    Ok(())
}

fn messages() -> Arc<Vec<Message>> {
    let message = |(index, bytes)| Message::new(format!("message-{index:04}"), bytes);
    Arc::new(records().into_iter().enumerate().map(message).collect())
}

/// Measures the engine with a ring buffer and no WAL.
async fn ram(messages: Arc<Vec<Message>>, count: u64) -> anyhow::Result<f64> {
    let engine = Engine::new(EngineOptions {
        metrics: EngineMetrics::new(),
        ..EngineOptions::default()
    });
    let buffer = BufferPlan::Ring {
        messages: 16 * 1024,
        bytes: 64 << 20,
    };
    let source = Arc::new(MemorySourceFactory::new(
        messages,
        SourceLimit::Messages(count),
        u64::MAX,
    ));
    run_to_end(&engine, buffer, AcknowledgmentLevel::Delivered, &source).await
}

/// Measures the engine with its own WAL in a new directory.
fn durable(
    runtime: &Runtime,
    report: &BenchReport,
    messages: Arc<Vec<Message>>,
    duration: Duration,
) -> anyhow::Result<f64> {
    let dir = report.fresh_dir()?;
    let log = Log::open(LogOptions::new(dir.path().join("log")))?;
    let stream = log.stream("warm-up")?;
    steady::warm_up(&log, stream, &records())?;
    let options = EngineOptions {
        log: Some(log.clone()),
        ..EngineOptions::default()
    };
    let engine = Engine::new(options);
    let source = Arc::new(MemorySourceFactory::new(
        messages,
        SourceLimit::Time(duration),
        IN_FLIGHT,
    ));
    let run = run_to_end(
        &engine,
        BufferPlan::FILE,
        AcknowledgmentLevel::Durable,
        &source,
    );
    let rate = runtime.block_on(run)?;
    drop(engine);
    log.close()?;
    Ok(rate)
}

/// Runs a workflow until the source is exhausted and every message is delivered and acknowledged.
async fn run_to_end(
    engine: &Engine,
    buffer: BufferPlan,
    level: AcknowledgmentLevel,
    source: &Arc<MemorySourceFactory>,
) -> anyhow::Result<f64> {
    let sink = Arc::new(NullSinkFactory::default());
    let plan = plan::plan(buffer, level, source.clone(), sink.clone());
    run_plan(engine, plan, source, &sink).await
}

/// Runs a plan with an in-memory source and sink to completion and returns messages per second.
pub(crate) async fn run_plan(
    engine: &Engine,
    plan: WorkflowPlan,
    source: &MemorySourceFactory,
    sink: &NullSinkFactory,
) -> anyhow::Result<f64> {
    let outcome = engine.start(plan).await?.ended().await;
    let finished = Instant::now();
    if let WorkflowOutcome::Failed { error } = outcome {
        bail!("the workflow failed: {error}");
    }
    let (count, delivered) = (source.emitted(), sink.count());
    ensure!(
        delivered == count,
        "{delivered} of {count} messages were delivered"
    );
    let acknowledged = source.acknowledged();
    ensure!(
        acknowledged == count,
        "{acknowledged} of {count} messages were acknowledged"
    );
    Ok(count as f64 / (finished - source.opened_at()?).as_secs_f64())
}

/// Measures the baseline: the same reads sent through a channel between two tasks, without the
/// engine.
async fn channel(messages: Arc<Vec<Message>>, count: u64) -> anyhow::Result<f64> {
    let mut source =
        MemorySourceFactory::new(messages, SourceLimit::Messages(count), u64::MAX).source();
    let (sender, mut receiver) = mpsc::channel::<Vec<Message>>(CHANNEL_BATCHES);
    let started = Instant::now();
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(async move {
        while let ReadOutcome::Batch(batch) = source
            .read(ReadLimit {
                messages: 1024,
                bytes: 1 << 20,
            })
            .await?
        {
            sender.send(batch.messages).await?;
        }
        anyhow::Ok(())
    });
    let mut delivered = 0;
    while let Some(batch) = receiver.recv().await {
        delivered += batch.len() as u64;
    }
    while let Some(outcome) = tasks.join_next().await {
        outcome??;
    }
    ensure!(
        delivered == count,
        "received {delivered} of {count} messages from the channel"
    );
    Ok(count as f64 / started.elapsed().as_secs_f64())
}

/// Measures the raw device with 256 records in flight.
fn raw_pipelined(
    raw: PreallocatedFile,
    duration: Duration,
) -> anyhow::Result<(PreallocatedFile, f64)> {
    let records = records();
    let committer = GroupCommitter::start(raw);
    let submitter = committer.submitter();
    let started = Instant::now();
    let (mut appended, mut durable) = (0, 0);
    while started.elapsed() < duration {
        while appended - durable < IN_FLIGHT {
            appended = submitter.append(&records[appended as usize % records.len()]);
        }
        durable = submitter.wait(durable + 1);
    }
    submitter.wait(appended);
    let rate = appended as f64 / started.elapsed().as_secs_f64();
    Ok((committer.finish()?, rate))
}
