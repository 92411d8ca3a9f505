//! MySQL's zero dates, which stand for a missing value in a column that is `NOT NULL`.

use crate::{
    schema::{ColumnDefault, SchemaColumn, SchemaTable},
    session::{MigrationError, SchemaSession, first_text},
    token::backquote,
};

fn is_date(column: &SchemaColumn) -> bool {
    column.data_type.starts_with("date") || column.data_type.starts_with("timestamp")
}

/// Returns whether a date's year, month or day is zero.
pub(super) fn is_zero(date: &str) -> bool {
    date.starts_with("0000") || date.get(4..10).is_some_and(|rest| rest.contains("-00"))
}

/// Returns the `NOT NULL` columns that need NULL in place of a zero date: their default or, if
/// `replaces_values`, one of their values.
pub(super) async fn columns_needing_null<'a>(
    session: &mut dyn SchemaSession,
    table: &'a SchemaTable,
    replaces_values: bool,
) -> Result<Vec<&'a str>, MigrationError> {
    let mut names = Vec::new();
    for column in table
        .columns
        .iter()
        .filter(|it| it.is_not_null && is_date(it))
    {
        let mut needs_null =
            matches!(&column.default, Some(ColumnDefault::Constant(date)) if is_zero(date));
        if replaces_values && !needs_null {
            let query = format!(
                "SELECT 1 FROM {} WHERE year({1}) * month({1}) * dayofmonth({1}) = 0 LIMIT 1",
                backquote(&table.name.name),
                backquote(&column.name)
            );
            needs_null = first_text(&session.run(&query).await?, 0) == "1";
        }
        if needs_null {
            names.push(&*column.name);
        }
    }
    Ok(names)
}
