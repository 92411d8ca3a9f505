//! Binds the rows of an insert to placeholders, which spares MariaDB from parsing them. MySQL is
//! no faster this way, and converts some parameters differently from literals.
//!
//! Literals decide all rejections.

#[cfg(test)]
mod tests;

use hermod_connectors_kit::value::ExactValue;
use hermod_connectors_sql::sink::{step::SqlWriteStep, table::SqlTargetTable, value::SqlRowCell};

use super::{statement::MAX_STATEMENT_BYTES, value::text};
use crate::client::{MysqlParameter, MysqlParameterList, quote_identifier};

/// With twice as many, which is the protocol's limit, a statement is no faster than literals.
const PARAMETERS_MAX: usize = 32 << 10;

/// What an insert with placeholders is prepared for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InsertShape {
    table: String,
    columns: Vec<String>,
    rows: usize,
}

impl InsertShape {
    fn new(table: &SqlTargetTable, columns: &[usize], rows: usize) -> Self {
        let name = |index: &usize| quote_identifier(&table.columns[*index].spec.name);
        Self {
            table: table.sql.clone(),
            columns: columns.iter().map(name).collect(),
            rows,
        }
    }

    pub(super) fn sql(&self) -> String {
        let row = format!("({})", vec!["?"; self.columns.len()].join(","));
        format!(
            "INSERT INTO {} ({}) VALUES {}",
            self.table,
            self.columns.join(", "),
            vec![row; self.rows].join(",")
        )
    }
}

/// The rows of an insert, as parameters.
pub(super) struct BoundInsert {
    pub(super) shape: InsertShape,
    pub(super) parameters: MysqlParameterList,
}

impl BoundInsert {
    /// Binds all rows. Returns `None` if they do not fit in one statement.
    pub(super) fn new(insert: &SqlWriteStep<'_>, max_packet: usize) -> Option<Self> {
        let table = insert.table;
        let count = insert.rows.len() * insert.columns.len();
        if !(1..=PARAMETERS_MAX).contains(&count) {
            return None;
        }

        let mut parameters = MysqlParameterList::default();
        for row in &insert.rows {
            for index in &insert.columns {
                bind(&row[*index], &mut parameters);
            }
            if parameters.byte_len() > max_packet.min(MAX_STATEMENT_BYTES) {
                return None;
            }
        }
        Some(Self {
            shape: InsertShape::new(table, &insert.columns, insert.rows.len()),
            parameters,
        })
    }
}

/// Appends the parameter that stores the same as the cell's literal.
fn bind(cell: &SqlRowCell<'_>, parameters: &mut MysqlParameterList) {
    match cell.value() {
        None => parameters.push(MysqlParameter::Null),
        Some(ExactValue::Fixed { unscaled, scale: 0 }) if i64::try_from(*unscaled).is_ok() => {
            parameters.push(MysqlParameter::Signed(*unscaled as i64));
        }
        Some(ExactValue::Fixed { unscaled, scale: 0 }) if u64::try_from(*unscaled).is_ok() => {
            parameters.push(MysqlParameter::Unsigned(*unscaled as u64));
        }
        Some(number @ (ExactValue::Fixed { .. } | ExactValue::Numeral(_))) => {
            parameters.push(MysqlParameter::Decimal(&number.text()));
        }
        Some(ExactValue::Single(number)) => {
            parameters.push(MysqlParameter::Double((*number).into()));
        }
        Some(ExactValue::Double(number)) => parameters.push(MysqlParameter::Double(*number)),
        Some(ExactValue::Bytes(bytes)) => parameters.push(MysqlParameter::Bytes(bytes)),
        Some(value) => parameters.push(MysqlParameter::Text(&text(value))),
    }
}
