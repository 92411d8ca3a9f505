//! Matches the fields of the expected rows with the columns of the copy, and hashes rows.

use std::ops::Range;

use hermod_sdk::{
    Column, Text,
    scan::{ChecksumColumn, RowKey, ScannedRow, TableDescription, TargetTable, ValueReplacement},
};
use twox_hash::XxHash3_128;

use super::{
    Hints, RowId,
    steps::{FAILED, FieldOrigin, Sample, UNKNOWN},
};
use crate::{
    interruption::Interruption,
    report::UncheckedColumn,
    value::{Side, ValueRule},
};

pub(super) const VOLATILE: &str =
    "a step derives it from the clock, a random value or the message's metadata";
const LOOKED_UP: &str = "it comes from a lookup, whose result may have changed since";

/// Maximum length of a value in a report, in bytes (I9).
const PREVIEW_BYTES_MAX: usize = 100;

/// A field and the column that it is compared with.
pub(super) struct ComparedColumn {
    pub(super) field: Text,
    /// The name in the copy.
    pub(super) name: String,
    /// The source column that the field equals, if any.
    source: Option<usize>,
    /// If the copy lacks the column, it counts as NULL.
    target: Option<usize>,
    rule: ValueRule,
    replacement: Option<ValueReplacement>,
    /// Whether the copy has arrays that cannot be NULL, so that an empty one stands for it.
    is_null_empty: bool,
}

/// The columns of the rows that are compared.
pub(super) struct Layout {
    /// First the key in the order of the source's index, and last those that the copy lacks.
    pub(super) columns: Vec<ComparedColumn>,
    /// Number of key columns. Zero if no key links the two tables.
    pub(super) key_len: usize,
    /// The copy's columns that are read, in the order of `columns`.
    pub(super) target_columns: Vec<usize>,
    /// The copy's key, as indexes into `columns`.
    target_key: Vec<usize>,
    pub(super) is_aligned: bool,
    /// The columns of the source and of the copy, if their servers can compute checksums.
    pub(super) checksums: Option<(Vec<ChecksumColumn>, Vec<ChecksumColumn>)>,
    pub(super) unchecked: Vec<UncheckedColumn>,
    /// Whether the sink replaces values without saying how, so that they cannot be compared.
    pub(super) skips_unsupported_values: bool,
}

impl Layout {
    pub(super) fn new(
        (source, copy): (&TableDescription, &TableDescription),
        target: &TargetTable,
        sample: &Sample,
        hints: Hints,
    ) -> Result<Self, Interruption> {
        let (mut columns, unchecked) = match_columns(copy, target, sample);
        columns.sort_by_key(|column| column.target.is_none());
        if columns.first().is_none_or(|column| column.target.is_none()) {
            let reason = "the target table has no column that can be compared";
            return Err(Interruption::Inconclusive(reason.to_owned()));
        }
        let keeps_key = !hints.is_unkeyed && !sample.has_fan_out;
        let key_len = if keeps_key && move_key_first(&mut columns, source, copy) {
            source.key.len()
        } else {
            0
        };
        let target_columns: Vec<_> = columns.iter().filter_map(|column| column.target).collect();
        let key_columns = &target_columns[..key_len];
        let position = |index: &usize| key_columns.iter().position(|column| column == index);
        let sorts_alike = |(own, other): (&usize, &usize)| {
            !source.orders[*own].is_empty() && source.orders[*own] == copy.orders[*other]
        };
        let is_aligned = key_len > 0
            && !hints.is_unaligned
            && key_columns == copy.key
            && source.key.iter().zip(key_columns).all(sorts_alike);
        let has_checksums = is_aligned
            && !sample.has_steps
            // A server would take bytes and their hexadecimal notation for equal.
            && !columns.iter().any(|column| column.rule.decodes_bytes())
            && !source.checksum.is_empty()
            && source.checksum == copy.checksum;
        let checksums = has_checksums.then(|| checksum_columns(&columns, source, copy));
        Ok(Self {
            target_key: copy.key.iter().filter_map(position).collect(),
            checksums: checksums.flatten(),
            skips_unsupported_values: target.replaces_unsupported_values
                && target.replacements.is_empty(),
            columns,
            key_len,
            target_columns,
            is_aligned,
            unchecked,
        })
    }

    pub(super) fn origins(&self) -> impl Iterator<Item = FieldOrigin<'_>> + Clone {
        let columns = self.columns.iter().enumerate();
        columns.map(|(index, column)| FieldOrigin {
            field: &column.field,
            column: column.source,
            is_key: index < self.key_len,
        })
    }

    /// Reorders a key for the copy's index.
    pub(super) fn target_key(&self, key: &RowKey) -> RowKey {
        self.target_key.iter().map(|at| key[*at].clone()).collect()
    }

    /// Returns whether a value is exempt from the comparison.
    pub(super) fn is_unknown(&self, index: usize, value: &[u8]) -> bool {
        value == UNKNOWN
            || (self.skips_unsupported_values
                && index >= self.key_len
                && !value.is_empty()
                && value != FAILED
                && self.columns[index].rule.is_unsupported(value))
    }

    /// Returns what the sink is configured to write in place of an expected value, if anything.
    fn replacement(&self, side: Side, index: usize, value: &[u8]) -> Option<String> {
        if side == Side::Expected && value.is_empty() && self.columns[index].is_null_empty {
            return Some("[]".to_owned());
        }

        let replace = self.columns[index].replacement.as_ref()?;
        if side == Side::Actual || index < self.key_len || matches!(value, [] | UNKNOWN | FAILED) {
            return None;
        }
        replace(std::str::from_utf8(value).ok()?)
    }

    /// Hashes the canonical form of some columns. Unknown values count as NULL.
    pub(super) fn hash(
        &self,
        side: Side,
        row: &ScannedRow,
        columns: Range<usize>,
        buffer: &mut Vec<u8>,
    ) -> u128 {
        buffer.clear();
        for index in columns {
            let replacement = self.replacement(side, index, row.get(index));
            let value = replacement
                .as_ref()
                .map_or(row.get(index), String::as_bytes);

            let start = buffer.len();
            let length = if value.is_empty() || self.is_unknown(index, value) {
                u64::MAX
            } else if value == FAILED {
                u64::MAX - 1
            } else {
                self.columns[index].rule.write(side, value, buffer);
                (buffer.len() - start) as u64
            };
            // The length keeps the boundaries between values apart.
            buffer.extend_from_slice(&length.to_le_bytes());
        }
        XxHash3_128::oneshot(buffer)
    }

    pub(super) fn hash_key(&self, side: Side, row: &ScannedRow, buffer: &mut Vec<u8>) -> RowId {
        self.hash(side, row, 0..self.key_len, buffer)
    }

    /// Hashes all columns but the key.
    pub(super) fn hash_values(&self, side: Side, row: &ScannedRow, buffer: &mut Vec<u8>) -> u128 {
        self.hash(side, row, self.key_len..self.columns.len(), buffer)
    }
}

/// Returns the start of a value for a report.
pub(super) fn preview(value: &[u8]) -> String {
    match value {
        [] => "null".to_owned(),
        FAILED => "(a step fails on the row)".to_owned(),
        _ if value.len() <= PREVIEW_BYTES_MAX => String::from_utf8_lossy(value).into_owned(),
        _ => {
            let start = String::from_utf8_lossy(&value[..PREVIEW_BYTES_MAX]);
            format!("{}…", start.trim_end_matches('\u{fffd}'))
        }
    }
}

/// Returns the columns that are compared, and those that cannot be.
fn match_columns(
    copy: &TableDescription,
    target: &TargetTable,
    sample: &Sample,
) -> (Vec<ComparedColumn>, Vec<UncheckedColumn>) {
    let is_looked_up = |name: &str| sample.looked_up.iter().any(|field| field == name);
    let choose_rule = |field: &Column, column: Option<&Column>| match column {
        _ if is_looked_up(&field.name) => Err(LOOKED_UP),
        _ if sample.volatile.contains(&*field.name) => Err(VOLATILE),
        None if target.discards_other_fields => Err("the sink does not write it"),
        None => Ok(ValueRule::default()),
        Some(column) => ValueRule::choose(field, column, sample.has_steps),
    };
    let (mut compared, mut unchecked) = (Vec::new(), Vec::new());
    let mut leave_out = |column: &str, reason: &str| {
        let (column, reason) = (column.to_owned(), reason.to_owned());
        unchecked.push(UncheckedColumn { column, reason });
    };
    for (index, field) in sample.fields.iter().enumerate() {
        let position = target.columns.get(index).copied().flatten();
        let column = position.map(|position| &copy.columns[position]);
        let name = column.unwrap_or(field).name.to_string();
        match choose_rule(field, column) {
            Ok(rule) => compared.push(ComparedColumn {
                field: field.name.clone(),
                name,
                source: sample.copied_from[index],
                target: position,
                rule,
                replacement: target.replacements.get(index).cloned().flatten(),
                is_null_empty: column.is_some_and(|column| column.list && !column.nullable),
            }),
            Err(reason) => leave_out(&name, reason),
        }
    }
    for (position, column) in copy.columns.iter().enumerate() {
        if is_looked_up(&column.name) && !target.columns.contains(&Some(position)) {
            leave_out(&column.name, LOOKED_UP);
        } else if !target.columns.contains(&Some(position)) {
            leave_out(&column.name, "only the target table has it");
        }
    }
    (compared, unchecked)
}

/// Moves the key to the front if the copy's key consists of exactly the source's key columns, and
/// returns whether it does.
fn move_key_first(
    columns: &mut [ComparedColumn],
    source: &TableDescription,
    copy: &TableDescription,
) -> bool {
    let carries = |column: &ComparedColumn, key_column: usize| {
        column.source == Some(key_column)
            && column
                .target
                .is_some_and(|target| copy.key.contains(&target))
            && column.rule.suits_keys()
    };
    let is_carried = |key: &usize| columns.iter().any(|column| carries(column, *key));
    if source.key.len() != copy.key.len() || !source.key.iter().all(is_carried) {
        return false;
    }
    columns.sort_by_key(|column| {
        let mut key = source.key.iter();
        key.position(|key| carries(column, *key))
            .unwrap_or(usize::MAX)
    });
    true
}

/// Returns `None` if the copy lacks a column.
fn checksum_columns(
    columns: &[ComparedColumn],
    source: &TableDescription,
    copy: &TableDescription,
) -> Option<(Vec<ChecksumColumn>, Vec<ChecksumColumn>)> {
    let pair = |column: &ComparedColumn| {
        let (own, other) = (column.source?, column.target?);
        let has_same_type = source.columns[own].native == copy.columns[other].native;
        let checked = |index| ChecksumColumn {
            index,
            has_same_type,
        };
        Some((checked(own), checked(other)))
    };
    columns.iter().map(pair).collect()
}
