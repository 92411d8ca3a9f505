//! The tables to snapshot: the published tables and the leaf tables that hold their rows.

use std::sync::Arc;

use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{PgCatalog, generated};
use crate::{
    quote::{literal, name, table},
    source::{
        client::{connection::PgTextRow, lookup::TABLE_OID},
        codec::relation::{PgStreamColumn, PgTableSchema},
    },
};

/// A leaf table: an ordinary table, or a partition of a table that is published through its root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PgSnapshotUnit {
    /// OID of the leaf table.
    pub(crate) leaf: u32,
    /// Quoted name of the leaf table.
    pub(crate) leaf_name: String,
    /// Approximate number of pages.
    pub(crate) pages: u32,
    /// The leaf table's filenode.
    pub(crate) filenode: u32,
    /// The table through which it is published.
    pub(crate) published: PublishedTable,
}

/// A published table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PublishedTable {
    pub(crate) id: u32,
    pub(crate) schema: String,
    pub(crate) name: String,
    pub(crate) identity: u8,
}

/// A published table with its column list and row filter.
#[derive(Clone, Debug)]
pub(crate) struct PublishedProjection {
    pub(crate) table: Arc<PgTableSchema>,
    /// The quoted columns, in stream order.
    pub(crate) columns: String,
    /// The publication's row filter.
    pub(crate) filter: Option<String>,
}

/// Lists the leaf tables of all published tables, in OID order.
pub(crate) async fn snapshot_units(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<Vec<PgSnapshotUnit>, ConnectorError> {
    let publication = literal(publication);
    // I11: `pg_partition_tree` would keep each partition locked while it waits for the next.
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (root, id, is_partitioned) AS (\
               SELECT c.oid, c.oid, c.relkind = 'p' FROM pg_publication_tables p \
               JOIN pg_namespace n ON n.nspname = p.schemaname \
               JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = p.tablename \
               WHERE p.pubname = {publication} \
               UNION ALL SELECT root, h.inhrelid, is_partitioned FROM tree \
               JOIN pg_inherits h ON h.inhparent = tree.id WHERE is_partitioned) \
             SELECT c.oid, n.nspname, c.relname, c.relreplident, l.oid, ln.nspname, l.relname, \
             pg_relation_size(l.oid) / current_setting('block_size')::int, pg_relation_filenode(l.oid) \
             FROM tree JOIN pg_class c ON c.oid = tree.root JOIN pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_class l ON l.oid = tree.id AND l.relkind <> 'p' \
             JOIN pg_namespace ln ON ln.oid = l.relnamespace ORDER BY l.oid::bigint"
        ))
        .await?;
    let filter = &catalog.scope.tables;
    let units = rows.into_iter().filter_map(parse_unit);
    Ok(units
        .filter(|unit| !filter.excludes(&unit.published.schema, &unit.published.name))
        .collect())
}

fn parse_unit(row: PgTextRow) -> Option<PgSnapshotUnit> {
    let [
        id,
        schema,
        name,
        identity,
        leaf,
        leaf_schema,
        leaf_name,
        pages,
        filenode,
    ] = row.try_into().ok()?;
    Some(PgSnapshotUnit {
        leaf: leaf?.parse().ok()?,
        leaf_name: table(&leaf_schema?, &leaf_name?),
        pages: pages?.parse().ok()?,
        filenode: filenode?.parse().ok()?,
        published: PublishedTable {
            id: id?.parse().ok()?,
            schema: schema?,
            name: name?,
            identity: *identity?.as_bytes().first()?,
        },
    })
}

/// Looks up a table by OID. Returns `None` if it does not exist.
pub(crate) async fn find_by_oid(
    catalog: &mut PgCatalog,
    id: u32,
) -> Result<Option<PublishedTable>, ConnectorError> {
    let sql = format!(
        "SELECT n.nspname, c.relname, c.relreplident FROM pg_class c \
         JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = {TABLE_OID}"
    );
    let rows = catalog.query_table(id, &sql).await?;
    let published = |row: PgTextRow| {
        let [schema, name, identity] = row.try_into().ok()?;
        Some(PublishedTable {
            id,
            schema: schema?,
            name: name?,
            identity: *identity?.as_bytes().first()?,
        })
    };
    Ok(rows.into_iter().next().and_then(published))
}

/// Looks up the columns and row filter that the stream applies to a table. Without a publication,
/// the columns are those that a new one would have; a table outside the publication has none.
pub(crate) async fn load_projection(
    catalog: &mut PgCatalog,
    published: &PublishedTable,
    publication: Option<&str>,
) -> Result<PublishedProjection, ConnectorError> {
    let PublishedTable {
        id,
        schema,
        name: table,
        identity,
    } = published;
    let version = catalog.version().await?;
    let (column_filter, filter) = match publication {
        Some(publication) => publication_filters(catalog, published, publication, version).await?,
        None if catalog.scope.is_snapshot_only => ("true".to_owned(), None),
        None => (capturable_columns(version), None),
    };
    let is_identity = match identity {
        b'f' => "true",
        b'n' => "false",
        _ => "coalesce(a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]), false)",
    };
    let index = if *identity == b'i' {
        "i.indisreplident"
    } else {
        "i.indisprimary"
    };
    let rows = catalog
        .query(&format!(
            "SELECT a.attname, a.atttypid, a.atttypmod, {is_identity} FROM pg_attribute a \
             LEFT JOIN pg_index i ON i.indrelid = a.attrelid AND {index} \
             WHERE a.attrelid = {id} AND a.attnum > 0 AND NOT a.attisdropped AND {column_filter} ORDER BY a.attnum"
        ))
        .await?;
    let parse_column = |row: PgTextRow| {
        let [name, type_id, modifier, is_identity] = row.try_into().ok()?;
        Some(PgStreamColumn {
            name: name?,
            type_id: type_id?.parse().ok()?,
            modifier: modifier?.parse().ok()?,
            is_identity: is_identity? == "t",
        })
    };
    let stream_columns: Vec<PgStreamColumn> = rows.into_iter().filter_map(parse_column).collect();
    let table = catalog
        .build_table(*id, schema, table, *identity, &stream_columns)
        .await?
        .without_excluded();
    let columns: Vec<_> = table.columns.iter().map(|it| name(&it.name)).collect();
    Ok(PublishedProjection {
        table: Arc::new(table),
        columns: columns.join(", "),
        filter,
    })
}

/// Returns the SQL condition for the columns `a` that a server of this version can publish.
pub(crate) fn publishable_columns(version: u32) -> &'static str {
    match version {
        ..18 => "a.attgenerated = ''",
        _ => "a.attgenerated <> 'v'",
    }
}

/// Returns the SQL condition for the columns `a` that can be published or computed.
pub(crate) fn capturable_columns(version: u32) -> String {
    let is_publishable = publishable_columns(version);
    format!("({is_publishable} OR {})", generated::IS_COMPUTABLE)
}

/// Returns the SQL conditions for a table's captured columns and published rows.
///
/// The server enumerates all tables for each query of `pg_publication_tables`, which is slow with
/// thousands of them. It is therefore not asked about a plain table that is published whole.
async fn publication_filters(
    catalog: &mut PgCatalog,
    published: &PublishedTable,
    publication: &str,
    version: u32,
) -> Result<(String, Option<String>), ConnectorError> {
    // Column lists and row filters require version 15, generated columns version 18.
    let select_list = match version {
        ..15 => "NULL, NULL",
        _ => "attnames::text, rowfilter",
    };
    let mut rows = catalog
        .query(&published_whole_sql(published.id, publication, version))
        .await?;
    if rows.is_empty() {
        rows = catalog
        .query(&format!(
            "SELECT {select_list} FROM pg_publication_tables WHERE pubname = {} AND schemaname = {} AND tablename = {}",
            literal(publication),
            literal(&published.schema),
            literal(&published.name)
        ))
        .await?;
    }

    let Some(Ok([names, filter])) = rows.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(("false".to_owned(), None));
    };
    let mut column_filter = publishable_columns(version).to_owned();
    if let Some(names) = names {
        column_filter = format!(
            "{column_filter} AND a.attname = ANY ({}::name[])",
            literal(&names)
        );
    }
    let is_computed = generated::is_computed(publication, version);
    Ok((format!("({column_filter} OR {is_computed})"), filter))
}

/// Returns a query with a row of two nulls if the publication lists an unpartitioned table without
/// generated columns, and restricts neither its columns nor its rows.
fn published_whole_sql(table: u32, publication: &str, version: u32) -> String {
    let is_whole = match version {
        ..15 => "true",
        _ => {
            "r.prattrs IS NULL AND r.prqual IS NULL \
              AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '')"
        }
    };
    format!(
        "SELECT NULL, NULL FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid \
         JOIN pg_class c ON c.oid = r.prrelid WHERE p.pubname = {} AND c.oid = {table}::oid \
         AND c.relkind = 'r' AND NOT c.relispartition AND {is_whole}",
        literal(publication)
    )
}

/// Resolves the names of captured tables. Without names, returns all of them.
pub(crate) async fn resolve_captured(
    catalog: &mut PgCatalog,
    publication: &str,
    tables: &[Text],
) -> Result<Vec<PublishedTable>, ConnectorError> {
    let mut units: Vec<_> = snapshot_units(catalog, publication).await?;
    // The partitions of a table are not necessarily adjacent.
    units.sort_by_key(|unit| unit.published.id);
    units.dedup_by_key(|unit| unit.published.id);
    let mut selected: Vec<PublishedTable> = Vec::new();
    for name in tables {
        let matching = units.iter().find(|unit| {
            let PublishedTable {
                schema,
                name: table,
                ..
            } = &unit.published;
            **name == format!("{schema}.{table}")
        });
        let Some(matching) = matching else {
            let message = format!("`{name}` is not a captured table");
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        };
        selected.push(matching.published.clone());
    }
    if tables.is_empty() {
        selected = units.into_iter().map(|unit| unit.published).collect();
    }
    Ok(selected)
}
