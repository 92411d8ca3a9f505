//! Finds foreign key violations.

use hermod_sdk::{ConnectorError, internal::BrokenForeignKey};

use super::alter::text;
use crate::{
    sink::{offset_table::SqlTextClient, table::SqlTargetTable},
    sqlite::statement::quote_identifier,
};

/// Lists the violations, each identified by table, constraint and primary key, because a row's
/// rowid may change when it is rewritten.
///
/// Source: SQLite, "PRAGMA Statements", `foreign_key_check`.
pub(crate) async fn foreign_key_violations(
    client: &mut impl SqlTextClient,
) -> Result<Vec<String>, ConnectorError> {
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

/// Returns the foreign keys from and to these tables that some rows violate.
pub(crate) async fn broken_foreign_keys(
    client: &mut impl SqlTextClient,
    tables: &[SqlTargetTable],
) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
    let is_listed = |name: &str| {
        tables
            .iter()
            .any(|table| table.name.table.eq_ignore_ascii_case(name))
    };
    let query = "SELECT s.name, CAST(f.id AS TEXT), f.\"table\", f.\"from\" \
                 FROM sqlite_schema s, pragma_foreign_key_list(s.name) f \
                 WHERE s.type = 'table' ORDER BY s.name, f.id, f.seq";
    let parts = client.query_as_text(query).await?;

    let mut broken = Vec::new();
    for key in parts.chunk_by(|one, next| one[..2] == next[..2]) {
        let table = text(&key[0], 0);
        let parent = text(&key[0], 2);
        if !is_listed(&table) && !is_listed(&parent) {
            continue;
        }

        let count = format!(
            "SELECT CAST(count(*) AS TEXT) FROM pragma_foreign_key_check({}) WHERE fkid = {}",
            client.literal(&table),
            text(&key[0], 1)
        );
        let counts = client.query_as_text(&count).await?;
        if let Some(rows @ 1..) = counts.first().and_then(|row| text(row, 0).parse().ok()) {
            broken.push(BrokenForeignKey {
                table,
                columns: key.iter().map(|part| text(part, 3)).collect(),
                name: None,
                parent,
                rows,
            });
        }
    }
    Ok(broken)
}
