//! Memory use and restart time of an `aggregate` step with a million groups.

use std::{
    future::ready,
    path::Path,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, BufferPlan, Engine, EngineOptions, Workflow, WorkflowRunState,
};
use hermod_sdk::{
    ConnectorError, Message, Position, PositionError, ReadLimit, ReadOutcome, Source, SourceBatch,
    SourceContext, SourceFactory,
};
use hermod_wal::{Log, LogOptions};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::{
    case::BenchCase,
    engine::{
        memory::{MessageIndex, NullSinkFactory},
        plan,
    },
    options::BenchOptions,
    report::BenchReport,
};

/// Limits on memory, in MB, and on the time until the step resumes after a restart, in seconds.
const MAX_MEMORY_MB: f64 = 500.0;
const MAX_RESTART_SECONDS: f64 = 2.0;

type OrderSourceFuture<'a, T> =
    Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

pub(super) fn run(
    runtime: &Runtime,
    (options, report): (&BenchOptions, &mut BenchReport),
) -> anyhow::Result<()> {
    let count = options.pick(200_000, 1_000_000);
    let mut memory_case = BenchCase::new("aggregate", "MB", "limit");
    let mut restart_case = BenchCase::new("restart", "s", "limit");
    let baseline_mb = resident_memory_mb()?;
    for _ in 0..options.runs {
        let dir = report.fresh_dir()?;
        let orders = OrderSourceFactory(Arc::new(AtomicU64::new(count)));
        let resident_mb = runtime.block_on(count_all(dir.path(), &orders))?;
        memory_case.sample("limit", MAX_MEMORY_MB);
        memory_case.sample("hermod", resident_mb - baseline_mb);
        // Add one order that the step has not seen yet.
        orders.0.fetch_add(1, Ordering::Release);
        let started = Instant::now();
        runtime.block_on(count_all(dir.path(), &orders))?;
        restart_case.sample("limit", MAX_RESTART_SECONDS);
        restart_case.sample("hermod", started.elapsed().as_secs_f64());
    }
    report.add(&memory_case)?;
    report.add(&restart_case)
}

/// Runs the workflow until the step has counted all orders and returns the resident memory at that
/// point.
async fn count_all(dir: &Path, orders: &OrderSourceFactory) -> anyhow::Result<f64> {
    let log = Log::open(LogOptions::new(dir.join("log")))?;
    let engine = Engine::new(EngineOptions {
        log: Some(log.clone()),
        ..EngineOptions::default()
    });
    let mut plan = plan::plan(
        BufferPlan::FILE,
        AcknowledgmentLevel::Durable,
        Arc::new(orders.clone()),
        Arc::new(NullSinkFactory::default()),
    );
    let config = json!({
        "by": ["customer"], "size": "1d", "time": "at", "idle": "0s",
        "compute": [{"function": "count", "to": "orders"}, {"function": "sum", "field": "total", "to": "total"}]
    });
    super::insert_steps(&mut plan, &[("aggregate", config)])?;
    let workflow = engine.start(plan).await?;
    let expected = orders.0.load(Ordering::Acquire);
    while !has_counted(&workflow, expected) {
        ensure!(
            workflow.status().state != WorkflowRunState::Failed,
            "{:?}",
            workflow.status()
        );
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let resident_mb = resident_memory_mb()?;
    workflow.abort();
    workflow.ended().await;
    drop((workflow, engine));
    log.close()?;
    Ok(resident_mb)
}

fn has_counted(workflow: &Workflow, count: u64) -> bool {
    let status = workflow.status();
    let step = status.sinks.iter().find(|sink| *sink.id == *"aggregate-0");
    step.is_some_and(|step| step.next >= count)
}

/// Returns the resident memory of this process, in MB.
fn resident_memory_mb() -> anyhow::Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let number = line.and_then(|line| line.split_whitespace().next());
    let kib: f64 = number.context("VmRSS is missing")?.parse()?;
    Ok(kib / 1024.0)
}

/// Factory for a source that never ends and emits one order per customer.
#[derive(Clone)]
struct OrderSourceFactory(Arc<AtomicU64>);

impl SourceFactory for OrderSourceFactory {
    fn open(
        &self,
        position: Option<Position>,
        _: SourceContext,
    ) -> OrderSourceFuture<'_, Box<dyn Source>> {
        let next = position.map_or(Ok(0), |position| {
            position.decode::<MessageIndex>().map(|index| index.0)
        });
        let source = next.map(|next| {
            let count = self.0.load(Ordering::Acquire);
            let source: Box<dyn Source> = Box::new(OrderSource { next, count });
            source
        });
        Box::pin(ready(source.map_err(Into::into)))
    }

    fn probe(&self) -> OrderSourceFuture<'_, ()> {
        Box::pin(ready(Ok(())))
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.covers::<MessageIndex>(other)
    }
}

struct OrderSource {
    next: u64,
    count: u64,
}

#[async_trait]
impl Source for OrderSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        if self.next >= self.count {
            return std::future::pending().await;
        }
        let end = self.count.min(self.next + limit.messages as u64);
        let order = |number: u64| {
            let order = format!("{{\"customer\":{number},\"at\":1767225600000,\"total\":12.50}}");
            Message::new(number.to_string(), order)
        };
        let messages = (self.next..end).map(order).collect();
        self.next = end;
        Ok(ReadOutcome::Batch(SourceBatch {
            messages,
            position: Position::encode(1, &MessageIndex(end)),
        }))
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}
