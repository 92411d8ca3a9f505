//! Decides whether the target's foreign keys and triggers act on a change.

use hermod_sdk::{Message, Operation};

use super::SqlTableMapping;
use crate::{
    cascade::{CascadeMark, may_cascade},
    sink::{
        model::{
            config::{SqlDelete, SqlDialect},
            value::{RawCell, SqlRowCell},
        },
        rows::{
            change::{ApplyRole, RowOperation},
            payload::parse_fields,
        },
    },
};

impl SqlTableMapping {
    pub(super) fn role<'a>(
        &self,
        message: &'a Message,
        operation: RowOperation,
        cells: &[SqlRowCell<'a>],
    ) -> ApplyRole<'a> {
        if !self.is_replica {
            return ApplyRole::Client;
        }
        if message.operation == Operation::Snapshot || message.table_event().is_some() {
            return ApplyRole::Replica;
        }

        let has_actions =
            self.on_delete == SqlDelete::Delete && !self.table.effects.cascading_columns.is_empty();
        if has_actions && may_cascade(message) {
            if operation == RowOperation::Delete {
                return ApplyRole::CascadingDelete;
            }
            if let Some(old_row) = self.row_before_move(message, cells) {
                return ApplyRole::CascadingUpdate(old_row);
            }
        }

        if self.dialect != SqlDialect::Mysql || CascadeMark::of(message).is_some() {
            ApplyRole::Replica
        } else if !self.table.has_triggers_or_foreign_keys() {
            ApplyRole::Either
        } else if self.checks_references && operation != RowOperation::Delete {
            ApplyRole::Client
        } else {
            ApplyRole::Replica
        }
    }

    /// Returns a row with the old values of its key and its referenced columns, if any has changed.
    fn row_before_move<'a>(
        &self,
        message: &'a Message,
        cells: &[SqlRowCell<'a>],
    ) -> Option<Vec<SqlRowCell<'a>>> {
        let table = &self.table;
        let mut before = vec![RawCell::Absent; cells.len()];
        parse_fields(&self.fields, message.before.as_deref()?, &mut before).ok()?;
        if table.key.is_empty()
            || table
                .key
                .iter()
                .any(|index| before[*index] == RawCell::Absent)
        {
            return None;
        }

        let mut old_row = cells.to_vec();
        let mut has_moved = false;
        for &index in table.key.iter().chain(&table.effects.cascading_columns) {
            if cells[index] != SqlRowCell::Absent {
                old_row[index] = self.checks[index]
                    .admit(before[index], &table.columns[index])
                    .ok()?;
                has_moved |= old_row[index] != cells[index];
            }
        }
        has_moved.then_some(old_row)
    }
}
