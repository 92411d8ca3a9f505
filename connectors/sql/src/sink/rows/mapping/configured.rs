//! Maps messages to a table whose columns are configured.

use std::{collections::HashSet, sync::Arc};

use hermod_sdk::{ColumnKind, Message, Operation, internal::for_each_field};

use super::{DecodeFindings, SqlTableMapping, conform::UnfitCell, mapped_fields};
use crate::sink::{
    model::{
        config::{SqlNewColumn, SqlWriteSettings},
        configured::{ColumnSource, ConfiguredTable},
    },
    rows::{
        change::{ApplyRole, RowOperation, SqlRowChange},
        selection::SelectedValue,
        unmatched::DroppedFieldLog,
    },
    schema::fit::ColumnCheck,
};

impl SqlTableMapping {
    /// Creates the mapping that serves all messages, whatever their table and row schema.
    pub(crate) fn for_configured(
        configured: Arc<ConfiguredTable>,
        settings: &SqlWriteSettings,
    ) -> Self {
        let table = configured.table.clone();
        Self {
            target_name: table.name.clone(),
            selected_names: selected_names(&configured)
                .filter(|_| settings.new_column != SqlNewColumn::Ignore),
            configured: Some(configured),
            fields: mapped_fields(&table, None, settings.dialect),
            expected: vec![true; table.columns.len()],
            checks: vec![ColumnCheck::new(None, false, settings.dialect); table.columns.len()],
            cleared_columns: Vec::new(),
            failures: Vec::new(),
            dialect: settings.dialect,
            kind: settings.mapping,
            format: settings.format,
            on_delete: settings.on_delete,
            on_unsupported_value: settings.on_unsupported_value,
            soft_delete_column: None,
            rejects_deletes: settings.rejects_deletes,
            insert_only: settings.insert_only,
            new_column: settings.new_column,
            alters_columns: false,
            is_keyless: false,
            has_mutable_key: false,
            follows_moves: false,
            requires_old_key: false,
            has_caseless_key: false,
            is_replica: false,
            checks_references: false,
            table,
        }
    }

    /// Returns whether a message is expected to add a row.
    pub(crate) fn adds_row(&self, message: &Message) -> bool {
        self.insert_only
            || matches!(
                message.operation,
                Operation::Event | Operation::Create | Operation::Snapshot
            )
    }

    /// Returns whether only the database can tell that two keys are equal. Some notations, such as
    /// `5 Jan 2026`, are left for it to parse.
    pub(crate) fn has_opaque_key(&self) -> bool {
        use ColumnKind::{Bytes, Integer, Text, Uuid};

        self.configured.is_some()
            && !self.is_insert_only()
            && self.table.key.iter().any(|index| {
                let column = &self.table.columns[*index].spec;
                column.list || !matches!(column.kind, Bytes | Integer | Text | Uuid)
            })
    }

    /// I12: notes the top-level fields that no configured column selects.
    pub(super) fn note_unselected(&self, message: &Message, log: &mut DroppedFieldLog) {
        let Some(selected) = &self.selected_names else {
            return;
        };

        // A payload that is not an object has no fields.
        drop(for_each_field(&message.payload.bytes(), |name, json| {
            if json != "null" && !selected.contains(&*name) {
                log.warn_unselected(&self.table, &name);
            }
        }));
    }

    pub(super) fn selected_change<'a>(
        &'a self,
        message: &Message,
        values: &'a [SelectedValue],
        findings: &mut DecodeFindings<'_>,
    ) -> Result<SqlRowChange<'a>, String> {
        let mut cells = Vec::with_capacity(values.len());
        for (index, value) in values.iter().enumerate() {
            let (cell, source) = value.cell();
            cells.push(
                cell.admit(&self.table.columns[index], source)
                    .or_else(|misfit| {
                        self.resolve(
                            message,
                            UnfitCell {
                                index,
                                cell,
                                source,
                                misfit,
                            },
                            findings,
                        )
                    })?,
            );
        }

        let operation = if message.operation == Operation::Delete {
            RowOperation::Delete
        } else {
            RowOperation::Write {
                is_new: self.adds_row(message),
            }
        };
        Ok(SqlRowChange {
            mapping: self,
            operation,
            role: ApplyRole::Client,
            cells,
            old_row: None,
            departure: None,
        })
    }
}

/// Returns each path and its parts, or `None` if a column stores the whole payload.
fn selected_names(configured: &ConfiguredTable) -> Option<HashSet<String>> {
    let mut names = HashSet::new();
    for source in &configured.sources {
        match source {
            ColumnSource::Path(path) if !path.is_empty() => {
                names.extend(
                    path.split(['.', '/', '[', ']', '\'', '"'])
                        .map(str::to_owned),
                );
                names.insert(path.trim_start_matches('/').to_owned());
            }
            ColumnSource::Path(_) | ColumnSource::Body(_) => return None,
            _ => {}
        }
    }
    Some(names)
}
