//! What a buffer knew of its targets when its workflow left it (I17).
//!
//! A sink checks only the offset of its own buffer. So a former owner leaves its offsets in registers
//! that outlive the buffer, until it has reported them to the current owner.

use hermod_wal::{Batch, Log};
use serde::{Deserialize, Serialize};

use super::{orphaned, target_offset::StoredOffset};
use crate::storage::{
    keys,
    log::{DataLog, LogError, stored_number},
};

/// How far a sink's target had committed a former buffer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerOffset {
    /// The workflow's ID.
    pub workflow: String,
    /// The sink's ID.
    pub sink: String,
    /// The buffer's name.
    pub stream: String,
    /// What the former owner has found.
    pub finding: OffsetFinding,
}

/// What a former owner knows of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OffsetFinding {
    /// The target has confirmed the messages from `since` to before `next`.
    Committed {
        /// A fingerprint of the target.
        target: u64,
        /// The ID of the former owner, which matters if the target is a file.
        node: Option<u64>,
        /// The first message that went to this target.
        since: u64,
        /// The number after its offset.
        next: u64,
    },
    /// The target has lost messages, and its offset may have passed them since.
    Lost,
}

impl FormerOffset {
    /// Tells it from the sink's other reports. A later one with the same name replaces it.
    pub fn name(&self) -> &str {
        match self.finding {
            OffsetFinding::Committed { .. } => self.stream.rsplit('/').next().unwrap_or_default(),
            OffsetFinding::Lost => "lost",
        }
    }

    fn register(&self) -> String {
        keys::former_offset(&self.workflow, &self.sink, self.name())
    }

    fn put(&self, batch: &mut Batch) {
        let json = serde_json::to_vec(self).expect("it has only text and numbers");
        batch.set(&self.register(), &json);
    }

    /// Stores it until it is reported.
    pub(crate) async fn leave(&self, log: &DataLog) -> Result<(), LogError> {
        log.write_reserved(|batch| self.put(batch)).await
    }

    pub(crate) async fn forget(&self, log: &DataLog) -> Result<(), LogError> {
        if !unreported(log.log()).contains(self) {
            return Ok(());
        }
        log.write_reserved(|batch| batch.unset(&self.register()))
            .await
    }
}

/// Adds the offsets of a buffer's sinks to the write that orphans or removes it.
pub(crate) fn leave_all(log: &Log, scope: &str, batch: &mut Batch) {
    let prefix = keys::confirmed(scope, "");
    for (name, register) in log.registers(&prefix) {
        let Some(stored) = StoredOffset::decode(&register).filter(|it| it.next > it.since) else {
            continue;
        };
        let offset = FormerOffset {
            workflow: orphaned::workflow_of(scope).to_owned(),
            sink: name[prefix.len()..].to_owned(),
            stream: stored.stream.to_owned(),
            finding: OffsetFinding::Committed {
                target: stored.fingerprint,
                node: stored_number(log, keys::NODE),
                since: stored.since,
                next: stored.next,
            },
        };
        offset.put(batch);
    }
}

/// Stores the offsets of a buffer's sinks until they are reported.
pub(crate) async fn leave_now(log: &DataLog, scope: &str) -> Result<(), LogError> {
    if log.log().registers(&keys::confirmed(scope, "")).is_empty() {
        return Ok(());
    }
    log.write_reserved(|batch| leave_all(log.log(), scope, batch))
        .await
}

/// Adds the removal of a deleted workflow's reports to a write.
pub(crate) fn forget_all(log: &Log, workflow: &str, batch: &mut Batch) {
    for offset in unreported(log).iter().filter(|it| it.workflow == workflow) {
        batch.unset(&offset.register());
    }
}

pub(crate) fn unreported(log: &Log) -> Vec<FormerOffset> {
    let registers = log.registers(keys::FORMER_OFFSETS).into_iter();
    registers
        .filter_map(|(name, json)| {
            let offset = serde_json::from_slice(&json).inspect_err(|error| {
                tracing::warn!(
                    name: "cannot read a former buffer's offset",
                    register = name, %error,
                    "cannot read a former buffer's offset, so a loss in its target may go unnoticed"
                );
            });
            offset.ok()
        })
        .collect()
}
