//! A resumable workflow from a CDC source to a null sink.

use std::{
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use hermod_engine::{AcknowledgmentLevel, BufferPlan, Engine, EngineOptions, WorkflowOutcome};
use hermod_sdk::{SourceFactory, SourceOpener};
use hermod_wal::{Log, LogOptions};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::engine::{memory::NullSinkFactory, plan::plan};

/// Interval for checking whether all messages have arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A CDC workflow with the default settings and its own WAL.
pub(super) struct CdcWorkflow<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) kind: &'static str,
    pub(super) config: Value,
    pub(super) dir: &'a Path,
}

impl CdcWorkflow<'_> {
    fn factory(&self) -> anyhow::Result<Arc<dyn SourceFactory>> {
        let entry = hermod_connectors::source(self.kind).context("unknown source type")?;
        let opener = entry.configure(&self.config);
        match opener.map_err(|problems| anyhow!("{problems}"))? {
            SourceOpener::Pull(factory) => Ok(factory),
            SourceOpener::Push { .. } => bail!("push sources are not supported"),
        }
    }

    /// Runs until `count` messages are delivered and returns the elapsed time. Calls `on_start`
    /// once the workflow has started.
    pub(super) fn capture(&self, count: u64, on_start: impl FnOnce()) -> anyhow::Result<Duration> {
        let log = Log::open(LogOptions::new(self.dir))?;
        let engine = Engine::new(EngineOptions {
            log: Some(log.clone()),
            ..EngineOptions::default()
        });
        let null_sink = Arc::new(NullSinkFactory::default());
        let plan = plan(
            BufferPlan::FILE,
            AcknowledgmentLevel::Delivered,
            self.factory()?,
            null_sink.clone(),
        );
        let started = Instant::now();
        let elapsed = self.runtime.block_on(async {
            let workflow = engine.start(plan).await?;
            on_start();
            while null_sink.count() < count {
                tokio::select! {
                    outcome = workflow.ended() => match outcome {
                        WorkflowOutcome::Failed { error } => bail!("the CDC workflow failed: {error}"),
                        _ => bail!("the CDC workflow stopped unexpectedly"),
                    },
                    () = tokio::time::sleep(POLL_INTERVAL) => {}
                }
            }
            let elapsed = started.elapsed();
            workflow.drain(Duration::from_mins(1)).await;
            Ok(elapsed)
        })?;
        ensure!(
            null_sink.count() == count,
            "received {} messages, expected {count}",
            null_sink.count()
        );
        drop(engine);
        log.close()?;
        Ok(elapsed)
    }
}

/// Runs a database client, discarding its output, and returns the elapsed time.
pub(super) fn time_client(name: &str, arguments: &[&str]) -> anyhow::Result<Duration> {
    let started = Instant::now();
    let output = Command::new(name)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .output()
        .with_context(|| format!("cannot run `{name}`"))?;
    let elapsed = started.elapsed();
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{name}` failed: {stderr}");
    Ok(elapsed)
}
