//! Handles the values of a row that their columns cannot store (I12).

use hermod_sdk::{Column, Message};

use super::{ColumnNeed, DecodeFindings, SqlTableMapping};
use crate::sink::{
    model::{config::SqlUnsupportedValue, value::SqlRowCell},
    schema::fit::{ColumnCheck, Misfit, is_time},
};

impl SqlTableMapping {
    /// Requests a change to each column that cannot store its value or, if none would help, applies
    /// `on_unsupported_value`. The error is the reason for rejecting the row.
    pub(super) fn conform(
        &self,
        message: &Message,
        cells: &mut [SqlRowCell<'_>],
        findings: &mut DecodeFindings<'_>,
    ) -> Result<(), String> {
        for (index, check) in &self.checks {
            let (cell, column) = (cells[*index], &self.table.columns[*index].spec);
            let Some(misfit) = check.misfit(cell, column) else {
                continue;
            };
            if let Some(need) = self.need(check, cell, column, misfit) {
                findings.needs.push(need);
                continue;
            }
            // Timestamps in JSON have as many digits as their sender's clock.
            if misfit == Misfit::Precision && !check.is_typed() && is_time(column.kind) {
                let warning = format!(
                    "{}, so its values are rounded",
                    self.problem(column, misfit)
                );
                findings.notices.warn(message, &warning);
                continue;
            }
            // Changing a key could make one row overwrite another.
            let is_rejected =
                column.key || self.on_unsupported_value == SqlUnsupportedValue::Reject;
            let is_rounded = self.on_unsupported_value == SqlUnsupportedValue::Coerce
                && misfit == Misfit::Precision;
            let outcome = match misfit {
                Misfit::Null if check.replaces_null(column) => {
                    let problem = self.problem(column, misfit);
                    return Err(format!("{problem}; allow NULL, or set a value in a step"));
                }
                // The database rejects these, and its error is more specific.
                Misfit::Null => continue,
                Misfit::Limit if is_rejected && self.failure(&column.name).is_none() => continue,
                _ if is_rejected => return Err(self.rejection(column, misfit)),
                _ if is_rounded => "rounded",
                _ => {
                    cells[*index] = SqlRowCell::Null;
                    if !column.nullable && self.can_alter(column) {
                        findings
                            .needs
                            .push(ColumnNeed::AllowNull(column.name.clone()));
                    }
                    "replaced with NULL"
                }
            };
            let detail = format!("{}, so it was {outcome}", self.problem(column, misfit));
            findings.notices.diverged(message, detail);
        }
        Ok(())
    }

    fn can_alter(&self, column: &Column) -> bool {
        self.alters_columns && self.failure(&column.name).is_none()
    }

    /// Returns the change that would let a column store a value.
    fn need(
        &self,
        check: &ColumnCheck,
        cell: SqlRowCell<'_>,
        column: &Column,
        misfit: Misfit,
    ) -> Option<ColumnNeed> {
        if !self.can_alter(column) {
            return None;
        }
        match misfit {
            Misfit::Null => Some(ColumnNeed::AllowNull(column.name.clone())),
            _ => check
                .wider_type(cell, column, misfit)
                .map(ColumnNeed::Widen),
        }
    }

    fn problem(&self, column: &Column, misfit: Misfit) -> String {
        format!(
            "column `{}` of type `{}` in table `{}` cannot hold {}",
            column.name,
            column.native,
            self.table.name,
            misfit.describe()
        )
    }

    fn rejection(&self, column: &Column, misfit: Misfit) -> String {
        let remedy = if column.key {
            "change the column's type, or convert the value in a step"
        } else {
            "change the column's type, convert the value in a step, or set `on_unsupported_value`"
        };
        let advice = self.failure(&column.name).unwrap_or(remedy);
        format!("{}; {advice}", self.problem(column, misfit))
    }
}
