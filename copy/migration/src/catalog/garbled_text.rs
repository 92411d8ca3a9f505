//! MySQL's catalog shows `?` for a character that needs four bytes, such as an emoji.

use crate::{
    schema::{ColumnDefault, SchemaColumn, SchemaTable},
    session::{MigrationError, SchemaSession, first_text},
    token::backquote,
};

/// Reads such defaults from the table instead. Records the columns for which that is impossible,
/// as for the labels of an enum.
pub(super) async fn restore(
    session: &mut dyn SchemaSession,
    table: &mut SchemaTable,
) -> Result<(), MigrationError> {
    for column in table.columns.iter_mut().filter(|it| may_be_garbled(it)) {
        // The join returns a row even if the table has none.
        let query = format!(
            "SELECT DEFAULT({0}) FROM (SELECT 1) one LEFT JOIN (SELECT {0} FROM {1} LIMIT 1) sample ON true",
            backquote(&column.name),
            backquote(&table.name.name)
        );
        let rows = match session.run(&query).await {
            Err(error) if error.code.is_some() => Vec::new(),
            result => result?,
        };

        let default = first_text(&rows, 0);
        if default.is_empty() || column.data_type.contains('?') {
            table.garbled_columns.push(column.name.clone());
        } else {
            column.default = Some(ColumnDefault::Constant(default.to_owned()));
        }
    }
    Ok(())
}

fn may_be_garbled(column: &SchemaColumn) -> bool {
    let collation = column.collation.as_deref().unwrap_or_default();
    let is_wide = ["utf8mb4", "utf16", "utf32"]
        .iter()
        .any(|charset| collation.starts_with(charset));
    let has_question_mark = column.data_type.contains('?')
        || matches!(&column.default, Some(ColumnDefault::Constant(text)) if text.contains('?'));
    is_wide && has_question_mark
}
