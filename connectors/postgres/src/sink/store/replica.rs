//! Writes as logical replication does: with `session_replication_role = replica`, under which
//! triggers, rules and foreign keys do not act unless they are enabled `ALWAYS` or `REPLICA`.

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        config::SqlWriteSettings,
        replica::{check_apply_mode, list_tables},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind, PreflightFinding};
use tokio_postgres::{Client, Error, error::SqlState};

/// Queries what a change to a table or its partitions sets off. Foreign keys act only when triggers
/// do, so their actions are of no use if any table that they can reach has a trigger.
const SIDE_EFFECTS: &str = "\
    WITH RECURSIVE family (id) AS ( \
        SELECT $1::oid UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id \
    ), actions AS ( \
        SELECT conrelid, confrelid, confkey FROM pg_constraint \
        WHERE contype = 'f' AND (confupdtype NOT IN ('a', 'r') OR confdeltype NOT IN ('a', 'r')) \
    ), reached (id) AS ( \
        SELECT id FROM family UNION SELECT conrelid FROM actions JOIN reached ON confrelid = id \
    ), triggered (id) AS ( \
        SELECT tgrelid FROM pg_trigger WHERE NOT tgisinternal AND tgenabled = 'O' \
        UNION ALL SELECT ev_class FROM pg_rewrite WHERE ev_enabled = 'O' \
    ) SELECT EXISTS (SELECT FROM family JOIN triggered USING (id)) AS has_triggers, \
    EXISTS (SELECT FROM pg_constraint JOIN family ON confrelid = id) AS is_referenced, \
    EXISTS (SELECT FROM pg_class WHERE oid = $1::oid AND relkind = 'r' AND relhassubclass) AS has_inheritors, \
    ARRAY(SELECT DISTINCT attname::text FROM actions JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey) \
        WHERE confrelid = $1::oid AND NOT EXISTS (SELECT FROM reached JOIN triggered USING (id))) AS cascading";

/// Queries the writable tables with triggers, foreign keys or rules: all if `$1`, otherwise those in
/// the search path.
const AFFECTED_TABLES: &str = "\
    SELECT n.nspname::text, c.relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE c.relkind IN ('r', 'p') AND ($1 OR pg_table_is_visible(c.oid)) AND has_table_privilege(c.oid, 'INSERT') \
    AND c.oid IN (SELECT tgrelid FROM pg_trigger WHERE NOT tgisinternal AND tgenabled = 'O' \
        UNION ALL SELECT ev_class FROM pg_rewrite WHERE ev_enabled = 'O' \
        UNION ALL SELECT unnest(ARRAY[conrelid, confrelid]) FROM pg_constraint WHERE contype = 'f') \
    ORDER BY 1, 2 LIMIT 10000";

/// Returns the statement that sets the role until the transaction ends, so that none stays behind
/// in a connection pooler.
pub(super) fn set_role_sql(as_replica: bool) -> &'static str {
    if as_replica {
        "SET LOCAL session_replication_role = replica"
    } else {
        "SET LOCAL session_replication_role = origin"
    }
}

/// Returns whether the user may set the role. Managed services grant that in ways that the catalog
/// does not show, so it is tried.
pub(super) async fn may_set_role(client: &Client) -> Result<bool, Error> {
    let result = client
        .batch_execute(&format!("BEGIN; {}", set_role_sql(true)))
        .await;
    client.batch_execute("ROLLBACK").await?;

    match result {
        Ok(()) => Ok(true),
        Err(error) if error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns the error for a user who may not set the role. `user` is quoted.
pub(super) fn privilege_error(tables: &[SqlTableName], user: &str) -> ConnectorError {
    let message = format!(
        "the sink does not copy rows into {}, where triggers or foreign keys would act on them \
         because the user may not set `session_replication_role`",
        list_tables(tables)
    );
    let remedy = format!(
        "GRANT SET ON PARAMETER session_replication_role TO {user} (before PostgreSQL 15, connect as \
         a superuser); or create the triggers and foreign keys after the cutover; or set \
         `apply_as: client` to let them act"
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy)
}

/// Adds to a table's description what a change to it sets off.
pub(super) async fn describe_side_effects(
    client: &Client,
    id: u32,
    table: &mut SqlTargetTable,
) -> Result<(), Error> {
    let row = client.query_one(SIDE_EFFECTS, &[&id]).await?;
    let cascading: Vec<String> = row.try_get("cascading")?;

    table.has_inheritors = row.try_get("has_inheritors")?;
    table.effects.has_triggers = row.try_get("has_triggers")?;
    table.effects.is_referenced = row.try_get("is_referenced")?;
    table.effects.cascading_columns = cascading
        .iter()
        .filter_map(|name| table.position(name))
        .collect();
    Ok(())
}

/// Returns the preflight finding about the target's triggers and foreign keys.
pub(crate) async fn check(
    client: &Client,
    settings: &SqlWriteSettings,
    user: &str,
) -> Result<Option<PreflightFinding>, Error> {
    let rows = client
        .query(AFFECTED_TABLES, &[&settings.route.has_schema()])
        .await?;
    let tables = rows
        .iter()
        .map(|row| SqlTableName {
            schema: Some(row.get(0)),
            table: row.get(1),
        })
        .collect();
    let is_refused = settings.is_replica() && !may_set_role(client).await?;

    Ok(check_apply_mode(settings, tables, |tables| {
        is_refused.then(|| privilege_error(tables, user))
    }))
}
