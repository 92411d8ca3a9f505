//! Creates and alters tables, and diagnoses missing privileges.

use std::time::Duration;

use hermod_connectors_sql::name::SqlTableName;
use hermod_sdk::{ConnectorError, ErrorKind, fingerprint};
use tokio::time::{sleep, timeout};
use tokio_postgres::{Client, Error, error::SqlState, types::Type};

use crate::{
    client::connect,
    config::address::PgConnectSettings,
    error::{connector_error, ddl_error},
};

/// Key of the advisory lock that serializes table creation: "hermod" in ASCII.
const CREATION_LOCK: i64 = 0x6865_726d_6f64;

/// Returns the settings that let a transaction rewrite a large table, but not wait long for a lock.
pub(crate) fn lift_timeout_sql(lock_timeout: Duration) -> String {
    let milliseconds = lock_timeout.as_millis();
    format!("SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = {milliseconds}")
}

/// Returns the key of the advisory lock that is held while a table is altered.
fn alteration_lock(table: &SqlTableName) -> i64 {
    fingerprint(table.to_string().as_bytes()).cast_signed() ^ CREATION_LOCK
}

/// Returns once the server is no longer altering a table, although no answer has arrived.
///
/// I14: building an index may take hours, so no time limit can tell it from a connection that a proxy
/// has silently dropped. Another connection asks the server instead.
pub(crate) async fn until_answer_is_lost(
    settings: &PgConnectSettings,
    table: &SqlTableName,
    limit: Duration,
) -> ConnectorError {
    // The answer may be on its way at the first check.
    let mut idle_checks = 0;
    while idle_checks < 2 {
        sleep(limit / 2).await;
        let is_running = timeout(limit, Box::pin(is_ddl_running(settings, table, limit))).await;
        idle_checks = match is_running {
            Ok(Ok(false)) => idle_checks + 1,
            _ => 0,
        };
    }

    let message = format!("the server's answer to a change of table `{table}` did not arrive");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

async fn is_ddl_running(
    settings: &PgConnectSettings,
    table: &SqlTableName,
    limit: Duration,
) -> Result<bool, ConnectorError> {
    let (client, _driver) = connect(settings, limit.as_millis() as u64).await?;
    let query = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 1 \
                 AND (classid::bigint << 32 | objid::bigint) = ANY ($1))";
    let keys = [alteration_lock(table), CREATION_LOCK];
    client
        .query_typed_one(query, &[(&&keys[..], Type::INT8_ARRAY)])
        .await
        .and_then(|row| row.try_get(0))
        .map_err(connector_error)
}

/// Runs DDL under an advisory lock, because two sessions that create the same table concurrently
/// would both fail.
pub(crate) async fn run_ddl(
    client: &Client,
    table: &SqlTableName,
    statements: &[String],
    is_yugabyte: bool,
    lock_timeout: Duration,
) -> Result<(), ConnectorError> {
    let statements_sql = statements.join("; ");
    let sql = if is_yugabyte {
        statements_sql.clone()
    } else {
        // Changes to an existing table lock only that table, since they may take long.
        let is_creation = statements.iter().any(|sql| sql.starts_with("CREATE TABLE"));
        let setup = if is_creation {
            format!("SELECT pg_advisory_xact_lock({CREATION_LOCK})")
        } else {
            // The server finishes an index whose client is gone. Its successor waits for that, however
            // long it takes, and then finds the index.
            let key = alteration_lock(table);
            format!(
                "SET LOCAL statement_timeout = 0; SELECT pg_advisory_xact_lock({key}); {}",
                lift_timeout_sql(lock_timeout)
            )
        };
        format!("BEGIN; {setup}; {statements_sql}; COMMIT")
    };
    let Err(error) = client.batch_execute(&sql).await else {
        return Ok(());
    };
    let Some(code) = error.code().cloned() else {
        return Err(connector_error(error));
    };
    client
        .batch_execute("ROLLBACK")
        .await
        .map_err(connector_error)?;
    let error = ddl_error(error);
    let message = format!("cannot create or alter the table `{table}`: {error}");
    let error = error.reworded(message);
    if code != SqlState::INSUFFICIENT_PRIVILEGE {
        return Err(error);
    }
    let grant = missing_grant(client, table)
        .await
        .map_err(connector_error)?;
    // Only the owner may alter an existing table.
    Err(error.with_remedy(
        grant.unwrap_or_else(|| format!("run as the table's owner: {statements_sql}")),
    ))
}

/// Returns the GRANT that allows the user to create a table, or `None` if it is already allowed.
async fn missing_grant(client: &Client, table: &SqlTableName) -> Result<Option<String>, Error> {
    let query = "SELECT quote_ident(s.name), quote_ident(current_user), quote_ident(current_database()), \
                 has_schema_privilege(to_regnamespace(quote_ident(s.name))::oid, 'CREATE') \
                 FROM (SELECT COALESCE($1, current_schema(), 'public')::text AS name) s";
    let row = client.query_one(query, &[&table.schema]).await?;
    let (schema, user, database): (String, String, String) =
        (row.try_get(0)?, row.try_get(1)?, row.try_get(2)?);
    Ok(match row.try_get(3)? {
        Some(true) => None,
        Some(false) => Some(format!("GRANT USAGE, CREATE ON SCHEMA {schema} TO {user}")),
        // The schema does not exist yet.
        None => Some(format!("GRANT CREATE ON DATABASE {database} TO {user}")),
    })
}
