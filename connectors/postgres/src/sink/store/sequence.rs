//! Finds and advances sequences.

use hermod_connectors_sql::{name::SqlTableName, sink::table::SqlTargetTable};
use hermod_sdk::{ColumnKind, ConnectorError};
use tokio_postgres::{Client, error::SqlState};

use crate::{error::connector_error, name::quoted};

/// Queries the sequence that a column's default uses, or else the one that the column owns.
const COLUMN_SEQUENCE: &str = "\
    SELECT COALESCE((SELECT s.seqrelid::regclass::text FROM pg_attrdef f \
        JOIN pg_attribute a ON a.attrelid = f.adrelid AND a.attnum = f.adnum \
        JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass \
        JOIN pg_sequence s ON s.seqrelid = d.refobjid \
        WHERE f.adrelid = to_regclass($1) AND a.attname::text = $2 LIMIT 1), pg_get_serial_sequence($1, $2))";

/// Returns the quoted name of the sequence behind a column.
pub(super) async fn of_column(
    client: &Client,
    table: &SqlTargetTable,
    column: usize,
) -> Result<Option<String>, ConnectorError> {
    let name = &*table.columns[column].spec.name;
    client
        .query_one(COLUMN_SEQUENCE, &[&table.sql, &name])
        .await
        .and_then(|row| row.try_get(0))
        .map_err(connector_error)
}

/// Advances the sequence behind a column. Returns whether there is one.
pub(super) async fn advance_column(
    client: &Client,
    table: &SqlTargetTable,
    column: usize,
    next: i128,
    user: &str,
) -> Result<bool, ConnectorError> {
    let Some(sequence) = of_column(client, table, column).await? else {
        return Ok(false);
    };

    let column = &table.columns[column].spec;
    let stored = if column.kind == ColumnKind::Integer && !column.list {
        let name = quoted(&column.name);
        format!(
            "(SELECT ARRAY[min({name}), max({name})] FROM {})",
            table.sql
        )
    } else {
        "NULL".to_owned()
    };
    advance(client, &sequence, next, &stored, user).await?;
    Ok(true)
}

/// Advances a sequence by its name. Returns whether it exists.
pub(super) async fn advance_named(
    client: &Client,
    name: &SqlTableName,
    next: i128,
    user: &str,
) -> Result<bool, ConnectorError> {
    let sequence = name.quoted(quoted);
    let query = "SELECT FROM pg_sequence WHERE seqrelid = to_regclass($1)";
    if client
        .query_opt(query, &[&sequence])
        .await
        .map_err(connector_error)?
        .is_none()
    {
        return Ok(false);
    }

    advance(client, &sequence, next, "NULL", user).await?;
    Ok(true)
}

/// Marks as used the value before `next` and those in `stored`, which is an array expression. The
/// sequence only ever moves in the direction of its increment, and stays within its bounds.
async fn advance(
    client: &Client,
    sequence: &str,
    next: i128,
    stored: &str,
    user: &str,
) -> Result<(), ConnectorError> {
    let statement = format!(
        "SELECT setval(seqrelid, used::bigint) FROM ( \
         SELECT seqrelid, used FROM pg_sequence, {sequence} s, \
         unnest({stored}::numeric[] || (({next})::numeric - seqincrement)) AS used \
         WHERE seqrelid = to_regclass($1) AND used BETWEEN seqmin AND seqmax \
         AND (used - s.last_value) * seqincrement >= 0 ORDER BY used * seqincrement DESC LIMIT 1) furthest"
    );

    match client.execute(&statement, &[&sequence]).await {
        Ok(_) => Ok(()),
        Err(error) if error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE) => {
            let remedy = format!("GRANT SELECT, UPDATE ON SEQUENCE {sequence} TO {user}");
            Err(connector_error(error).with_remedy(remedy))
        }
        Err(error) => Err(connector_error(error)),
    }
}
