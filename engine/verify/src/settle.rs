//! Tells differences from changes in flight.
//!
//! Suspects are read in rounds, and the sink must catch up with the source in between. Each column
//! is judged on its own, so that a counter that keeps changing hides nothing next to it:
//!
//! - It is *right* as soon as the copy has the source's value, or one that the source has had
//!   since the last catch-up began. To see those values, busy rows are also sampled between rounds.
//! - It is *wrong* if it never matches, although one side stays the same while the sink catches up.
//!
//! Two such reads would be proof, were it not for values that alternate between two states, which
//! can be caught in the same pair of states again. The chance of that is at most one in four per
//! round, so rounds continue until ten in a row have cleared nothing. If the workflow has ingested
//! nothing at all between a read and the next catch-up, that one read is proof. Either way, the
//! source first gets the time to notice changes that its log does not show.

mod watch;

use std::{cell::Cell, collections::HashMap, time::Duration};

use tokio::time::{Instant, sleep};

use crate::{
    interruption::Interruption,
    pair::{Mismatch, RowId, Suspect},
    pipeline::{Barrier, NOTICE_DELAY},
};
use watch::WatchList;

/// Number of consecutive rounds in which one side of a wrong column must stay the same.
const STABLE_ROUNDS: u32 = 10;

/// After this many rounds, rows that are still undecided count as in flight.
const ROUNDS_MAX: u32 = 40;

/// For how long busy rows are sampled in each round, at least.
const SAMPLING_TIME: Duration = Duration::from_millis(250);

/// Reads suspects on both sides.
pub(crate) trait Recheck {
    /// Returns the suspects that still do not match.
    async fn recheck(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption>;

    /// Returns whether a few rows can be read without reading the whole table.
    fn can_sample(&self) -> bool;

    /// Like [`recheck`](Self::recheck), for reads in quick succession.
    async fn sample(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption>;
}

/// A row that differs, with only its wrong columns.
pub(crate) type Difference = (Suspect, Mismatch);

/// The suspects that were not cleared.
pub(crate) struct Verdicts {
    pub(crate) differences: Vec<Difference>,
    /// Number of rows that could not be judged.
    pub(crate) in_flight: u64,
}

/// Decides which suspects are differences.
pub(crate) async fn settle(
    tables: &mut impl Recheck,
    barrier: &Barrier,
    table: &str,
    suspects: Vec<Suspect>,
) -> Result<Verdicts, Interruption> {
    let mut idle_mark = barrier.idle_mark(table).await;
    let mismatches = tables.recheck(&suspects.iter().collect::<Vec<_>>()).await?;
    let mut watched = WatchList::new(suspects, mismatches);
    let mut required_rounds = STABLE_ROUNDS;

    for _ in 0..ROUNDS_MAX {
        if watched.is_settled(STABLE_ROUNDS) {
            break;
        }

        let is_last_round = watched.has_column_stable_for(STABLE_ROUNDS - 1);
        let has_caught_up = Cell::new(false);
        let catching_up = async {
            let was_idle = catch_up(barrier, table, idle_mark, is_last_round).await;
            has_caught_up.set(true);
            was_idle
        };
        watched.begin_round();
        let sampling = sample_busy_rows(tables, &mut watched, &has_caught_up);
        let (was_idle, ()) = tokio::try_join!(catching_up, sampling)?;
        if was_idle {
            required_rounds = 0;
            break;
        }

        idle_mark = barrier.idle_mark(table).await;
        let mismatches = tables.recheck(&watched.suspects()).await?;
        watched.end_round(mismatches);
    }

    let count = watched.suspects().len();
    let differences = watched.into_differences(required_rounds);
    Ok(Verdicts {
        in_flight: (count - differences.len()) as u64,
        differences,
    })
}

/// Waits for the sink. Returns whether the workflow has been idle ever since it had `idle_mark`.
async fn catch_up(
    barrier: &Barrier,
    table: &str,
    idle_mark: Option<(u64, u64)>,
    is_last_round: bool,
) -> Result<bool, Interruption> {
    // At random, so that rounds do not keep step with a periodic writer.
    sleep(Duration::from_millis(rand::random_range(20..120))).await;

    let is_idle = idle_mark.is_some() && barrier.idle_mark(table).await == idle_mark;
    if is_idle || is_last_round {
        sleep(NOTICE_DELAY).await;
    }
    barrier.pass(table).await?;
    Ok(is_idle && barrier.idle_mark(table).await == idle_mark)
}

async fn sample_busy_rows(
    tables: &mut impl Recheck,
    watched: &mut WatchList,
    has_caught_up: &Cell<bool>,
) -> Result<(), Interruption> {
    let began = Instant::now();
    while tables.can_sample() && (!has_caught_up.get() || began.elapsed() < SAMPLING_TIME) {
        let busy = watched.busy_suspects();
        if busy.is_empty() {
            break;
        }

        let started = Instant::now();
        let ids = busy.iter().map(|suspect| suspect.id).collect();
        let mismatches = tables.sample(&busy).await?;
        watched.record_sample(&ids, mismatches);

        // I11: the connections are idle about half of the time.
        sleep(
            started
                .elapsed()
                .clamp(Duration::from_millis(1), SAMPLING_TIME),
        )
        .await;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
