//! The tables that the `postgres_cdc` source captures: those of its publication.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_sql::{
    filter::{ColumnFilter, TableFilter},
    name::SqlTableName,
    query::reader::SqlQueryOrigin,
    scan::table::SqlTableScan,
};
use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, Position, SourceContext,
    scan::{SourceWatermark, TableScan, TableSource, VerifiableSource},
};
use tokio_postgres::SimpleQueryRow;

use crate::{
    quote::literal,
    reader::scan::PgScanReader,
    source::{
        Lsn, PostgresCdcConfig, PostgresCdcPosition, PostgresCdcSource, catalog::key_index_join,
    },
};

/// The published tables as `p`, with their catalog entries as `c`.
const PUBLISHED: &str = "pg_publication_tables p JOIN pg_namespace n ON n.nspname = p.schemaname \
    JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = p.tablename";

struct PgTableSource {
    config: PostgresCdcConfig,
    cx: SourceContext,
}

impl VerifiableSource for PostgresCdcSource {
    fn table_source(config: &PostgresCdcConfig, cx: &SourceContext) -> Arc<dyn TableSource> {
        let (config, cx) = (config.clone(), cx.clone());
        Arc::new(PgTableSource { config, cx })
    }
}

impl PgTableSource {
    async fn connect(&self) -> Result<PgScanReader, ConnectorError> {
        PgScanReader::connect(self.config.connection_fields()).await
    }

    /// Returns the publication's name as a literal.
    fn publication(&self) -> Result<String, ConnectorError> {
        Ok(literal(
            &self.config.replication_task(&self.cx)?.publication,
        ))
    }
}

fn invalid_pattern(message: String) -> ConnectorError {
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}

#[async_trait]
impl TableSource for PgTableSource {
    async fn tables(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let filter = TableFilter::parse(&[], &self.config.exclude_tables, None);
        let filter = filter.map_err(invalid_pattern)?;
        let sql = format!(
            "SELECT p.schemaname, p.tablename, c.reltuples::bigint FROM {PUBLISHED} \
             WHERE p.pubname = {} ORDER BY 1, 2",
            self.publication()?
        );
        let rows = self.connect().await?.rows(&sql).await?;
        if rows.is_empty() {
            let message = "the source's publication is empty or does not exist";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("run the workflow first, which creates it"));
        }
        let dataset = |row: &SimpleQueryRow| {
            let mut dataset = Dataset::new("table", row.get(0)?, row.get(1)?);
            // `reltuples` is -1 if the table has never been analyzed.
            dataset.rows = row.get(2)?.parse().ok();
            (!filter.excludes(&dataset.schema, &dataset.name)).then_some(dataset)
        };
        Ok(rows.iter().filter_map(dataset).collect())
    }

    async fn open(&self, table: &Dataset) -> Result<Option<Box<dyn TableScan>>, ConnectorError> {
        let (config, schema, name) = (&self.config, &*table.schema, &*table.name);
        let filter = ColumnFilter::parse(&config.columns, &config.exclude_columns);
        let filter = filter.map_err(invalid_pattern)?;
        // Column lists and row filters exist since version 15. Generated columns are captured even
        // where the publication cannot list them.
        let sql = format!(
            "SELECT c.relkind = 'r', to_jsonb(p)->>'rowfilter', (SELECT jsonb_agg(a.attname) \
             FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND a.attgenerated = '' \
             AND NOT (to_jsonb(p)->'attnames' ? a.attname::text)), (SELECT jsonb_agg(a.attname ORDER BY o.at) \
             FROM unnest(k.columns) WITH ORDINALITY o (number, at) \
             JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = o.number) FROM {PUBLISHED} {} \
             WHERE p.pubname = {} AND p.schemaname = {} AND p.tablename = {}",
            key_index_join(),
            self.publication()?,
            literal(schema),
            literal(name)
        );
        let reader = self.connect().await?;
        let Some(published) = reader.rows(&sql).await?.pop() else {
            return Ok(None);
        };
        let origin = SqlQueryOrigin::Table(SqlTableName {
            schema: Some(schema.to_owned()),
            table: name.to_owned(),
        });
        let Some(mut scan) = SqlTableScan::open(Box::new(reader), &origin).await? else {
            return Ok(None);
        };
        // The copy has the key that CDC chooses, which may be deferrable or the replica identity.
        let key = serde_json::from_str::<Vec<String>>(published.get(3).unwrap_or("[]"));
        scan.set_key(&key.unwrap_or_default());
        // The children of a table that is not partitioned are captured under their own names.
        if published.get(0) == Some("t") {
            scan.exclude_child_tables();
        }
        if let Some(condition) = published.get(1) {
            scan.add_filter(condition);
        }
        let unpublished = serde_json::from_str(published.get(2).unwrap_or("[]"));
        let unpublished: Vec<String> = unpublished.unwrap_or_default();
        scan.retain_columns(|column| {
            unpublished.iter().all(|other| **other != *column.name)
                && (column.key || filter.matches(schema, name, &column.name))
        });
        Ok(Some(Box::new(scan)))
    }

    async fn watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        let sql = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
                   ELSE pg_current_wal_flush_lsn() END";
        let end = self.connect().await?.value(sql).await?;
        let end: Lsn = end.and_then(|end| end.parse().ok()).ok_or_else(|| {
            let message = "PostgreSQL did not report the end of its WAL";
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        Ok(SourceWatermark::Position(Box::new(
            move |position: &Position| {
                let position = position.decode::<PostgresCdcPosition>();
                position.is_ok_and(|position| position.copy.is_none() && position.lsn >= end)
            },
        )))
    }
}
