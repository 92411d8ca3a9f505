//! Replays or discards the dead letters that a local user selected. Explicitly listed ones must be
//! open, and the outcome is reported.

use hermod_api::{ErrorCode, platform::DeadLetterSelection};
use hermod_engine::{DeadLetter, DeadLetterError, DeadLetterState};
use serde::{Deserialize, Serialize};

use super::{
    filter::DeadLetterFilter,
    queue::{DeadLetterChange, WorkflowDeadLetters},
    replay_outcome::ReplayOutcome,
    scanner::{CHUNK, DeadLetterScanner},
};
use crate::error::CommandError;

/// The outcome of a replay or discard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeSummary {
    pub workflow: String,
    pub done: u64,
    #[serde(flatten)]
    pub outcome: ReplayOutcome,
    pub open: u64,
    pub damaged: Vec<String>,
}

/// Counts the selected dead letters. Fails if an explicitly listed one is not open.
pub(super) fn count_selected(
    queue: &WorkflowDeadLetters,
    selection: &DeadLetterSelection,
) -> Result<u64, CommandError> {
    let Some(seqs) = &selection.seqs else {
        let filter = DeadLetterFilter::from_selection(selection);
        if filter.matches_all() {
            return Ok(queue.dead_letters.count());
        }
        let mut count = 0;
        let mut scanner = DeadLetterScanner::new(&queue.dead_letters, 0);
        loop {
            let chunk = scanner.read(CHUNK).map_err(command_error)?;
            if chunk.is_empty() {
                return Ok(count);
            }
            let selected = chunk
                .iter()
                .filter(|dead_letter| is_selected(dead_letter, &filter));
            count += selected.count() as u64;
        }
    };
    for seq in seqs {
        get_open(queue, *seq)?;
    }
    Ok(seqs.len() as u64)
}

/// Applies the change to the selected dead letters.
pub(super) async fn apply_change(
    queue: &WorkflowDeadLetters,
    selection: &DeadLetterSelection,
    change: DeadLetterChange,
) -> Result<ChangeSummary, CommandError> {
    let mut damaged = Vec::new();
    let mut done = 0;
    let (_, end_before_replay) = queue.dead_letters.bounds();
    if let Some(seqs) = &selection.seqs {
        for chunk in seqs.chunks(CHUNK) {
            let dead_letters: Result<Vec<_>, _> =
                chunk.iter().map(|seq| get_open(queue, *seq)).collect();
            done += apply(queue, &dead_letters?, change, done).await?;
        }
    } else {
        let filter = DeadLetterFilter::from_selection(selection);
        let mut lost = Vec::new();
        let mut scanner = DeadLetterScanner::new(&queue.dead_letters, 0);
        loop {
            let found = scanner.read(CHUNK).map_err(command_error)?;
            if found.is_empty() {
                break;
            }
            let open = found
                .into_iter()
                .filter(|dead_letter| is_selected(dead_letter, &filter));
            let (unrecoverable, open): (Vec<_>, Vec<_>) = open.partition(|dead_letter| {
                dead_letter.is_lost() && change == DeadLetterChange::Replay
            });
            lost.extend(unrecoverable.iter().map(|dead_letter| {
                format!("dead letter {}: {}", dead_letter.seq, dead_letter.reason)
            }));
            done += apply(queue, &open, change, done).await?;
        }
        damaged = scanner.damaged;
        damaged.append(&mut lost);
    }
    let outcome = if change == DeadLetterChange::Replay && done > 0 {
        queue
            .replay_outcome(end_before_replay)
            .await
            .map_err(command_error)?
    } else {
        ReplayOutcome::default()
    };
    Ok(ChangeSummary {
        workflow: queue.id.clone(),
        done,
        outcome,
        open: queue.dead_letters.count(),
        damaged,
    })
}

fn is_selected(dead_letter: &DeadLetter, filter: &DeadLetterFilter<'_>) -> bool {
    dead_letter.state == DeadLetterState::Open && filter.matches(dead_letter)
}

fn get_open(queue: &WorkflowDeadLetters, seq: u64) -> Result<DeadLetter, CommandError> {
    let dead_letter = queue.dead_letters.get(seq).map_err(command_error)?;
    match dead_letter.state {
        DeadLetterState::Open => Ok(dead_letter),
        DeadLetterState::Replayed | DeadLetterState::Discarded => {
            Err(command_error(DeadLetterError::Closed { seq }))
        }
    }
}

async fn apply(
    queue: &WorkflowDeadLetters,
    dead_letters: &[DeadLetter],
    change: DeadLetterChange,
    already_done: u64,
) -> Result<u64, CommandError> {
    let dead_letters = dead_letters
        .iter()
        .map(|dead_letter| (dead_letter.clone(), None));
    let dead_letters: Vec<_> = dead_letters.collect();
    let changed = queue.change(&dead_letters, change).await;
    changed.map_err(|(done, error)| {
        command_error(format_args!(
            "{error}; {} dead letters had already been processed",
            already_done + done
        ))
    })
}

pub(super) fn command_error(error: impl std::fmt::Display) -> CommandError {
    CommandError::new(ErrorCode::DeadLetter, error)
}
