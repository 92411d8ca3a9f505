//! Lists the tables that a source selects, including those that it does not capture (I12).

use std::collections::{HashMap, HashSet};

use hermod_connectors_sql::filter::{TableFilter, TablePattern};
use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, FindingSeverity, PreflightFinding, internal::ExtensionTable,
};
use tokio_postgres::SimpleQueryRow;

use crate::{
    quote::{literal, table},
    reader::scan::PgScanReader,
    source::{PostgresCdcConfig, scope::DEFAULT_SCHEMA},
};

/// A table of the database.
struct ListedTable {
    id: u32,
    dataset: Dataset,
    storage: TableStorage,
    is_partition: bool,
    is_published: bool,
    /// The tables that it is a partition of or inherits from, at any depth.
    ancestors: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TableStorage {
    Logged,
    Unlogged,
    Foreign,
}

impl ListedTable {
    fn parse(row: &SimpleQueryRow) -> Option<Self> {
        let mut dataset = Dataset::new("table", row.get(0)?, row.get(1)?);
        // `reltuples` is -1 if the table has never been analyzed.
        dataset.rows = row.get(2)?.parse().ok();

        Some(Self {
            id: row.get(3)?.parse().ok()?,
            dataset,
            storage: match (row.get(4)?, row.get(5)?) {
                ("f", _) => TableStorage::Foreign,
                (_, "u") => TableStorage::Unlogged,
                _ => TableStorage::Logged,
            },
            is_partition: row.get(6)? == "t",
            is_published: row.get(7)? == "t",
            ancestors: serde_json::from_str(row.get(8).unwrap_or("[]")).ok()?,
        })
    }

    /// A wildcard selects partitions through their root.
    fn matches(&self, pattern: &TablePattern) -> bool {
        pattern.matches(&self.dataset.schema, &self.dataset.name)
            && !(self.is_partition && pattern.has_wildcard())
    }

    /// Returns the table, with a fault if it is not captured.
    fn to_dataset(&self, needs_publication: bool) -> Dataset {
        let mut dataset = self.dataset.clone();
        let reason = match self.storage {
            TableStorage::Foreign => "it is a foreign table. Add it to `exclude_tables`",
            _ if self.is_published || !needs_publication => return dataset,
            TableStorage::Unlogged => {
                "it is unlogged. Run `ALTER TABLE … SET LOGGED`, or add it to `exclude_tables`"
            }
            TableStorage::Logged => {
                "it is not in the source's publication, which needs a running workflow and a primary \
                 key or `REPLICA IDENTITY FULL`. To leave it out, add it to `exclude_tables`"
            }
        };
        dataset
            .findings
            .push(PreflightFinding::new(FindingSeverity::Fault, reason));
        dataset
    }
}

pub(super) fn invalid_pattern(message: String) -> ConnectorError {
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}

/// Lists the tables of the publication, if the source uses one, and those that `tables` selects.
pub(super) async fn list_tables(
    reader: &PgScanReader,
    config: &PostgresCdcConfig,
    publication: Option<&str>,
) -> Result<Vec<Dataset>, ConnectorError> {
    let filter = TableFilter::parse(&[], &config.exclude_tables, None).map_err(invalid_pattern)?;
    let mut patterns = Vec::new();
    for text in &config.tables {
        let pattern = TablePattern::parse(text).map_err(invalid_pattern)?;
        patterns.push(pattern.or_in_schema(DEFAULT_SCHEMA));
    }

    let mut tables = read_catalog(reader, publication).await?;
    tables.retain(|table| !filter.excludes(&table.dataset.schema, &table.dataset.name));
    let datasets: Vec<Dataset> = select(&tables, &patterns)
        .map(|table| table.to_dataset(publication.is_some()))
        .collect();

    if datasets.is_empty() {
        let message = "the source selects no table that exists";
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("check `tables` and the source's publication"));
    }
    Ok(datasets)
}

/// Returns the tables under whose names the selected rows are emitted, or should be.
fn select<'a>(
    tables: &'a [ListedTable],
    patterns: &[TablePattern],
) -> impl Iterator<Item = &'a ListedTable> {
    let named: HashSet<u32> = tables
        .iter()
        .filter(|table| patterns.iter().any(|pattern| table.matches(pattern)))
        .map(|table| table.id)
        .collect();
    // A publication may have the partitions of a table instead of the table itself.
    let published_in_parts: HashSet<u32> = tables
        .iter()
        .filter(|table| table.is_partition && table.is_published)
        .flat_map(|table| table.ancestors.iter().copied())
        .collect();

    let is_selected: HashMap<u32, bool> = tables
        .iter()
        .map(|table| {
            let is_named = table
                .ancestors
                .iter()
                .chain([&table.id])
                .any(|id| named.contains(id));
            let is_whole = !published_in_parts.contains(&table.id);
            (table.id, table.is_published || (is_named && is_whole))
        })
        .collect();

    tables.iter().filter(move |table| {
        let is_covered = table.is_partition
            && table
                .ancestors
                .iter()
                .any(|id| is_selected.get(id) == Some(&true));
        is_selected[&table.id] && !is_covered
    })
}

async fn read_catalog(
    reader: &PgScanReader,
    publication: Option<&str>,
) -> Result<Vec<ListedTable>, ConnectorError> {
    let sql = format!(
        "WITH RECURSIVE lineage (id, ancestor) AS (SELECT inhrelid, inhparent FROM pg_inherits \
         UNION SELECT id, inhparent FROM lineage JOIN pg_inherits ON inhrelid = ancestor) \
         SELECT n.nspname, c.relname, c.reltuples::bigint, c.oid, c.relkind, c.relpersistence, \
         c.relispartition, (n.nspname, c.relname) IN (SELECT schemaname, tablename \
         FROM pg_publication_tables WHERE pubname = {}), l.ancestors \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         LEFT JOIN (SELECT id, json_agg(ancestor::bigint) AS ancestors FROM lineage GROUP BY id) l \
         ON l.id = c.oid WHERE c.relkind IN ('r', 'p', 'f') AND n.nspname <> 'information_schema' \
         AND NOT starts_with(n.nspname, 'pg_') ORDER BY 1, 2",
        literal(publication.unwrap_or_default())
    );
    let rows = reader.rows(&sql).await?;
    rows.iter()
        .map(ListedTable::parse)
        .collect::<Option<_>>()
        .ok_or_else(|| ConnectorError::new(ErrorKind::Internal, "cannot parse the list of tables"))
}

/// Lists the tables that belong to an extension. As for `pg_dump`, the user's rows are those that the
/// extension has declared with `pg_extension_config_dump`.
pub(super) async fn extension_tables(
    reader: &PgScanReader,
) -> Result<Vec<ExtensionTable>, ConnectorError> {
    let sql = "SELECT n.nspname, c.relname, e.extname, \
               e.extcondition[array_position(e.extconfig, c.oid)], \
               has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') \
               FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid \
               JOIN pg_class c ON c.oid = d.objid JOIN pg_namespace n ON n.oid = c.relnamespace \
               WHERE d.classid = 'pg_class'::regclass AND d.deptype = 'e' AND c.relkind IN ('r', 'p') \
               ORDER BY 1, 2";

    let mut tables = Vec::new();
    for row in reader.rows(sql).await? {
        let text = |index| row.get(index).unwrap_or_default().to_owned();
        let has_user_rows = match row.get(3) {
            None => false,
            Some(condition) if row.get(4) == Some("t") => {
                let name = table(&text(0), &text(1));
                let probe = format!("SELECT EXISTS (SELECT FROM {name} {condition}\n)");
                reader.value(&probe).await?.as_deref() == Some("t")
            }
            // I12: a table that cannot be read may have some.
            Some(_) => true,
        };
        tables.push(ExtensionTable {
            schema: text(0),
            name: text(1),
            extension: text(2),
            has_user_rows,
        });
    }
    Ok(tables)
}
