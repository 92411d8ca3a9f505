//! Preflight checks and table discovery before CDC starts, and cleanup afterward.

use std::{collections::HashMap, sync::Arc};

use hermod_connectors_sql::managed::ManagedService;
use hermod_sdk::{
    Column, ConnectorError, Dataset, ErrorKind, FindingSeverity, Message, Operation,
    PreflightFinding, RowSchema, SourceContext, Text,
};

use super::{
    PostgresCdcConfig, PostgresSnapshot,
    catalog::{
        PgCatalog,
        generated::OMISSION_CAUSE,
        identity, key_index_join, row_security,
        tables::{capturable_columns, find_by_oid, load_projection},
    },
    client::{auth::PgSessionMode, connect::PgCdcEndpoint, connection::PgTextRow},
    codec::{
        copy_row::PgCopyRow,
        encoder::{FetchedValues, RowChangeContext as Row, RowMessageEncoder},
        relation::PgStreamColumn,
    },
    publication::{self, PgCatalogTable, coverage::Coverage, metadata::PublicationMetadata},
    scope::CaptureScope,
    stream::slot_monitor,
};
use crate::{
    managed::{PgHosting, SERVICE_EXPRESSION},
    quote::{PgTableName, literal, name, table},
};

/// Queries the WAL level, free slots, free WAL senders, replication privilege, current user and WAL
/// retention limit.
const SERVER_QUERY: &str = "SELECT current_setting('wal_level'), \
    current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots), \
    current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication), \
    (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = current_user) OR EXISTS \
    (SELECT 1 FROM pg_roles WHERE rolname = 'rds_replication' AND pg_has_role(oid, 'member')), \
    current_user, current_setting('max_slot_wal_keep_size', true)";

/// Queries whether a publication exists, and the database name if the user may not create one in
/// it.
const PUBLICATION_QUERY: &str = "SELECT EXISTS (SELECT 1 FROM pg_publication WHERE pubname = $), \
    CASE WHEN NOT has_database_privilege(current_database(), 'CREATE') THEN current_database() END";

/// Phrases of server errors, each with a phrase of the finding that states the same problem. An error
/// that matches none, such as a translated one, is reported along with the findings.
const RESTATED_ERRORS: &[(&str, &str)] = &[
    ("wal_level", "`wal_level`"),
    ("to start walsender", "REPLICATION attribute"),
    ("to start WAL sender", "REPLICATION attribute"),
    ("permission denied for table", "SELECT privilege"),
    ("permission denied for database", "create a publication"),
    ("must be owner of table", "create a publication"),
];

/// Checks all prerequisites of CDC and returns every problem found.
pub(crate) async fn inspect(
    config: &PostgresCdcConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut catalog = scoped_catalog(config)?;
    let mut findings = Vec::new();
    let server = catalog
        .query(&format!("{SERVER_QUERY}, {SERVICE_EXPRESSION}"))
        .await?
        .into_iter()
        .next();
    let user = server
        .and_then(|row| check_server(row, &mut findings))
        .unwrap_or_default();
    let mut tables = Vec::new();
    if !config.tables.is_empty() {
        for table_name in config.tables.chunks(1) {
            match publication::resolve_tables(&mut catalog, table_name).await {
                Ok(resolved) => tables.extend(resolved),
                // Report each missing table along with the other findings.
                Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
                    findings.push(PreflightFinding::new(
                        FindingSeverity::Fault,
                        error.to_string(),
                    ));
                }
                Err(error) => return Err(error),
            }
        }
        tables.sort();
        tables.dedup();
        let mut not_owned = Vec::new();
        for resolved in &tables {
            if !check_table(&mut catalog, resolved, &user, &mut findings).await? {
                not_owned.push(table(&resolved.schema, &resolved.name));
            }
        }
        findings.extend(check_publication(&mut catalog, config, &user, &not_owned).await?);
        findings.extend(
            Coverage::survey(&mut catalog, &config.tables, &tables)
                .await?
                .findings(),
        );
    }
    findings.extend(check_identities(&mut catalog, config, &tables).await?);
    if let Some(publication_name) = &config.publication_name {
        findings.extend(publication::operations::check(&mut catalog, publication_name).await?);
    }
    let severity = if config.snapshot == PostgresSnapshot::Never {
        FindingSeverity::Warning
    } else {
        FindingSeverity::Fault
    };
    let publication_name = config.publication_name.as_deref().unwrap_or_default();
    let ids: Vec<_> = tables.iter().map(|table| table.id).collect();
    findings.extend(row_security::check(&mut catalog, publication_name, &ids, severity).await?);
    Ok(findings)
}

/// I11: finds the tables whose UPDATE and DELETE the publication would break, or already breaks.
async fn check_identities(
    catalog: &mut PgCatalog,
    config: &PostgresCdcConfig,
    tables: &[PgCatalogTable],
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let publication_name = config.publication_name.as_deref().unwrap_or_default();
    let comment = publication::comment(catalog, publication_name).await?;
    let mut problems = identity::audit(catalog, publication_name).await?;
    // An unmanaged publication includes child tables only if its owner added them.
    let tables = match comment {
        Some(comment) if PublicationMetadata::parse(&comment).is_none() => tables.to_vec(),
        _ => publication::with_children(catalog, tables).await?,
    };
    let ids = publication::ids(&tables);
    for problem in identity::assess(catalog, publication_name, &ids)
        .await?
        .problems
    {
        if !problems
            .iter()
            .any(|existing| existing.table_name == problem.table_name)
        {
            problems.push(problem);
        }
    }
    let findings = problems
        .iter()
        .map(|entry| entry.finding(FindingSeverity::Fault));
    Ok(findings.collect())
}

/// Restates an error that needs user action as the list of unmet prerequisites, followed by the
/// statements that fix them.
pub(crate) async fn with_remedies(
    config: &PostgresCdcConfig,
    error: ConnectorError,
) -> ConnectorError {
    if error.kind() != ErrorKind::ACTION_REQUIRED || error.remedy().is_some() {
        return error;
    }
    // If connecting fails, the original error is all there is to report.
    let mut faults = inspect(config).await.unwrap_or_default();
    let original = error.report();
    faults
        .retain(|fault| fault.weight == FindingSeverity::Fault && !original.contains(&fault.text));
    if faults.is_empty() {
        return error;
    }
    let mut problems: Vec<_> = faults.iter().map(|fault| fault.text.clone()).collect();
    let is_restated = RESTATED_ERRORS.iter().any(|(server_phrase, fault_phrase)| {
        original.contains(server_phrase) && problems.iter().any(|text| text.contains(fault_phrase))
    });
    if !is_restated {
        problems.insert(0, original);
    }
    if problems.len() > 1 {
        for (problem, number) in problems.iter_mut().zip(1..) {
            problem.insert_str(0, &format!("({number}) "));
        }
    }
    let error = error.reworded(format!("cannot start CDC: {}", problems.join("; ")));
    let fixes: Vec<_> = faults.into_iter().filter_map(|fault| fault.mend).collect();
    if fixes.is_empty() {
        return error;
    }
    error.with_remedy(fixes.join("; "))
}

/// Drops the slot and the publication. Idempotent, so it can be retried until it succeeds.
pub(crate) async fn remove(
    config: &PostgresCdcConfig,
    cx: &SourceContext,
) -> Result<(), ConnectorError> {
    let replication = config.replication_task(cx)?;
    let mut catalog = catalog(config)?;
    slot_monitor::remove(&mut catalog, &replication.slot).await?;
    publication::remove(&mut catalog, &replication.slot).await
}

/// Condition for tables that can be captured, where `c` is the `pg_class` row and `n` the
/// `pg_namespace` row.
const CAPTURABLE: &str = "c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence = 'p' \
    AND n.nspname <> 'information_schema' AND NOT starts_with(n.nspname, 'pg_')";

/// Lists the tables that can be captured, with their columns.
pub(crate) async fn tables(config: &PostgresCdcConfig) -> Result<Vec<Dataset>, ConnectorError> {
    let (mut catalog, key_index) = (catalog(config)?, key_index_join());
    let rows = catalog
        .query(&format!(
            "SELECT c.oid, n.nspname, c.relname, c.reltuples::bigint, k.columns IS NOT NULL \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace {key_index} \
             WHERE {CAPTURABLE} ORDER BY n.nspname, c.relname"
        ))
        .await?;
    let mut columns = columns(&mut catalog).await?;
    let to_dataset = |row: PgTextRow| {
        let [id, schema, name, rows, has_key] = row.try_into().ok()?;
        let mut dataset = Dataset::new("table", schema?, name?);
        // `reltuples` is -1 if the table has never been analyzed.
        dataset.rows = rows.and_then(|text| text.parse().ok());
        dataset.shape = columns.remove(&id?).map(RowSchema::new);
        if has_key? != "t" {
            let text = "the table has no primary key, so CDC requires REPLICA IDENTITY FULL, and targets \
                 find its rows by comparing all columns";
            dataset
                .findings
                .push(PreflightFinding::new(FindingSeverity::Warning, text));
        }
        Some(dataset)
    };
    Ok(rows.into_iter().filter_map(to_dataset).collect())
}

/// Returns the captured columns by table OID. Uses one query for all tables, because there may be
/// thousands.
async fn columns(catalog: &mut PgCatalog) -> Result<HashMap<String, Vec<Column>>, ConnectorError> {
    let is_captured = capturable_columns(catalog.version().await?);
    let key_index = key_index_join();
    let rows = catalog
        .query(&format!(
            "SELECT c.oid, a.attname, a.atttypid, a.atttypmod, a.attnotnull, \
             coalesce(a.attnum = ANY (k.columns), false) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace {key_index} \
             JOIN pg_attribute a ON a.attrelid = c.oid \
             WHERE {CAPTURABLE} AND a.attnum > 0 AND NOT a.attisdropped AND {is_captured} \
             ORDER BY c.oid, a.attnum"
        ))
        .await?;
    // There are few distinct types, however many columns there are. Resolve each once, as a column
    // of a synthetic table.
    let (mut types, mut type_indexes) = (Vec::new(), HashMap::new());
    let mut column_rows = Vec::with_capacity(rows.len());
    for row in rows {
        let Ok(
            [
                Some(table),
                Some(name),
                Some(id),
                Some(modifier),
                required,
                key,
            ],
        ) = <[_; 6]>::try_from(row)
        else {
            continue;
        };
        let (Ok(type_id), Ok(modifier)) = (id.parse(), modifier.parse()) else {
            continue;
        };
        let type_index = *type_indexes.entry((type_id, modifier)).or_insert_with(|| {
            types.push(PgStreamColumn {
                name: String::new(),
                type_id,
                modifier,
                is_identity: false,
            });
            types.len() - 1
        });
        let is_true = |flag: Option<String>| flag.as_deref() == Some("t");
        column_rows.push((table, name, type_index, is_true(required), is_true(key)));
    }
    let type_table = catalog.build_table(0, "", "", b'd', &types).await?;
    let mut tables = HashMap::<_, Vec<Column>>::new();
    for (table, name, type_index, is_required, is_key) in column_rows {
        let mut column = type_table.row_schema.columns()[type_index].clone();
        column.name = name.into();
        column.key = is_key;
        column.nullable = !is_required;
        tables.entry(table).or_default().push(column);
    }
    Ok(tables)
}

/// Reads sample rows of a table, encoded as CDC would emit them.
pub(crate) async fn sample(
    config: &PostgresCdcConfig,
    dataset: &Dataset,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut catalog = scoped_catalog(config)?;
    let table_name = PgTableName {
        schema: Some(dataset.schema.to_string()),
        table: dataset.name.to_string(),
    };
    let resolved = publication::resolve_tables(&mut catalog, &[table_name.to_string()]).await?;
    let mut messages = Vec::new();
    let Some(resolved) = resolved.first() else {
        return Ok(messages);
    };
    let Some(published_table) = find_by_oid(&mut catalog, resolved.id).await? else {
        return Ok(messages);
    };
    let projection = load_projection(&mut catalog, &published_table, None).await?;
    let mut connection = PgCdcEndpoint::from_config(config)?
        .connect(PgSessionMode::Sql)
        .await?;
    let (columns, qualified_name) = (
        &projection.columns,
        table(&published_table.schema, &published_table.name),
    );
    let copy_sql = format!("COPY (SELECT {columns} FROM {qualified_name} LIMIT {count}) TO STDOUT");
    connection.copy_out(&copy_sql).await?;
    let (mut copy_row, mut encoder) = (PgCopyRow::default(), RowMessageEncoder::default());
    while let Some(row) = connection.next_copy_row().await? {
        copy_row.parse_line(&row);
        let context = Row {
            table: &projection.table,
            id_prefix: "sample",
            number: messages.len() as u64 + 1,
            time_ms: None,
        };
        let (tuple, no_fetched) = (copy_row.tuple(), FetchedValues::new());
        messages.push(encoder.encode_row(context, Operation::Snapshot, tuple, None, &no_fetched));
    }
    Ok(messages)
}

fn catalog(config: &PostgresCdcConfig) -> Result<PgCatalog, ConnectorError> {
    Ok(PgCatalog::new(
        PgCdcEndpoint::from_config(config)?,
        Text::new(),
    ))
}

/// Returns a catalog that applies the source's table and column patterns.
pub(crate) fn scoped_catalog(config: &PostgresCdcConfig) -> Result<PgCatalog, ConnectorError> {
    Ok(catalog(config)?.with_scope(&Arc::new(CaptureScope::from_config(config)?)))
}

/// Adds findings about the server, and returns the user name.
fn check_server(row: PgTextRow, findings: &mut Vec<PreflightFinding>) -> Option<String> {
    let [
        level,
        slots,
        senders,
        can_replicate,
        user,
        wal_limit,
        service,
    ] = row.try_into().ok()?;
    let hosting = PgHosting::parse(service.as_deref());
    let user = user?;
    let mut add = |severity, message: &str, fix: String| {
        findings.push(PreflightFinding::new(severity, message).with_remedy(fix));
    };
    let level = level?;
    if level != "logical" {
        let message = format!(
            "`wal_level` is `{level}`, but must be `logical` (restart PostgreSQL after changing it)"
        );
        add(
            FindingSeverity::Fault,
            &message,
            hosting.enable_logical_decoding(),
        );
    }
    for (available, setting) in [
        (slots, "max_replication_slots"),
        (senders, "max_wal_senders"),
    ] {
        if available?.parse::<i64>().ok()? <= 0 {
            let message = format!(
                "the `{setting}` limit has been reached (restart PostgreSQL after raising it)"
            );
            add(
                FindingSeverity::Fault,
                &message,
                hosting.change_setting(setting, "20"),
            );
        }
    }
    if can_replicate? != "t" {
        let message = format!("the user `{user}` lacks the REPLICATION attribute");
        add(
            FindingSeverity::Fault,
            &message,
            hosting.grant_replication(&user),
        );
    }
    if wal_limit.as_deref() == Some("-1")
        && let Some(fix) = hosting.limit_retained_wal()
    {
        let message = "WAL retention is unlimited, so a stalled slot can fill the server's disk. Set \
         `max_slot_wal_keep_size` to limit it";
        add(FindingSeverity::Warning, message, fix);
    }
    if hosting.0 == Some(ManagedService::Neon) {
        let text = "Neon drops replication slots that stay inactive for about 40 hours, so a workflow that is \
                    stopped for longer needs a new snapshot; while it runs, the compute does not scale to zero";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    Some(user)
}

/// Adds findings about a table, other than its replica identity, and returns whether the user owns
/// it.
async fn check_table(
    catalog: &mut PgCatalog,
    catalog_table: &PgCatalogTable,
    user: &str,
    findings: &mut Vec<PreflightFinding>,
) -> Result<bool, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT has_table_privilege(c.oid, 'SELECT'), pg_has_role(c.relowner, 'USAGE'), c.relkind = 'p' AND NOT EXISTS \
             (SELECT 1 FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indimmediate) \
             FROM pg_class c WHERE c.oid = {}",
            catalog_table.id
        ))
        .await?;
    let Some(Ok(row)) = rows.into_iter().next().map(<[_; 3]>::try_from) else {
        return Ok(true);
    };
    let [can_select, is_owner, has_keyless_partitions] =
        row.map(|value| value.as_deref() == Some("t"));
    let table_name = table(&catalog_table.schema, &catalog_table.name);
    if !can_select {
        let message = format!("the user `{user}` lacks the SELECT privilege on {table_name}");
        let grant = format!("GRANT SELECT ON {table_name} TO {}", name(user));
        findings.push(PreflightFinding::new(FindingSeverity::Fault, message).with_remedy(grant));
    }
    if has_keyless_partitions {
        let message = format!(
            "new partitions of {table_name} get no replica identity, since it has no usable primary key: set one in the transaction \
             that creates each partition, or the table stops being captured"
        );
        let fix = format!("ALTER TABLE {table_name} ADD PRIMARY KEY (…)");
        findings.push(PreflightFinding::new(FindingSeverity::Warning, message).with_remedy(fix));
    }
    findings.extend(check_omissions(catalog, catalog_table).await?);
    Ok(is_owner)
}

/// Warns about the parts of a table that the server does not send.
async fn check_omissions(
    catalog: &mut PgCatalog,
    catalog_table: &PgCatalogTable,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let is_captured = capturable_columns(catalog.version().await?);
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (id) AS (SELECT {id}::oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id) \
             SELECT (SELECT string_agg(c.oid::regclass::text, ', ') FROM tree JOIN pg_class c ON c.oid = id \
             WHERE c.relpersistence = 'u'), (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute a \
             WHERE attrelid = {id} AND NOT ({is_captured}) AND NOT attisdropped)",
            id = catalog_table.id
        ))
        .await?;
    let Some(Ok([unlogged, generated])) = rows.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(Vec::new());
    };
    let table_name = table(&catalog_table.schema, &catalog_table.name);
    let unlogged = unlogged.map(|names| {
        let message =
            format!("changes in UNLOGGED parts of {table_name} are not captured: {names}");
        PreflightFinding::new(FindingSeverity::Warning, message)
            .with_remedy("ALTER TABLE … SET LOGGED")
    });
    let generated = generated.map(|names| {
        let message = format!(
            "generated columns of {table_name} are not captured ({names}), because {OMISSION_CAUSE}; \
             the table is marked as diverged unless `exclude_columns` lists them"
        );
        PreflightFinding::new(FindingSeverity::Warning, message)
    });
    Ok(unlogged.into_iter().chain(generated).collect())
}

/// Returns a finding if the publication does not exist and the user is not allowed to create it.
async fn check_publication(
    catalog: &mut PgCatalog,
    config: &PostgresCdcConfig,
    user: &str,
    not_owned: &[String],
) -> Result<Option<PreflightFinding>, ConnectorError> {
    let publication_name = literal(config.publication_name.as_deref().unwrap_or_default());
    let rows = catalog
        .query(&PUBLICATION_QUERY.replace('$', &publication_name))
        .await?;
    let Some(Ok([exists, database])) = rows.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(None);
    };
    if exists.as_deref() == Some("t") {
        return Ok(None);
    }
    let (message, fix) = if !not_owned.is_empty() {
        let tables = not_owned.join(", ");
        let publication_name = config.publication_name.as_deref().map(name);
        let publication = publication_name.unwrap_or_else(|| "hermod".to_owned());
        let next_step = match config.publication_name {
            Some(_) => "",
            None => ", then set `publication_name: hermod`",
        };
        (
            format!(
                "the user `{user}` does not own {tables}, so ask the owner to create a \
                 publication{next_step}"
            ),
            format!("CREATE PUBLICATION {publication} FOR TABLE {tables}"),
        )
    } else if let Some(database) = database {
        (
            format!(
                "the user `{user}` is not allowed to create a publication in the database `{database}`"
            ),
            format!(
                "GRANT CREATE ON DATABASE {} TO {}",
                name(&database),
                name(user)
            ),
        )
    } else {
        return Ok(None);
    };
    Ok(Some(
        PreflightFinding::new(FindingSeverity::Fault, message).with_remedy(fix),
    ))
}
