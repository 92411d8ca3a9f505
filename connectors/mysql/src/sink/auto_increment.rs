//! Reads a table's auto-increment counter, and advances MariaDB's sequences.

use hermod_connectors_sql::{name::SqlTableName, sink::table::SqlTargetTable};

use crate::{
    client::{MysqlSession, quote_identifier, quote_literal},
    error::MysqlSessionError,
};

/// Returns the value that a column assigns next, if it is an auto-increment column.
pub(super) async fn next_value(
    session: &mut MysqlSession,
    table: &SqlTargetTable,
    column: usize,
) -> Result<Option<u64>, MysqlSessionError> {
    let condition = format!(
        "TABLE_SCHEMA = {} AND TABLE_NAME = {}",
        quote_literal(table.name.schema.as_deref().unwrap_or_default()),
        quote_literal(&table.name.table)
    );
    let query = format!(
        "SELECT COALESCE(AUTO_INCREMENT, 1) FROM information_schema.TABLES WHERE {condition} AND EXISTS \
         (SELECT 1 FROM information_schema.COLUMNS WHERE {condition} AND COLUMN_NAME = {} AND EXTRA LIKE '%auto_increment%')",
        quote_literal(&table.columns[column].spec.name)
    );

    // MySQL 8 otherwise reports a value that is up to a day old.
    let refresh = if session.is_mariadb() {
        "DO 0"
    } else {
        "SET @hermod = NULL /*!80003 , SESSION information_schema_stats_expiry = 0 */"
    };
    let [_, rows] = session.rows_of(&[refresh, &query]).await?;
    Ok(rows.first().and_then(|row| row.number(0)))
}

/// Makes a sequence continue at `next` or later. Returns whether it exists.
pub(super) async fn advance_sequence(
    session: &mut MysqlSession,
    name: &SqlTableName,
    next: i128,
) -> Result<bool, MysqlSessionError> {
    let schema = name
        .schema
        .as_deref()
        .map_or_else(|| "DATABASE()".to_owned(), quote_literal);
    let query = format!(
        "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = {schema} AND TABLE_NAME = {} \
         AND TABLE_TYPE = 'SEQUENCE'",
        quote_literal(&name.table)
    );
    if session.row(&query).await?.is_none() {
        return Ok(false);
    }

    // SETVAL ignores a value that the sequence has passed.
    let sequence = name.quoted(quote_identifier);
    session
        .run(&format!("SELECT SETVAL({sequence}, {next}, 0)"))
        .await?;
    Ok(true)
}
