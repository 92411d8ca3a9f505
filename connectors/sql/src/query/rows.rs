//! Converts rows to messages.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hermod_sdk::{
    CaptureMethod, Column, Message, Operation, RowMetadata, RowOrigin, RowSchema, Text,
    fingerprint,
    internal::{MessageSizeLimit, mark_oversized},
};

use super::{cursor::SqlCursorValue, reader::SqlResultDescription, size_limit::RowSizeLimit};

/// A row that was read.
pub struct FetchedSqlRow {
    /// The row as a message.
    pub message: Message,
    /// The values of its sort columns.
    pub after: Vec<SqlCursorValue>,
}

/// Encodes rows as messages, one value at a time in column order.
pub struct SqlRowEncoder {
    /// Each column name as a JSON object key, including the colon.
    labels: Vec<Box<[u8]>>,
    row_schema: Arc<RowSchema>,
    /// The template that every message is cloned from.
    template: Message,
    order: Vec<usize>,
    key: Vec<usize>,
    /// Whether a changed row keeps its sort key, so that only its values distinguish its versions.
    hash_into_id: bool,
    size_limit: RowSizeLimit,
    /// The size of the current row's values that were not read.
    skipped_bytes: usize,
    out: Vec<u8>,
    value_ranges: Vec<Range<usize>>,
    json_nulls: Vec<u16>,
    sort_values: Vec<Option<SqlCursorValue>>,
    /// The first column of the current row that cannot be read, and why.
    invalid_column: Option<(Text, &'static str)>,
    rows: Vec<FetchedSqlRow>,
    bytes: usize,
}

impl SqlRowEncoder {
    /// `key` and `order` are column indexes. Set `hash_into_id` if the sort key does not reveal
    /// that a row has changed.
    pub fn new(
        description: &SqlResultDescription,
        key: Vec<usize>,
        order: Vec<usize>,
        hash_into_id: bool,
    ) -> Self {
        let mut columns = description.columns.clone();
        for (index, column) in columns.iter_mut().enumerate() {
            column.key = key.contains(&index);
            column.nullable &= !column.key;
            column.ignores_case &= column.key;
        }
        let key_names: Vec<_> = key.iter().map(|at| columns[*at].name.clone()).collect();
        Column::set_key_order(&mut columns, &key_names);
        let origin = RowOrigin::new(description.system, CaptureMethod::Read);
        let row_schema = RowSchema::with_origin(columns, origin);

        let label = |column: &Column| {
            // Serializing a string cannot fail.
            let name = serde_json::to_vec(&*column.name).unwrap_or_default();
            [&name, &b":"[..]].concat().into()
        };
        let mut message = Message::new(Text::new(), hermod_sdk::Payload::absent())
            .with_operation(Operation::Snapshot)
            .with_table(description.table.clone())
            .with_row(RowMetadata::new(Arc::clone(&row_schema)));
        message.database = description.database.clone();
        message.schema = description.schema.clone();
        Self {
            labels: description.columns.iter().map(label).collect(),
            sort_values: vec![None; order.len()],
            row_schema,
            template: message,
            order,
            key,
            hash_into_id,
            size_limit: RowSizeLimit::default(),
            skipped_bytes: 0,
            out: Vec::new(),
            value_ranges: Vec::new(),
            json_nulls: Vec::new(),
            invalid_column: None,
            rows: Vec::new(),
            bytes: 0,
        }
    }

    /// Lets the reader [skip](Self::skip) the values of a row that exceeds a limit.
    #[must_use]
    pub fn with_size_limit(mut self, limit: MessageSizeLimit) -> Self {
        self.size_limit = RowSizeLimit {
            limit,
            exempt: [&self.key[..], &self.order].concat(),
        };
        self
    }

    /// Returns which values the reader may skip.
    pub fn size_limit(&self) -> &RowSizeLimit {
        &self.size_limit
    }

    /// Returns the indexes of the sort columns.
    pub fn order(&self) -> &[usize] {
        &self.order
    }

    /// Makes the rows like those of a CDC source's snapshot, whose composite keys are in table order.
    pub(crate) fn for_snapshot(mut self) -> Self {
        self.key.sort_unstable();

        let origin = self
            .row_schema
            .origin()
            .map(|it| RowOrigin::new(it.system, CaptureMethod::Cdc));
        self.row_schema = RowSchema::with_origin(self.row_schema.columns().to_vec(), origin);
        self.template
            .set_row(Some(RowMetadata::new(self.row_schema())));
        self
    }

    pub(crate) fn row_schema(&self) -> Arc<RowSchema> {
        Arc::clone(&self.row_schema)
    }

    /// Returns whether the rows that have not been taken are below both limits.
    pub(crate) fn has_room(&self, rows: usize, bytes: usize) -> bool {
        self.rows.len() < rows && self.bytes < bytes
    }

    /// Adds NULL as the value of the next column.
    pub fn null(&mut self) {
        self.push_value(
            || None,
            |out| {
                out.extend_from_slice(b"null");
                false
            },
        );
    }

    /// Writes the next value as JSON. `write` returns whether it wrote JSON `null`, as distinct
    /// from SQL NULL.
    pub fn value(
        &mut self,
        cursor_value: impl FnOnce() -> SqlCursorValue,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        self.push_value(|| Some(cursor_value()), write);
    }

    fn push_value(
        &mut self,
        cursor_value: impl FnOnce() -> Option<SqlCursorValue>,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        let index = self.value_ranges.len();
        self.out.push(if index == 0 { b'{' } else { b',' });
        if let Some(label) = self.labels.get(index) {
            self.out.extend_from_slice(label);
        }
        if let Some(sort_index) = self.order.iter().position(|column| *column == index) {
            self.sort_values[sort_index] = cursor_value();
        }
        let start = self.out.len();
        if write(&mut self.out) {
            self.json_nulls.push(index as u16);
        }
        self.value_ranges.push(start..self.out.len());
    }

    /// Records that the next value is not valid UTF-8, which makes the row a dead letter (I13).
    /// Returns `false` for a sort column, because no position could be stored after such a row.
    pub(crate) fn mark_invalid(&mut self, column: &Column) -> bool {
        self.reject(column, "is not valid UTF-8");
        !self.order.contains(&self.value_ranges.len())
    }

    /// Makes the current row a dead letter. `problem` follows the column's name in the reason.
    pub(crate) fn reject(&mut self, column: &Column, problem: &'static str) {
        self.invalid_column
            .get_or_insert_with(|| (column.name.clone(), problem));
    }

    /// Records that values of this size were added as NULL, because the current row is too large.
    pub fn skip(&mut self, bytes: usize) {
        self.skipped_bytes += bytes;
    }

    /// Finishes the current row.
    pub fn finish_row(&mut self) {
        if self.value_ranges.is_empty() {
            self.out.push(b'{');
        }
        self.out.push(b'}');
        let sort_values: Vec<_> = self
            .sort_values
            .iter_mut()
            .filter_map(Option::take)
            .collect();
        let mut message = self.template.clone();
        message.key = self.key();
        message.id = self.id(&sort_values);
        if !self.json_nulls.is_empty() {
            let row = RowMetadata::new(Arc::clone(&self.row_schema));
            message.set_row(Some(row.with_json_nulls(self.json_nulls.drain(..))));
        }
        if let Some((column, problem)) = self.invalid_column.take() {
            let reason = format!(
                "cannot read row `{}`: column `{column}` {problem}",
                message.id
            );
            message = message.with_unreadable(reason);
        }
        if let skipped @ 1.. = std::mem::take(&mut self.skipped_bytes) {
            mark_oversized(&mut message, self.out.len() + skipped);
            // They take the server as long as others, so the next page must shrink.
            self.bytes += skipped;
        }
        self.value_ranges.clear();
        self.bytes += self.out.len();
        message.payload = std::mem::take(&mut self.out).into();
        self.rows.push(FetchedSqlRow {
            message,
            after: sort_values,
        });
    }

    /// Returns the rows encoded since the last call, and their size in bytes.
    pub fn take(&mut self) -> (Vec<FetchedSqlRow>, usize) {
        let bytes = std::mem::take(&mut self.bytes);
        (std::mem::take(&mut self.rows), bytes)
    }

    /// Returns the message key: the value of the key column, or a JSON array for a composite key.
    fn key(&self) -> Option<Bytes> {
        let value = |index: &usize| &self.out[self.value_ranges[*index].clone()];
        match &self.key[..] {
            [] => None,
            [only] => Some(match value(only) {
                // The value was just written as JSON, so it parses.
                quoted @ [b'"', ..] => {
                    let text: String = serde_json::from_slice(quoted).unwrap_or_default();
                    text.into()
                }
                unquoted => Bytes::copy_from_slice(unquoted),
            }),
            multiple => {
                let values: Vec<_> = multiple.iter().map(value).collect();
                Some([&b"["[..], &values.join(&b','), b"]"].concat().into())
            }
        }
    }

    /// Returns an ID that is the same whenever the unchanged row is read again: its sort key, plus
    /// a hash of its values if the sort key does not change with them.
    fn id(&self, sort_values: &[SqlCursorValue]) -> Text {
        let mut id = self.template.table.to_string();
        if !id.is_empty() {
            id.push(':');
        }
        match sort_values {
            [only] => id.push_str(only.text()),
            multiple => {
                let texts: Vec<_> = multiple.iter().map(SqlCursorValue::text).collect();
                id.push_str(&serde_json::to_string(&texts).unwrap_or_default());
            }
        }
        if self.hash_into_id {
            id.push_str(&format!(":{:016x}", fingerprint(&self.out)));
        }
        id.into()
    }
}
