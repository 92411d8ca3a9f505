//! Erases delivered, expired and discarded messages from the data directory (I15). The cluster buffer
//! has tasks of its own.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use hermod_engine::{
    Engine, TaskGroup,
    internal::{ErasureTrimmer, WorkflowDefinitions},
};
use hermod_replication::internal::ErasureFailures;
use hermod_wal::Log;
use prometheus::IntGauge;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::{
    config::NodeConfig,
    data_dir::{CLUSTER_BUFFER_DIRECTORY, staging},
};

/// The pause after a start or a failure.
const SHORT_PAUSE: Duration = Duration::from_mins(5);

/// The longest that a pass waits for dead letters and operators before it erases the log without them.
const TRIM_WAIT_MAX: Duration = Duration::from_mins(1);

/// What a node with a metadata store adds to an erasure.
#[derive(Default)]
pub struct PlatformErasure {
    /// The saved workflows.
    pub definitions: Option<Arc<dyn WorkflowDefinitions>>,
    /// Whether the node's replicas of the cluster buffer fail to erase.
    pub replica_failures: Arc<ErasureFailures>,
}

/// Returns the time between two passes. A message can need three: one each for its dead letter, its
/// segment and its Raft entry. The rest is left for the work itself.
pub fn interval(config: &NodeConfig) -> Duration {
    config.erase_after / 4
}

/// Starts the passes of a node without a metadata store. They end with the task group.
pub fn spawn(config: &NodeConfig, directory: &Path, engine: &Engine, log: &Log, tasks: &TaskGroup) {
    spawn_with(
        config,
        directory,
        engine,
        log,
        PlatformErasure::default(),
        tasks,
    );
}

/// Like [`spawn`], for a node with a metadata store.
pub fn spawn_with(
    config: &NodeConfig,
    directory: &Path,
    engine: &Engine,
    log: &Log,
    platform: PlatformErasure,
    tasks: &TaskGroup,
) {
    let gauge = |name: &str, help: &str| {
        let gauge = IntGauge::new(name, help).expect("the name is valid");
        if let Err(error) = engine
            .metrics()
            .registry()
            .register(Box::new(gauge.clone()))
        {
            tracing::error!(%error, "cannot register erasure metrics");
        }
        gauge
    };
    let pass = ErasurePass {
        log: log.clone(),
        directory: directory.to_owned(),
        replica_failures: platform.replica_failures,
        erased_at: gauge(
            "hermod_log_erased_timestamp_seconds",
            "When the last complete erasure of the node's log, dead letters, operator state and uploads began",
        ),
        quarantined: gauge(
            "hermod_quarantined_files",
            "Quarantined files and directories, which are never erased",
        ),
    };

    let trimmer = ErasureTrimmer::new(engine.clone(), platform.definitions);
    let passes = repeat(pass, trimmer, interval(config));
    let stop = tasks.cancelled().clone();
    tasks.spawn("erasure", async move {
        stop.run_until_cancelled(passes).await;
    });
}

async fn repeat(pass: ErasurePass, mut trimmer: ErasureTrimmer, interval: Duration) {
    let mut pause = SHORT_PAUSE;
    let mut round_ms = 0;
    let mut next_round = Instant::now();
    loop {
        sleep(pause.min(interval)).await;
        if Instant::now() >= next_round {
            next_round = Instant::now() + interval;
            round_ms = trimmer.begin_round();
        }

        let deadline = Instant::now() + TRIM_WAIT_MAX.min(interval / 2);
        let trimmed_ms = trimmer.trim(deadline).await;
        let uploads = hermod_api::internal::remove_abandoned_uploads(&pass.directory)
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot delete incomplete uploads"));
        let files = pass.clone();
        let outcome = spawn_blocking(move || files.run())
            .await
            .inspect_err(|error| tracing::error!(%error, "the erasure pass died; will retry"))
            .unwrap_or(FileOutcome::Retry);

        // I15: the time promises that whatever was obsolete by then is gone.
        let erased_ms = trimmed_ms.filter(|_| {
            uploads.is_ok() && outcome == FileOutcome::Erased && pass.replica_failures.is_empty()
        });
        if let Some(erased_ms) = erased_ms.filter(|ms| *ms > 0) {
            pass.erased_at.set(erased_ms / 1000);
        }

        let is_settled = erased_ms == Some(round_ms) || outcome == FileOutcome::Stuck;
        pause = if is_settled {
            next_round
                .saturating_duration_since(Instant::now())
                .max(interval / 2)
        } else {
            SHORT_PAUSE
        };
    }
}

#[derive(Clone)]
struct ErasurePass {
    log: Log,
    directory: PathBuf,
    replica_failures: Arc<ErasureFailures>,
    erased_at: IntGauge,
    quarantined: IntGauge,
}

/// What a pass has done to the node's files.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileOutcome {
    Erased,
    Retry,
    /// It has failed, and an early retry would too.
    Stuck,
}

impl ErasurePass {
    /// Blocks.
    fn run(&self) -> FileOutcome {
        let is_input_gone = staging::remove_abandoned(&self.directory);
        self.report_quarantined();

        let result = self.log.erase().inspect_err(|error| {
            tracing::warn!(%error, "cannot erase delivered messages; will retry");
        });
        match result {
            Ok(()) if is_input_gone => FileOutcome::Erased,
            Err(error) if !error.is_transient() => FileOutcome::Stuck,
            Ok(()) | Err(_) => FileOutcome::Retry,
        }
    }

    fn report_quarantined(&self) {
        let mut paths = Vec::new();
        find_quarantined(self.log.dir(), &mut paths);
        find_quarantined(&self.directory.join(CLUSTER_BUFFER_DIRECTORY), &mut paths);

        let count = paths.len() as i64;
        if count > self.quarantined.get() {
            tracing::warn!(
                ?paths,
                "quarantined files may hold messages, and are not erased; delete them after inspection"
            );
        }
        self.quarantined.set(count);
    }
}

fn find_quarantined(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with("damaged-") {
            found.push(entry.path());
        } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            find_quarantined(&entry.path(), found);
        }
    }
}
