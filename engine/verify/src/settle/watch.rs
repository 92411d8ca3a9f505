//! Tracks the columns of each suspect that have not matched in any read.

use std::collections::{HashMap, HashSet};

use crate::pair::{Mismatch, RowId, Suspect, ValueMismatch};

/// Number of busy rows that are sampled together.
const SAMPLED_ROWS_MAX: usize = 100;

/// Number of the source's former values that are remembered per round (I9).
const FORMER_VALUES_MAX: usize = 50_000;

/// The suspects that are not cleared yet.
pub(super) struct WatchList {
    rows: Vec<WatchedRow>,
    /// The round that the latest read belongs to. Samples belong to the round that follows them.
    round: u32,
    /// The latest round in which a column was cleared.
    cleared_in_round: u32,
    former_values: FormerValues,
}

struct WatchedRow {
    suspect: Suspect,
    latest: Mismatch,
    columns: Vec<WatchedColumn>,
}

struct WatchedColumn {
    latest: ValueMismatch,
    /// The rounds since which each side has had its value.
    expected_since: u32,
    actual_since: u32,
}

impl WatchedColumn {
    /// Returns for how many rounds one of the sides has stayed the same.
    fn stable_rounds(&self, round: u32) -> u32 {
        round - self.expected_since.min(self.actual_since)
    }
}

/// The values that the source has replaced, and that the copy may still have because it lags.
#[derive(Default)]
struct FormerValues {
    this_round: HashSet<(RowId, usize, u64)>,
    last_round: HashSet<(RowId, usize, u64)>,
}

impl WatchedRow {
    /// Drops the columns that a read has cleared.
    fn record(&mut self, mismatch: Option<Mismatch>, round: u32, former: &mut FormerValues) {
        let Some(mismatch) = mismatch else {
            return self.columns.clear();
        };

        let id = self.suspect.id;
        self.columns.retain_mut(|column| {
            let previous = column.latest;
            let Some(value) = mismatch.value(previous.column) else {
                return false;
            };

            if value.expected != previous.expected {
                column.expected_since = round;
                if former.this_round.len() < FORMER_VALUES_MAX {
                    former
                        .this_round
                        .insert((id, value.column, previous.expected));
                }
            }
            if value.actual != previous.actual {
                column.actual_since = round;
            }
            column.latest = value;

            let copied = (id, value.column, value.actual);
            !former.this_round.contains(&copied) && !former.last_round.contains(&copied)
        });
        self.latest = mismatch;
    }

    fn has_column_stable_for(&self, rounds: u32, round: u32) -> bool {
        self.columns
            .iter()
            .any(|column| column.stable_rounds(round) >= rounds)
    }

    /// Returns whether a column has changed on both sides.
    fn is_busy(&self) -> bool {
        self.columns
            .iter()
            .any(|column| column.expected_since > 0 && column.actual_since > 0)
    }
}

impl WatchList {
    /// Starts with the first read of the suspects.
    pub(super) fn new(suspects: Vec<Suspect>, mut mismatches: HashMap<RowId, Mismatch>) -> Self {
        let rows = suspects.into_iter().filter_map(|suspect| {
            let latest = mismatches.remove(&suspect.id)?;
            let columns = latest
                .values
                .iter()
                .map(|value| WatchedColumn {
                    latest: *value,
                    expected_since: 0,
                    actual_since: 0,
                })
                .collect();
            Some(WatchedRow {
                suspect,
                latest,
                columns,
            })
        });
        Self {
            rows: rows.collect(),
            round: 0,
            cleared_in_round: 0,
            former_values: FormerValues::default(),
        }
    }

    pub(super) fn suspects(&self) -> Vec<&Suspect> {
        self.rows.iter().map(|row| &row.suspect).collect()
    }

    /// Returns the rows to sample next.
    pub(super) fn busy_suspects(&self) -> Vec<&Suspect> {
        self.rows
            .iter()
            .filter(|row| row.is_busy())
            .take(SAMPLED_ROWS_MAX)
            .map(|row| &row.suspect)
            .collect()
    }

    pub(super) fn begin_round(&mut self) {
        self.round += 1;
    }

    pub(super) fn record_sample(
        &mut self,
        sampled: &HashSet<RowId>,
        mismatches: HashMap<RowId, Mismatch>,
    ) {
        self.record(|id| sampled.contains(&id), mismatches);
    }

    /// Records a read of all suspects after the sink has caught up.
    pub(super) fn end_round(&mut self, mismatches: HashMap<RowId, Mismatch>) {
        // I12: by now, the copy must be past the values from before the catch-up began.
        let former = &mut self.former_values;
        former.last_round = std::mem::take(&mut former.this_round);
        self.record(|_| true, mismatches);
    }

    fn record(
        &mut self,
        was_read: impl Fn(RowId) -> bool,
        mut mismatches: HashMap<RowId, Mismatch>,
    ) {
        for row in self.rows.iter_mut().filter(|row| was_read(row.suspect.id)) {
            let count = row.columns.len();
            let mismatch = mismatches.remove(&row.suspect.id);
            row.record(mismatch, self.round, &mut self.former_values);
            if row.columns.len() < count {
                self.cleared_in_round = self.round;
            }
        }
        self.rows.retain(|row| !row.columns.is_empty());
    }

    /// Returns whether a column has been stable for exactly this many rounds.
    pub(super) fn has_column_stable_for(&self, rounds: u32) -> bool {
        self.rows
            .iter()
            .flat_map(|row| &row.columns)
            .any(|column| column.stable_rounds(self.round) == rounds)
    }

    /// Returns whether only rows with a wrong column are left, and have been for this many rounds.
    pub(super) fn is_settled(&self, rounds: u32) -> bool {
        let is_quiet = self.round - self.cleared_in_round >= rounds;
        self.rows
            .iter()
            .all(|row| is_quiet && row.has_column_stable_for(rounds, self.round))
    }

    /// Returns the rows and columns that have been stable for at least this many rounds.
    pub(super) fn into_differences(self, rounds: u32) -> Vec<(Suspect, Mismatch)> {
        let mut differences = Vec::new();
        for mut row in self.rows {
            let wrong: HashSet<usize> = row
                .columns
                .iter()
                .filter(|column| column.stable_rounds(self.round) >= rounds)
                .map(|column| column.latest.column)
                .collect();
            if !wrong.is_empty() {
                row.latest.retain_columns(&wrong);
                differences.push((row.suspect, row.latest));
            }
        }
        differences
    }
}
