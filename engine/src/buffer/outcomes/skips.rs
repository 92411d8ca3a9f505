//! Stores how far users have skipped each sink's backlog, so that the next run continues a skip.
//!
//! The ledger is stored only with the next checkpoint. If the node crashes before that, a sink that
//! has committed later messages confirms the skipped ones as repeats. The next run must therefore
//! know which messages may have been skipped, so that it never reports them as delivered.

use std::{collections::BTreeMap, time::Duration};

use hermod_sdk::Text;
use hermod_wal::{Batch, Log};
use serde::{Deserialize, Serialize};
use tokio::{sync::Mutex, time::sleep};

use crate::{
    primitives::retry_log::RetryLog,
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// Delay between attempts while the disk is full.
const FULL_DISK_DELAY: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
struct StoredSkip {
    stream: Text,
    until: u64,
}

/// Writes the skips of one run.
pub(super) struct SkipStore {
    log: DataLog,
    workflow: Text,
    stream: Text,
    /// The durable end of each sink's skip. Locked during a write, so that all lanes wait for it.
    stored: Mutex<BTreeMap<Text, u64>>,
}

impl SkipStore {
    pub(super) fn new(log: &Log, workflow: &Text, stream: &Text) -> Self {
        Self {
            log: DataLog::new(log.clone()),
            workflow: workflow.clone(),
            stream: stream.clone(),
            stored: Mutex::new(load(log, workflow, stream)),
        }
    }

    /// Returns once it is durable that a sink skips the messages below `until`.
    pub(super) async fn store(&self, sink: &Text, until: u64) -> Result<(), LogError> {
        let mut stored = self.stored.lock().await;
        if stored.get(sink).is_some_and(|stored| *stored >= until) {
            return Ok(());
        }

        let skip = StoredSkip {
            stream: self.stream.clone(),
            until,
        };
        let value = serde_json::to_vec(&skip).expect("a skip has only a string and a number");
        let build_batch = |batch: &mut Batch| {
            batch.set(&keys::skip(&self.workflow, sink), &value);
            // I8: users skip a backlog to free disk space.
            batch.reserved();
        };
        let retry_log = RetryLog::default();
        loop {
            match self.log.write(build_batch).await {
                Ok(()) => break,
                Err(error @ LogError::Full(_)) => {
                    if let Some(attempts) = retry_log.record(&error.to_string()) {
                        tracing::warn!(workflow = %self.workflow, %sink, attempts, %error, "cannot store a skip; retrying");
                    }
                    sleep(FULL_DISK_DELAY).await;
                }
                Err(error) => return Err(error),
            }
        }

        stored.insert(sink.clone(), until);
        Ok(())
    }
}

/// Returns where each sink's latest skip in the buffer `stream` ends.
pub(crate) fn load(log: &Log, workflow: &str, stream: &str) -> BTreeMap<Text, u64> {
    let prefix = prefix(workflow);
    log.registers(&prefix)
        .into_iter()
        .filter_map(|(name, value)| {
            let skip: StoredSkip = serde_json::from_slice(&value)
                .inspect_err(|error| tracing::error!(%name, %error, "ignoring corrupt skip"))
                .ok()?;
            let sink = Text::from(name.strip_prefix(&prefix)?);
            (*skip.stream == *stream).then_some((sink, skip.until))
        })
        .collect()
}

/// Returns the prefix of the registers that hold a workflow's skips.
pub(super) fn prefix(workflow: &str) -> String {
    keys::skip(workflow, "")
}
