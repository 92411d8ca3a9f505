//! Reads the triggers of tables, and the foreign keys that reference them.

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::table::{SqlTargetTable, TableSideEffects},
};

use crate::{
    client::{MysqlSession, quote_literal},
    error::MysqlSessionError,
};

/// Describes what a change to a table sets off. Only its own database is searched, because MariaDB
/// would open every table on the server.
pub(super) async fn side_effects(
    session: &mut MysqlSession,
    table: &SqlTargetTable,
) -> Result<TableSideEffects, MysqlSessionError> {
    let schema = quote_literal(table.name.schema.as_deref().unwrap_or_default());
    let name = quote_literal(&table.name.table);

    let triggers = format!(
        "SELECT 1 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = {schema} \
         AND EVENT_OBJECT_TABLE = {name} LIMIT 1"
    );
    let columns = format!(
        "SELECT DISTINCT REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
         WHERE TABLE_SCHEMA = {schema} AND REFERENCED_TABLE_SCHEMA = {schema} AND REFERENCED_TABLE_NAME = {name}"
    );
    let referenced = session.rows(&columns).await?;
    let mut effects = TableSideEffects {
        has_triggers: session.row(&triggers).await?.is_some(),
        is_referenced: !referenced.is_empty(),
        cascading_columns: Vec::new(),
    };

    let actions = format!(
        "SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = {schema} \
         AND REFERENCED_TABLE_NAME = {name} \
         AND (UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL')) LIMIT 1"
    );
    if effects.is_referenced && session.row(&actions).await?.is_some() {
        effects.cascading_columns = referenced
            .iter()
            .filter_map(|row| table.column_index(&row.text(0)))
            .collect();
    }
    Ok(effects)
}

/// Lists the tables that have triggers, in one database or in all.
pub(super) async fn triggered_tables(
    session: &mut MysqlSession,
    database: Option<&str>,
) -> Result<Vec<SqlTableName>, MysqlSessionError> {
    let condition = match database {
        Some(database) => format!("= {}", quote_literal(database)),
        None => "NOT IN ('mysql', 'sys')".to_owned(),
    };
    let query = format!(
        "SELECT DISTINCT EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS \
         WHERE EVENT_OBJECT_SCHEMA {condition} ORDER BY 1, 2 LIMIT 10000"
    );

    let rows = session.rows(&query).await?;
    Ok(rows
        .iter()
        .map(|row| SqlTableName {
            schema: Some(row.text(0)),
            table: row.text(1),
        })
        .collect())
}
