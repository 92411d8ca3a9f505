//! Maps message fields to table columns.

use std::{borrow::Cow, fmt, sync::Arc};

use bytes::Bytes;
use hermod_sdk::{
    Column, ColumnKind, Message, Operation, OutputFormat, RowSchema, TableEvent, Text,
};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::{
    change::{RowOperation, SqlRowChange},
    config::{SqlDelete, SqlMapping, SqlNewColumn, SqlWriteSettings},
    history,
    table::{self, ColumnWritability, SqlTargetTable},
    unmatched::{self, DroppedFieldLog},
    value::SqlRowCell,
};

/// Name of the soft-delete column.
pub(crate) const SOFT_DELETE_COLUMN: &str = "_deleted";

/// The mapping from one row schema to one table.
#[derive(Clone, Debug)]
pub(crate) struct SqlTableMapping {
    pub(crate) table: Arc<SqlTargetTable>,
    fields: Vec<MappedField>,
    /// For each table column, whether a complete row has a value for it.
    pub(crate) expected: Vec<bool>,
    kind: SqlMapping,
    format: OutputFormat,
    on_delete: SqlDelete,
    soft_delete_column: Option<usize>,
    rejects_deletes: bool,
    insert_only: bool,
    /// Policy for fields that have no column.
    new_column: SqlNewColumn,
    has_row_schema: bool,
}

/// The payload fields that are not mapped fields, each with its value as JSON text.
type ExtraFields<'a> = Vec<(Cow<'a, str>, &'a str)>;

#[derive(Clone, Debug)]
struct MappedField {
    name: Text,
    column: Option<usize>,
    kind: ColumnKind,
}

impl SqlTableMapping {
    /// Maps the columns of a row schema or, without one, the fields that match a column name.
    pub(crate) fn new(
        table: Arc<SqlTargetTable>,
        row_schema: Option<&RowSchema>,
        settings: &SqlWriteSettings,
    ) -> Self {
        let is_writable =
            |index: &usize| table.columns[*index].writability != ColumnWritability::Never;
        let fields: Vec<_> = if let Some(row_schema) = row_schema {
            let columns = row_schema.columns().iter();
            let field = |column: &Column| MappedField {
                name: column.name.clone(),
                column: table.column_index(&column.name).filter(is_writable),
                kind: column.kind,
            };
            columns.map(field).collect()
        } else {
            let columns = table.columns.iter().enumerate();
            let field = |(index, column): (usize, &table::SqlTableColumn)| MappedField {
                name: column.spec.name.clone(),
                column: Some(index).filter(is_writable),
                kind: ColumnKind::Other,
            };
            columns.map(field).collect()
        };
        let columns = table.columns.iter();
        let mut expected: Vec<_> = columns.map(table::SqlTableColumn::is_required).collect();
        if row_schema.is_some() {
            for index in fields.iter().filter_map(|field| field.column) {
                expected[index] = true;
            }
        }
        let soft_delete_column =
            (settings.on_delete == SqlDelete::Mark).then(|| table.column_index(SOFT_DELETE_COLUMN));
        Self {
            fields,
            expected,
            kind: settings.mapping,
            format: settings.format,
            on_delete: settings.on_delete,
            soft_delete_column: soft_delete_column.flatten(),
            rejects_deletes: settings.rejects_deletes,
            insert_only: settings.insert_only,
            new_column: settings.new_column,
            has_row_schema: row_schema.is_some(),
            table,
        }
    }

    /// Returns whether rows are only ever inserted.
    pub(crate) fn is_insert_only(&self) -> bool {
        self.insert_only || self.table.key.is_empty()
    }

    /// Returns the columns that a new version inherits from the previous one: those that the source
    /// omitted as unchanged, and those unknown to the source that have no default.
    pub(crate) fn inherited_columns(&self, cells: &[SqlRowCell<'_>]) -> Vec<usize> {
        let Some(versions) = &self.table.versions else {
            return Vec::new();
        };
        let is_inherited = |index: &usize| {
            let column = &self.table.columns[*index];
            cells[*index] == SqlRowCell::Absent
                && *index != versions.to
                && column.writability != ColumnWritability::Never
                && (self.expected[*index] || !column.has_default)
        };
        (0..cells.len()).filter(is_inherited).collect()
    }

    /// Returns whether any field maps to the given column.
    pub(crate) fn maps_column(&self, index: usize) -> bool {
        self.fields.iter().any(|field| field.column == Some(index))
    }

    /// Returns the part of a message that holds the row. For a delete, this may be the before
    /// image.
    pub(crate) fn body(&self, message: &Message) -> Bytes {
        match &message.before {
            _ if self.kind == SqlMapping::Document => self.format.body(message),
            Some(before)
                if message.operation == Operation::Delete && message.payload.is_empty() =>
            {
                before.clone()
            }
            _ => message.payload.bytes(),
        }
    }

    /// Converts a message into a row change, or `None` if it has no effect. The error is the reason
    /// for rejecting the message. Columns that should be added to the table are appended to
    /// `missing_columns`.
    pub(crate) fn decode_change<'a>(
        &'a self,
        message: &'a Message,
        body: &'a [u8],
        missing_columns: &mut Vec<Column>,
        dropped_fields: &mut DroppedFieldLog,
    ) -> Result<Option<SqlRowChange<'a>>, String> {
        let change = |operation, cells| {
            Ok(Some(SqlRowChange {
                mapping: self,
                operation,
                cells,
            }))
        };
        let is_delete = message.operation == Operation::Delete;
        match message.table_event() {
            Some(TableEvent::Truncate {
                restart_identity, ..
            }) => {
                let restart = *restart_identity;
                let mut cells = vec![SqlRowCell::Absent; self.table.columns.len()];
                self.set_validity(message, &mut cells);
                return match self.on_delete {
                    SqlDelete::Delete => change(RowOperation::Truncate { restart }, cells),
                    _ => Ok(None),
                };
            }
            Some(_) => return Ok(None),
            None if is_delete && self.on_delete == SqlDelete::Ignore => return Ok(None),
            None => {}
        }
        let (mut cells, unmatched) = self.cells(message, body)?;
        // Only the key matters for a delete.
        if !is_delete {
            self.check_fields(body, &cells, &unmatched, missing_columns, dropped_fields)?;
        }
        let is_changed = is_delete
            || (message.operation == Operation::Update && !self.insert_only)
            || self.table.versions.is_some();
        if is_changed {
            self.check_key(is_delete, &cells)?;
        }
        if is_delete {
            for (index, cell) in cells.iter_mut().enumerate() {
                if !self.table.key.contains(&index) {
                    *cell = SqlRowCell::Absent;
                }
            }
        }
        if let Some(soft_delete_column) = self.soft_delete_column {
            cells[soft_delete_column] = SqlRowCell::Json(if is_delete { "true" } else { "false" });
        }
        self.set_validity(message, &mut cells);
        let operation = match (is_delete, self.on_delete) {
            (true, SqlDelete::Mark) => RowOperation::SoftDelete,
            (true, _) => RowOperation::Delete,
            (false, _) => RowOperation::Write {
                is_new: !is_changed,
            },
        };
        change(operation, cells)
    }

    /// Rejects a row that fills no column, and applies the policy for fields that have no column.
    fn check_fields(
        &self,
        body: &[u8],
        cells: &[SqlRowCell<'_>],
        unmatched: &ExtraFields<'_>,
        missing_columns: &mut Vec<Column>,
        dropped_fields: &mut DroppedFieldLog,
    ) -> Result<(), String> {
        if self.has_row_schema {
            // A workflow added these fields beyond the row schema.
            for (name, text) in unmatched {
                if self.table.column_index(name).is_none() {
                    missing_columns.push(Column::new(name.to_string(), infer_kind(text)));
                }
            }
        }
        // I13: a row without columns makes an invalid statement, which would block the sink.
        if cells.iter().all(|cell| *cell == SqlRowCell::Absent) {
            return Err(unmatched::no_match_reason(&self.table, body));
        }
        if self.has_row_schema || unmatched.is_empty() {
            return Ok(());
        }
        // I12: no field is dropped silently. Without a row schema the sender chooses the names, so
        // they neither alter the table nor pause the sink.
        let names = unmatched.iter().map(|(name, _)| &**name);
        if self.new_column == SqlNewColumn::Refuse {
            return Err(unmatched::refusal_reason(&self.table, names));
        }
        for name in names {
            dropped_fields.warn_once(&self.table, name);
        }
        Ok(())
    }

    /// Writes an extra field to the column with its name, ignoring case, unless another field has
    /// filled it. Returns whether the field is accounted for.
    fn place_extra_field<'a>(
        &self,
        name: &str,
        text: &'a str,
        cells: &mut [SqlRowCell<'a>],
    ) -> bool {
        let Some(index) = self.table.column_index(name) else {
            return false;
        };
        let is_free = cells[index] == SqlRowCell::Absent;
        if is_free && self.table.columns[index].writability != ColumnWritability::Never {
            cells[index] = cell(text, ColumnKind::Other);
        }
        is_free
    }

    /// Extracts the value of each column from a message. Also returns the values that have no
    /// column, unless they are null or the policy is to ignore them.
    fn cells<'a>(
        &self,
        message: &'a Message,
        body: &'a [u8],
    ) -> Result<(Vec<SqlRowCell<'a>>, ExtraFields<'a>), String> {
        let mut extra_fields = ExtraFields::new();
        let mut cells = vec![SqlRowCell::Absent; self.table.columns.len()];
        if self.kind == SqlMapping::Document {
            for (index, column) in self.table.columns.iter().enumerate() {
                cells[index] = match &*column.spec.name {
                    "id" => SqlRowCell::Text(&message.id),
                    "data" => SqlRowCell::Bytes(body),
                    _ => SqlRowCell::Absent,
                };
            }
        } else {
            self.fill(body, &mut cells, &mut extra_fields)?;
            extra_fields.retain(|(name, text)| {
                !self.place_extra_field(name, text, &mut cells)
                    && self.new_column != SqlNewColumn::Ignore
                    && *text != "null"
            });
            let row = message.row();
            for index in row.map_or(&[][..], |row| row.json_nulls()) {
                let field = self.fields.get(usize::from(*index));
                // A workflow may have replaced or removed the value.
                if let Some(column) = field.and_then(|field| field.column)
                    && cells[column] == SqlRowCell::Null
                {
                    cells[column] = SqlRowCell::Document("null");
                }
            }
        }
        Ok((cells, extra_fields))
    }

    /// Sets the validity columns of a history table.
    fn set_validity(&self, message: &Message, cells: &mut [SqlRowCell<'_>]) {
        if let Some(versions) = &self.table.versions {
            cells[versions.from] = SqlRowCell::Time(history::change_time_ms(message));
            cells[versions.to] = SqlRowCell::Absent;
        }
    }

    fn check_key(&self, is_delete: bool, cells: &[SqlRowCell<'_>]) -> Result<(), String> {
        let operation = if is_delete { "a delete" } else { "an update" };
        if is_delete && self.rejects_deletes {
            return Err(format!(
                "the message is {operation}, which `operation_mode` does not allow"
            ));
        }
        if self.table.key.is_empty() {
            return Err(format!(
                "the message is {operation}, but table {} has no primary key to identify the row; to \
                 fix it, run: ALTER TABLE {0} ADD PRIMARY KEY (...)",
                self.table.sql
            ));
        }
        let is_missing =
            |index: &&usize| matches!(cells[**index], SqlRowCell::Absent | SqlRowCell::Null);
        match self.table.key.iter().find(is_missing) {
            Some(index) => Err(format!(
                "the message is {operation} with no value for key column `{}`",
                self.table.columns[*index].spec.name
            )),
            None => Ok(()),
        }
    }

    /// Parses the fields of a JSON object into the cells of their columns.
    fn fill<'a>(
        &self,
        body: &'a [u8],
        cells: &mut [SqlRowCell<'a>],
        extra_fields: &mut ExtraFields<'a>,
    ) -> Result<(), String> {
        let mut reader = serde_json::Deserializer::from_slice(body);
        let visitor = RowCellsVisitor {
            mapping: self,
            cells,
            extra_fields,
        };
        let result = visitor.deserialize(&mut reader).and_then(|()| reader.end());
        result.map_err(|error| {
            let problem = if error.is_data() {
                "must be a JSON object for its fields to be mapped to columns"
            } else {
                "is not valid JSON"
            };
            format!(
                "payload {problem} (line {}, column {})",
                error.line(),
                error.column()
            )
        })
    }
}

struct RowCellsVisitor<'m, 'a> {
    mapping: &'m SqlTableMapping,
    cells: &'m mut [SqlRowCell<'a>],
    extra_fields: &'m mut ExtraFields<'a>,
}

fn cell(text: &str, kind: ColumnKind) -> SqlRowCell<'_> {
    match (text, kind) {
        ("null", _) => SqlRowCell::Null,
        (text, ColumnKind::Bytes) => SqlRowCell::Base64(text),
        (text, ColumnKind::Json) => SqlRowCell::Document(text),
        (text, _) => SqlRowCell::Json(text),
    }
}

/// Infers a column type from its first value.
fn infer_kind(text: &str) -> ColumnKind {
    match text.as_bytes().first() {
        Some(b'"') => ColumnKind::Text,
        Some(b't' | b'f') => ColumnKind::Boolean,
        Some(b'{' | b'[') => ColumnKind::Json,
        _ if text.parse::<i64>().is_ok() => ColumnKind::Integer,
        _ => ColumnKind::Decimal,
    }
}

impl<'a> DeserializeSeed<'a> for RowCellsVisitor<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'a> Visitor<'a> for RowCellsVisitor<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<(), A::Error> {
        // Fields usually arrive in row schema order.
        let mut next = 0;
        let fields = &self.mapping.fields[..];
        while let Some(lookup) = map.next_key_seed(FieldNameSeed { fields, next })? {
            let value: &'a RawValue = map.next_value()?;
            match lookup {
                FieldLookupResult::Field(index) => {
                    next = index + 1;
                    if let Some(column) = fields[index].column {
                        self.cells[column] = cell(value.get(), fields[index].kind);
                    }
                }
                FieldLookupResult::Extra(name) => self.extra_fields.push((name, value.get())),
            }
        }
        Ok(())
    }
}

/// The result of looking up a payload key.
enum FieldLookupResult<'a> {
    /// The mapped field at this index.
    Field(usize),
    /// A key that is not a mapped field.
    Extra(Cow<'a, str>),
}

/// Looks up a field's index by name.
struct FieldNameSeed<'m> {
    fields: &'m [MappedField],
    next: usize,
}

impl<'a> DeserializeSeed<'a> for FieldNameSeed<'_> {
    type Value = FieldLookupResult<'a>;

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'a> Visitor<'a> for FieldNameSeed<'_> {
    type Value = FieldLookupResult<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field name")
    }

    fn visit_borrowed_str<E>(self, name: &'a str) -> Result<Self::Value, E> {
        let field = self.index_of(name).map(FieldLookupResult::Field);
        Ok(field.unwrap_or(FieldLookupResult::Extra(Cow::Borrowed(name))))
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        let field = self.index_of(name).map(FieldLookupResult::Field);
        Ok(field.unwrap_or_else(|| FieldLookupResult::Extra(Cow::Owned(name.to_owned()))))
    }
}

impl FieldNameSeed<'_> {
    fn index_of(&self, name: &str) -> Option<usize> {
        let expected = self.fields.get(self.next);
        if expected.is_some_and(|field| *field.name == *name) {
            return Some(self.next);
        }
        self.fields.iter().position(|field| *field.name == *name)
    }
}
