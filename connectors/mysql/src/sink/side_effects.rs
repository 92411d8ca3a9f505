//! Reads the triggers of tables, and the foreign keys that reference them.

use std::collections::BTreeSet;

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::table::{SqlTargetTable, TableSideEffects},
};

use crate::{
    client::{MysqlSession, MysqlTextRow, quote_literal},
    error::MysqlSessionError,
};

/// Returns the queries for what a change to some tables sets off: their triggers, their referenced
/// columns, and the foreign keys with actions. Each row starts with the name of a table.
///
/// Only their own database is searched, because MariaDB would open every table on the server.
pub(super) fn side_effect_queries(schema: &str, tables: &str) -> [String; 3] {
    [
        format!(
            "SELECT EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = {schema} \
             AND EVENT_OBJECT_TABLE IN ({tables})"
        ),
        format!(
            "SELECT REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
             WHERE TABLE_SCHEMA = {schema} AND REFERENCED_TABLE_SCHEMA = {schema} \
             AND REFERENCED_TABLE_NAME IN ({tables})"
        ),
        format!(
            "SELECT REFERENCED_TABLE_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS \
             WHERE CONSTRAINT_SCHEMA = {schema} AND REFERENCED_TABLE_NAME IN ({tables}) \
             AND (UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL'))"
        ),
    ]
}

/// Interprets one table's rows of the [`side_effect_queries`].
pub(super) fn side_effects(
    table: &SqlTargetTable,
    [triggers, referenced, actions]: &[Vec<MysqlTextRow>; 3],
) -> TableSideEffects {
    let cascading: BTreeSet<usize> = referenced
        .iter()
        .filter(|_| !actions.is_empty())
        .filter_map(|row| table.column_index(&row.text(1)))
        .collect();
    TableSideEffects {
        has_triggers: !triggers.is_empty(),
        is_referenced: !referenced.is_empty(),
        cascading_columns: cascading.into_iter().collect(),
    }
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
