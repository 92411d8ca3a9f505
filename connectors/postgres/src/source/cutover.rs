//! What a target needs before it can replace the source: every committed change, and the sequences.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, Position, SequenceColumn, SourceSequence,
    scan::SourceWatermark,
};

use super::{
    Lsn, PostgresCdcConfig, PostgresCdcPosition, PostgresSnapshot, catalog::PgCatalog,
    schema::channel::BARRIER, scope::CaptureScope, setup::scoped_catalog, snapshot::window::PREFIX,
};
use crate::quote::{literal, table};

/// Lists each sequence with every column that takes its default from it, if any.
const SEQUENCES: &str = "SELECT n.nspname, q.relname, current_database(), tn.nspname, t.relname, a.attname \
    FROM pg_class q JOIN pg_namespace n ON n.oid = q.relnamespace LEFT JOIN LATERAL \
    (SELECT d.adrelid, d.adnum FROM pg_depend x JOIN pg_attrdef d ON d.oid = x.objid \
    WHERE x.classid = 'pg_attrdef'::regclass AND x.refclassid = 'pg_class'::regclass AND x.refobjid = q.oid \
    UNION SELECT x.refobjid, x.refobjsubid FROM pg_depend x WHERE x.classid = 'pg_class'::regclass AND x.objid = q.oid \
    AND x.refclassid = 'pg_class'::regclass AND x.deptype = 'i') u (id, number) ON true \
    LEFT JOIN pg_attribute a ON a.attrelid = u.id AND a.attnum = u.number LEFT JOIN pg_class t ON t.oid = u.id \
    LEFT JOIN pg_namespace tn ON tn.oid = t.relnamespace WHERE q.relkind = 'S' AND q.relpersistence <> 't'";

/// Lists the sequences that the user may not read, each with the statements that allow it.
const UNREADABLE_SEQUENCES: &str = "SELECT n.nspname, q.relname, \
    format('GRANT USAGE ON SCHEMA %1$I TO %2$I; GRANT SELECT ON ALL SEQUENCES IN SCHEMA %1$I TO %2$I', n.nspname, current_user) \
    FROM pg_class q JOIN pg_namespace n ON n.oid = q.relnamespace WHERE q.relkind = 'S' \
    AND NOT (has_table_privilege(q.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'))";

/// Returns a watermark that a position reaches once it has every transaction committed so far,
/// including DDL that the stream does not show, and owes no snapshot.
pub(crate) async fn watermark(
    config: &PostgresCdcConfig,
) -> Result<SourceWatermark, ConnectorError> {
    if config.snapshot == PostgresSnapshot::Only {
        return Ok(reached_when(|position| {
            position.once.as_ref().is_some_and(|it| it.is_finished())
        }));
    }

    // Its commit also flushes those that were made with `synchronous_commit` off.
    let sql = format!("SELECT pg_logical_emit_message(true, '{PREFIX}', '{BARRIER}')");
    let barrier: Lsn = query_value(&mut scoped_catalog(config)?, &sql).await?;
    Ok(reached_when(move |position| {
        position.lsn >= barrier
            && position.catalog >= Some(barrier)
            && position.copy.is_none()
            && position.unfinished().is_empty()
            && position
                .pages
                .as_ref()
                .is_none_or(|pages| pages.waiting.is_empty())
    }))
}

/// Fails if the user may not read a sequence, since a target could then assign its values again.
pub(crate) async fn require_readable_sequences(
    config: &PostgresCdcConfig,
    tables: &[Dataset],
) -> Result<(), ConnectorError> {
    let mut catalog = scoped_catalog(config)?;
    let selected = select_sequences(&mut catalog, config, tables).await?;

    for row in catalog.query(UNREADABLE_SEQUENCES).await? {
        if let [Some(schema), Some(name), Some(remedy)] = &row[..]
            && selected.contains_key(&(schema.clone(), name.clone()))
        {
            let message = format!(
                "cannot read the sequence {} at the source",
                table(schema, name)
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy(remedy.as_str()));
        }
    }
    Ok(())
}

/// The captured columns that use each sequence, by its schema and name.
type SequenceUsers = BTreeMap<(String, String), Vec<SequenceColumn>>;

/// Lists the sequences that the given tables use, and the unused ones that are in their schemas or
/// match `tables`.
async fn select_sequences(
    catalog: &mut PgCatalog,
    config: &PostgresCdcConfig,
    tables: &[Dataset],
) -> Result<SequenceUsers, ConnectorError> {
    let captured: HashSet<(&str, &str)> =
        tables.iter().map(|it| (&*it.schema, &*it.name)).collect();
    let schemas: HashSet<&str> = tables.iter().map(|it| &*it.schema).collect();
    let filter = CaptureScope::from_config(config)?.tables;

    let mut users = SequenceUsers::new();
    for row in catalog.query(SEQUENCES).await? {
        let [Some(schema), Some(name), Some(database), user @ ..] = &row[..] else {
            continue;
        };
        let sequence = users.entry((schema.clone(), name.clone()));
        if let [Some(schema), Some(table), Some(column)] = user {
            if captured.contains(&(schema.as_str(), table.as_str())) {
                sequence
                    .or_default()
                    .push(SequenceColumn::new(database, schema, table, column));
            }
        } else if !filter.excludes(schema, name)
            && (schemas.contains(schema.as_str())
                || filter.included.iter().any(|it| it.matches(schema, name)))
        {
            sequence.or_default();
        }
    }

    Ok(users)
}

/// Reads the sequences that belong to a copy of the given tables.
pub(crate) async fn sequences(
    config: &PostgresCdcConfig,
    tables: &[Dataset],
) -> Result<Vec<SourceSequence>, ConnectorError> {
    let mut catalog = scoped_catalog(config)?;
    let users = select_sequences(&mut catalog, config, tables).await?;

    let mut sequences = Vec::new();
    for ((schema, name), columns) in users {
        let next = next_value(&mut catalog, &schema, &name).await?;
        let mut sequence = SourceSequence::new(schema, name, next);
        sequence.columns = columns;
        sequences.push(sequence);
    }
    Ok(sequences)
}

/// Returns the value that a sequence assigns next. If the user may not read it, returns its start
/// value, so that a target still moves past the values in its rows.
///
/// I11: each sequence is read by a statement of its own, so that no lock is held while waiting.
async fn next_value(
    catalog: &mut PgCatalog,
    schema: &str,
    name: &str,
) -> Result<i128, ConnectorError> {
    let sequence = table(schema, name);
    let sql = format!(
        "SELECT q.last_value::numeric + CASE WHEN q.is_called THEN s.seqincrement ELSE 0 END \
         FROM {sequence} q JOIN pg_sequence s ON s.seqrelid = q.tableoid"
    );
    match query_value(catalog, &sql).await {
        Err(error) if error.is_denied() => {
            tracing::warn!(
                "cannot read the sequence {sequence}, so the target continues after the highest value in its \
                 rows; grant the user SELECT on the sequence"
            );
            let sql = format!(
                "SELECT seqstart FROM pg_sequence JOIN pg_class q ON q.oid = seqrelid \
                 JOIN pg_namespace n ON n.oid = q.relnamespace WHERE n.nspname = {} AND q.relname = {}",
                literal(schema),
                literal(name)
            );
            query_value(catalog, &sql).await
        }
        result => result,
    }
}

async fn query_value<T: std::str::FromStr>(
    catalog: &mut PgCatalog,
    sql: &str,
) -> Result<T, ConnectorError> {
    let mut values = catalog.query(sql).await?.into_iter().flatten().flatten();
    values
        .find_map(|text| text.parse().ok())
        .ok_or_else(|| ConnectorError::new(ErrorKind::Unavailable, "PostgreSQL returned no value"))
}

fn reached_when(
    is_reached: impl Fn(&PostgresCdcPosition) -> bool + Send + Sync + 'static,
) -> SourceWatermark {
    SourceWatermark::Position(Box::new(move |position: &Position| {
        position
            .decode()
            .is_ok_and(|position| is_reached(&position))
    }))
}
