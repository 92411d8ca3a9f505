//! Stores dead letters, waiting while the log is full or the workflow is over its quota.

use std::time::Duration;

use hermod_sdk::Text;

use super::{DeadLetters, Entry, run_of};
use crate::{
    backoff::Backoff, log::LogError, metrics::Metrics, shortage::Shortage, status::Board,
    stop::Stop,
};

impl DeadLetters {
    /// Returns why no further dead letters may be written, if so.
    ///
    /// I13: intake stops at the quota, but what was accepted before can still turn into dead letters, several for one message. They
    /// may exceed the quota by a quarter, so that a full backlog can drain into them.
    fn over_quota(&self) -> Option<Shortage> {
        let log = self.log.log();
        let usage = log.quota_usage(self.stream)?;
        let margin = usage.limit_bytes / 4;
        let is_over = usage.used_bytes > usage.limit_bytes.saturating_add(margin)
            && log.stream_bytes(self.stream)? > margin;
        // A replay through a ring buffer frees nothing until the sinks have moved on, so it must not wait for itself.
        (is_over && self.changes.try_lock().is_ok()).then_some(Shortage::Quota {
            used: usage.used_bytes,
            limit: usage.limit_bytes,
            is_mostly_backlog: false,
        })
    }
}

/// Writes dead letters; while there is no space it waits and tries again, and nothing is acknowledged.
pub(crate) async fn store_dead_letters(
    dead_letters: &DeadLetters,
    entries: &[Entry],
    board: &Board,
    metrics: &Metrics,
    workflow: &Text,
) -> Result<(), Stop> {
    let mut rest = entries;
    while !rest.is_empty() {
        let (run, others) = rest.split_at(run_of(rest));
        store_run(dead_letters, run, board, metrics, workflow).await?;
        rest = others;
    }
    Ok(())
}

async fn store_run(
    dead_letters: &DeadLetters,
    entries: &[Entry],
    board: &Board,
    metrics: &Metrics,
    workflow: &Text,
) -> Result<(), Stop> {
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
    let mut explained = false;
    loop {
        let error = match dead_letters.over_quota() {
            Some(shortage) => shortage.to_string(),
            None => match dead_letters.write(entries).await {
                Ok(()) => break,
                Err(error @ LogError::Full(_)) => error.to_string(),
                Err(error @ LogError::Failed(_)) => return Err(Stop::failed(error.to_string())),
            },
        };
        let labels = [&**workflow, ""];
        metrics.dead_letter_errors.with_label_values(&labels).inc();
        if !std::mem::replace(&mut explained, true) {
            tracing::error!(%workflow, %error, "dead letters cannot be stored; waiting for room");
        }
        board.explain(Some(format!("dead letters cannot be stored: {error}")));
        tokio::time::sleep(backoff.next_delay()).await;
    }
    if explained {
        board.explain(None);
    }
    Ok(())
}
