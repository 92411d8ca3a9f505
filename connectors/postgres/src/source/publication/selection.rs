//! Resolves the names and patterns of `tables` against the catalog.

use hermod_connectors_sql::filter::TablePattern;
use hermod_sdk::{ConnectorError, ErrorKind};

use super::{PgCatalogTable, PublicationSpec, metadata::PublicationMetadata, missing_table};
use crate::{
    quote::{PgTableName, table},
    source::{catalog::PgCatalog, client::connection::PgTextRow, scope::DEFAULT_SCHEMA},
};

/// Returns the tables that the names and patterns select, and the entries that match no table.
pub(crate) async fn find_tables(
    catalog: &mut PgCatalog,
    tables: &[String],
) -> Result<(Vec<PgCatalogTable>, Vec<String>), ConnectorError> {
    let is_capturable = catalog.scope.capturable_tables();
    let rows = catalog
        .query(&format!(
            "SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE {is_capturable} \
             AND n.nspname <> 'information_schema' AND NOT starts_with(n.nspname, 'pg_')"
        ))
        .await?;
    let existing: Vec<_> = rows.into_iter().filter_map(parse_table).collect();
    let (mut found, mut unmatched) = (Vec::new(), Vec::new());
    for text in tables {
        let pattern = TablePattern::parse(text)
            .map_err(|message| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))?
            .or_in_schema(DEFAULT_SCHEMA);
        // A wildcard selects partitions through their root.
        let matching = existing.iter().filter(|it| {
            pattern.matches(&it.schema, &it.name) && (it.root == it.id || !pattern.has_wildcard())
        });
        let count = found.len();
        found.extend(matching.cloned());
        if found.len() == count {
            unmatched.push(text.clone());
        }
    }
    found.retain(|it| !catalog.scope.tables.excludes(&it.schema, &it.name));
    found.sort();
    found.dedup();
    Ok((found, unmatched))
}

/// Resolves the configured table names. Fails if one matches no table.
pub(crate) async fn resolve_tables(
    catalog: &mut PgCatalog,
    tables: &[String],
) -> Result<Vec<PgCatalogTable>, ConnectorError> {
    let (found, unmatched) = find_tables(catalog, tables).await?;
    let missing = describe_unmatched(catalog, &unmatched).await?;
    if missing.is_empty() {
        return Ok(found);
    }
    Err(ConnectorError::new(
        ErrorKind::ACTION_REQUIRED,
        missing.join("; "),
    ))
}

/// Returns the schema and table that an entry of `tables` names, unless it is a pattern.
pub(super) fn literal_name(text: &str) -> Option<(String, String)> {
    let pattern = TablePattern::parse(text).ok()?.or_in_schema(DEFAULT_SCHEMA);
    let schema = pattern.schema?.literal()?.to_owned();
    Some((schema, pattern.table.literal()?.to_owned()))
}

/// Fails if `tables` names a table that does not exist and was never published, as after a typo.
pub(super) async fn check_new_names(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    metadata: &PublicationMetadata,
) -> Result<(), ConnectorError> {
    let is_new = |text: &&String| {
        literal_name(text).is_some_and(|(schema, name)| !metadata.has_name(&table(&schema, &name)))
    };
    let names: Vec<_> = spec.tables.iter().filter(is_new).cloned().collect();
    // Earlier releases recorded no names.
    if !names.is_empty() && !metadata.names.is_empty() {
        resolve_tables(catalog, &names).await?;
    }
    Ok(())
}

pub(super) async fn describe_unmatched(
    catalog: &mut PgCatalog,
    unmatched: &[String],
) -> Result<Vec<String>, ConnectorError> {
    let mut descriptions = Vec::new();
    for text in unmatched {
        descriptions.push(match text.parse::<PgTableName>() {
            Ok(parsed) => missing_table::describe(catalog, text, &parsed).await?,
            Err(error) => error.to_string(),
        });
    }
    Ok(descriptions)
}

/// Returns the selected tables and their children, and the entries that match none.
pub(crate) async fn selected_tables(
    catalog: &mut PgCatalog,
    tables: &[String],
) -> Result<(Vec<PgCatalogTable>, Vec<String>), ConnectorError> {
    if tables.is_empty() {
        return Ok((Vec::new(), Vec::new()));
    }
    let (found, unmatched) = find_tables(catalog, tables).await?;
    Ok((with_children(catalog, &found).await?, unmatched))
}

/// Adds the tables that inherit from the given ones, as `CREATE PUBLICATION … FOR TABLE` does.
pub(crate) async fn with_children(
    catalog: &mut PgCatalog,
    tables: &[PgCatalogTable],
) -> Result<Vec<PgCatalogTable>, ConnectorError> {
    let ids: Vec<_> = tables.iter().map(|entry| entry.id.to_string()).collect();
    let is_capturable = catalog.scope.capturable_tables();
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (id) AS (SELECT unnest('{{{}}}'::oid[]) UNION SELECT c.oid FROM tree \
             JOIN pg_inherits h ON h.inhparent = tree.id JOIN pg_class c ON c.oid = h.inhrelid AND NOT c.relispartition) \
             SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) FROM tree \
             JOIN pg_class c ON c.oid = tree.id JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE {is_capturable}",
            ids.join(",")
        ))
        .await?;
    let mut with_children: Vec<_> = rows.into_iter().filter_map(parse_table).collect();
    with_children.retain(|it| !catalog.scope.tables.excludes(&it.schema, &it.name));
    with_children.sort();
    Ok(with_children)
}

pub(super) fn parse_table(row: PgTextRow) -> Option<PgCatalogTable> {
    let [schema, name, id, root] = row.try_into().ok()?;
    Some(PgCatalogTable {
        schema: schema?,
        name: name?,
        id: id?.parse().ok()?,
        root: root?.parse().ok()?,
    })
}
