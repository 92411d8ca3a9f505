//! Lists the tables of a one-off copy, and checks that all their rows can be read.

use hermod_connectors_sql::snapshot_only::{SnapshotListing, SnapshotTable};
use hermod_sdk::{ConnectorError, ErrorKind, PreflightFinding, TableReport};

use crate::{
    quote::{name, table},
    source::{
        catalog::{PgCatalog, estimated_rows},
        publication::{self, PgCatalogTable, coverage::Coverage, guard::LISTED_TABLES_MAX},
    },
};

pub(crate) struct PgCopyListing {
    /// The OID of each listed table.
    pub(crate) ids: Vec<u32>,
    pub(crate) listing: SnapshotListing,
}

impl PgCopyListing {
    /// Resolves the setting `tables`. Fails if the copy would lack rows or include a column that was
    /// meant to be excluded, since it cannot be corrected once it has finished.
    pub(crate) async fn read(
        catalog: &mut PgCatalog,
        entries: &[String],
    ) -> Result<Self, ConnectorError> {
        let named = publication::resolve_tables(catalog, entries).await?;
        let mut tables = publication::with_children(catalog, &named).await?;
        let selected = publication::ids(&tables);
        // A partition is read through its root.
        tables.retain(|it| it.root == it.id || !selected.contains(&it.root));

        let mut coverage = Coverage::survey(catalog, entries, &tables).await?;
        if let Some((_, reason)) = coverage.misspelled.first() {
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason));
        }
        omit_tables_without_columns(catalog, &mut tables, &mut coverage).await?;
        check_privileges(catalog, &tables).await?;

        let listing = SnapshotListing {
            tables: with_estimates(catalog, &tables).await?,
            warnings: coverage.describe(),
            omitted: coverage
                .omitted
                .into_iter()
                .map(|(table, reason)| TableReport::not_captured(table, reason))
                .collect(),
        };
        Ok(Self {
            ids: publication::ids(&tables),
            listing,
        })
    }
}

/// Checks the prerequisites of a one-off copy.
pub(crate) async fn inspect(
    catalog: &mut PgCatalog,
    entries: &[String],
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    // A failure to connect is an error, not a finding.
    catalog.version().await?;
    let copy = PgCopyListing::read(catalog, entries).await;
    SnapshotListing::findings(copy.map(|copy| copy.listing))
}

/// I13: no sink can create such a table, and it must not hold up the others.
async fn omit_tables_without_columns(
    catalog: &mut PgCatalog,
    tables: &mut Vec<PgCatalogTable>,
    coverage: &mut Coverage,
) -> Result<(), ConnectorError> {
    let sql = format!(
        "SELECT c.oid FROM pg_class c WHERE c.oid = ANY ({}) AND NOT EXISTS \
         (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)",
        publication::oid_array(tables)
    );
    let ids: Vec<String> = catalog
        .query(&sql)
        .await?
        .into_iter()
        .flatten()
        .flatten()
        .collect();

    for table in tables.extract_if(.., |table| ids.contains(&table.id.to_string())) {
        let reason = "it has no columns. Add it to `exclude_tables`";
        coverage
            .omitted
            .insert(table.display_name(), reason.to_owned());
    }
    Ok(())
}

async fn check_privileges(
    catalog: &mut PgCatalog,
    tables: &[PgCatalogTable],
) -> Result<(), ConnectorError> {
    let sql = format!(
        "SELECT * FROM (SELECT n.nspname, c.relname, current_user, CASE \
         WHEN NOT has_schema_privilege(n.oid, 'USAGE') THEN 'USAGE' \
         WHEN NOT has_any_column_privilege(c.oid, 'SELECT') THEN 'SELECT' \
         WHEN row_security_active(c.oid) THEN 'BYPASSRLS' END AS missing \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = ANY ({})) t \
         WHERE missing IS NOT NULL ORDER BY 1, 2 LIMIT {LISTED_TABLES_MAX}",
        publication::oid_array(tables)
    );
    let mut unreadable = Vec::new();
    let mut fixes = Vec::new();
    for row in catalog.query(&sql).await? {
        let [Some(schema), Some(relation), Some(user), Some(missing)] = &row[..] else {
            continue;
        };
        let relation = table(schema, relation);
        let user = name(user);
        fixes.push(match missing.as_str() {
            "USAGE" => format!("GRANT USAGE ON SCHEMA {} TO {user}", name(schema)),
            "SELECT" => format!("GRANT SELECT ON {relation} TO {user}"),
            _ => format!("ALTER ROLE {user} BYPASSRLS"),
        });
        unreadable.push(relation);
    }
    if unreadable.is_empty() {
        return Ok(());
    }

    fixes.dedup();
    let message = format!(
        "the user is not allowed to read all rows of {}",
        unreadable.join(", ")
    );
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .denied()
        .with_remedy(fixes.join("; ")))
}

async fn with_estimates(
    catalog: &mut PgCatalog,
    tables: &[PgCatalogTable],
) -> Result<Vec<SnapshotTable>, ConnectorError> {
    let sql = format!(
        "SELECT (WITH RECURSIVE tree (id) AS (SELECT t.id UNION ALL SELECT c.oid FROM tree \
         JOIN pg_inherits h ON h.inhparent = tree.id JOIN pg_class c ON c.oid = h.inhrelid AND c.relispartition) \
         SELECT sum({})::bigint FROM tree JOIN pg_class c ON c.oid = tree.id AND c.relkind = 'r') \
         FROM unnest({}) WITH ORDINALITY t (id, at) ORDER BY at",
        estimated_rows("c"),
        publication::oid_array(tables)
    );
    let mut estimates = catalog.query(&sql).await?.into_iter().flatten();
    Ok(tables
        .iter()
        .map(|table| {
            let rows = estimates
                .next()
                .flatten()
                .and_then(|rows| rows.parse().ok());
            SnapshotTable::new((table.schema.clone(), table.name.clone()), rows)
        })
        .collect())
}
