//! What is looked at and made before a capture begins, and taken away after it.

use std::collections::HashMap;

use hermod_sdk::{
    Column, ConnectorError, Dataset, ErrorKind, Finding, Message, Operation, Shape, SourceContext,
    Text, Weight,
};

use super::{
    PostgresCaptureConfig,
    catalog::Catalog,
    change::{LookedUp, Origin as Row, Writer},
    connection::Cells,
    dial::Origin,
    identity,
    line::Line,
    login::Purpose,
    note::Note,
    publication::{self, Found},
    quote::{TableName, literal, name, table},
    relation::Member,
    units::{published, readable},
    watch,
};

/// What is asked about the server: level of the log, free slots, free senders, right, user, limit.
const SERVER: &str = "SELECT current_setting('wal_level'), \
    current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots), \
    current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication), \
    (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = current_user) OR EXISTS \
    (SELECT 1 FROM pg_roles WHERE rolname = 'rds_replication' AND pg_has_role(oid, 'member')), \
    current_user, current_setting('max_slot_wal_keep_size', true)";

/// Whether a publication exists; else the database in which the user may make none.
const PUBLISHER: &str = "SELECT EXISTS (SELECT 1 FROM pg_publication WHERE pubname = $), \
    CASE WHEN NOT has_database_privilege(current_database(), 'CREATE') THEN current_database() END";

/// Looks at everything that a capture needs, and returns all that is in its way at once.
pub(super) async fn inspect(
    config: &PostgresCaptureConfig,
) -> Result<Vec<Finding>, ConnectorError> {
    let mut catalog = catalog(config)?;
    let mut all = Vec::new();
    let server = catalog.query(SERVER).await?.into_iter().next();
    let user = server
        .and_then(|row| about_server(row, &mut all))
        .unwrap_or_default();
    let mut tables = Vec::new();
    if !config.tables.is_empty() {
        for named in config.tables.chunks(1) {
            match publication::find(&mut catalog, named).await {
                Ok(found) => tables.extend(found),
                // Each one that is missing is said, beside all else.
                Err(error) if error.kind() == ErrorKind::Auth => {
                    all.push(Finding::new(Weight::Fault, error.to_string()));
                }
                Err(error) => return Err(error),
            }
        }
        tables.sort();
        tables.dedup();
        let mut foreign = Vec::new();
        for found in &tables {
            if !about_table(&mut catalog, found, &user, &mut all).await? {
                foreign.push(table(&found.schema, &found.name));
            }
        }
        all.extend(about_publication(&mut catalog, config, &user, &foreign).await?);
    }
    all.extend(about_identities(&mut catalog, config, &tables).await?);
    Ok(all)
}

/// I11: finds the tables whose UPDATE and DELETE the publication would break, or does already.
async fn about_identities(
    catalog: &mut Catalog,
    config: &PostgresCaptureConfig,
    tables: &[Found],
) -> Result<Vec<Finding>, ConnectorError> {
    let named = config.publication_name.as_deref().unwrap_or_default();
    let comment = publication::comment(catalog, named).await?;
    let mut problems = identity::audit(catalog, named).await?;
    // Children are in somebody else's publication only if its owner has put them there.
    let tables = match comment {
        Some(comment) if Note::read(&comment).is_none() => tables.to_vec(),
        _ => publication::with_children(catalog, tables).await?,
    };
    let ids = publication::ids(&tables);
    for problem in identity::assess(catalog, named, &ids).await?.problems {
        if !problems.iter().any(|known| known.text == problem.text) {
            problems.push(problem);
        }
    }
    let findings = problems.iter().map(|it| it.finding(Weight::Fault));
    Ok(findings.collect())
}

/// Adds to an error that wants a person all that stands in the way of the capture, as the test of a connection lists it.
pub(super) async fn explained(
    config: &PostgresCaptureConfig,
    error: ConnectorError,
) -> ConnectorError {
    if error.kind() != ErrorKind::Auth || error.mend().is_some() {
        return error;
    }
    // Where nobody gets in, the error says all that is known.
    let found = inspect(config).await.unwrap_or_default();
    let faults = found.iter().filter(|found| found.weight == Weight::Fault);
    let mends =
        faults.filter_map(|found| Some(format!("{}: {}", found.text, found.mend.as_ref()?)));
    let mends: Vec<_> = mends.collect();
    if mends.is_empty() {
        return error;
    }
    error.with_mend(mends.join("; "))
}

/// Takes slot and publication away. What is gone already is no error, so it can be tried until it succeeds.
pub(super) async fn remove(
    config: &PostgresCaptureConfig,
    cx: &SourceContext,
) -> Result<(), ConnectorError> {
    let flight = config.flight(cx)?;
    let mut catalog = catalog(config)?;
    watch::remove(&mut catalog, &flight.slot).await?;
    publication::remove(&mut catalog, &flight.slot).await
}

/// Which tables could be captured: `c` is their row of `pg_class`, `n` that of their schema.
const CAPTURED: &str = "c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence = 'p' \
    AND n.nspname <> 'information_schema' AND NOT starts_with(n.nspname, 'pg_')";

/// Lists the tables that could be captured, with their columns.
pub(super) async fn tables(config: &PostgresCaptureConfig) -> Result<Vec<Dataset>, ConnectorError> {
    let mut catalog = catalog(config)?;
    let rows = catalog
        .query(&format!(
            "SELECT c.oid, n.nspname, c.relname, c.reltuples::bigint, \
             EXISTS (SELECT 1 FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE {CAPTURED} ORDER BY n.nspname, c.relname"
        ))
        .await?;
    let mut columns = columns(&mut catalog).await?;
    let found = |row: Cells| {
        let [id, schema, name, rows, has_key] = row.try_into().ok()?;
        let mut dataset = Dataset::new("table", schema?, name?);
        // It is -1 where the server never counted.
        dataset.rows = rows.and_then(|text| text.parse().ok());
        dataset.shape = columns.remove(&id?).map(Shape::new);
        if has_key? != "t" {
            let text =
                "it has no primary key, so its rows cannot be told apart where they are written";
            dataset.findings.push(Finding::new(Weight::Warning, text));
        }
        Some(dataset)
    };
    Ok(rows.into_iter().filter_map(found).collect())
}

/// Returns the columns that a capture brings, by the number of their table. All tables are asked about at once: there may
/// be thousands.
async fn columns(catalog: &mut Catalog) -> Result<HashMap<String, Vec<Column>>, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT c.oid, a.attname, a.atttypid, a.atttypmod, a.attnotnull, \
             coalesce(a.attnum = ANY (i.indkey), false) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_attribute a ON a.attrelid = c.oid \
             LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indisprimary \
             WHERE {CAPTURED} AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' \
             ORDER BY c.oid, a.attnum"
        ))
        .await?;
    // Types are few, however many columns there are. Each is looked up once, as the one column of a made-up table.
    let (mut types, mut places) = (Vec::new(), HashMap::new());
    let mut found = Vec::with_capacity(rows.len());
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
        let place = *places.entry((type_id, modifier)).or_insert_with(|| {
            types.push(Member {
                name: String::new(),
                type_id,
                modifier,
                identifies: false,
            });
            types.len() - 1
        });
        let is = |flag: Option<String>| flag.as_deref() == Some("t");
        found.push((table, name, place, is(required), is(key)));
    }
    let known = catalog.assemble(0, "", "", b'd', &types).await?;
    let mut tables = HashMap::<_, Vec<Column>>::new();
    for (table, name, place, is_required, is_key) in found {
        let mut column = known.shape.columns()[place].clone();
        column.name = name.into();
        column.key = is_key;
        column.nullable = !is_required;
        tables.entry(table).or_default().push(column);
    }
    Ok(tables)
}

/// Reads a few rows of a table, as the capture would bring them.
pub(super) async fn sample(
    config: &PostgresCaptureConfig,
    dataset: &Dataset,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut catalog = catalog(config)?;
    let wanted = TableName {
        schema: Some(dataset.schema.to_string()),
        table: dataset.name.to_string(),
    };
    let found = publication::find(&mut catalog, &[wanted.to_string()]).await?;
    let mut messages = Vec::new();
    let Some(found) = found.first() else {
        return Ok(messages);
    };
    let Some(known) = published(&mut catalog, found.id).await? else {
        return Ok(messages);
    };
    let readable = readable(&mut catalog, &known, None).await?;
    let mut connection = Origin::of(config)?.connect(Purpose::Statements).await?;
    let (columns, place) = (&readable.columns, table(&known.schema, &known.name));
    let copy = format!("COPY (SELECT {columns} FROM {place} LIMIT {count}) TO STDOUT");
    connection.copy_out(&copy).await?;
    let (mut line, mut writer) = (Line::default(), Writer::default());
    while let Some(row) = connection.copied().await? {
        line.read(&row);
        let origin = Row {
            table: &readable.table,
            space: "sample",
            number: messages.len() as u64 + 1,
            time_ms: None,
        };
        let (tuple, none) = (line.tuple(), LookedUp::new());
        messages.push(writer.row(origin, Operation::Snapshot, tuple, None, &none));
    }
    Ok(messages)
}

fn catalog(config: &PostgresCaptureConfig) -> Result<Catalog, ConnectorError> {
    Ok(Catalog::new(Origin::of(config)?, Text::new()))
}

/// Adds what is wrong with the server, and returns the user's name.
fn about_server(row: Cells, all: &mut Vec<Finding>) -> Option<String> {
    let [level, slots, senders, may, user, limit] = row.try_into().ok()?;
    let user = user?;
    let mut add = |weight, message: &str, mend: String| {
        all.push(Finding::new(weight, message).with_mend(mend));
    };
    if level? != "logical" {
        let message = "`wal_level` is not `logical`, so the server's log does not tell of rows; it has to be restarted after the change";
        add(
            Weight::Fault,
            message,
            "ALTER SYSTEM SET wal_level = 'logical'".to_owned(),
        );
    }
    for (left, setting) in [
        (slots, "max_replication_slots"),
        (senders, "max_wal_senders"),
    ] {
        if left?.parse::<i64>().ok()? <= 0 {
            let message = format!(
                "all places of `{setting}` are taken; the server has to be restarted after the change"
            );
            add(
                Weight::Fault,
                &message,
                format!("ALTER SYSTEM SET {setting} = '20'"),
            );
        }
    }
    if may? != "t" {
        let message = format!("the user `{user}` may not read the server's log");
        add(
            Weight::Fault,
            &message,
            format!("ALTER ROLE {} REPLICATION", name(&user)),
        );
    }
    if limit.as_deref() == Some("-1") {
        let message = "the server keeps its log for a capture that stands still until its disk is full; `max_slot_wal_keep_size` sets a limit";
        let mend = "ALTER SYSTEM SET max_slot_wal_keep_size = '50GB'; SELECT pg_reload_conf()";
        add(Weight::Warning, message, mend.to_owned());
    }
    Some(user)
}

/// Adds what is wrong with a table apart from its replica identity, and returns whether it is the user's.
async fn about_table(
    catalog: &mut Catalog,
    found: &Found,
    user: &str,
    all: &mut Vec<Finding>,
) -> Result<bool, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT has_table_privilege(c.oid, 'SELECT'), pg_has_role(c.relowner, 'USAGE'), c.relkind = 'p' AND NOT EXISTS \
             (SELECT 1 FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indimmediate) \
             FROM pg_class c WHERE c.oid = {}",
            found.id
        ))
        .await?;
    let Some(Ok(row)) = rows.into_iter().next().map(<[_; 3]>::try_from) else {
        return Ok(true);
    };
    let [may_read, owns, has_keyless_partitions] = row.map(|it| it.as_deref() == Some("t"));
    let place = table(&found.schema, &found.name);
    if !may_read {
        let message = format!("the user `{user}` may not read {place}");
        let grant = format!("GRANT SELECT ON {place} TO {}", name(user));
        all.push(Finding::new(Weight::Fault, message).with_mend(grant));
    }
    if has_keyless_partitions {
        let message = format!(
            "new partitions of {place} get no replica identity, since it has no usable primary key: set one in the transaction \
             that creates each partition, or the table stops being captured"
        );
        let fix = format!("ALTER TABLE {place} ADD PRIMARY KEY (…)");
        all.push(Finding::new(Weight::Warning, message).with_mend(fix));
    }
    all.extend(about_omissions(catalog, found).await?);
    Ok(owns)
}

/// Warns of the parts of a table that the server does not send.
async fn about_omissions(
    catalog: &mut Catalog,
    found: &Found,
) -> Result<Vec<Finding>, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (id) AS (SELECT {id}::oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id) \
             SELECT (SELECT string_agg(c.oid::regclass::text, ', ') FROM tree JOIN pg_class c ON c.oid = id \
             WHERE c.relpersistence = 'u'), (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute \
             WHERE attrelid = {id} AND attgenerated <> '' AND NOT attisdropped)",
            id = found.id
        ))
        .await?;
    let Some(Ok([unlogged, generated])) = rows.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(Vec::new());
    };
    let place = table(&found.schema, &found.name);
    let unlogged = unlogged.map(|names| {
        let message = format!("changes in UNLOGGED parts of {place} are not captured: {names}");
        Finding::new(Weight::Warning, message).with_mend("ALTER TABLE … SET LOGGED")
    });
    let generated = generated.map(|names| {
        let message = format!(
            "generated columns of {place} are left out ({names}), except for stored ones in a publication with \
             `publish_generated_columns = stored` (PostgreSQL 18)"
        );
        Finding::new(Weight::Warning, message)
    });
    Ok(unlogged.into_iter().chain(generated).collect())
}

/// Says who has to make the publication, if it is not there and the user may not.
async fn about_publication(
    catalog: &mut Catalog,
    config: &PostgresCaptureConfig,
    user: &str,
    foreign: &[String],
) -> Result<Option<Finding>, ConnectorError> {
    let named = literal(config.publication_name.as_deref().unwrap_or_default());
    let row = catalog.query(&PUBLISHER.replace('$', &named)).await?;
    let Some(Ok([exists, database])) = row.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(None);
    };
    if exists.as_deref() == Some("t") {
        return Ok(None);
    }
    let (message, mend) = if !foreign.is_empty() {
        let tables = foreign.join(", ");
        let named = config.publication_name.as_deref().map(name);
        let publication = named.unwrap_or_else(|| "hermod".to_owned());
        let belong = if foreign.len() == 1 {
            "belongs"
        } else {
            "belong"
        };
        (
            format!(
                "{tables} {belong} to somebody else, who has to make the publication; then name it as `publication_name`"
            ),
            format!("CREATE PUBLICATION {publication} FOR TABLE {tables}"),
        )
    } else if let Some(database) = database {
        (
            format!("the user `{user}` may not make a publication in the database `{database}`"),
            format!(
                "GRANT CREATE ON DATABASE {} TO {}",
                name(&database),
                name(user)
            ),
        )
    } else {
        return Ok(None);
    };
    Ok(Some(Finding::new(Weight::Fault, message).with_mend(mend)))
}
