//! Selects the buffer that replayed dead letters go into, and records its metadata in the log.
//!
//! If this node owns the workflow, replays go into the workflow's buffer. Otherwise the local
//! buffer is fenced and may be dropped at any time, so replays go into a separate buffer that is
//! *orphaned* from the start. This node drains it under its own lease, like any other orphaned
//! backlog ([`crate::buffer::orphaned`]).

use std::collections::BTreeSet;

use hermod_sdk::Text;
use hermod_wal::{Batch, Log, StreamId};

use super::{DeadLetter, DeadLetterError};
use crate::{
    buffer::orphaned::stream_of,
    plan::AcknowledgmentLevel,
    storage::{cursor::StoredCursor, envelope::ReplayTarget, keys, log::LogError},
};

/// Instance name prefix of buffers that contain only replayed dead letters.
const REPLAY_INSTANCE_PREFIX: &str = "replays-";

/// A buffer for replayed dead letters.
pub(crate) struct ReplayBuffer {
    /// Scope of the buffer's registers in the log.
    pub(super) scope: String,
    name: Text,
    pub(super) stream: StreamId,
    /// Whether the buffer was created for this replay.
    is_new: bool,
}

impl ReplayBuffer {
    /// Returns the buffer of a workflow that this node owns.
    pub(crate) fn active(log: &Log, workflow: &str) -> Option<Self> {
        let (name, stream) = stream_of(log, workflow)?;
        Some(Self {
            scope: workflow.to_owned(),
            name: name.into(),
            stream,
            is_new: false,
        })
    }

    /// Returns the name of the stream.
    pub(crate) fn name(&self) -> &Text {
        &self.name
    }

    /// Returns the stream.
    pub(crate) fn stream(&self) -> StreamId {
        self.stream
    }

    /// Returns the orphaned replay buffer of a workflow that another node owns, creating it if
    /// needed.
    pub(super) fn orphaned(log: &Log, workflow: &str) -> Result<Self, LogError> {
        let registers = log.registers(&keys::buffer(&format!(
            "{workflow}~{REPLAY_INSTANCE_PREFIX}"
        )));
        for (name, _) in registers {
            let scope = name.strip_prefix(keys::BUFFERS).unwrap_or(&name);
            if let Some(buffer) = Self::active(log, scope) {
                return Ok(buffer);
            }
        }
        // Sequence numbers restart at 0, and sinks track them by stream name, so the name must be
        // new.
        let instance = format!("{REPLAY_INSTANCE_PREFIX}{}", uuid::Uuid::new_v4().simple());
        let name = keys::buffer_stream(workflow, &instance);
        Ok(Self {
            scope: format!("{workflow}~{instance}"),
            stream: log.stream(&name)?,
            name: name.into(),
            is_new: true,
        })
    }

    /// Checks that each dead letter has a sink to go to. One whose sinks have all been removed
    /// would be lost (I3).
    ///
    /// An orphaned buffer is drained under a plan that is unknown here, so it is checked at that
    /// point.
    pub(super) fn check_sinks(
        &self,
        log: &Log,
        dead_letters: &[DeadLetter],
    ) -> Result<(), DeadLetterError> {
        if self.is_orphaned() {
            return Ok(());
        }
        let prefix = keys::cursors(&self.scope);
        let registers = log.registers(&prefix).into_iter();
        let registers: BTreeSet<String> = registers
            .filter_map(|(name, _)| name.strip_prefix(&prefix).map(str::to_owned))
            .collect();
        ensure_sinks_exist(dead_letters, |sink| registers.contains(sink))
    }

    /// Returns whether a scope is that of a buffer with only replayed dead letters.
    pub(crate) fn has_only_replays(scope: &str) -> bool {
        let instance = scope.split_once('~').map(|(_, instance)| instance);
        instance.is_some_and(|instance| instance.starts_with(REPLAY_INSTANCE_PREFIX))
    }

    fn is_orphaned(&self) -> bool {
        self.scope.contains('~')
    }

    /// Adds the buffer's metadata to a replay batch.
    pub(crate) fn record(&self, log: &Log, dead_letters: &[DeadLetter], batch: &mut Batch) {
        if self.is_orphaned() {
            return self.record_orphaned(log, dead_letters, batch);
        }

        // Sequence numbers are not assigned until the batch is appended.
        let unknown_end = u64::MAX;
        batch.set(&keys::replayed(&self.scope), &unknown_end.to_le_bytes());
    }

    /// Records in a batch that all replays in the buffer are below `end`.
    pub(crate) fn record_end(&self, end: u64, batch: &mut Batch) {
        if !self.is_orphaned() {
            batch.set(&keys::replayed(&self.scope), &end.to_le_bytes());
            batch.reserved();
        }
    }

    fn record_orphaned(&self, log: &Log, dead_letters: &[DeadLetter], batch: &mut Batch) {
        if self.is_new {
            batch.set(&keys::buffer(&self.scope), self.name.as_bytes());
            let level = AcknowledgmentLevel::Durable.as_str().as_bytes();
            batch.set(&keys::level(&self.scope), level);
        }
        // A sink without a cursor would start at the end.
        let next = log.bounds(self.stream).map_or(0, |bounds| bounds.next.0);
        let sinks: BTreeSet<&Text> = dead_letters
            .iter()
            .flat_map(|dead_letter| &dead_letter.sinks)
            .filter(|sink| ***sink != *ReplayTarget::EDITED)
            .collect();
        for sink in sinks {
            let key = keys::cursor(&self.scope, sink);
            if log.register(&key).is_none() {
                let cursor = StoredCursor {
                    next,
                    epoch: 0,
                    stream: self.name.clone(),
                };
                batch.set(&key, &cursor.to_bytes());
            }
        }
    }
}

/// Checks that at least one of each dead letter's sinks exists.
pub(crate) fn ensure_sinks_exist(
    dead_letters: &[DeadLetter],
    exists: impl Fn(&str) -> bool,
) -> Result<(), DeadLetterError> {
    let has_no_sink =
        |dead_letter: &&DeadLetter| !dead_letter.sinks.iter().any(|sink| exists(sink));
    match dead_letters.iter().find(has_no_sink) {
        None => Ok(()),
        Some(dead_letter) => Err(DeadLetterError::NoSink {
            seq: dead_letter.seq,
            sink: dead_letter.sinks.first().cloned().unwrap_or_default(),
        }),
    }
}
