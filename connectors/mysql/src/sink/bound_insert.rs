//! Binds the rows of an insert to placeholders, which spares MariaDB from parsing them. MySQL is
//! no faster this way, and converts some parameters differently from literals.
//!
//! A value is bound only if it is of its column's own kind, and literals decide all rejections.

#[cfg(test)]
mod tests;

use hermod_connectors_sql::sink::{
    step::SqlWriteStep,
    table::{SqlTableColumn, SqlTargetTable},
};
use hermod_sdk::ColumnKind;

use super::{statement::MAX_STATEMENT_BYTES, value::MysqlValue};
use crate::client::{MysqlParameter, MysqlParameterList, quote_identifier};

/// With twice as many, which is the protocol's limit, a statement is no faster than literals.
const PARAMETERS_MAX: usize = 32 << 10;

/// Source: MySQL manual, "DECIMAL Data Type Characteristics".
const DECIMAL_DIGITS_MAX: usize = 65;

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
    /// Binds all rows. Returns `None` if they need literals: a value is invalid or cannot be bound,
    /// or they do not fit in one statement.
    pub(super) fn new(insert: &SqlWriteStep<'_>, max_packet: usize) -> Option<Self> {
        let table = insert.table;
        let count = insert.rows.len() * insert.columns.len();
        if !(1..=PARAMETERS_MAX).contains(&count) {
            return None;
        }

        let mut parameters = MysqlParameterList::default();
        for row in &insert.rows {
            for index in &insert.columns {
                let column = &table.columns[*index];
                let value = MysqlValue::from_cell(row[*index], table, column).ok()?;
                parameters.push(parameter(&value, column)?);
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

/// Returns the parameter that stores the same as the value's literal, if there is one.
fn parameter<'a>(value: &'a MysqlValue<'_>, column: &SqlTableColumn) -> Option<MysqlParameter<'a>> {
    match (value, column.spec.kind) {
        (MysqlValue::Null, _) => Some(MysqlParameter::Null),
        (MysqlValue::Number(number), ColumnKind::Integer | ColumnKind::Unsigned) => {
            let signed = number.parse().map(MysqlParameter::Signed);
            signed
                .or_else(|_| number.parse().map(MysqlParameter::Unsigned))
                .ok()
        }
        (MysqlValue::Number(number), ColumnKind::Decimal) => {
            is_plain_decimal(number).then_some(MysqlParameter::Decimal(number))
        }
        (MysqlValue::Number(number), ColumnKind::Float) => {
            let double: f64 = number.parse().ok()?;
            double.is_finite().then_some(MysqlParameter::Double(double))
        }
        (MysqlValue::Text(text), ColumnKind::Decimal) => {
            is_plain_decimal(text).then_some(MysqlParameter::Text(text))
        }
        (
            MysqlValue::Text(text),
            ColumnKind::Text
            | ColumnKind::Json
            | ColumnKind::Uuid
            | ColumnKind::Date
            | ColumnKind::Time
            | ColumnKind::DateTime
            | ColumnKind::Instant,
        ) => Some(MysqlParameter::Text(text)),
        (MysqlValue::Bytes(bytes), ColumnKind::Bytes) => Some(MysqlParameter::Bytes(bytes)),
        _ => None,
    }
}

/// Returns whether a number is written like `12` or `-0.50`, with no more digits than a decimal has.
fn is_plain_decimal(number: &str) -> bool {
    let digits = number.strip_prefix('-').unwrap_or(number);
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    digits.len() <= DECIMAL_DIGITS_MAX && digits.splitn(2, '.').all(is_digits)
}
