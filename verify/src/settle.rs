//! Tells differences from changes in flight.
//!
//! Suspects are read again and again, and the sink must catch up with the source in between. A row
//! is cleared as soon as it matches, and is in flight if its copy keeps changing. That leaves rows
//! whose copy stays the same although the sink catches up.
//!
//! Two such reads would be proof, were it not for rows that alternate between two states, which can
//! be caught in the same pair of states again. The chance of that is at most one in four per round,
//! so rounds continue until ten in a row have changed nothing. If the workflow has ingested nothing
//! at all between a read and the next catch-up, that one read is proof. Either way, the source
//! first gets the time to notice changes that its log does not show.

use std::{collections::HashMap, time::Duration};

use tokio::time::sleep;

use crate::{
    interruption::Interruption,
    pair::{Mismatch, Pair, RowId, Suspect},
    pipeline::{Barrier, NOTICE_DELAY},
};

/// Number of consecutive rounds in which a row's copy must stay the same.
const STABLE_ROUNDS: u32 = 10;

/// After this many rounds, rows that are still undecided count as in flight.
const ROUNDS_MAX: u32 = 30;

/// Number of changes to a row's copy after which it counts as in flight.
const CHANGES_MAX: u32 = 3;

/// Reads suspects on both sides.
pub(crate) trait Recheck {
    /// Returns the suspects that still do not match.
    async fn recheck(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption>;
}

impl Recheck for Pair {
    async fn recheck(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        match suspects {
            [] => Ok(HashMap::new()),
            _ if self.is_keyed() => self.recheck_keys(suspects).await,
            _ => self.recheck_multisets(suspects).await,
        }
    }
}

/// The suspects that were not cleared.
#[derive(Default)]
pub(crate) struct Verdicts {
    pub(crate) differences: Vec<(Suspect, Mismatch)>,
    pub(crate) in_flight: u64,
}

struct Watched {
    suspect: Suspect,
    mismatch: Option<Mismatch>,
    stable_rounds: u32,
    changes: u32,
}

impl Watched {
    fn record(&mut self, mismatch: Mismatch) {
        match &self.mismatch {
            Some(last) if last.copy_state == mismatch.copy_state => self.stable_rounds += 1,
            Some(_) => (self.stable_rounds, self.changes) = (0, self.changes + 1),
            None => {}
        }
        self.mismatch = Some(mismatch);
    }
}

/// Decides which suspects are differences.
pub(crate) async fn settle(
    tables: &mut impl Recheck,
    barrier: &mut Barrier,
    table: &str,
    suspects: Vec<Suspect>,
) -> Result<Verdicts, Interruption> {
    let watch = |suspect| Watched {
        suspect,
        mismatch: None,
        stable_rounds: 0,
        changes: 0,
    };
    let mut watched: Vec<_> = suspects.into_iter().map(watch).collect();
    let (mut verdicts, mut quiet_rounds, mut is_proven) = (Verdicts::default(), 0, false);
    for _ in 0..ROUNDS_MAX {
        let idle_mark = barrier.idle_mark(table).await;
        let suspects: Vec<_> = watched.iter().map(|row| &row.suspect).collect();
        let (count, mut mismatches) = (suspects.len(), tables.recheck(&suspects).await?);
        watched.retain_mut(|row| {
            let Some(mismatch) = mismatches.remove(&row.suspect.id) else {
                return false;
            };
            row.record(mismatch);
            verdicts.in_flight += u64::from(row.changes >= CHANGES_MAX);
            row.changes < CHANGES_MAX
        });
        let is_quiet = watched.len() == count && watched.iter().all(|row| row.stable_rounds > 0);
        quiet_rounds = if is_quiet { quiet_rounds + 1 } else { 0 };
        if watched.is_empty() || quiet_rounds >= STABLE_ROUNDS {
            break;
        }
        // At random, so that rounds do not keep step with a periodic writer.
        sleep(Duration::from_millis(rand::random_range(20..120))).await;
        let is_idle = idle_mark.is_some() && barrier.idle_mark(table).await == idle_mark;
        let is_last_round = |row: &Watched| row.stable_rounds + 1 == STABLE_ROUNDS;
        if is_idle || watched.iter().any(is_last_round) {
            sleep(NOTICE_DELAY).await;
        }
        barrier.pass(table).await?;
        is_proven = is_idle && barrier.idle_mark(table).await == idle_mark;
        if is_proven {
            break;
        }
    }
    for row in watched {
        match row.mismatch {
            Some(mismatch) if is_proven || row.stable_rounds >= STABLE_ROUNDS => {
                verdicts.differences.push((row.suspect, mismatch));
            }
            _ => verdicts.in_flight += 1,
        }
    }
    Ok(verdicts)
}

#[cfg(test)]
mod tests;
