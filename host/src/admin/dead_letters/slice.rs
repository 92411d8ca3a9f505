//! Counts, replays or discards dead letters in bounded slices of work.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bytes::Bytes;
use hermod_api::platform::{
    DeadLetterJobOptions, DeadLetterSelection, PlatformError, PlatformErrorKind,
};
use hermod_engine::{DeadLetter, DeadLetterCorrection, DeadLetterError, DeadLetterState};
use serde::{Deserialize, Serialize};

use super::{
    filter::DeadLetterFilter,
    queue::{DeadLetterChange, WorkflowDeadLetters},
    scanner::{CHUNK, DeadLetterScanner, api_error},
};

/// The bounds of one slice. Explicitly listed sequence numbers are always processed in full.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct SliceBounds {
    /// First sequence number to scan.
    pub from: u64,
    /// Exclusive end of the scan. Defaults to the end of the queue when the slice starts.
    pub until: Option<u64>,
    /// Maximum number of matching dead letters.
    pub limit: u64,
    /// Whether to stop after a short time, regardless of progress.
    pub brief: bool,
}

impl SliceBounds {
    /// The whole queue, with no time limit.
    pub const ALL: Self = Self {
        from: 0,
        until: None,
        limit: u64::MAX,
        brief: false,
    };
}

/// Time budget of a brief slice. The write in progress is completed first.
const BRIEF_SLICE_TIME: Duration = Duration::from_millis(500);

/// The outcome of one slice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SliceOutcome {
    /// Number of open dead letters that matched.
    pub matched: u64,
    pub changed: u64,
    /// Number that were missing or no longer open.
    pub skipped: u64,
    /// Number that could not be changed and were left untouched.
    pub failed: u64,
    /// Number of matching dead letters that a replay sends to each sink.
    pub sinks: BTreeMap<String, u64>,
    /// Start of the next slice; absent when done.
    pub next: Option<u64>,
    /// Exclusive end of the scan.
    pub until: u64,
}

/// Processes one slice. Without a change, it only counts.
pub async fn process_slice(
    queue: Option<WorkflowDeadLetters>,
    selection: &DeadLetterSelection,
    change: Option<DeadLetterChange>,
    options: &DeadLetterJobOptions,
    bounds: SliceBounds,
) -> Result<SliceOutcome, PlatformError> {
    let mut outcome = SliceOutcome::default();
    let Some(queue) = queue.map(|queue| queue.overwriting(options.overwrite)) else {
        outcome.skipped = selection.seqs.as_ref().map_or(0, |seqs| seqs.len() as u64);
        return Ok(outcome);
    };
    if let Some(change) = change {
        queue.check_change(change)?;
    }
    let correction = options
        .correct
        .as_deref()
        .map(DeadLetterCorrection::compile)
        .transpose();
    let job = SliceJob {
        queue: &queue,
        change,
        correction: correction
            .map_err(|error| PlatformError::new(PlatformErrorKind::Invalid, error))?,
        contains: options.contains.as_deref(),
    };
    if let Some(seqs) = &selection.seqs {
        outcome.until = queue.dead_letters.bounds().1;
        job.process_listed(seqs, &mut outcome).await?;
    } else {
        let filter = DeadLetterFilter::from_selection(selection);
        job.process_matching(&filter, bounds, &mut outcome).await?;
    }
    Ok(outcome)
}

struct SliceJob<'a> {
    queue: &'a WorkflowDeadLetters,
    change: Option<DeadLetterChange>,
    correction: Option<DeadLetterCorrection>,
    /// Selects only dead letters whose ID, key or payload contains this text.
    contains: Option<&'a str>,
}

impl SliceJob<'_> {
    async fn process_listed(
        &self,
        seqs: &[u64],
        outcome: &mut SliceOutcome,
    ) -> Result<(), PlatformError> {
        for chunk in seqs.chunks(CHUNK) {
            let mut dead_letters = Vec::new();
            for seq in chunk {
                match self.queue.dead_letters.get(*seq) {
                    Ok(dead_letter) => dead_letters.push(dead_letter),
                    Err(DeadLetterError::Missing { .. } | DeadLetterError::Closed { .. }) => {
                        outcome.skipped += 1;
                    }
                    // I6: an unreadable dead letter counts as failed, not as missing.
                    Err(_) => outcome.failed += 1,
                }
            }
            self.process_chunk(dead_letters, outcome).await?;
        }
        Ok(())
    }

    async fn process_matching(
        &self,
        filter: &DeadLetterFilter<'_>,
        bounds: SliceBounds,
        outcome: &mut SliceOutcome,
    ) -> Result<(), PlatformError> {
        let started = Instant::now();
        let dead_letters = &self.queue.dead_letters;
        outcome.until = bounds.until.unwrap_or_else(|| dead_letters.bounds().1);
        let mut scanner = DeadLetterScanner::range(dead_letters, bounds.from, outcome.until);
        // A replay that waits for the sinks can be slow, so process those one at a time.
        let chunk_len =
            if self.change == Some(DeadLetterChange::Replay) && self.queue.waits_for_sinks() {
                1
            } else {
                CHUNK
            };
        loop {
            let chunk = scanner.read(CHUNK)?;
            if chunk.is_empty() {
                break;
            }
            let matching = chunk.into_iter().filter(|dead_letter| {
                dead_letter.state == DeadLetterState::Open
                    && filter.matches(dead_letter)
                    && self.matches_text(dead_letter)
            });
            let matching: Vec<_> = matching.collect();
            let mut rest = matching.as_slice();
            while let Some(first) = rest.first() {
                let remaining =
                    usize::try_from(bounds.limit - outcome.matched).unwrap_or(usize::MAX);
                let is_out_of_time =
                    bounds.brief && outcome.matched > 0 && started.elapsed() > BRIEF_SLICE_TIME;
                if remaining == 0 || is_out_of_time {
                    outcome.next = Some(first.seq);
                    return Ok(());
                }
                let (batch, tail) = rest.split_at(rest.len().min(chunk_len).min(remaining));
                self.process_chunk(batch.to_vec(), outcome).await?;
                rest = tail;
            }
            if bounds.brief
                && started.elapsed() > BRIEF_SLICE_TIME
                && scanner.position() < outcome.until
            {
                outcome.next = Some(scanner.position());
                return Ok(());
            }
            // Reading and counting never await, so yield to other tasks.
            tokio::task::yield_now().await;
        }
        // I6: corruption is reported.
        for damage in &scanner.damaged {
            tracing::error!(
                workflow = self.queue.id,
                damage,
                "skipping corrupt dead letter"
            );
        }
        Ok(())
    }

    /// Counts the open dead letters, and applies the change if there is one.
    async fn process_chunk(
        &self,
        chunk: Vec<DeadLetter>,
        outcome: &mut SliceOutcome,
    ) -> Result<(), PlatformError> {
        let open = chunk
            .iter()
            .filter(|dead_letter| dead_letter.state == DeadLetterState::Open);
        for dead_letter in open {
            outcome.matched += 1;
            for sink in dead_letter.sinks.iter().filter(|_| !dead_letter.is_lost()) {
                *outcome.sinks.entry(sink.to_string()).or_default() += 1;
            }
        }
        if let Some(change) = self.change {
            return self.apply(chunk, change, outcome).await;
        }
        let closed = chunk
            .iter()
            .filter(|dead_letter| dead_letter.state != DeadLetterState::Open);
        outcome.skipped += closed.count() as u64;
        Ok(())
    }

    fn matches_text(&self, dead_letter: &DeadLetter) -> bool {
        self.contains.is_none_or(|text| dead_letter.contains(text))
    }

    /// Pairs dead letters with their corrected payloads. Those that cannot be corrected are left
    /// untouched and counted as failed.
    fn apply_correction(
        &self,
        dead_letters: Vec<DeadLetter>,
        outcome: &mut SliceOutcome,
    ) -> Vec<(DeadLetter, Option<Bytes>)> {
        let Some(correction) = &self.correction else {
            return dead_letters
                .into_iter()
                .map(|dead_letter| (dead_letter, None))
                .collect();
        };
        let dead_letters = dead_letters.into_iter();
        let corrected =
            dead_letters.filter_map(|dead_letter| match correction.apply(&dead_letter) {
                Ok(payload) => Some((dead_letter, Some(payload))),
                Err(reason) => {
                    tracing::debug!(seq = dead_letter.seq, reason, "cannot correct dead letter");
                    outcome.failed += 1;
                    None
                }
            });
        corrected.collect()
    }

    /// Applies the change to the open dead letters.
    async fn apply(
        &self,
        chunk: Vec<DeadLetter>,
        change: DeadLetterChange,
        outcome: &mut SliceOutcome,
    ) -> Result<(), PlatformError> {
        let mut rest = chunk;
        loop {
            let (open, closed): (Vec<_>, Vec<_>) = rest
                .into_iter()
                .partition(|dead_letter| dead_letter.state == DeadLetterState::Open);
            outcome.skipped += closed.len() as u64;
            let (lost, open): (Vec<_>, Vec<_>) = open.into_iter().partition(|dead_letter| {
                change == DeadLetterChange::Replay && dead_letter.is_lost()
            });
            outcome.failed += lost.len() as u64;
            let open = self.apply_correction(open, outcome);
            let (done, error) = match self.queue.change(&open, change).await {
                Ok(done) => {
                    outcome.changed += done;
                    return Ok(());
                }
                Err(partial) => partial,
            };
            outcome.changed += done;
            let unprocessed = open
                .into_iter()
                .skip(usize::try_from(done).unwrap_or(usize::MAX));
            match error {
                // One of them was closed concurrently; retry the others without it.
                DeadLetterError::Closed { .. } => {
                    rest = unprocessed
                        .filter_map(|(dead_letter, _)| {
                            self.queue.dead_letters.get(dead_letter.seq).ok()
                        })
                        .collect();
                }
                error if outcome.changed == 0 => return Err(api_error(&error)),
                error => {
                    tracing::warn!(%error, "some dead letters could not be changed");
                    outcome.failed += unprocessed.count() as u64;
                    return Ok(());
                }
            }
        }
    }
}
