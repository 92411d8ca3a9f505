//! Preflight checks for the sink, each with a suggested fix.

use hermod_connectors_kit::finding::finding;
use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        replica::{check_apply_mode, triggers_error},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{
    ConnectorError, Dataset, ErrorCause, ErrorKind, FindingSeverity, PreflightFinding,
};

use super::{MysqlOptions, describe, side_effects::triggered_tables, store::connect};
use crate::{
    client::{MysqlSession, quote_identifier, quote_literal},
    managed::MysqlHosting,
};

/// Selects the session's own account in the catalog's lists of privileges.
pub(super) const IS_GRANTEE: &str =
    "GRANTEE = CONCAT('''', REPLACE(CURRENT_USER(), '@', '''@'''), '''')";

/// Connects and, if all messages go to one table, inspects it. Creates and writes nothing.
pub(crate) async fn probe(options: &MysqlOptions) -> Result<(), ConnectorError> {
    let (mut session, _) = connect(&options.connect_options()?).await?;
    let Some(name) = options.write_settings()?.route.fixed() else {
        return Ok(());
    };
    let table = describe::describe(&mut session, &name).await?;
    if table.is_none() && !options.create_table {
        let message = format!("table `{name}` does not exist");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_cause(ErrorCause::MissingObject)
            .with_remedy("create it, or set `create_table`"));
    }
    Ok(())
}

/// Checks the server and the target table against the configuration.
pub(crate) async fn check(options: &MysqlOptions) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let (mut session, database) = connect(&options.connect_options()?).await?;
    let mut findings = vec![PreflightFinding::new(
        FindingSeverity::Note,
        format!("server version is {}", session.version),
    )];
    findings.extend(check_durability(&mut session).await?);

    let settings = options.write_settings()?;
    let refuses_triggers = settings.forbids_triggers();
    findings.extend(check_privileges(&mut session, &database, refuses_triggers).await?);

    let route = &settings.route;
    let schema = if route.has_schema() {
        route.schema()
    } else {
        Some(&*database)
    };
    let tables = triggered_tables(&mut session, schema).await?;
    findings.extend(check_apply_mode(&settings, tables, |tables| {
        Some(triggers_error(tables))
    }));

    if let Some(name) = route.fixed() {
        match describe::describe(&mut session, &name).await {
            Ok(Some(table)) => findings.extend(check_keys(&table)),
            Ok(None) if options.create_table => {}
            Ok(None) => findings.push(
                PreflightFinding::new(
                    FindingSeverity::Fault,
                    format!("table `{name}` does not exist"),
                )
                .with_remedy("create it, or set `create_table`"),
            ),
            Err(error) => findings.push(finding(FindingSeverity::Fault, &error)),
        }
    }
    Ok(findings)
}

/// Checks that acknowledged commits survive a crash.
///
/// Source: MySQL manual, `innodb_flush_log_at_trx_commit` and `sync_binlog`. The latter defaults to
/// 0 in MariaDB.
async fn check_durability(
    session: &mut MysqlSession,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let query = "SELECT @@innodb_flush_log_at_trx_commit, @@sync_binlog, @@log_bin";
    let Some(row) = session.row(query).await? else {
        return Ok(Vec::new());
    };
    let hosting = MysqlHosting::detect(session).await?;
    let warning = |name: &str| {
        let text = format!("a server crash may lose committed writes because `{name}` is not 1");
        PreflightFinding::new(FindingSeverity::Warning, text)
            .with_remedy(hosting.change_setting(name, "1"))
    };
    let mut findings = Vec::new();
    // In MariaDB, 3 is a stricter variant of 1.
    if !matches!(&*row.text(0), "1" | "3") {
        findings.push(warning("innodb_flush_log_at_trx_commit"));
    }
    if row.text(2) == "1" && row.text(1) != "1" {
        findings.push(warning("sync_binlog"));
    }
    Ok(findings)
}

/// Reports the privileges that the account lacks on the database.
async fn check_privileges(
    session: &mut MysqlSession,
    database: &str,
    refuses_triggers: bool,
) -> Result<Option<PreflightFinding>, ConnectorError> {
    let query = format!(
        "SELECT PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE <> 'USAGE' \
         AND {IS_GRANTEE} \
         UNION SELECT PRIVILEGE_TYPE FROM information_schema.SCHEMA_PRIVILEGES \
         WHERE {IS_GRANTEE} AND {} LIKE TABLE_SCHEMA",
        quote_literal(database)
    );
    let granted: Vec<_> = session
        .rows(&query)
        .await?
        .iter()
        .map(|row| row.text(0))
        .collect();
    let required = [
        "SELECT",
        "INSERT",
        "UPDATE",
        "DELETE",
        "CREATE",
        "ALTER",
        "CREATE TEMPORARY TABLES",
    ];
    // MySQL hides triggers from a user without the privilege to create them.
    let missing = required
        .into_iter()
        .chain(refuses_triggers.then_some("TRIGGER"))
        .filter(|privilege| !granted.iter().any(|granted| granted == privilege));
    let missing = missing.collect::<Vec<_>>().join(", ");
    if missing.is_empty() {
        return Ok(None);
    }
    let user = session.text("SELECT CURRENT_USER()").await?;
    let user = user.replace('@', "'@'");
    let text = format!(
        "the user has not been directly granted these privileges on database `{database}`: {missing}"
    );
    let hint = format!(
        "GRANT {missing} ON {}.* TO '{user}'",
        quote_identifier(database)
    );
    Ok(Some(
        PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint),
    ))
}

/// Reports how a table's keys affect the sink.
fn check_keys(table: &SqlTargetTable) -> Vec<PreflightFinding> {
    let (name, sql) = (&table.name, &table.sql);
    let mut findings = Vec::new();
    if table.key.is_empty() {
        let text = format!(
            "table `{name}` has no key, so updates and deletes are rejected unless they carry the whole old row"
        );
        let hint = format!("ALTER TABLE {sql} ADD PRIMARY KEY (...)");
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
    }
    for column in table.key.iter().map(|index| &table.columns[*index]) {
        // `a` and `A` would map to the same row.
        if column.ignores_case {
            let column_name = &column.spec.name;
            let text = format!(
                "keys that differ only in case map to the same row in table `{name}`, because \
                 column `{column_name}` has a case-insensitive collation"
            );
            let hint = format!(
                "ALTER TABLE {sql} MODIFY {} {} CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL",
                quote_identifier(column_name),
                column.spec.native
            );
            findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
        }
    }
    if !table.unique_indexes.is_empty() {
        let text = format!(
            "table `{name}` has additional unique indexes, so its rows are written through a \
             staging table: `{}`",
            table.unique_indexes.join("`, `")
        );
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    findings
}

/// Lists the existing tables.
pub(crate) async fn discover(options: &MysqlOptions) -> Result<Vec<Dataset>, ConnectorError> {
    let (mut session, _) = connect(&options.connect_options()?).await?;
    let (names, sizes): (Vec<_>, Vec<_>) = describe::list_tables(&mut session)
        .await?
        .into_iter()
        .map(|((schema, table), size)| {
            let schema = Some(schema);
            (SqlTableName { schema, table }, size)
        })
        .unzip();
    let tables = describe::describe_each(&mut session, &names).await?;

    let mut datasets = Vec::new();
    for (table, (rows, bytes)) in tables.into_iter().zip(sizes) {
        let table = match table {
            Ok(Some(table)) => table,
            // The table was just dropped.
            Ok(None) => continue,
            // The table is not writable.
            Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => continue,
            Err(error) => return Err(error),
        };
        let mut dataset = table.dataset();
        (dataset.rows, dataset.bytes) = (rows, bytes);
        dataset.findings = check_keys(&table);
        datasets.push(dataset);
    }
    Ok(datasets)
}
