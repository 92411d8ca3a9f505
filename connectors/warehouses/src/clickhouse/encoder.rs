//! Encodes the messages whose rows do not depend on what the target holds.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    num::NonZeroUsize,
    sync::{Arc, LazyLock},
    thread,
};

use hermod_sdk::{Message, Operation};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::{
    insert::{RowBuffers, RowStamp},
    mapping::{Cells, MappingFindings, RowError, RowMapping, is_change, json_nulls, row_body},
    table::TargetTable,
    value::put_default,
};

/// Fewer rows take too little time to be worth a thread.
const ROWS_PER_THREAD_MIN: usize = 4096;

/// With four threads, encoding takes a small fraction of the time of the insert.
pub(super) static THREADS: LazyLock<usize> = LazyLock::new(|| {
    thread::available_parallelism()
        .map_or(1, NonZeroUsize::get)
        .min(4)
});

/// A message with its mapping and version.
#[derive(Clone, Copy)]
pub(super) struct PlannedRow<'a> {
    /// The index of its record.
    pub(super) index: usize,
    pub(super) message: &'a Message,
    pub(super) mapping: &'a RowMapping,
    /// Identifies the mapping within the batch.
    pub(super) mapping_index: usize,
    pub(super) version: u128,
}

/// The result of encoding. The buffers must not be written if anything was rejected.
#[derive(Default)]
pub(super) struct EncodedRows {
    pub(super) buffers: RowBuffers,
    /// Reasons, by the index of the record.
    pub(super) rejections: BTreeMap<usize, String>,
    /// By the index of the mapping.
    pub(super) findings: BTreeMap<usize, MappingFindings>,
    /// The tables with a change that depends on an earlier row. None of their rows is in `buffers`.
    pub(super) dependent: Vec<Arc<TargetTable>>,
}

impl EncodedRows {
    pub(super) fn encode(rows: &[PlannedRow<'_>]) -> Self {
        let mut encoded = if rows.len() <= ROWS_PER_THREAD_MIN {
            Self::encode_chunk(rows)
        } else if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
            // The rows are borrowed, so they cannot move to the blocking pool.
            tokio::task::block_in_place(|| Self::encode_in_parallel(rows))
        } else {
            Self::encode_in_parallel(rows)
        };

        for table in &encoded.dependent {
            // Its rows are encoded, and counted, again.
            for row in rows
                .iter()
                .filter(|row| Arc::ptr_eq(&row.mapping.table, table))
            {
                encoded
                    .findings
                    .entry(row.mapping_index)
                    .or_default()
                    .replaced
                    .clear();
            }
            encoded
                .buffers
                .0
                .retain(|buffer| !Arc::ptr_eq(&buffer.table, table));
        }
        encoded
    }

    fn encode_in_parallel(rows: &[PlannedRow<'_>]) -> Self {
        let mut chunks = rows.chunks(rows.len().div_ceil(*THREADS).max(ROWS_PER_THREAD_MIN));
        let first = chunks.next().unwrap_or_default();

        thread::scope(|scope| {
            let threads: Vec<_> = chunks
                .map(|chunk| scope.spawn(move || Self::encode_chunk(chunk)))
                .collect();
            let mut encoded = Self::encode_chunk(first);
            for thread in threads {
                encoded.append(
                    thread
                        .join()
                        .unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                );
            }
            encoded
        })
    }

    fn append(&mut self, later: Self) {
        self.buffers.0.extend(later.buffers.0);
        self.rejections.extend(later.rejections);
        for table in &later.dependent {
            self.add_dependent(table);
        }
        for (index, found) in later.findings {
            let findings = self.findings.entry(index).or_default();
            findings.needed.extend(found.needed);
            findings.unknown.extend(found.unknown);
            for (detail, count) in found.replaced {
                *findings.replaced.entry(detail).or_default() += count;
            }
        }
    }

    fn encode_chunk(rows: &[PlannedRow<'_>]) -> Self {
        let mut encoded = Self::default();
        for row in rows {
            if let Err(error) = encoded.encode_row(row) {
                encoded.reject(row, &error);
            }
        }
        encoded
    }

    fn encode_row(&mut self, row: &PlannedRow<'_>) -> Result<(), RowError> {
        let PlannedRow {
            message, mapping, ..
        } = *row;
        if mapping.cannot_apply(message) {
            return Err(RowError::AppendOnly);
        }
        mapping.check_old_row(message)?;

        let findings = self.findings.entry(row.mapping_index).or_default();
        let is_delete = message.operation == Operation::Delete;
        let document = mapping.document.map(|format| format.body(message));
        let body = document
            .as_deref()
            .map_or_else(|| row_body(message), Cow::Borrowed);
        let mut cells = match mapping.document {
            Some(_) => mapping.document_cells()?,
            None if is_delete => mapping.key_cells(&body)?,
            None => mapping.cells(&body, findings)?,
        };
        mapping.restore_empty_strings(message, &mut cells);
        mapping.default_nulls(message, &mut cells, findings);
        if depends_on_earlier_row(mapping, message, &cells) {
            self.add_dependent(&mapping.table);
            return Ok(());
        }

        let omitted = mapping.omitted(is_delete, |index| cells[index].is_none());
        let buffer = self.buffers.get(&mapping.table, &omitted);
        let nulls = json_nulls(message);
        for (index, cell) in cells.iter().enumerate() {
            match cell {
                Some(_) if mapping.document.is_some() => {
                    mapping.put_document(index, message, &body, &mut buffer.data)?;
                }
                Some(json) => mapping.put_value(index, json, nulls, &mut buffer.data, findings)?,
                None if omitted.contains(&index) => {}
                None => put_default(&mut buffer.data, &mapping.table.columns[index].data_type),
            }
        }
        buffer.has_only_new_rows &= !is_change(message);
        buffer.finish_row(RowStamp::new(row.version, is_delete));
        Ok(())
    }

    fn add_dependent(&mut self, table: &Arc<TargetTable>) {
        if !self.dependent.iter().any(|other| Arc::ptr_eq(other, table)) {
            self.dependent.push(Arc::clone(table));
        }
    }

    pub(super) fn reject(&mut self, row: &PlannedRow<'_>, error: &RowError) {
        let reason = format!(
            "cannot write to table `{}`: {error}",
            row.mapping.table.name
        );
        self.rejections.insert(row.index, reason);
    }

    /// Encodes each cell on its own.
    pub(super) fn values(
        &mut self,
        row: &PlannedRow<'_>,
        cells: &Cells<'_>,
        json_nulls: &[u16],
    ) -> Result<RowValues, RowError> {
        let findings = self.findings.entry(row.mapping_index).or_default();
        let mut values = vec![None; cells.len()];
        for (index, cell) in cells.iter().enumerate() {
            if let Some(json) = cell {
                row.mapping.put_value(
                    index,
                    json,
                    json_nulls,
                    values[index].insert(Vec::new()),
                    findings,
                )?;
            }
        }
        Ok(values)
    }

    /// Adds a row whose values are already encoded.
    pub(super) fn push(
        &mut self,
        mapping: &RowMapping,
        values: &RowValues,
        stamp: RowStamp,
        needs_journal: bool,
    ) {
        let omitted = mapping.omitted(stamp.is_deleted, |index| values[index].is_none());
        let buffer = self.buffers.get(&mapping.table, &omitted);
        buffer.needs_journal |= needs_journal;
        buffer.has_only_new_rows = false;

        for (index, value) in values.iter().enumerate() {
            match value {
                Some(bytes) => buffer.data.extend_from_slice(bytes),
                None if omitted.contains(&index) => {}
                None => put_default(&mut buffer.data, &mapping.table.columns[index].data_type),
            }
        }
        buffer.finish_row(stamp);
    }
}

/// The RowBinary value of each column that has one.
pub(super) type RowValues = Vec<Option<Vec<u8>>>;

/// Concatenates the values of some columns, as `formatRow('RowBinary', …)` does.
pub(super) fn concatenate(values: &RowValues, columns: &[usize]) -> Vec<u8> {
    columns
        .iter()
        .filter_map(|index| values[*index].as_deref())
        .collect::<Vec<_>>()
        .concat()
}

fn depends_on_earlier_row(mapping: &RowMapping, message: &Message, cells: &Cells<'_>) -> bool {
    if mapping.table.versioning.is_none() || mapping.document.is_some() {
        return false;
    }
    if mapping.table.has_row_id() {
        return is_change(message);
    }

    message.operation != Operation::Delete
        && ((0..cells.len()).any(|index| cells[index].is_none() && mapping.keeps(message, index))
            || mapping.moved_from(message, cells).is_some())
}
