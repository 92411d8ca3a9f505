//! I12: finds what the settings leave out or let through, although the user may expect otherwise.

use std::collections::{BTreeMap, BTreeSet};

use hermod_connectors_sql::filter::{TableColumns, TablePattern};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding, Text};

use super::{PgCatalogTable, find_tables, guard::LISTED_TABLES_MAX, oid_array};
use crate::{
    quote::table,
    source::{catalog::PgCatalog, scope::DEFAULT_SCHEMA},
};

/// How the settings fit the tables that exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Coverage {
    /// The selected tables that are not captured, each with the reason.
    pub(crate) omitted: BTreeMap<Text, String>,
    /// The tables for which `exclude_columns` names a column that they lack, each with a description.
    pub(crate) misspelled: Vec<(PgCatalogTable, String)>,
    warnings: Vec<String>,
}

impl Coverage {
    /// Checks the settings. `entries` is the setting `tables`, which selects the tables `selected`.
    pub(crate) async fn survey(
        catalog: &mut PgCatalog,
        entries: &[String],
        selected: &[PgCatalogTable],
    ) -> Result<Self, ConnectorError> {
        let mut coverage = Self::of_columns(catalog, selected).await?;
        if !entries.is_empty() {
            coverage.omitted = uncapturable_tables(catalog, selected).await?;
            coverage
                .warnings
                .extend(other_schemas(catalog, entries).await?);
        }
        Ok(coverage)
    }

    /// Checks only `exclude_columns`.
    pub(crate) async fn of_columns(
        catalog: &mut PgCatalog,
        tables: &[PgCatalogTable],
    ) -> Result<Self, ConnectorError> {
        let mut coverage = Self::default();
        if !catalog.scope.columns.has_exclusions() || tables.is_empty() {
            return Ok(coverage);
        }

        let sql = format!(
            "SELECT to_json(ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = t.id AND attnum > 0 \
             AND NOT attisdropped)) FROM unnest({}) WITH ORDINALITY t (id, at) ORDER BY at",
            oid_array(tables)
        );
        let lists = catalog.query(&sql).await?.into_iter().flatten().flatten();
        let filter = &catalog.scope.columns;
        let mut described = Vec::new();
        for (table, list) in tables.iter().zip(lists) {
            let columns = TableColumns {
                schema: table.schema.clone(),
                table: table.name.clone(),
                columns: serde_json::from_str(&list).map_err(|error| {
                    ConnectorError::new(ErrorKind::Internal, "cannot read a table's columns")
                        .with_source(error)
                })?,
            };
            if let Some(reason) = filter.misspelled_exclusion(&columns) {
                coverage.misspelled.push((table.clone(), reason));
            }
            described.push(columns);
        }
        coverage.warnings = filter.unmatched_exclusions(&described);
        Ok(coverage)
    }

    pub(crate) fn is_misspelled(&self, id: u32) -> bool {
        self.misspelled.iter().any(|(table, _)| table.id == id)
    }

    /// Lists the tables with a misspelled exclusion as omitted. One that is published already stays
    /// captured, with a warning, since the column may simply have been dropped.
    pub(crate) fn hold_back(&mut self, is_published: impl Fn(u32) -> bool) {
        for (table, reason) in &self.misspelled {
            if is_published(table.id) {
                self.warnings.push(reason.clone());
            } else {
                self.omitted.insert(table.display_name(), reason.clone());
            }
        }
    }

    pub(crate) fn findings(self) -> impl Iterator<Item = PreflightFinding> {
        let warnings = self
            .describe()
            .into_iter()
            .map(|text| PreflightFinding::new(FindingSeverity::Warning, text));
        self.misspelled
            .into_iter()
            .map(|(_, text)| PreflightFinding::new(FindingSeverity::Fault, text))
            .chain(warnings)
    }

    /// Returns the warnings for the user, including the first omitted tables.
    pub(crate) fn describe(&self) -> Vec<String> {
        let omitted = self
            .omitted
            .iter()
            .take(LISTED_TABLES_MAX)
            .map(|(table, reason)| format!("table `{table}` is not captured: {reason}"));
        self.warnings.iter().cloned().chain(omitted).collect()
    }
}

/// Finds the foreign and unlogged tables that the settings match, or that inherit from a selected
/// table. An unlogged partition is reported with its root.
async fn uncapturable_tables(
    catalog: &mut PgCatalog,
    selected: &[PgCatalogTable],
) -> Result<BTreeMap<Text, String>, ConnectorError> {
    let sql = format!(
        "SELECT n.nspname, c.relname, c.relkind, EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid \
         AND inhparent = ANY ({})) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relkind IN ('r', 'p', 'f') AND c.relpersistence <> 't' AND NOT ({}) \
         AND (NOT c.relispartition OR c.relkind = 'f' AND NOT {})",
        oid_array(selected),
        catalog.scope.capturable_tables(),
        catalog.scope.is_snapshot_only
    );
    let mut omitted = BTreeMap::new();
    for row in catalog.query(&sql).await? {
        let [Some(schema), Some(name), Some(kind), Some(is_child)] = &row[..] else {
            continue;
        };
        let filter = &catalog.scope.tables;
        let is_selected =
            filter.matches(schema, name) || is_child == "t" && !filter.excludes(schema, name);
        if !is_selected {
            continue;
        }

        let reason = if kind == "f" {
            "it is a foreign table. Capture it on the server that stores it, and list it in `exclude_tables`".to_owned()
        } else {
            format!(
                "it is UNLOGGED, so its changes are not in the WAL. Run `ALTER TABLE {} SET LOGGED`, \
                 or list it in `exclude_tables`",
                table(schema, name)
            )
        };
        omitted.insert(format!("{schema}.{name}").into(), reason);
    }
    Ok(omitted)
}

/// Warns about each pattern without a schema that would match more tables in other schemas.
async fn other_schemas(
    catalog: &mut PgCatalog,
    entries: &[String],
) -> Result<Vec<String>, ConnectorError> {
    let mut warnings = Vec::new();
    for entry in entries {
        if !TablePattern::parse(entry).is_ok_and(|it| it.schema.is_none() && it.has_wildcard()) {
            continue;
        }

        let (tables, _) = find_tables(catalog, &[format!("*.{entry}")]).await?;
        let schemas: BTreeSet<_> = tables
            .iter()
            .filter(|it| !catalog.scope.tables.matches(&it.schema, &it.name))
            .map(|it| it.schema.as_str())
            .collect();
        if !schemas.is_empty() {
            let listed: Vec<_> = schemas.into_iter().take(LISTED_TABLES_MAX).collect();
            warnings.push(format!(
                "`{entry}` in `tables` refers to the schema `{DEFAULT_SCHEMA}` only, and leaves out tables in `{}`. \
                 Write `*.{entry}` for all schemas, or `{DEFAULT_SCHEMA}.{entry}`",
                listed.join("`, `")
            ));
        }
    }
    Ok(warnings)
}
