//! Follows a row whose key changes in the table, but not at the source (I12).

use hermod_sdk::{Column, Message, Operation};

use super::{DecodeFindings, SqlTableMapping, mapped_fields};
use crate::sink::{
    model::{
        config::{SqlMapping, SqlWriteSettings},
        table::SqlTargetTable,
        value::{RawCell, SqlRowCell},
    },
    rows::{
        change::{ApplyRole, RowOperation, SqlRowChange},
        payload::parse_fields,
    },
};

/// A table's key that has all columns of its source's, and more.
pub(crate) struct WiderKey {
    /// The indexes of the former in the table, in ascending order.
    pub(crate) source_key: Vec<usize>,
    /// Those of the others that the source's rows fill.
    pub(crate) moving: Vec<usize>,
    /// Whether a step computes one of these, so that an old row does not have its value.
    pub(crate) has_computed_column: bool,
}

impl WiderKey {
    pub(crate) fn of(
        table: &SqlTargetTable,
        message: &Message,
        settings: &SqlWriteSettings,
    ) -> Option<Self> {
        let has_own_key = settings
            .history
            .as_ref()
            .is_some_and(|history| !history.by.is_empty());
        if settings.mapping != SqlMapping::Auto || settings.insert_only || has_own_key {
            return None;
        }

        let schema = message.row()?.shape();
        let fields = mapped_fields(table, Some(schema), settings.dialect);
        let source_of = |index: usize| -> Option<&Column> {
            Some(
                &schema.columns()[fields
                    .iter()
                    .position(|field| field.column == Some(index))?],
            )
        };
        let filled = table
            .key
            .iter()
            .copied()
            .filter(|index| source_of(*index).is_some());
        let (mut source_key, moving): (Vec<_>, Vec<_>) =
            filled.partition(|index| source_of(*index).is_some_and(|source| source.key));
        source_key.sort_unstable();

        let is_wider = (1..table.key.len()).contains(&source_key.len())
            && source_key.len() == schema.key().count();
        is_wider.then(|| Self {
            has_computed_column: moving
                .iter()
                .filter_map(|index| source_of(*index))
                .any(|source| source.native.is_empty()),
            source_key,
            moving,
        })
    }
}

impl SqlTableMapping {
    /// Returns the delete that must precede an update, if that moves its row. A row that cannot be followed is reported.
    pub(super) fn departure<'a>(
        &'a self,
        message: &'a Message,
        change: &SqlRowChange<'a>,
        findings: &mut DecodeFindings<'_>,
    ) -> Option<Box<SqlRowChange<'a>>> {
        if !self.has_mutable_key || self.insert_only || message.operation != Operation::Update {
            return None;
        }
        let mut before = vec![RawCell::Absent; change.cells.len()];
        let old_row = message.before.as_deref().unwrap_or(b"{}");
        if parse_fields(&self.fields, old_row, &mut before).is_err() {
            before.fill(RawCell::Absent);
        }
        if self.requires_old_key
            && self
                .table
                .key
                .iter()
                .any(|index| before[*index] == RawCell::Absent)
        {
            let detail = format!(
                "an update lacks the old values of the key of table `{}`, so its row may have doubled; have the \
                 source send whole old rows, or set `on_wider_key`",
                self.table.name
            );
            findings.notices.diverged(message, detail);
        }
        let mut cells = self.moved_key(&before, &change.cells)?;

        // Its foreign keys take the row along by themselves.
        if matches!(change.role, ApplyRole::CascadingUpdate(_)) && self.follows_moves {
            return None;
        }
        // A client's delete could take the rows that reference it along.
        let is_harmless = change.role != ApplyRole::Client || !self.table.effects.is_referenced;
        let is_complete = self
            .expected
            .iter()
            .zip(&change.cells)
            .all(|(is_expected, cell)| !is_expected || *cell != SqlRowCell::Absent);
        if !(self.follows_moves && is_harmless && is_complete) {
            let detail = format!(
                "an update changed the key of table `{}`, which is not the source's, so the old row \
                 remains. Give the table the source's key",
                self.table.name
            );
            findings.notices.diverged(message, detail);
            return None;
        }

        self.set_validity(message, &mut cells);
        Some(Box::new(SqlRowChange {
            mapping: self,
            operation: RowOperation::Delete,
            role: change.role.clone(),
            cells,
            old_row: None,
            departure: None,
        }))
    }

    /// Returns a row with only the key that an update has replaced, if it has.
    fn moved_key<'a>(
        &self,
        before: &[RawCell<'a>],
        cells: &[SqlRowCell<'a>],
    ) -> Option<Vec<SqlRowCell<'a>>> {
        let mut old = vec![SqlRowCell::Absent; cells.len()];
        for &index in &self.table.key {
            old[index] = match before[index] {
                RawCell::Absent => cells[index].clone(),
                value => self.checks[index]
                    .admit(value, &self.table.columns[index])
                    .ok()?,
            };
        }
        self.table
            .key
            .iter()
            .any(|index| old[*index] != cells[*index])
            .then_some(old)
    }
}
