//! Writes as logical replication does: with `session_replication_role = replica`, under which
//! triggers, rules and foreign keys do not act unless they are enabled `ALWAYS` or `REPLICA`.

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        config::SqlWriteSettings,
        replica::{check_apply_mode, list_tables, skipped_triggers_warning},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};
use tokio_postgres::{Client, Error, Row, error::SqlState};

/// Queries what a change to a `wanted` table or its partitions sets off. Foreign keys act only when triggers
/// do, so their actions are of no use if any table that they can reach has a trigger.
pub(super) const SIDE_EFFECTS: &str = "\
    SELECT * FROM (SELECT DISTINCT oid FROM wanted WHERE oid IS NOT NULL) wanted, LATERAL ( \
    WITH RECURSIVE family (id) AS ( \
        SELECT wanted.oid UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id \
    ), actions AS ( \
        SELECT conrelid, confrelid, confkey FROM pg_constraint \
        WHERE contype = 'f' AND (confupdtype NOT IN ('a', 'r') OR confdeltype NOT IN ('a', 'r')) \
    ), reached (id) AS ( \
        SELECT id FROM family UNION SELECT conrelid FROM actions JOIN reached ON confrelid = id \
    ), triggered (id, name) AS ( \
        SELECT tgrelid, tgname FROM pg_trigger WHERE NOT tgisinternal AND tgenabled = 'O' \
        UNION ALL SELECT ev_class, rulename FROM pg_rewrite WHERE ev_enabled = 'O' \
    ) SELECT ARRAY(SELECT DISTINCT name::text FROM family JOIN triggered USING (id) ORDER BY 1) AS triggers, \
    EXISTS (SELECT FROM pg_constraint JOIN family ON confrelid = id) AS is_referenced, \
    EXISTS (SELECT FROM pg_class WHERE oid = wanted.oid AND relkind = 'r' AND relhassubclass) AS has_inheritors, \
    ARRAY(SELECT DISTINCT attname::text FROM actions JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey) \
        WHERE confrelid = wanted.oid AND NOT EXISTS (SELECT FROM reached JOIN triggered USING (id))) AS cascading) effects";

/// Queries the writable tables with triggers, foreign keys or rules: all if `$1`, otherwise those in
/// the search path.
const AFFECTED_TABLES: &str = "\
    SELECT n.nspname::text, c.relname::text, \
    ARRAY(SELECT tgname::text FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal AND tgenabled = 'O' \
        UNION SELECT rulename::text FROM pg_rewrite WHERE ev_class = c.oid AND ev_enabled = 'O' ORDER BY 1) AS triggers \
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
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

/// Sets the role beyond the transaction, because each change of it discards all cached plans.
/// I11: never behind a pooler.
///
/// Source: `assign_session_replication_role` in PostgreSQL.
pub(super) const KEEP_REPLICA_ROLE: &str = "SET session_replication_role = replica";

/// Returns whether the user may set the role. Managed services grant that in ways that the catalog
/// does not show, so it is tried.
pub(super) async fn may_set_role(client: &Client) -> Result<bool, Error> {
    let attempt = format!("BEGIN; {}", set_role_sql(true));
    let (result, rolled_back) = tokio::join!(
        biased;
        client.batch_execute(&attempt),
        client.batch_execute("ROLLBACK"),
    );
    rolled_back?;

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
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(privilege_remedy(user))
}

pub(super) fn privilege_remedy(user: &str) -> String {
    format!(
        "GRANT SET ON PARAMETER session_replication_role TO {user} (before PostgreSQL 15, connect as \
         a superuser). Otherwise create the triggers and foreign keys after the cutover, or set \
         `apply_as: client` to let them act"
    )
}

/// Adds to a table's description its row of [`SIDE_EFFECTS`].
pub(super) fn add_side_effects(row: &Row, table: &mut SqlTargetTable) -> Result<(), Error> {
    let cascading: Vec<String> = row.try_get("cascading")?;

    table.has_inheritors = row.try_get("has_inheritors")?;
    table.skippable_triggers = row.try_get("triggers")?;
    table.effects.has_triggers = !table.skippable_triggers.is_empty();
    table.effects.is_referenced = row.try_get("is_referenced")?;
    table.effects.cascading_columns = cascading
        .iter()
        .filter_map(|name| table.position(name))
        .collect();
    Ok(())
}

/// Returns the preflight findings about the target's triggers and foreign keys.
pub(crate) async fn check(
    client: &Client,
    settings: &SqlWriteSettings,
    user: &str,
    warns_of_triggers: bool,
) -> Result<Vec<PreflightFinding>, Error> {
    let name = |row: &Row| SqlTableName {
        schema: Some(row.get(0)),
        table: row.get(1),
    };
    let triggers = |row: &Row| row.get::<_, Vec<String>>("triggers");
    let mut rows = client
        .query(AFFECTED_TABLES, &[&settings.route.has_schema()])
        .await?;
    rows.retain(|row| settings.route.may_name(&name(row)));

    if !settings.is_replica() {
        let tables = rows.iter().map(name).collect();
        return Ok(Vec::from_iter(check_apply_mode(settings, tables, |_| None)));
    }
    if may_set_role(client).await? {
        return Ok(rows
            .iter()
            .filter(|_| warns_of_triggers)
            .filter_map(|row| skipped_triggers_warning(&name(row), &triggers(row)))
            .map(|text| PreflightFinding::new(FindingSeverity::Warning, text))
            .collect());
    }

    // Whether a foreign key is an obstacle depends on which tables the source selects.
    let (refused, checked): (Vec<_>, Vec<_>) =
        rows.iter().partition(|row| !triggers(row).is_empty());
    let refused = refused.into_iter().map(name).collect();
    let checked: Vec<_> = checked.into_iter().map(name).collect();

    let mut findings = Vec::from_iter(check_apply_mode(settings, refused, |tables| {
        Some(privilege_error(tables, user))
    }));
    if !checked.is_empty() {
        let text = format!(
            "the foreign keys of {} are checked, because the user may not set \
             `session_replication_role`; the sink pauses if it is to copy both tables of a key, or \
             the referenced table of a key with an action",
            list_tables(&checked)
        );
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, text)
                .with_remedy(privilege_remedy(user)),
        );
    }
    Ok(findings)
}
