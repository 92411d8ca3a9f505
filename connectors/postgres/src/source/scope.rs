//! What a source captures, and how it reacts to schema changes.

use hermod_connectors_sql::filter::{ColumnFilter, CopiedDefinition, TableFilter};
use hermod_sdk::{ConnectorError, ErrorKind, SchemaChangePolicy};

use super::{PostgresCdcConfig, PostgresSnapshot};

/// Schema of unqualified table names.
pub(crate) const DEFAULT_SCHEMA: &str = "public";

/// The parsed settings that select tables and columns. The default selects everything.
#[derive(Debug, Default)]
pub(crate) struct CaptureScope {
    pub(crate) tables: TableFilter,
    pub(crate) columns: ColumnFilter,
    pub(crate) copy: Vec<CopiedDefinition>,
    pub(crate) on_schema_change: SchemaChangePolicy,
    /// Whether rows are only queried, which also reaches what the WAL omits.
    pub(crate) is_snapshot_only: bool,
}

impl CaptureScope {
    pub(crate) fn from_config(config: &PostgresCdcConfig) -> Result<Self, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        let tables =
            TableFilter::parse(&config.tables, &config.exclude_tables, Some(DEFAULT_SCHEMA));
        let columns = ColumnFilter::parse(&config.columns, &config.exclude_columns);
        Ok(Self {
            tables: tables.map_err(invalid)?,
            columns: columns.map_err(invalid)?,
            copy: config.copy.clone(),
            on_schema_change: config.on_schema_change,
            is_snapshot_only: config.snapshot == PostgresSnapshot::Only,
        })
    }

    /// Returns the SQL condition for the relations `c` whose rows can be captured.
    pub(crate) fn capturable_tables(&self) -> &'static str {
        if self.is_snapshot_only {
            "c.relkind IN ('r', 'p') AND c.relpersistence <> 't'"
        } else {
            "c.relkind IN ('r', 'p') AND c.relpersistence = 'p'"
        }
    }
}
