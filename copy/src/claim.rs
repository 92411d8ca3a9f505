//! The proof, kept in the target, that a table holds the rows of one copy.
//!
//! No catalog tells whether a table was emptied and refilled, so the proof is in the rows: a claim
//! has the hashes of a few, its *witnesses*. The format is specified in `docs/formats/copy.md`.

use std::collections::BTreeSet;

use hermod_sdk::{
    Column, ColumnKind, Message, Text, fingerprint,
    internal::TableSample,
    scan::{ScannedRow, unquote},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Enough that few batches can change all witnesses, and few enough to read them often.
pub(crate) const WITNESSES_MAX: usize = 32;

/// I9: maximum number of values by which an expected row is recognized.
const EXPECTED_VALUES_MAX: usize = 8;

/// One copy's claim on one table. The default proves nothing.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableClaim {
    pub(crate) state: ClaimState,
    /// Whether the copy created the table.
    pub(crate) is_created: bool,
    /// The columns from which the witnesses were hashed.
    pub(crate) columns: Vec<Text>,
    pub(crate) witnesses: BTreeSet<u64>,
}

/// What the copy may have done to a table since it read the witnesses. Each state is stored before
/// the write that it allows, so a claim is true whenever the process is killed.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClaimState {
    /// It has left at least one witness as it was.
    #[default]
    Open,
    /// The table was empty, and is getting its first rows. Some are listed, by [`expected_values`].
    Filling(Vec<Vec<u64>>),
    /// It may have changed every witness.
    Changing,
    /// Nothing, because it has stopped.
    Closed,
}

/// What a sample says about a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SampleVerdict {
    Own,
    Foreign,
    /// The table is the copy's own if the claim recognizes one of its other rows.
    Undecided,
}

impl TableClaim {
    /// Takes the rows of a sample as the witnesses.
    pub(crate) fn renewed(&self, sample: &TableSample) -> Self {
        let columns = sample.columns.as_deref().unwrap_or_default();
        let indexes: Vec<_> = (0..columns.len()).collect();
        Self {
            state: ClaimState::Open,
            is_created: self.is_created,
            columns: columns.iter().map(|column| column.name.clone()).collect(),
            witnesses: sample
                .rows
                .iter()
                .map(|row| row_hash(row, &indexes))
                .collect(),
        }
    }

    /// Judges a table that has rows.
    pub(crate) fn judge(&self, sample: &TableSample) -> SampleVerdict {
        let indexes = self.indexes_in(sample.columns.as_deref().unwrap_or_default());
        let known = sample
            .rows
            .iter()
            .filter(|row| self.recognizes(row, &indexes))
            .count();
        let is_whole = sample.rows.len() < WITNESSES_MAX;
        let is_repeatable = sample.is_ordered || is_whole;

        match self.state {
            ClaimState::Changing => SampleVerdict::Own,
            ClaimState::Closed if is_repeatable && known < sample.rows.len() => {
                SampleVerdict::Foreign
            }
            ClaimState::Open | ClaimState::Closed if self.witnesses.is_empty() => {
                SampleVerdict::Foreign
            }
            _ if known > 0 => SampleVerdict::Own,
            _ if is_whole => SampleVerdict::Foreign,
            _ => SampleVerdict::Undecided,
        }
    }

    /// Returns where the hashed columns are now. If one is missing, it may have been renamed, so all
    /// columns are used.
    pub(crate) fn indexes_in(&self, columns: &[Column]) -> Vec<usize> {
        self.columns
            .iter()
            .map(|name| columns.iter().position(|column| column.name == *name))
            .collect::<Option<Vec<_>>>()
            .filter(|_| !self.witnesses.is_empty())
            .unwrap_or_else(|| (0..columns.len()).collect())
    }

    /// Returns whether a row is a witness, or one of those that were about to be written.
    pub(crate) fn recognizes(&self, row: &ScannedRow, indexes: &[usize]) -> bool {
        let ClaimState::Filling(expected) = &self.state else {
            return self.witnesses.contains(&row_hash(row, indexes));
        };
        let values: Vec<_> = value_hashes(row, indexes).collect();
        expected
            .iter()
            .filter(|expected| !expected.is_empty())
            .any(|expected| expected.iter().all(|value| values.contains(value)))
    }
}

/// Returns the hashes of a row's integers and texts, which read the same in every database.
/// `target` has the columns of its table, unless that is yet to be created.
pub(crate) fn expected_values(row: &Message, target: Option<&[Column]>) -> Vec<u64> {
    let payload: Value = serde_json::from_slice(&row.payload.bytes()).unwrap_or_default();
    row.row()
        .into_iter()
        .flat_map(|row| row.shape().columns())
        .filter(|field| {
            target.is_none_or(|columns| {
                columns
                    .iter()
                    .any(|column| column.name == field.name && column.kind == field.kind)
            })
        })
        .filter_map(|field| match (field.kind, payload.get(&*field.name)?) {
            (ColumnKind::Integer, Value::Number(number)) => Some(value_hash(&number.to_string())),
            (ColumnKind::Text, Value::String(text)) if !text.is_empty() => Some(value_hash(text)),
            _ => None,
        })
        .take(EXPECTED_VALUES_MAX)
        .collect()
}

fn row_hash(row: &ScannedRow, indexes: &[usize]) -> u64 {
    let bytes: Vec<_> = value_hashes(row, indexes)
        .flat_map(u64::to_be_bytes)
        .collect();
    fingerprint(&bytes)
}

/// Leaves out NULL, because the columns of a collection depend on its other documents.
fn value_hashes(row: &ScannedRow, indexes: &[usize]) -> impl Iterator<Item = u64> {
    indexes
        .iter()
        .map(|index| row.get(*index))
        .filter(|json| !json.is_empty())
        .map(|json| value_hash(&unquote(&String::from_utf8_lossy(json))))
}

/// Ignores the padding of `char(n)`.
pub(crate) fn value_hash(text: &str) -> u64 {
    fingerprint(text.trim_end_matches(' ').as_bytes())
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn sample(ids: Range<u32>) -> TableSample {
        let rows = ids.map(|id| {
            let mut row = ScannedRow::default();
            row.push(id.to_string().as_bytes());
            row
        });
        TableSample {
            columns: Some(vec![Column::new("id", ColumnKind::Integer)]),
            rows: rows.collect(),
            is_ordered: true,
            ..TableSample::default()
        }
    }

    #[test]
    fn verdict_depends_on_what_the_copy_may_have_done() {
        use SampleVerdict::{Foreign, Own, Undecided};
        let filling = ClaimState::Filling(vec![vec![value_hash("1")]]);

        for (state, witnesses, rows, verdict) in [
            (ClaimState::Open, 0..0, 0..32, Foreign),
            (ClaimState::Open, 0..2, 1..5, Own),
            (ClaimState::Open, 0..2, 2..5, Foreign),
            (ClaimState::Open, 0..2, 2..34, Undecided),
            (ClaimState::Closed, 0..2, 0..1, Own),
            (ClaimState::Closed, 0..2, 0..3, Foreign),
            (ClaimState::Changing, 0..2, 2..5, Own),
            (filling.clone(), 0..0, 0..2, Own),
            (ClaimState::Filling(vec![vec![]]), 0..0, 0..2, Foreign),
            (filling, 0..0, 2..4, Foreign),
        ] {
            let mut claim = TableClaim::default().renewed(&sample(witnesses));
            claim.state = state;
            assert_eq!(claim.judge(&sample(rows.clone())), verdict, "{rows:?}");
        }
    }
}
