//! Erases delivered, expired and discarded messages from the data directory (I15). The cluster buffer
//! has tasks of its own.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant, UNIX_EPOCH},
};

use hermod_engine::{Engine, TaskGroup, internal::prepare_erasure};
use hermod_wal::Log;
use prometheus::IntGauge;
use tokio::{task::spawn_blocking, time::sleep};

use crate::{
    config::NodeConfig,
    data_dir::{CLUSTER_BUFFER_DIRECTORY, staging},
};

/// The pause after a start or a failure.
const SHORT_PAUSE: Duration = Duration::from_mins(5);

/// Returns the time between two passes. A message can need three: one each for its dead letter, its
/// segment and its Raft entry. The rest is left for the work itself.
pub fn interval(config: &NodeConfig) -> Duration {
    config.erase_after / 4
}

/// Starts the passes, which end with the task group.
pub fn spawn(config: &NodeConfig, directory: &Path, engine: &Engine, log: &Log, tasks: &TaskGroup) {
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
        erased_at: gauge(
            "hermod_log_erased_timestamp_seconds",
            "When the last complete erasure of the node's log began",
        ),
        quarantined: gauge(
            "hermod_quarantined_files",
            "Quarantined files and directories, which are never erased",
        ),
    };

    let passes = repeat(pass, engine.clone(), interval(config));
    let stop = tasks.cancelled().clone();
    tasks.spawn("erasure", async move {
        stop.run_until_cancelled(passes).await;
    });
}

async fn repeat(pass: ErasurePass, engine: Engine, interval: Duration) {
    let mut pause = SHORT_PAUSE;
    let mut prepared_at: Option<Instant> = None;
    loop {
        sleep(pause.min(interval)).await;
        if prepared_at.is_none_or(|time| time.elapsed() >= interval) {
            prepared_at = Some(Instant::now());
            prepare_erasure(&engine);
        }
        if let Err(error) = hermod_api::internal::remove_abandoned_uploads(&pass.directory).await {
            tracing::warn!(%error, "cannot delete incomplete uploads");
        }

        let pass = pass.clone();
        let needs_retry = spawn_blocking(move || pass.run())
            .await
            .inspect_err(|error| tracing::error!(%error, "the erasure pass died; will retry"))
            .unwrap_or(true);
        pause = if needs_retry { SHORT_PAUSE } else { interval };
    }
}

#[derive(Clone)]
struct ErasurePass {
    log: Log,
    directory: PathBuf,
    erased_at: IntGauge,
    quarantined: IntGauge,
}

impl ErasurePass {
    /// Returns whether to try again soon. Blocks.
    fn run(&self) -> bool {
        let started = UNIX_EPOCH.elapsed().unwrap_or_default();
        staging::remove_abandoned(&self.directory);
        self.report_quarantined();

        let result = self.log.erase();
        match &result {
            Ok(()) => self.erased_at.set(started.as_secs() as i64),
            Err(error) => tracing::warn!(%error, "cannot erase delivered messages; will retry"),
        }
        result.is_err_and(|error| error.is_transient())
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
