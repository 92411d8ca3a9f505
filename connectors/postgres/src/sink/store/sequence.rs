//! Advances sequences.

use hermod_connectors_sql::{name::SqlTableName, sink::table::SqlTargetTable};
use hermod_sdk::{ColumnKind, ConnectorError};
use tokio_postgres::{Client, error::SqlState, types::Type};

use crate::{error::connector_error, name::quoted};

/// Advances the sequence behind a column. Returns whether there is one.
pub(super) async fn advance_column(
    client: &Client,
    table: &SqlTargetTable,
    column: usize,
    next: i128,
    user: &str,
) -> Result<bool, ConnectorError> {
    let Some(sequence) = &table.columns[column].sequence else {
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
    advance(client, sequence, next, &stored, user).await?;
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
        .query_typed_opt(query, &[(&sequence, Type::TEXT)])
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

    match client
        .execute_typed(&statement, &[(&sequence, Type::TEXT)])
        .await
    {
        Ok(_) => Ok(()),
        Err(error) if error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE) => {
            let remedy = format!("GRANT SELECT, UPDATE ON SEQUENCE {sequence} TO {user}");
            Err(connector_error(error).with_remedy(remedy))
        }
        Err(error) => Err(connector_error(error)),
    }
}
