//! A table that a one-off copy is reading.

use std::sync::Arc;

use hermod_connectors_sql::snapshot_only::OpenedTable;
use hermod_sdk::{ConnectorError, ErrorKind, TableDefinition};

use super::session::PgCopySession;
use crate::{
    quote::literal,
    source::{
        catalog::{
            PgCatalog,
            current_schema::{CurrentColumnName, CurrentTableNames, after_key},
            definition, key_index_join,
            tables::{PublishedProjection, find_by_oid, load_projection},
        },
        client::lookup::TABLE_OID,
        codec::{
            pgoutput::{TupleData, TupleValue},
            relation::PgTableSchema,
        },
        snapshot::blocks,
    },
};

/// A table whose definition cannot change, because the copy's transaction has locked it.
pub(super) struct LockedTable {
    projection: PublishedProjection,
    /// The table for a FROM clause.
    from: String,
    /// The key's columns in the order of its index, each with its place in a row.
    key: Vec<(CurrentColumnName, usize)>,
    /// Its size, with all partitions.
    pub(super) pages: u64,
}

impl LockedTable {
    pub(super) async fn lock(session: &mut PgCopySession, id: u32) -> Result<Self, ConnectorError> {
        if session.has_stale_names(id).await? {
            return Err(table_changed());
        }
        let names = CurrentTableNames::load(&mut session.catalog, id)
            .await?
            .ok_or_else(table_changed)?;
        let from = names.own_rows();

        // Unlike LOCK TABLE, a query needs no privilege on the excluded columns. I12: a table that
        // was created or rewritten after the transaction began would appear empty. The transaction
        // then sees other files in the catalog than those in use.
        let open = blocks::open_table(id, &from);
        let lock = format!(
            "{open} \
             SELECT sum(pg_relation_size(tree.id))::bigint / current_setting('block_size')::int \
             FROM (SELECT {id}::oid UNION SELECT relid::oid FROM pg_partition_tree({id})) tree (id) \
             LEFT JOIN LATERAL (SELECT relfilenode FROM pg_class WHERE oid = tree.id OFFSET 0) c ON true \
             HAVING {}::regclass::oid = {id} \
             AND bool_and(c.relfilenode IS NOT DISTINCT FROM coalesce(pg_relation_filenode(tree.id), 0))",
            literal(&names.qualified_name)
        );
        let pages = session.connection().query_value(&lock).await?;
        let pages = pages
            .and_then(|it| it.parse().ok())
            .ok_or_else(table_changed)?;
        if session.has_stale_names(id).await? {
            return Err(table_changed());
        }

        let catalog = &mut session.catalog;
        let table = find_by_oid(catalog, id).await?.ok_or_else(table_changed)?;
        let projection = load_projection(catalog, &table, None).await?;
        let key = read_key(catalog, &projection.table, &names).await?;

        let key_names = key
            .iter()
            .map(|(_, index)| &*projection.table.columns[*index].name);
        catalog
            .scope
            .columns
            .check_key(&table.schema, &table.name, key_names)
            .map_err(|message| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))?;
        Ok(Self {
            projection,
            from,
            key,
            pages,
        })
    }

    pub(super) fn schema(&self) -> &PgTableSchema {
        &self.projection.table
    }

    pub(super) async fn describe(
        &self,
        catalog: &mut PgCatalog,
    ) -> Result<OpenedTable, ConnectorError> {
        let table = self.schema();
        Ok(OpenedTable {
            database: table.database.clone(),
            schema: table.schema.clone(),
            row_schema: Arc::clone(&table.row_schema),
            // A table that has replaced this one starts over.
            order: self
                .order_by()
                .map(|columns| format!("{} {columns}", table.id)),
            definition: read_definition(catalog, table).await?,
        })
    }

    /// Returns the query that reads the rows after a key, or all rows if `after` is empty.
    pub(super) fn query(&self, after: &[String]) -> String {
        let mut select = format!("SELECT {} FROM {}", self.projection.columns, self.from);
        if !after.is_empty() {
            let key: Vec<_> = self.key.iter().map(|(column, _)| column).collect();
            let values: Vec<_> = after.iter().map(String::as_str).collect();
            select.push_str(&format!(" WHERE {}", after_key(&key, &values)));
        }
        if let Some(columns) = self.order_by() {
            select.push_str(&format!(" ORDER BY {columns}"));
        }
        select
    }

    pub(super) fn key_of(&self, row: TupleData<'_>) -> Vec<String> {
        self.key
            .iter()
            .map(|(_, index)| match row.values().nth(*index) {
                Some(TupleValue::Text(text)) => String::from_utf8_lossy(text).into_owned(),
                _ => String::new(),
            })
            .collect()
    }

    /// Returns the places of the key's columns in a row, in the order of its index.
    pub(super) fn key_places(&self) -> impl Iterator<Item = usize> {
        self.key.iter().map(|(_, index)| *index)
    }

    fn order_by(&self) -> Option<String> {
        let names: Vec<_> = self.key.iter().map(|(column, _)| &*column.name).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}

async fn read_key(
    catalog: &mut PgCatalog,
    table: &PgTableSchema,
    names: &CurrentTableNames,
) -> Result<Vec<(CurrentColumnName, usize)>, ConnectorError> {
    let sql = format!(
        "SELECT unnest(k.columns) FROM pg_class c {} WHERE c.oid = {TABLE_OID}",
        key_index_join()
    );
    let numbers = catalog
        .query_table(table.id, &sql)
        .await?
        .into_iter()
        .flatten()
        .flatten();
    numbers
        .map(|number| {
            let index = table
                .columns
                .iter()
                .position(|it| it.number == number.parse().ok())?;
            Some((names.column(&table.columns[index])?.clone(), index))
        })
        .collect::<Option<_>>()
        .ok_or_else(table_changed)
}

async fn read_definition(
    catalog: &mut PgCatalog,
    table: &PgTableSchema,
) -> Result<Option<TableDefinition>, ConnectorError> {
    if catalog.scope.copy.is_empty() {
        return Ok(None);
    }

    let mut indexes = definition::read_indexes(catalog, &[table.id]).await?;
    let mut copied = indexes.remove(&table.id).unwrap_or_default();
    if let Some(defaults) = definition::read_defaults(catalog, &[table.id])
        .await?
        .get(&table.id)
    {
        copied.set_defaults_of(defaults);
    }
    Ok(Some(copied.resolve_current(table)))
}

fn table_changed() -> ConnectorError {
    ConnectorError::reopen("a table was altered after the snapshot began; resuming with a new one")
}
