//! Admits the values of a row to their columns, and handles those that do not fit (I12).

use hermod_connectors_kit::value::{Conversion, Misfit, Replacement, SourceType, SourceValue};
use hermod_sdk::{Column, ColumnKind, Message};

use super::{ColumnNeed, DecodeFindings, SqlTableMapping};
use crate::sink::{
    model::{
        config::SqlDialect,
        value::{RawCell, RowCell, SqlRowCell},
    },
    rows::inference::is_inferred,
    schema::{
        fit::is_time,
        widening::{is_number, second_digits},
    },
};

/// A cell that its column has not admitted.
#[derive(Clone, Copy)]
pub(super) struct UnfitCell<'a> {
    pub(super) index: usize,
    pub(super) cell: RawCell<'a>,
    pub(super) source: SourceType,
    pub(super) misfit: Misfit,
}

impl SqlTableMapping {
    /// Admits a row. The error is the reason for rejecting it.
    pub(super) fn conform<'a>(
        &self,
        message: &Message,
        cells: &[RawCell<'a>],
        findings: &mut DecodeFindings<'_>,
    ) -> Result<Vec<SqlRowCell<'a>>, String> {
        let mut admitted = Vec::with_capacity(cells.len());
        for (index, (&cell, check)) in cells.iter().zip(&self.checks).enumerate() {
            admitted.push(
                check
                    .admit(cell, &self.table.columns[index])
                    .or_else(|misfit| {
                        let source = check.source_type;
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
        Ok(admitted)
    }

    /// Requests a change to the column or, if none would help, applies `on_unsupported_value`.
    /// After a request the row is decoded again, so the result is then only a placeholder.
    pub(super) fn resolve<'a>(
        &self,
        message: &Message,
        unfit: UnfitCell<'a>,
        findings: &mut DecodeFindings<'_>,
    ) -> Result<SqlRowCell<'a>, String> {
        let UnfitCell {
            index,
            cell,
            misfit,
            ..
        } = unfit;
        let check = &self.checks[index];
        let column = &self.table.columns[index].spec;
        let json = match cell {
            RowCell::Value(SourceValue::Json(json)) => json,
            RowCell::Value(_) => return Err(self.problem(column, misfit)),
            RowCell::Null | RowCell::Absent => return self.null(index, findings),
        };

        // Forms send an empty string for a number or a time that was left blank.
        if json == r#""""#
            && check.mixes_types
            && is_inferred(message)
            && column.nullable
            && !column.key
            && (is_number(column.kind) || is_time(column.kind))
        {
            findings.notices.replaced(
                message,
                format!(
                    "{}, so it was replaced with NULL",
                    self.problem(column, "an empty string")
                ),
            );
            return Ok(RowCell::Null);
        }

        if self.can_alter(column)
            && let Some(wider) = check.wider_type(json, column, misfit)
        {
            let becomes_text = wider.kind == ColumnKind::Text
                || (wider.kind == ColumnKind::Decimal && self.dialect == SqlDialect::Sqlite);
            if becomes_text && column.kind != ColumnKind::Text {
                findings.notices.warn(
                    message,
                    &format!(
                        "{}, so it becomes text, and then compares and sorts as text",
                        self.problem(column, misfit)
                    ),
                );
            }
            findings.needs.push(ColumnNeed::Widen(wider));
            return Ok(RowCell::Null);
        }
        self.replace(message, unfit, json, findings)
    }

    fn replace<'a>(
        &self,
        message: &Message,
        unfit: UnfitCell<'a>,
        json: &'a str,
        findings: &mut DecodeFindings<'_>,
    ) -> Result<SqlRowCell<'a>, String> {
        let UnfitCell {
            index,
            source,
            misfit,
            ..
        } = unfit;
        let check = &self.checks[index];
        let target = &self.table.columns[index];
        let column = &target.spec;

        // Timestamps in JSON have as many digits as their sender's clock.
        let is_clock_reading = misfit == Misfit::Precision
            && (!check.is_typed()
                || (check.rounds_times && second_digits(column) >= 6 && !column.key))
            && is_time(column.kind);
        let replacement = if is_clock_reading {
            let rounding = source.with_conversion(Conversion::Rounding);
            target
                .domain
                .admit(SourceValue::Json(json), rounding)
                .ok()
                .map(Replacement::Rounded)
        } else {
            // Changing a key could make one row overwrite another.
            target
                .domain
                .replace(json, source, self.on_unsupported_value)
                .filter(|_| !column.key)
        };
        let can_be_null = column.nullable || self.can_alter(column);
        let replacement = replacement
            .filter(|replacement| can_be_null || *replacement != Replacement::Null)
            .ok_or_else(|| self.rejection(column, misfit))?;

        let detail = match replacement {
            Replacement::Rounded(_) if misfit == Misfit::Nul => {
                format!("{}, so that was dropped", self.problem(column, misfit))
            }
            Replacement::Rounded(_)
                if column.kind == ColumnKind::Date && misfit == Misfit::Precision =>
            {
                format!(
                    "{}, so that was cut off",
                    self.problem(column, "a time of day")
                )
            }
            _ => format!(
                "{}, so it was {}",
                self.problem(column, misfit),
                replacement.outcome()
            ),
        };
        findings.notices.replaced(message, detail);
        match replacement {
            Replacement::Rounded(value) => Ok(RowCell::Value(value)),
            Replacement::Null if column.nullable => Ok(RowCell::Null),
            Replacement::Null => self.null(index, findings),
        }
    }

    /// Handles NULL for a column that is NOT NULL. A trigger may still supply a value, so it is
    /// for the database to reject the row.
    fn null(
        &self,
        index: usize,
        findings: &mut DecodeFindings<'_>,
    ) -> Result<SqlRowCell<'static>, String> {
        let column = &self.table.columns[index].spec;
        if self.can_alter(column) {
            findings
                .needs
                .push(ColumnNeed::AllowNull(column.name.clone()));
        } else if self.checks[index].replaces_null(column) {
            let problem = self.problem(column, Misfit::Null);
            return Err(format!("{problem}. Allow NULL, or set a value in a step"));
        }
        Ok(RowCell::Null)
    }

    fn can_alter(&self, column: &Column) -> bool {
        self.alters_columns && self.failure(&column.name).is_none()
    }

    fn problem(&self, column: &Column, misfit: impl std::fmt::Display) -> String {
        format!(
            "column `{}` of type `{}` in table `{}` cannot hold {misfit}",
            column.name, column.native, self.table.name
        )
    }

    /// Suggests an unlimited type for a text column, because the next value may be longer still.
    fn lengthening(&self, column: &Column) -> Option<String> {
        let change = match self.dialect {
            _ if column.kind != ColumnKind::Text || column.list => return None,
            SqlDialect::Postgres => format!(
                "ALTER COLUMN \"{}\" TYPE text",
                column.name.replace('"', "\"\"")
            ),
            SqlDialect::Mysql if !column.key => {
                format!("MODIFY `{}` longtext", column.name.replace('`', "``"))
            }
            _ => return None,
        };
        Some(format!(
            "To fix it, run: ALTER TABLE {} {change}",
            self.table.sql
        ))
    }

    fn rejection(&self, column: &Column, misfit: Misfit) -> String {
        let problem = self.problem(column, misfit);
        if let Some(failure) = self.failure(&column.name) {
            return format!("{problem}; {failure}");
        }

        let remedy = if column.key {
            "Change the column's type, or convert the value in a step"
        } else {
            "Change the column's type, convert the value in a step, or set `on_unsupported_value`"
        };
        let statement = self
            .lengthening(column)
            .filter(|_| misfit == Misfit::TooLong);
        format!("{problem}. {}", statement.as_deref().unwrap_or(remedy))
    }
}
