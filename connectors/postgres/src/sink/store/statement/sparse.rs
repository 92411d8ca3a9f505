//! Writes rows that each lack different values, without a statement for every combination.
//!
//! Only the steps of a configured table have such rows. An extra parameter holds a bit string per
//! row, with one bit per column that is set if the row has a value for it.

use hermod_connectors_sql::sink::{
    step::{SqlStatementKind, SqlWriteStep},
    value::SqlRowCell,
};

use super::{PgTextParam, value};

fn lacks_value(step: &SqlWriteStep<'_>, index: usize) -> bool {
    step.rows
        .iter()
        .any(|row| matches!(row[index], SqlRowCell::Absent))
}

/// Returns whether a row lacks the value of one of the step's columns.
pub(super) fn is_sparse(step: &SqlWriteStep<'_>) -> bool {
    matches!(
        step.action,
        SqlStatementKind::Insert | SqlStatementKind::Patch
    ) && step.columns.iter().any(|index| lacks_value(step, *index))
}

/// Returns whether a row needs a column's default, which COPY cannot apply to individual rows.
pub(crate) fn needs_defaults(step: &SqlWriteStep<'_>) -> bool {
    step.columns
        .iter()
        .any(|index| step.table.columns[*index].default_sql.is_some() && lacks_value(step, *index))
}

/// Returns the expression for a column's value, which is `fallback` in the rows that lack one.
pub(super) fn value_or(step: &SqlWriteStep<'_>, index: usize, fallback: &str) -> String {
    let value = value(step, index);
    if !is_sparse(step) {
        return value;
    }
    format!("CASE WHEN get_bit(s.present, {index}) = 1 THEN {value} ELSE {fallback} END")
}

/// Returns the array of bit strings.
pub(super) fn presence_array(step: &SqlWriteStep<'_>) -> PgTextParam {
    let rows: Vec<String> = step
        .rows
        .iter()
        .map(|row| {
            row.iter()
                .map(|cell| {
                    if *cell == SqlRowCell::Absent {
                        '0'
                    } else {
                        '1'
                    }
                })
                .collect()
        })
        .collect();
    PgTextParam(format!("{{{}}}", rows.join(",")))
}
