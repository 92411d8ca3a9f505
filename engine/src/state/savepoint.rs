//! Savepoints, from which another node can resume a workflow with stateful operators.
//!
//! Operator state lives in the log of the node that runs the workflow. Periodically, reading pauses
//! until everything that was read is delivered. The source position and the operator state then
//! describe the workflow completely, and are written to the metadata store together. A position is
//! acknowledged to the source only once it has a savepoint, because the source is reread from
//! there.
//!
//! See `docs/formats/contents.md` for the savepoint format.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_sdk::{ResumeMode, SourceOpener, Text};
use tokio::time::{Instant, timeout};

use super::{OperatorRunner, SuspendedOperator};
use crate::{
    buffer::{
        WorkflowBuffer,
        checkpoint::Checkpointer,
        progress::{DeliveryProgress, ProgressMark},
    },
    graph,
    ingest::position_tracker::IngestPositionTracker,
    plan::{AcknowledgmentLevel, ExecutionPlan},
    storage::wire::{WireError, WireFieldReader, put_bytes},
};

const FORMAT: u8 = 1;

/// Maximum compressed size of a savepoint. Every cluster member keeps it in memory (I9).
pub(crate) const COMPRESSED_BYTES_MAX: usize = 256 << 10;

/// Maximum uncompressed size of a savepoint. It is restored to the log in one write.
const BYTES_MAX: usize = 8 << 20;

/// Interval between checks of the workflow's progress.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long the workflow can go without a savepoint before reading pauses for one.
const SAVEPOINT_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum backoff after a failed attempt.
const SAVEPOINT_INTERVAL_MAX: Duration = Duration::from_mins(2);

/// Maximum time for which reading pauses.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long an acknowledgment waits for a savepoint. The source may have to retain everything after
/// the last acknowledged position.
const ACKNOWLEDGMENT_DELAY_MAX: Duration = Duration::from_mins(10);

/// Returns whether a workflow uses savepoints, given a metadata store: its source must be
/// replayable and its buffer local.
pub(crate) fn are_supported(plan: &ExecutionPlan) -> bool {
    let SourceOpener::Pull(source) = &plan.source.opener else {
        return false;
    };
    let mut nodes = plan.graph.nodes.iter();
    // A queue delivers only a limited number of messages before it waits for an acknowledgment.
    source.terms().resumes == ResumeMode::Anywhere
        && nodes.any(|node| graph::stateful_kind(&node.kind).is_some())
        && plan.acknowledge == AcknowledgmentLevel::Delivered
        && plan.source.rereadable
        && plan.source.push_inputs().is_empty()
        && !plan.options.buffer_location.is_replicated()
}

/// Creates savepoints while a workflow runs.
pub(crate) struct SavepointWriter {
    pub(crate) workflow: Text,
    pub(crate) operators: Vec<OperatorRunner>,
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) checkpoint: Arc<Checkpointer>,
    pub(crate) position_tracker: Arc<IngestPositionTracker>,
}

/// Reason why a savepoint could not be created.
enum SavepointError {
    /// Some messages that were read have not been delivered yet.
    Busy,
    /// The savepoint would exceed the size limit.
    TooLarge,
}

impl SavepointWriter {
    /// Creates savepoints until canceled.
    pub(crate) async fn run(&self) {
        let (mut saved_mark, mut saved_at) = (None, Instant::now());
        // Earliest times for the next savepoint that pauses reading, and for the next one while
        // idle.
        let (mut interval, mut pause_at, mut idle_save_at) =
            (SAVEPOINT_INTERVAL, saved_at + SAVEPOINT_INTERVAL, saved_at);
        let (mut is_too_large, mut has_warned) = (false, false);
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let current = self.current_mark();
            let now = Instant::now();
            if saved_mark.as_ref() == Some(&current) {
                saved_at = now;
                continue;
            }
            if now >= pause_at || (now >= idle_save_at && self.is_idle()) {
                let result = self.save().await;
                if result.is_ok() {
                    (saved_mark, saved_at, interval) =
                        (Some(self.current_mark()), now, SAVEPOINT_INTERVAL);
                    (is_too_large, has_warned) = (false, false);
                } else {
                    interval = (interval * 2).min(SAVEPOINT_INTERVAL_MAX);
                }
                pause_at = now + interval;
                if let Err(SavepointError::TooLarge) = result {
                    (idle_save_at, is_too_large) = (pause_at, true);
                }
            }
            // Acknowledge anyway: the source cannot retain data forever.
            if is_too_large || saved_at.elapsed() > ACKNOWLEDGMENT_DELAY_MAX {
                self.checkpoint.record_position(current.position.as_ref());
                if !std::mem::replace(&mut has_warned, true) {
                    self.warn_missing(is_too_large);
                }
            }
        }
    }

    fn warn_missing(&self, is_too_large: bool) {
        let reason = if is_too_large {
            "the operator state is too large for the metadata store"
        } else {
            "the sinks have not caught up with the source for several minutes"
        };
        tracing::warn!(
            workflow = %self.workflow, reason,
            "the metadata store has no savepoint of the operator state; if this node is lost, \
             the workflow will wait for it to return"
        );
    }

    /// Creates a final savepoint if everything has been delivered.
    pub(crate) async fn finish(&self) {
        if self.is_idle()
            && let Err(SavepointError::TooLarge) = self.save().await
        {
            self.checkpoint
                .record_position(self.progress.low().position.as_ref());
        }
    }

    /// Returns the end of the buffer, and the position that all sinks have passed.
    fn current_mark(&self) -> ProgressMark {
        ProgressMark {
            next: self.buffer.bounds().1,
            position: self.progress.low().position,
        }
    }

    /// Waits until everything is delivered, including operator output.
    pub(crate) async fn wait_until_idle(&self) {
        while !self.is_idle() {
            self.progress
                .wait_until_passed(self.buffer.bounds().1)
                .await;
        }
    }

    fn is_idle(&self) -> bool {
        self.progress.low().next >= self.buffer.bounds().1
    }

    async fn save(&self) -> Result<(), SavepointError> {
        let result = timeout(PAUSE_MAX, async {
            let (_pause, position) = self.position_tracker.pause().await;
            loop {
                self.wait_until_idle().await;
                let mut suspended = Vec::new();
                for operator in &self.operators {
                    suspended.push(operator.suspend().await?);
                }
                // An operator may have emitted more in the meantime.
                if !self.is_idle() {
                    continue;
                }
                let is_too_large = suspended
                    .iter()
                    .map(SuspendedOperator::bytes)
                    .sum::<usize>()
                    > BYTES_MAX;
                let snapshots = suspended
                    .iter()
                    .filter(|_| !is_too_large)
                    .map(SuspendedOperator::snapshot);
                return Some((
                    position.clone(),
                    is_too_large,
                    snapshots.collect::<Option<_>>()?,
                ));
            }
        });
        let result = result.await.ok().flatten();
        let (position, is_too_large, snapshots): (_, _, Vec<_>) =
            result.ok_or(SavepointError::Busy)?;
        let encoding =
            tokio::task::spawn_blocking(move || encode(&snapshots).filter(|_| !is_too_large));
        let compressed = encoding
            .await
            .ok()
            .flatten()
            .ok_or(SavepointError::TooLarge)?;
        if let Some(position) = position {
            self.checkpoint
                .record_position_with_state(position, compressed);
        }
        Ok(())
    }
}

/// Encodes and compresses operator snapshots for the store. Returns `None` if they are too large.
fn encode(snapshots: &[(Text, Vec<u8>)]) -> Option<Bytes> {
    let mut encoded = Vec::new();
    for (step_id, snapshot) in snapshots {
        put_bytes(&mut encoded, step_id.as_bytes());
        put_bytes(&mut encoded, snapshot);
    }
    if encoded.len() > BYTES_MAX {
        return None;
    }
    let mut compressed = vec![FORMAT];
    compressed.extend(zstd::bulk::compress(&encoded, 3).ok()?);
    (compressed.len() <= COMPRESSED_BYTES_MAX).then(|| compressed.into())
}

/// Decompresses a savepoint into the state snapshot of each operator, by step ID.
pub(crate) fn decode(compressed: &Bytes) -> Result<Vec<(Text, Bytes)>, String> {
    let to_message = |error: WireError| error.to_string();
    let (format, rest) = compressed.split_first().ok_or("it is empty")?;
    if *format != FORMAT {
        let newer = WireError::Newer {
            what: "the savepoint",
            found: *format,
            supported: FORMAT,
        };
        return Err(newer.to_string());
    }
    let decompressed =
        zstd::bulk::decompress(rest, BYTES_MAX).map_err(|error| error.to_string())?;
    let decompressed = Bytes::from(decompressed);
    let (mut fields, mut snapshots) = (WireFieldReader::new(&decompressed), Vec::new());
    while !fields.is_empty() {
        let step_id = fields.text().map_err(to_message)?;
        snapshots.push((step_id, fields.bytes().map_err(to_message)?));
    }
    Ok(snapshots)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    /// State snapshots of two operators.
    fn snapshots() -> Vec<(Text, Vec<u8>)> {
        let one_entry = [
            &[1, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0][..],
            &[1, 0, 0, 0, 7, 2, 0, 0, 0],
            b"ab",
        ];
        let empty = [1, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        vec![
            ("by-minute".into(), one_entry.concat()),
            ("later".into(), empty.into()),
        ]
    }

    #[test]
    fn format_1_matches_golden_file() {
        let path =
            PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/savepoint/format-1.bin");
        if std::env::var_os("HERMOD_GOLDEN").is_some() {
            std::fs::write(&path, encode(&snapshots()).unwrap()).unwrap();
        }
        let golden = Bytes::from(std::fs::read(path).unwrap());
        for compressed in [golden, encode(&snapshots()).unwrap()] {
            let decoded = decode(&compressed).unwrap().into_iter();
            let decoded: Vec<_> = decoded
                .map(|(step_id, snapshot)| (step_id, snapshot.to_vec()))
                .collect();
            assert_eq!(decoded, snapshots());
        }
        let buffer = Text::from_static("buf/w/1");
        let rebased =
            crate::state::rebase_snapshot(&snapshots()[0].1.clone().into(), &buffer, 9).unwrap();
        assert!(rebased.ends_with(b"ab") && rebased[11] == 2, "{rebased:?}");
    }

    #[test]
    fn rejects_newer_savepoint_format() {
        let error = decode(&Bytes::from_static(&[2, 0])).unwrap_err();
        assert!(error.contains("the savepoint has format 2"), "{error}");
    }
}
