//! The tables of the `mysql_cdc` source and of the `mysql` sink, for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_sql::{
    name::SqlTableName,
    query::{config::SqlReaderConfig, reader::SqlQueryOrigin},
    scan::{
        claims::open_claim_store, pool::ConnectionPool, sequences::advance_sequences,
        table::SqlTableScan, target::TargetConnections,
    },
};
use hermod_sdk::{
    ConnectorError, Dataset, Message, Position, SourceContext, SourceSequence,
    internal::ClaimStore,
    scan::{
        SourceWatermark, TableScan, TableSource, TableTarget, TargetRequest, TargetTable,
        VerifiableSink, VerifiableSource,
    },
};
use tokio::sync::OnceCell;

use crate::{
    MysqlOptions, MysqlSink,
    client::MysqlSession,
    config::reader_config,
    reader::{MysqlReader, scan::MysqlScanReader},
    sink::store::{MysqlSinkConnection, MysqlSinkTarget},
    source::{
        MysqlCdcConfig, MysqlCdcPosition, MysqlCdcSource, MysqlSnapshot,
        catalog::scope::MysqlTableFilter, cutover, setup, stream::replica,
    },
};

async fn connect(config: SqlReaderConfig) -> Result<MysqlScanReader, ConnectorError> {
    MysqlReader::connect(&config)
        .await
        .map(MysqlScanReader::new)
}

struct MysqlTableSource {
    config: MysqlCdcConfig,
    scope: OnceCell<MysqlTableFilter>,
    readers: ConnectionPool<MysqlScanReader>,
}

impl VerifiableSource for MysqlCdcSource {
    fn table_source(config: &MysqlCdcConfig, _: &SourceContext) -> Arc<dyn TableSource> {
        Arc::new(MysqlTableSource {
            config: config.clone(),
            scope: OnceCell::new(),
            readers: ConnectionPool::default(),
        })
    }
}

impl MysqlTableSource {
    /// Returns the selected tables and columns. The server decides whether their case matters.
    async fn scope(&self) -> Result<&MysqlTableFilter, ConnectorError> {
        self.scope
            .get_or_try_init(|| async { Ok(setup::connect(&self.config).await?.1) })
            .await
    }
}

#[async_trait]
impl TableSource for MysqlTableSource {
    async fn tables(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let scope = self.scope().await?;
        let mut tables = setup::discover(&self.config).await?;
        tables.retain(|table| scope.contains(&table.schema, &table.name));
        Ok(tables)
    }

    async fn open(&self, table: &Dataset) -> Result<Option<Box<dyn TableScan>>, ConnectorError> {
        let config = &self.config;
        let scope = self.scope().await?;
        let (database, name) = (&*table.schema, &*table.name);
        let origin = SqlQueryOrigin::Table(SqlTableName {
            schema: Some(database.to_owned()),
            table: name.to_owned(),
        });
        let reader = self.readers.lend(connect(reader_config!(config))).await?;
        let Some(mut scan) = SqlTableScan::open(Box::new(reader), &origin).await? else {
            return Ok(None);
        };
        scan.retain_columns(|column| {
            column.key || scope.contains_column(database, name, &column.name)
        });
        Ok(Some(Box::new(scan)))
    }

    async fn cutover_watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        cutover::watermark(&self.config).await
    }

    async fn sequences(&self) -> Result<Vec<SourceSequence>, ConnectorError> {
        cutover::sequences(&self.config).await
    }

    async fn watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        if self.config.snapshot == MysqlSnapshot::Only {
            // The sinks have caught up only when the workflow has finished.
            return Ok(SourceWatermark::Position(Box::new(|_| false)));
        }

        let options = self.config.connect_options()?;
        let mut session = MysqlSession::connect(&options).await?;
        let end = replica::latest_position(&mut session).await?;
        Ok(SourceWatermark::Position(Box::new(
            move |position: &Position| {
                let position = position.decode::<MysqlCdcPosition>();
                position.is_ok_and(|position| position.has_reached(&end))
            },
        )))
    }
}

struct MysqlTableTarget {
    options: MysqlOptions,
    connections: TargetConnections<MysqlSinkConnection, MysqlScanReader>,
}

impl VerifiableSink for MysqlSink {
    fn table_target(options: &MysqlOptions) -> Arc<dyn TableTarget> {
        Arc::new(MysqlTableTarget {
            options: options.clone(),
            connections: TargetConnections::default(),
        })
    }
}

#[async_trait]
impl TableTarget for MysqlTableTarget {
    async fn advance_sequences(
        &self,
        workflow: &str,
        sink: &str,
        sequences: &[hermod_sdk::SourceSequence],
    ) -> Result<u64, ConnectorError> {
        let database = MysqlSinkTarget::new(&self.options)?;
        let settings = self.options.write_settings()?;
        advance_sequences(&database, &settings, workflow, sink, sequences).await
    }

    async fn may_exist(
        &self,
        workflow: &str,
        sink: &str,
        sources: &[Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        let database = MysqlSinkTarget::new(&self.options)?;
        let settings = self.options.write_settings()?;
        self.connections
            .may_exist(&database, &settings, workflow, sink, sources)
            .await
    }

    async fn claim_store(
        &self,
        workflow: &str,
        sink: &str,
    ) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        let database = MysqlSinkTarget::new(&self.options)?;
        let settings = self.options.write_settings()?;
        let reader = connect(reader_config!(self.options)).await?;
        open_claim_store(&database, settings, Box::new(reader), workflow, sink).await
    }

    async fn open(&self, request: TargetRequest<'_>) -> Result<TargetTable, ConnectorError> {
        let options = &self.options;
        let (database, settings) = (MysqlSinkTarget::new(options)?, options.write_settings()?);
        let reader = Box::pin(connect(reader_config!(options)));
        self.connections
            .open(&database, &settings, request, reader)
            .await
    }
}
