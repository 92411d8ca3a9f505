//! Maps message fields to table columns.

mod block;
pub(crate) mod body;
mod configured;
mod conform;
mod empty_strings;
mod moves;
mod role;

use std::{borrow::Cow, collections::HashSet, sync::Arc};

use hermod_connectors_kit::value::SourceValue;
use hermod_sdk::{
    Column, Message, Operation, OutputFormat, RowSchema, TableEvent, Text, internal::TableNotices,
};

use super::{
    change::{RowOperation, SqlRowChange},
    documents,
    inference::is_inferred,
    payload::{ExtraFields, MappedField, parse_fields},
    unmatched::{self, DroppedFieldLog},
};
use crate::{
    name::SqlTableName,
    sink::{
        model::{
            config::{
                SOFT_DELETE_COLUMN, SqlDelete, SqlDialect, SqlMapping, SqlNewColumn,
                SqlUnsupportedValue, SqlWiderKey, SqlWriteSettings,
            },
            configured::ConfiguredTable,
            history,
            table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
            value::{RawCell, SqlRowCell},
        },
        schema::{
            create::is_bookkeeping,
            fit::{ColumnCheck, infer_column_kind},
            naming::{column_names, valid_column_name},
            table_state::{KnownTable, has_name},
        },
    },
};

pub(crate) use moves::WiderKey;

/// The mapping from one row schema to one table.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an independent property"
)]
pub(crate) struct SqlTableMapping {
    pub(crate) table: Arc<SqlTargetTable>,
    /// The name under which the table was looked up.
    pub(crate) target_name: SqlTableName,
    /// Set if the configuration says which part of a message fills each column.
    pub(crate) configured: Option<Arc<ConfiguredTable>>,
    /// The names in the paths of the configured columns, if other fields are to be reported.
    selected_names: Option<HashSet<String>>,
    fields: Vec<MappedField>,
    /// For each table column, whether a complete row has a value for it.
    pub(crate) expected: Vec<bool>,
    /// For each table column, what is known about its values.
    checks: Vec<ColumnCheck>,
    /// The columns that become NULL if a document lacks their field.
    cleared_columns: Vec<usize>,
    /// The columns that could not be added or altered, each with the reason.
    failures: Vec<(String, String)>,
    dialect: SqlDialect,
    kind: SqlMapping,
    format: OutputFormat,
    on_delete: SqlDelete,
    on_unsupported_value: SqlUnsupportedValue,
    pub(crate) soft_delete_column: Option<usize>,
    rejects_deletes: bool,
    insert_only: bool,
    /// Policy for fields that have no column.
    new_column: SqlNewColumn,
    /// Whether a value may cause its column to be altered.
    alters_columns: bool,
    /// Whether neither the source nor the target has a key that identifies a row.
    is_keyless: bool,
    /// Whether the table's key has a column that an update at the source can change.
    has_mutable_key: bool,
    /// Whether an old row then has the key of the row to remove, and no other source row can have that.
    follows_moves: bool,
    /// Whether the table was admitted on the condition that updates have that key.
    requires_old_key: bool,
    /// Whether rows are replaced by a key that ignores case, although the source's type does not.
    pub(crate) has_caseless_key: bool,
    /// Whether the rows are captured ones, which the sink applies as a replica.
    pub(crate) is_replica: bool,
    /// Whether changes are checked anyway, because they reference a table that is not a copy.
    pub(crate) checks_references: bool,
}

/// A change that a table needs before a row can be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ColumnNeed {
    /// A column whose type is inferred from a value.
    Add(Column),
    /// A wider type for the column with this name.
    Widen(Column),
    /// The removal of a column's NOT NULL constraint.
    AllowNull(Text),
}

impl ColumnNeed {
    pub(crate) fn column_name(&self) -> &str {
        match self {
            Self::Add(column) | Self::Widen(column) => &column.name,
            Self::AllowNull(name) => name,
        }
    }
}

/// Receives what decoding a message finds besides its change.
pub(crate) struct DecodeFindings<'a> {
    pub(crate) needs: Vec<ColumnNeed>,
    pub(crate) dropped_fields: &'a mut DroppedFieldLog,
    pub(crate) notices: &'a mut TableNotices,
}

/// Returns the columns of a row schema or, without one, the table's columns as payload fields.
fn mapped_fields(
    table: &SqlTargetTable,
    row_schema: Option<&RowSchema>,
    dialect: SqlDialect,
) -> Vec<MappedField> {
    let is_writable = |index: &usize| table.columns[*index].writability != ColumnWritability::Never;
    let Some(row_schema) = row_schema else {
        let field = |(index, column): (usize, &SqlTableColumn)| MappedField {
            name: column.spec.name.clone(),
            column: Some(index).filter(is_writable),
        };
        return table.columns.iter().enumerate().map(field).collect();
    };
    let names = column_names(dialect, &table.column_names(), row_schema.columns());
    let field = |(column, name): (&Column, String)| MappedField {
        name: column.name.clone(),
        column: table.position(&name).filter(is_writable),
    };
    row_schema.columns().iter().zip(names).map(field).collect()
}

/// Returns the columns that become NULL if a document lacks their field. A column with a default is
/// assumed to be the target's own, unless the sink has added it.
fn cleared_columns(known: &KnownTable, settings: &SqlWriteSettings) -> Vec<usize> {
    let is_cleared = |index: &usize| {
        let column = &known.table.columns[*index];
        let name = &*column.spec.name;
        column.spec.nullable
            && column.writability == ColumnWritability::Always
            && !is_bookkeeping(name, settings)
            && (!column.has_default || has_name(&known.state.inferred, name))
    };
    (0..known.table.columns.len()).filter(is_cleared).collect()
}

/// Returns whether a complete row has a value for each column, and the check of each.
fn column_checks(
    known: &KnownTable,
    sources: &[Option<&Column>],
    is_typed: bool,
    settings: &SqlWriteSettings,
) -> (Vec<bool>, Vec<ColumnCheck>) {
    let (mut expected, mut checks) = (Vec::new(), Vec::new());
    for (index, column) in known.table.columns.iter().enumerate() {
        expected.push(column.is_required() || sources[index].is_some());
        let name = &*column.spec.name;
        let mixes_types = is_typed
            && (has_name(&known.state.inferred, name) || has_name(&known.state.outdated, name));
        let source = sources[index].filter(|_| settings.mapping == SqlMapping::Auto);
        let mut check = ColumnCheck::new(source, mixes_types, settings.dialect);
        check.rounds_times = settings.rounds_file_times && has_name(&known.state.rounded, name);
        checks.push(check);
    }
    (expected, checks)
}

fn merges_keys(table: &SqlTargetTable, sources: &[Option<&Column>], message: &Message) -> bool {
    table.key.iter().any(|index| {
        sources[*index].is_some_and(|source| table.columns[*index].merges_keys_of(source, message))
    })
}

impl SqlTableMapping {
    /// Maps the columns of a message's row schema or, without one, the fields that match a column
    /// name.
    pub(crate) fn new(known: &KnownTable, message: &Message, settings: &SqlWriteSettings) -> Self {
        let table = known.table.clone();
        let row_schema = message.row().map(|row| &**row.shape());
        let fields = mapped_fields(&table, row_schema, settings.dialect);
        let mut sources: Vec<Option<&Column>> = vec![None; table.columns.len()];
        for (field, source) in fields
            .iter()
            .zip(row_schema.map_or(&[][..], RowSchema::columns))
        {
            if let Some(index) = field.column {
                sources[index] = Some(source);
            }
        }
        let is_auto = settings.mapping == SqlMapping::Auto;
        let (expected, checks) = column_checks(known, &sources, row_schema.is_some(), settings);
        let is_keyless = is_auto
            && row_schema.is_some_and(|row_schema| row_schema.key().next().is_none())
            && table.versions.is_none()
            && table
                .key
                .iter()
                .all(|index| sources[*index].is_none() && table.columns[*index].has_default);
        let is_mutable = |index: &usize| sources[*index].is_some_and(|source| !source.key);
        let has_mutable_key = is_auto && table.key.iter().any(is_mutable);
        let follows_moves =
            WiderKey::of(&table, message, settings).is_some_and(|key| !key.has_computed_column);
        let soft_delete_column =
            (settings.on_delete == SqlDelete::Mark).then(|| table.column_index(SOFT_DELETE_COLUMN));
        Self {
            target_name: known.name.clone(),
            configured: None,
            selected_names: None,
            fields,
            expected,
            checks,
            cleared_columns: if is_auto && documents::is_document(message) && !is_inferred(message)
            {
                cleared_columns(known, settings)
            } else {
                Vec::new()
            },
            failures: known.failures.clone(),
            dialect: settings.dialect,
            kind: settings.mapping,
            format: settings.format,
            on_delete: settings.on_delete,
            on_unsupported_value: settings.on_unsupported_value,
            soft_delete_column: soft_delete_column.flatten(),
            rejects_deletes: settings.rejects_deletes,
            insert_only: settings.insert_only,
            new_column: settings.new_column,
            alters_columns: row_schema.is_some() && !settings.ignores_schema_changes(),
            is_keyless,
            has_mutable_key,
            follows_moves,
            requires_old_key: follows_moves && settings.on_wider_key == SqlWiderKey::Refuse,
            has_caseless_key: is_auto
                && !settings.insert_only
                && merges_keys(&table, &sources, message),
            is_replica: settings.is_replica() && message.is_from_database_server(),
            checks_references: false,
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

    fn parse_change<'a>(
        &'a self,
        message: &'a Message,
        body: &'a [u8],
        findings: &mut DecodeFindings<'_>,
    ) -> Result<Option<SqlRowChange<'a>>, String> {
        let is_delete = message.operation == Operation::Delete;
        match message.table_event() {
            Some(event) => return Ok(self.decode_event(message, event)),
            None if is_delete && self.on_delete == SqlDelete::Ignore => return Ok(None),
            None if is_delete && self.rejects_deletes => {
                let reason = "the message is a delete, which `operation_mode` does not allow";
                return Err(reason.to_owned());
            }
            None => {}
        }
        let (mut cells, unmatched) = self.cells(message, body)?;
        let is_changed = is_delete
            || (message.operation == Operation::Update && !self.insert_only)
            || self.table.versions.is_some();
        // A step may supply a key that the row schema lacks.
        let lacks_key = |index: &usize| cells[*index] == RawCell::Absent;
        let old_row = if is_changed && self.is_keyless && self.table.key.iter().all(lacks_key) {
            Some(self.old_row(message, body, &mut cells, findings)?)
        } else {
            None
        };
        if is_delete {
            // Only the key matters for a delete.
            for (index, cell) in cells.iter_mut().enumerate() {
                if !self.table.key.contains(&index) {
                    *cell = RawCell::Absent;
                }
            }
        } else {
            self.check_fields(body, &cells, &unmatched, findings)?;
            self.clear_removed_fields(message, &mut cells);
        }
        if is_changed && old_row.is_none() {
            self.check_key(is_delete, &cells)?;
        }
        if let Some(soft_delete_column) = self.soft_delete_column {
            cells[soft_delete_column] =
                RawCell::from_json(if is_delete { "true" } else { "false" });
        }
        let mut cells = self.conform(message, &cells, findings)?;
        self.set_validity(message, &mut cells);
        let operation = match (is_delete, self.on_delete) {
            (true, SqlDelete::Mark) => RowOperation::SoftDelete,
            (true, _) => RowOperation::Delete,
            (false, _) => RowOperation::Write {
                is_new: !is_changed && !self.table.has_narrowed_key,
            },
        };
        let mut change = SqlRowChange {
            mapping: self,
            operation,
            role: self.role(message, operation, &cells),
            cells,
            old_row,
            departure: None,
        };
        change.departure = self.departure(message, &change, findings);
        Ok(Some(change))
    }

    fn decode_event<'a>(
        &'a self,
        message: &'a Message,
        event: &TableEvent,
    ) -> Option<SqlRowChange<'a>> {
        let TableEvent::Truncate {
            restart_identity, ..
        } = event
        else {
            return None;
        };
        let mut cells = vec![SqlRowCell::Absent; self.table.columns.len()];
        self.set_validity(message, &mut cells);
        let operation = RowOperation::Truncate {
            restart: *restart_identity,
        };
        Some(SqlRowChange {
            mapping: self,
            operation,
            role: self.role(message, operation, &cells),
            cells,
            old_row: None,
            departure: None,
        })
    }

    /// Returns the values that identify the row of a change to a keyless table, and completes the
    /// new row with those that did not change.
    fn old_row<'a>(
        &self,
        message: &'a Message,
        body: &'a [u8],
        new_row: &mut [RawCell<'a>],
        findings: &mut DecodeFindings<'_>,
    ) -> Result<Vec<SqlRowCell<'a>>, String> {
        let incomplete = |missing: &str| {
            format!(
                "table {} has no primary key, so a change must have the whole old row, but it lacks \
                 {missing}. Give the table a key, or use full row images at the source",
                self.table.sql
            )
        };
        let image = match message.operation {
            Operation::Delete => body,
            _ => message.before.as_deref().unwrap_or(&b"{}"[..]),
        };
        let mut cells = vec![RawCell::Absent; self.table.columns.len()];
        parse_fields(&self.fields, image, &mut cells)?;
        for field in &self.fields {
            let Some(index) = field.column else { continue };
            if cells[index] == RawCell::Absent {
                return Err(incomplete(&format!("column `{}`", field.name)));
            }
            if new_row[index] == RawCell::Absent {
                new_row[index] = cells[index];
            }
        }
        if cells.iter().all(|cell| *cell == RawCell::Absent) {
            return Err(incomplete("all of its columns"));
        }
        let (names, row) = (message.before_json_nulls(), message.row());
        let deleted = row.filter(|_| message.operation == Operation::Delete);
        let indexes = deleted.map_or(&[][..], |row| row.json_nulls());
        for (field, at) in self.fields.iter().zip(0..) {
            let is_marked = indexes.contains(&at) || names.iter().any(|name| **name == *field.name);
            if let Some(index) = field.column.filter(|_| is_marked)
                && cells[index] == RawCell::Null
            {
                cells[index] = RawCell::JSON_NULL;
            }
        }
        self.conform(message, &cells, findings)
    }

    /// I12: a field that was removed from a document must not keep its old value.
    fn clear_removed_fields(&self, message: &Message, cells: &mut [RawCell<'_>]) {
        if self.cleared_columns.is_empty() || !documents::is_complete(message) {
            return;
        }
        for index in &self.cleared_columns {
            if cells[*index] == RawCell::Absent {
                cells[*index] = RawCell::Null;
            }
        }
    }

    /// Returns the reason a column could not be added or altered.
    fn failure(&self, column: &str) -> Option<&str> {
        let failure = self.failures.iter().find(|(name, _)| name == column);
        failure.map(|(_, reason)| reason.as_str())
    }

    /// Rejects a row that fills no column, and applies the policy for fields that have no column.
    fn check_fields(
        &self,
        body: &[u8],
        cells: &[RawCell<'_>],
        unmatched: &ExtraFields<'_>,
        findings: &mut DecodeFindings<'_>,
    ) -> Result<(), String> {
        if self.alters_columns {
            // A workflow added these fields beyond the row schema.
            for (name, text) in unmatched {
                let column = valid_column_name(self.dialect, name);
                if self.extra_column(name).is_some() {
                    findings.dropped_fields.warn_duplicate(&self.table, name);
                } else if let Some(reason) = self.failure(&column) {
                    return Err(reason.to_owned());
                } else {
                    let column =
                        Column::new(column.into_owned(), infer_column_kind(text, self.dialect));
                    findings.needs.push(ColumnNeed::Add(column));
                }
            }
        }
        // I13: a row without columns makes an invalid statement, which would block the sink.
        if cells.iter().all(|cell| *cell == RawCell::Absent) {
            return Err(unmatched::no_match_reason(&self.table, body));
        }
        if self.alters_columns || unmatched.is_empty() {
            return Ok(());
        }
        // I12: no field is dropped silently. Without a row schema the sender chooses the names, so
        // they neither alter the table nor pause the sink.
        let names = unmatched.iter().map(|(name, _)| &**name);
        if self.new_column == SqlNewColumn::Refuse {
            return Err(unmatched::refusal_reason(&self.table, names));
        }
        for name in names {
            findings.dropped_fields.warn_once(&self.table, name);
        }
        Ok(())
    }

    /// Returns the column for a field that is not a mapped field.
    fn extra_column(&self, name: &str) -> Option<usize> {
        let index = self.table.column_index(name);
        index.or_else(|| match valid_column_name(self.dialect, name) {
            Cow::Borrowed(_) => None,
            Cow::Owned(replacement) => self.table.column_index(&replacement),
        })
    }

    /// Writes an extra field to the column with its name, ignoring case, unless another field has
    /// filled it. Returns whether the field is accounted for.
    fn place_extra_field<'a>(&self, name: &str, text: &'a str, cells: &mut [RawCell<'a>]) -> bool {
        let Some(index) = self.extra_column(name) else {
            return false;
        };
        let is_free = cells[index] == RawCell::Absent;
        if is_free && self.table.columns[index].writability != ColumnWritability::Never {
            cells[index] = RawCell::from_json(text);
        }
        is_free
    }

    /// Extracts the value of each column from a message. Also returns the values that have no
    /// column, unless they are null or the policy is to ignore them.
    fn cells<'a>(
        &self,
        message: &'a Message,
        body: &'a [u8],
    ) -> Result<(Vec<RawCell<'a>>, ExtraFields<'a>), String> {
        let mut extra_fields = ExtraFields::new();
        let mut cells = vec![RawCell::Absent; self.table.columns.len()];
        if self.kind == SqlMapping::Document {
            for (index, column) in self.table.columns.iter().enumerate() {
                cells[index] = match &*column.spec.name {
                    "id" => RawCell::Value(SourceValue::Text(&message.id)),
                    "data" => RawCell::Value(SourceValue::Bytes(body)),
                    _ => RawCell::Absent,
                };
            }
        } else {
            extra_fields = parse_fields(&self.fields, body, &mut cells)?;
            extra_fields.retain(|(name, text)| {
                !self.place_extra_field(name, text, &mut cells)
                    && self.new_column != SqlNewColumn::Ignore
                    && *text != "null"
            });
            self.restore_empty_strings(message, &mut cells);

            let row = message.row();
            for index in row.map_or(&[][..], |row| row.json_nulls()) {
                let field = self.fields.get(usize::from(*index));
                // A workflow may have replaced or removed the value.
                if let Some(column) = field.and_then(|field| field.column)
                    && cells[column] == RawCell::Null
                {
                    cells[column] = RawCell::JSON_NULL;
                }
            }
        }
        Ok((cells, extra_fields))
    }

    /// Sets the validity columns of a history table.
    fn set_validity(&self, message: &Message, cells: &mut [SqlRowCell<'_>]) {
        if let Some(versions) = &self.table.versions {
            cells[versions.from] = history::valid_from_cell(
                history::change_time_ms(message),
                &self.table.columns[versions.from].domain,
            );
            cells[versions.to] = history::valid_to_cell(message, is_inferred(message));
        }
    }

    fn check_key(&self, is_delete: bool, cells: &[RawCell<'_>]) -> Result<(), String> {
        let operation = if is_delete { "a delete" } else { "an update" };
        if self.table.key.is_empty() {
            return Err(format!(
                "the message is {operation}, but table {} has no primary key to identify the row. To \
                 fix it, run: ALTER TABLE {0} ADD PRIMARY KEY (...)",
                self.table.sql
            ));
        }
        let is_missing = |index: &&usize| matches!(cells[**index], RawCell::Absent | RawCell::Null);
        match self.table.key.iter().find(is_missing) {
            Some(index) => Err(format!(
                "the message is {operation} with no value for key column `{}`",
                self.table.columns[*index].spec.name
            )),
            None => Ok(()),
        }
    }
}
