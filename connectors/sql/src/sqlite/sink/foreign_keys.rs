//! Finds foreign key violations.

use hermod_sdk::ConnectorError;

use crate::{
    sink::offset_table::{SqlTextClient, SqlTextRow},
    sqlite::statement::quote_identifier,
};

/// Lists the violations, each identified by table, constraint and primary key, because a row's
/// rowid may change when it is rewritten.
///
/// Source: SQLite, "PRAGMA Statements", `foreign_key_check`.
pub(crate) async fn foreign_key_violations(
    client: &mut impl SqlTextClient,
) -> Result<Vec<String>, ConnectorError> {
    let text =
        |row: &SqlTextRow, index: usize| row.get(index).cloned().flatten().unwrap_or_default();
    let tables = "SELECT DISTINCT \"table\" FROM pragma_foreign_key_check";
    let mut violations = Vec::new();
    for table in client.query_as_text(tables).await? {
        let table = text(&table, 0);
        let (name, literal) = (quote_identifier(&table), client.literal(&table));
        let key = format!("SELECT name FROM pragma_table_info({literal}) WHERE pk > 0 ORDER BY pk");
        let key = client.query_as_text(&key).await?;
        let parts = key
            .iter()
            .map(|row| format!("quote(t.{})", quote_identifier(&text(row, 0))));
        let key = parts.collect::<Vec<_>>().join(" || ',' || ");
        let key = if key.is_empty() { "t.rowid" } else { &key };
        let without_rowid = format!("SELECT 1 FROM pragma_table_list({literal}) WHERE wr");
        let rows = if client.query_as_text(&without_rowid).await?.is_empty() {
            format!(
                "SELECT CAST(f.fkid AS TEXT), CAST({key} AS TEXT) FROM pragma_foreign_key_check({literal}) f \
                 JOIN {name} t ON t.rowid = f.rowid"
            )
        } else {
            // SQLite does not identify the rows of a WITHOUT ROWID table, so number them instead.
            format!(
                "SELECT CAST(fkid AS TEXT), CAST(row_number() OVER (PARTITION BY fkid) AS TEXT) \
                 FROM pragma_foreign_key_check({literal})"
            )
        };
        for row in client.query_as_text(&rows).await? {
            violations.push(format!("{name} {} {}", text(&row, 0), text(&row, 1)));
        }
    }
    Ok(violations)
}
