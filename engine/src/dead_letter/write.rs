//! Stores dead letters, waiting while the log is full or the workflow is over its quota.

use std::{ops::Range, time::Duration};

use hermod_sdk::{ErrorCause, Text};
use hermod_wal::{AppendError, Batch};

use super::{DeadLetterEntry, DeadLetterQueue, chunk_len};
use crate::{
    buffer::{outcomes::OutcomeLedger, shortage::CapacityShortage},
    observe::fault::Fault,
    observe::{metrics::EngineMetrics, status::WorkflowStatusReporter},
    primitives::{backoff::Backoff, stop::StopReason},
    storage::log::LogError,
};

impl DeadLetterQueue {
    /// Returns the quota violation that blocks further dead letters, if any.
    ///
    /// I13: ingest stops at the quota, but messages already accepted can still become dead letters,
    /// even several each. These may exceed the quota by 25%, so that a full backlog can drain into
    /// them.
    fn over_quota(&self) -> Option<CapacityShortage> {
        let log = self.log.log();
        let usage = log.quota_usage(self.stream)?;
        let margin = usage.limit_bytes / 4;
        let is_over = usage.used_bytes > usage.limit_bytes.saturating_add(margin)
            && self
                .streams()
                .into_iter()
                .filter_map(|stream| log.stream_bytes(stream))
                .sum::<u64>()
                > margin;
        // A replay through a ring buffer frees nothing until the sinks advance, so blocking it
        // would deadlock.
        let is_replaying = self.update_lock.may_be_replaying();
        (is_over && !is_replaying).then_some(CapacityShortage::Quota {
            used: usage.used_bytes,
            limit: usage.limit_bytes,
            is_mostly_backlog: false,
        })
    }
}

/// Writes dead letters, retrying while disk space is exhausted. Nothing is acknowledged in the
/// meantime.
///
/// Records the entries in the ledger of their buffer, and adds operations to the write of each range
/// of them.
pub(crate) async fn store_dead_letters(
    dead_letters: &DeadLetterQueue,
    entries: &[DeadLetterEntry],
    status: &WorkflowStatusReporter,
    metrics: &EngineMetrics,
    workflow: &Text,
    ledger: Option<&OutcomeLedger>,
    add_operations: impl Fn(Range<usize>, &mut Batch),
) -> Result<(), StopReason> {
    let mut start = 0;
    while start < entries.len() {
        let end = start + chunk_len(&entries[start..]);
        let (chunk, add) = (&entries[start..end], |batch: &mut Batch| {
            add_operations(start..end, batch);
        });
        store_chunk(dead_letters, chunk, status, metrics, workflow, ledger, add).await?;
        start = end;
    }
    Ok(())
}

async fn store_chunk(
    dead_letters: &DeadLetterQueue,
    entries: &[DeadLetterEntry],
    status: &WorkflowStatusReporter,
    metrics: &EngineMetrics,
    workflow: &Text,
    ledger: Option<&OutcomeLedger>,
    add_operations: impl Fn(&mut Batch),
) -> Result<(), StopReason> {
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
    let mut is_reported = false;
    loop {
        let error = match dead_letters.over_quota() {
            Some(shortage) => shortage.to_string(),
            None => match dead_letters
                .write_failures(entries, ledger, &add_operations)
                .await
            {
                Ok(()) => break,
                Err(error @ LogError::Full(_)) => error.to_string(),
                Err(error @ LogError::Failed(AppendError::TooLarge { .. })) => {
                    return Err(StopReason::failed(format!(
                        "cannot store a dead letter: {error}. The limit grows with `data_quota` \
                         and the disk. Raise those, or fix what fails the message"
                    )));
                }
                Err(error @ LogError::Failed(_)) => {
                    return Err(StopReason::failed(error.to_string()));
                }
            },
        };
        let labels = [&**workflow, ""];
        metrics.dead_letter_errors.with_label_values(&labels).inc();
        if !std::mem::replace(&mut is_reported, true) {
            tracing::error!(name: "cannot store dead letters", %workflow, %error, "cannot store dead letters; waiting for disk space");
        }
        let text = format!("cannot store dead letters: {error}");
        status.set_reason(Some(Fault::new(ErrorCause::NoSpace, text)));
        tokio::time::sleep(backoff.next_delay()).await;
    }
    if is_reported {
        status.set_reason(None);
    }
    Ok(())
}
