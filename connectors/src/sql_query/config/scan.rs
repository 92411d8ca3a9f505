//! The table or query of the `sql_query` source, for `hermod verify`.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_mysql::reader::{MysqlReader, scan::MysqlScanReader};
use hermod_connectors_postgres::reader::{PostgresReader, scan::PgScanReader};
use hermod_connectors_sql::{
    scan::{reader::SqlScanReader, table::SqlTableScan},
    sqlite::reader::{SqliteReader, scan::SqliteScanReader},
};
use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, Secret, SourceContext,
    scan::{SourceWatermark, TableScan, TableSource, VerifiableSource},
};

use crate::sql_query::{SqlDriver, SqlQueryConfig, SqlQuerySource};

struct SqlQueryTables(SqlQueryConfig);

impl VerifiableSource for SqlQuerySource {
    fn table_source(config: &SqlQueryConfig, _: &SourceContext) -> Arc<dyn TableSource> {
        Arc::new(SqlQueryTables(config.clone()))
    }
}

impl SqlQueryTables {
    async fn connect(&self) -> Result<Box<dyn SqlScanReader>, ConnectorError> {
        let address = self.0.connection_string.as_ref().map(Secret::resolve);
        let (address, config) = (address.transpose()?, self.0.reader_config());
        Ok(match self.0.driver(address.as_deref()) {
            Some(SqlDriver::Postgres) => {
                Box::new(PgScanReader::new(PostgresReader::connect(&config).await?).await?)
            }
            Some(SqlDriver::Mysql) => {
                Box::new(MysqlScanReader::new(MysqlReader::connect(&config).await?))
            }
            Some(SqlDriver::Sqlite) => {
                Box::new(SqliteScanReader::new(SqliteReader::connect(&config).await?))
            }
            None => {
                let message = "cannot determine the type of database from the connection string";
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
            }
        })
    }

    async fn open_scan(&self) -> Result<Option<SqlTableScan>, ConnectorError> {
        let (config, origin) = (&self.0, self.0.origin()?);
        let Some(mut scan) = SqlTableScan::open(self.connect().await?, &origin).await? else {
            return Ok(None);
        };
        if config.query.is_some() {
            let name = config.name()?;
            scan.set_table_name(name.schema.unwrap_or_default().into(), name.table.into());
        }
        if !config.key.is_empty() {
            scan.set_key(&config.key);
        }
        Ok(Some(scan))
    }
}

#[async_trait]
impl TableSource for SqlQueryTables {
    async fn tables(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let dataset = |scan: SqlTableScan| {
            let table = scan.description();
            let has_schema = !table.schema.is_empty();
            let qualifier = if has_schema {
                &table.schema
            } else {
                &table.database
            };
            Dataset::new("table", qualifier.clone(), table.table.clone())
        };
        Ok(self.open_scan().await?.map(dataset).into_iter().collect())
    }

    async fn open(&self, _: &Dataset) -> Result<Option<Box<dyn TableScan>>, ConnectorError> {
        let scan = self.open_scan().await?;
        Ok(scan.map(|scan| Box::new(scan) as Box<dyn TableScan>))
    }

    async fn watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        Ok(SourceWatermark::Poll {
            interval: Duration::from_millis(self.0.poll_interval_ms),
            lag: Duration::from_millis(self.0.lag_ms.unwrap_or(0)),
        })
    }
}
