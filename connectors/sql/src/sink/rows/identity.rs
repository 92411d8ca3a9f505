//! Identifies the row that a message would replace, even if its other values would be rejected.

use std::sync::Arc;

use hermod_connectors_kit::value::{Conversion, Domain, SourceType, TextDomain};
use hermod_sdk::{
    Column, ColumnKind, Message, Operation, TargetRowId, Text, internal::for_each_field,
};

use super::{key_normalization::append_normalized, selection::select_values};
use crate::{
    name::SqlTableName,
    sink::model::{
        config::{SqlMapping, SqlWriteSettings},
        configured::ConfiguredTable,
        table::{SqlTableColumn, SqlTargetTable},
        value::RawCell,
    },
};

/// Where the messages for one table have their key.
pub(crate) enum RowKeySource {
    /// In the message ID.
    MessageId(SqlTableName),
    /// In the fields with the names of these columns.
    Fields(SqlTableName, Vec<SqlTableColumn>),
    /// In the sources of a configured table that is reduced to its key.
    Configured(ConfiguredTable),
}

impl RowKeySource {
    /// `table` is `None` if it is yet to be created.
    pub(crate) fn of_table(
        name: SqlTableName,
        table: Option<&SqlTargetTable>,
        settings: &SqlWriteSettings,
    ) -> Self {
        if settings.mapping == SqlMapping::Document {
            return Self::MessageId(name);
        }

        let columns = match table {
            Some(table) => key_columns(table),
            None if settings.infers_columns => settings
                .inferred_key()
                .into_iter()
                .map(|field| {
                    SqlTableColumn::new(
                        Column::new(field, ColumnKind::Text),
                        any_text(),
                        String::new(),
                    )
                })
                .collect(),
            None => Vec::new(),
        };
        Self::Fields(name, columns)
    }

    pub(crate) fn of_configured(configured: &ConfiguredTable) -> Self {
        let whole = &configured.table;
        let table = SqlTargetTable::new(whole.name.clone(), whole.sql.clone(), key_columns(whole));
        Self::Configured(ConfiguredTable {
            table: Arc::new(table),
            sources: whole
                .key
                .iter()
                .map(|index| configured.sources[*index].clone())
                .collect(),
            ..*configured
        })
    }

    /// Returns `None` if the table has no key, or the message lacks a part of it.
    pub(crate) fn identify(&self, message: &Message) -> Option<TargetRowId> {
        match self {
            Self::MessageId(name) => Some(TargetRowId::new(name, &message.id)),
            _ => self.with_key(message, row_id),
        }
    }

    /// Returns each key column of a table with the text of a message's value. Returns `None` unless all
    /// are integers, text or UUIDs, which every database reads from that text.
    pub(crate) fn plain_key(
        &self,
        table: &SqlTargetTable,
        message: &Message,
    ) -> Option<Vec<(Text, String)>> {
        if let Self::MessageId(_) = self {
            let key = key_columns(table);
            let is_id = matches!(&key[..], [only] if *only.spec.name == *"id");
            return is_id.then(|| vec![(key[0].spec.name.clone(), message.id.to_string())]);
        }

        self.with_key(message, |_, columns, cells| {
            let values = cells.iter().zip(columns).map(|(cell, column)| {
                let value = column
                    .domain
                    .admit(*cell.value()?, SourceType::default())
                    .ok()?;
                let is_plain = matches!(
                    column.spec.kind,
                    ColumnKind::Integer | ColumnKind::Text | ColumnKind::Uuid
                );
                is_plain.then(|| (column.spec.name.clone(), value.text().into_owned()))
            });
            values
                .collect::<Option<Vec<_>>>()
                .filter(|key| !key.is_empty())
        })
    }

    fn with_key<T>(
        &self,
        message: &Message,
        read: impl FnOnce(&SqlTableName, &[SqlTableColumn], &[RawCell<'_>]) -> Option<T>,
    ) -> Option<T> {
        match self {
            Self::MessageId(_) => None,
            Self::Configured(configured) => {
                let values = select_values(configured, message, false).ok()?;
                let cells: Vec<_> = values.iter().map(|value| value.cell().0).collect();
                read(&configured.table.name, &configured.table.columns, &cells)
            }
            Self::Fields(name, columns) => {
                let body = match &message.before {
                    Some(before)
                        if message.operation == Operation::Delete && message.payload.is_empty() =>
                    {
                        before.clone()
                    }
                    _ => message.payload.bytes(),
                };
                read(name, columns, &key_cells(columns, &body)?)
            }
        }
    }
}

fn any_text() -> Domain {
    Domain::Text(TextDomain::default())
}

fn key_columns(table: &SqlTargetTable) -> Vec<SqlTableColumn> {
    table
        .key
        .iter()
        .map(|index| table.columns[*index].clone())
        .collect()
}

/// Finds each column's field, preferring the one whose name also has the same case.
fn key_cells<'a>(columns: &[SqlTableColumn], body: &'a [u8]) -> Option<Vec<RawCell<'a>>> {
    let mut cells = vec![RawCell::Absent; columns.len()];
    for_each_field(body, |name, json| {
        for (cell, column) in cells.iter_mut().zip(columns) {
            let own = &*column.spec.name;
            if own == name || (*cell == RawCell::Absent && own.eq_ignore_ascii_case(&name)) {
                *cell = RawCell::from_json(json);
            }
        }
    })
    .ok()?;
    Some(cells)
}

fn row_id(
    table: &SqlTableName,
    columns: &[SqlTableColumn],
    cells: &[RawCell<'_>],
) -> Option<TargetRowId> {
    let mut key = Vec::new();
    for (cell, column) in cells.iter().zip(columns) {
        // A key that its column cannot hold yet is identified by its spelling.
        let raw = *cell.value()?;
        let source = SourceType::default().with_conversion(Conversion::Rounding);
        let value = column
            .domain
            .admit(raw, source)
            .or_else(|_| any_text().admit(raw, source))
            .ok()?;

        // Case never counts, so that the ID stays the same if the column gets another type.
        append_normalized(&value, &value.text(), &mut key);
    }
    (!key.is_empty()).then(|| TargetRowId::new(table, key))
}
