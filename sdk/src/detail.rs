//! Optional typed message metadata: row schemas, table events and binary headers.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Column, ColumnChange, Message, RowBlock, RowSchema, TableDefinition, Text};

/// Typed metadata that few messages have, shared between their clones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageDetail {
    pub(crate) row: Option<RowMetadata>,
    pub(crate) table_event: Option<TableEvent>,
    pub(crate) headers: Vec<(Text, Bytes)>,
    pub(crate) resume_point: Option<StepOutput>,
    pub(crate) block: Option<Box<RowBlock>>,
    pub(crate) event_keys: Box<[Bytes]>,
}

/// The step output where a message resumes, for messages that a step emitted on its own rather than
/// in response to its latest input.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StepOutput {
    /// ID of the step.
    pub node: Text,
    /// Branch label; empty if the step has only one branch.
    pub branch: Text,
}

impl StepOutput {
    /// Creates a reference to a step's output.
    pub fn new(node: impl Into<Text>, branch: impl Into<Text>) -> Self {
        Self {
            node: node.into(),
            branch: branch.into(),
        }
    }
}

impl MessageDetail {
    /// Returns the approximate size in bytes. The row schema is shared, so only its ID is counted.
    pub(crate) fn size(&self) -> usize {
        let row = |row: &RowMetadata| 16 + 2 * (row.unchanged.len() + row.json_nulls.len());
        let header = |(name, value): &(Text, Bytes)| name.len() + value.len() + 8;
        self.row.as_ref().map_or(0, row)
            + self.headers.iter().map(header).sum::<usize>()
            + self.block.as_deref().map_or(0, RowBlock::size)
    }

    fn is_empty(&self) -> bool {
        self.row.is_none()
            && self.table_event.is_none()
            && self.headers.is_empty()
            && self.resume_point.is_none()
            && self.block.is_none()
            && self.event_keys.is_empty()
    }
}

/// Metadata key of a JSON array of column names; see [`Message::set_before_json_nulls`].
const BEFORE_JSON_NULLS: &str = "_hermod_before_json_nulls";

/// Describes a payload as a table row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowMetadata {
    row_schema: Arc<RowSchema>,
    // Column indexes, in ascending order.
    unchanged: Vec<u16>,
    json_nulls: Vec<u16>,
}

impl RowMetadata {
    /// Creates a row that has a value for every column in its schema.
    pub fn new(row_schema: Arc<RowSchema>) -> Self {
        Self {
            row_schema,
            unchanged: Vec::new(),
            json_nulls: Vec::new(),
        }
    }

    /// Marks columns, by schema index, that the change did not modify and whose values the source
    /// does not know. They are absent from the payload, and sinks must not overwrite them.
    #[must_use]
    pub fn with_unchanged(mut self, columns: impl IntoIterator<Item = u16>) -> Self {
        self.unchanged = sorted_unique(columns);
        self
    }

    /// Marks columns, by schema index, whose `null` in the payload is a JSON null rather than SQL
    /// NULL.
    #[must_use]
    pub fn with_json_nulls(mut self, columns: impl IntoIterator<Item = u16>) -> Self {
        self.json_nulls = sorted_unique(columns);
        self
    }

    /// Returns the row schema.
    pub fn shape(&self) -> &Arc<RowSchema> {
        &self.row_schema
    }

    /// Returns the indexes of the unchanged columns that are absent from the payload, in ascending
    /// order.
    pub fn unchanged(&self) -> &[u16] {
        &self.unchanged
    }

    /// Returns the names of the [unchanged](Self::unchanged) columns.
    pub fn unchanged_names(&self) -> impl Iterator<Item = &str> {
        let columns = self.row_schema.columns();
        self.unchanged
            .iter()
            .filter_map(|index| Some(&*columns.get(usize::from(*index))?.name))
    }

    /// Returns the indexes of the columns that hold a JSON null, in ascending order.
    pub fn json_nulls(&self) -> &[u16] {
        &self.json_nulls
    }

    /// Looks up a column and its index by name.
    pub fn column(&self, name: &str) -> Option<(u16, &Column)> {
        let columns = self.row_schema.columns().iter().enumerate();
        let mut named = columns.filter(|(_, column)| column.name == name);
        named.next().map(|(index, column)| (index as u16, column))
    }

    /// Returns whether a column is absent from the payload because it is unchanged.
    pub fn is_unchanged(&self, name: &str) -> bool {
        !self.unchanged.is_empty()
            && self
                .column(name)
                .is_some_and(|(index, _)| self.unchanged.binary_search(&index).is_ok())
    }
}

fn sorted_unique(columns: impl IntoIterator<Item = u16>) -> Vec<u16> {
    let mut columns: Vec<u16> = columns.into_iter().collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}

/// An event that affects a whole table.
///
/// A message that carries one has no payload. It is delivered only to sinks that declare support
/// for its kind; see [`SinkCapabilities::events`](crate::SinkCapabilities::events).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
#[non_exhaustive]
pub enum TableEvent {
    /// The table was truncated.
    #[non_exhaustive]
    Truncate {
        /// Whether tables that reference it were also truncated.
        cascade: bool,
        /// Whether the sequences of its columns were restarted.
        restart_identity: bool,
        /// Whether the table was not truncated at the source, but is about to be snapshotted again
        /// to follow a schema change. A sink that cannot truncate just receives the rows.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        before_snapshot: bool,
        /// Whether a snapshot follows whose [end](Self::SnapshotEnd) is marked. A sink may keep the
        /// rows until then, and remove those that were not written in between.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        until_snapshot_end: bool,
        /// Whether the table was not truncated at the source, but is read again, as at a user's request.
        /// For a sink that supports no truncates, this counts as `before_snapshot`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        reread: bool,
    },
    /// The table's schema changed.
    #[non_exhaustive]
    SchemaChange {
        /// The new schema.
        shape: RowSchema,
        /// What a target must do to the rows it already has, in order. Applying them again must
        /// change nothing.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        changes: Vec<ColumnChange>,
        /// The indexes and defaults to copy, if the user asked for them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        definition: Option<TableDefinition>,
    },
    /// Every row of the table has been sent since its last truncate. It may be repeated.
    SnapshotEnd,
}

/// A kind of [`TableEvent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TableEventKind {
    /// [`TableEvent::Truncate`].
    Truncate,
    /// [`TableEvent::SchemaChange`].
    SchemaChange,
    /// [`TableEvent::SnapshotEnd`].
    SnapshotEnd,
}

impl TableEventKind {
    /// Returns whether a target that ignores this event ends up with different rows than the
    /// source.
    pub const fn changes_rows(self) -> bool {
        match self {
            Self::Truncate => true,
            Self::SchemaChange | Self::SnapshotEnd => false,
        }
    }

    /// Returns the display name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Truncate => "truncate",
            Self::SchemaChange => "schema change",
            Self::SnapshotEnd => "snapshot end",
        }
    }
}

impl TableEvent {
    /// Creates a truncate event.
    pub fn truncate(cascade: bool, restart_identity: bool) -> Self {
        Self::Truncate {
            cascade,
            restart_identity,
            before_snapshot: false,
            reread: false,
            until_snapshot_end: false,
        }
    }

    /// Creates the truncate event that precedes a snapshot which a schema change requires.
    pub fn truncate_before_snapshot() -> Self {
        Self::Truncate {
            cascade: false,
            restart_identity: false,
            reread: false,
            before_snapshot: true,
            until_snapshot_end: false,
        }
    }

    /// Creates the truncate of a table that is read again, as at a user's request.
    pub fn truncate_for_reread() -> Self {
        Self::Truncate {
            cascade: false,
            restart_identity: false,
            before_snapshot: false,
            until_snapshot_end: false,
            reread: true,
        }
    }

    /// Creates a schema change event.
    pub fn schema_change(row_schema: &RowSchema) -> Self {
        Self::schema_change_with(row_schema, Vec::new(), None)
    }

    /// Creates a schema change event that tells targets how to follow.
    pub fn schema_change_with(
        row_schema: &RowSchema,
        changes: Vec<ColumnChange>,
        definition: Option<TableDefinition>,
    ) -> Self {
        Self::SchemaChange {
            shape: row_schema.clone(),
            changes,
            definition,
        }
    }

    /// Returns the event's kind.
    pub fn kind(&self) -> TableEventKind {
        match self {
            Self::Truncate { .. } => TableEventKind::Truncate,
            Self::SchemaChange { .. } => TableEventKind::SchemaChange,
            Self::SnapshotEnd => TableEventKind::SnapshotEnd,
        }
    }
}

impl Message {
    /// Creates a message that carries a table event and has no payload.
    pub fn of_table(id: impl Into<Text>, event: TableEvent) -> Self {
        Self::new(id, crate::Payload::absent()).with_table_event(event)
    }

    /// Sets the table event.
    #[must_use]
    pub fn with_table_event(mut self, event: TableEvent) -> Self {
        self.update_detail(|detail| detail.table_event = Some(event));
        self
    }

    /// Returns the table event, if any.
    pub fn table_event(&self) -> Option<&TableEvent> {
        self.metadata.detail.as_ref()?.table_event.as_ref()
    }

    /// Sets the row metadata.
    #[must_use]
    pub fn with_row(mut self, row: RowMetadata) -> Self {
        self.set_row(Some(row));
        self
    }

    /// Sets or clears the row metadata.
    pub fn set_row(&mut self, row: Option<RowMetadata>) {
        self.update_detail(|detail| detail.row = row);
    }

    /// Marks columns, by schema index, whose `null` in the before image of an update is a JSON null.
    /// This identifies a row that has no key. A delete uses [`RowMetadata::with_json_nulls`].
    pub fn set_before_json_nulls(&mut self, columns: &[u16]) {
        let Some(row) = self.row().filter(|_| !columns.is_empty()) else {
            return;
        };
        let all = row.shape().columns();
        let marked = columns.iter().filter_map(|at| all.get(usize::from(*at)));
        let names: serde_json::Value = marked.map(|column| &*column.name).collect();
        self.metadata.set(BEFORE_JSON_NULLS, names.to_string());
    }

    /// Returns the names of the columns whose `null` in the before image of an update is a JSON null.
    pub fn before_json_nulls(&self) -> Vec<String> {
        let names = self.metadata.get(BEFORE_JSON_NULLS);
        let names = names.and_then(|names| serde_json::from_str(names).ok());
        names.unwrap_or_default()
    }

    /// Returns the row metadata, if the source provided it.
    pub fn row(&self) -> Option<&RowMetadata> {
        self.metadata.detail.as_ref()?.row.as_ref()
    }

    /// Appends a binary header. Names may repeat, and order is preserved.
    #[must_use]
    pub fn with_header(mut self, name: impl Into<Text>, value: impl Into<Bytes>) -> Self {
        self.update_detail(|detail| detail.headers.push((name.into(), value.into())));
        self
    }

    /// Sets a binary header, replacing all headers with the same name.
    pub fn set_header(&mut self, name: impl Into<Text>, value: impl Into<Bytes>) {
        let (name, value) = (name.into(), value.into());
        self.update_detail(|detail| {
            detail
                .headers
                .retain(|(existing, _)| !existing.eq_ignore_ascii_case(&name));
            detail.headers.push((name, value));
        });
    }

    /// Removes all binary headers with this name.
    pub fn remove_header(&mut self, name: &str) {
        self.update_detail(|detail| detail.headers.retain(|(existing, _)| existing != name));
    }

    /// Returns the binary headers, in order.
    pub fn headers(&self) -> &[(Text, Bytes)] {
        let detail = self.metadata.detail.as_ref();
        detail.map_or(&[], |detail| &detail.headers)
    }

    /// Sets the step output where the message resumes. With `None`, it starts at the source.
    pub fn set_resume_point(&mut self, resume_point: Option<StepOutput>) {
        if resume_point.is_some() || self.resume_point().is_some() {
            self.update_detail(|detail| detail.resume_point = resume_point);
        }
    }

    /// Returns the step output where the message resumes, or `None` if it starts at the source.
    pub fn resume_point(&self) -> Option<&StepOutput> {
        self.metadata.detail.as_ref()?.resume_point.as_ref()
    }

    /// Sets the keys that identify the event of a pushed message. The engine does not store the
    /// message if any of them came with an earlier one, whatever the two contain. So a key must
    /// never belong to two distinct events of one source.
    ///
    /// Only a [`PushSource`](crate::PushSource) sets keys, and they end at the buffer.
    pub fn set_event_keys(&mut self, keys: Vec<Bytes>) {
        if !keys.is_empty() || !self.event_keys().is_empty() {
            self.update_detail(|detail| detail.event_keys = keys.into());
        }
    }

    /// Returns the keys of [`Self::set_event_keys`].
    pub fn event_keys(&self) -> &[Bytes] {
        let detail = self.metadata.detail.as_ref();
        detail.map_or(&[], |detail| &detail.event_keys)
    }

    pub(crate) fn update_detail(&mut self, change: impl FnOnce(&mut MessageDetail)) {
        let detail = &mut self.metadata.detail;
        change(Arc::make_mut(detail.get_or_insert_default()));
        if detail.as_ref().is_some_and(|detail| detail.is_empty()) {
            *detail = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ColumnKind;

    #[test]
    fn clearing_typed_metadata_restores_equality() {
        let row_schema = RowSchema::new(vec![
            Column::new("id", ColumnKind::Integer),
            Column::new("text", ColumnKind::Text),
        ]);
        let original = Message::new("1", r#"{"id":1}"#);
        let row = RowMetadata::new(row_schema).with_unchanged([1, 1]);
        let mut message = original.clone().with_row(row);
        assert!(message.row().unwrap().is_unchanged("text"));
        assert!(!message.row().unwrap().is_unchanged("id"));
        assert!(!message.row().unwrap().is_unchanged("other"));
        assert_ne!(message, original);
        message.set_row(None);
        assert_eq!(message, original);
    }

    #[test]
    fn headers_may_repeat_a_name_and_hold_any_bytes() {
        let message = Message::new("1", "x")
            .with_header("trace", vec![0xff])
            .with_header("trace", vec![0]);
        let values: Vec<&[u8]> = message.headers().iter().map(|(_, v)| &v[..]).collect();
        assert_eq!(values, [&[0xff][..], &[0]]);
    }

    #[test]
    fn absent_payload_differs_from_empty_payload() {
        let truncate = Message::of_table("1", TableEvent::truncate(false, true));
        assert!(truncate.payload.is_absent());
        assert_eq!(truncate.payload.bytes().len(), 0);
        assert_ne!(truncate.payload, crate::Payload::from(""));
        assert_eq!(
            truncate.table_event().unwrap().kind(),
            TableEventKind::Truncate
        );
    }
}
