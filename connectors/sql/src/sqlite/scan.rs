//! The tables of the `sqlite` sink, for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError,
    internal::ClaimStore,
    scan::{TableTarget, TargetRequest, TargetTable, VerifiableSink},
};

use super::{
    SqliteSink, SqliteSinkOptions,
    reader::{SqliteReader, scan::SqliteScanReader},
    sink::store::SqliteDatabaseFile,
};
use crate::{
    query::config::SqlReaderConfig,
    scan::{claims::open_claim_store, sequences::advance_sequences, target::TargetConnections},
};

struct SqliteTableTarget(SqliteSinkOptions);

impl VerifiableSink for SqliteSink {
    fn table_target(options: &SqliteSinkOptions) -> Arc<dyn TableTarget> {
        Arc::new(SqliteTableTarget(options.clone()))
    }
}

#[async_trait]
impl TableTarget for SqliteTableTarget {
    async fn advance_sequences(
        &self,
        workflow: &str,
        sink: &str,
        sequences: &[hermod_sdk::SourceSequence],
    ) -> Result<u64, ConnectorError> {
        let database = SqliteDatabaseFile::new(&self.0);
        let settings = self.0.write_settings()?;
        advance_sequences(&database, &settings, workflow, sink, sequences).await
    }

    async fn claim_store(
        &self,
        workflow: &str,
        sink: &str,
    ) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        let database = SqliteDatabaseFile::new(&self.0);
        let settings = self.0.write_settings()?;
        let reader = connect(&self.0).await?;
        open_claim_store(&database, settings, Box::new(reader), workflow, sink).await
    }

    async fn open(&self, request: TargetRequest<'_>) -> Result<TargetTable, ConnectorError> {
        let options = &self.0;
        let (database, settings) = (SqliteDatabaseFile::new(options), options.write_settings()?);

        // Opening a file costs little, and nothing should keep it open.
        let connections = TargetConnections::default();
        let target = connections
            .open(&database, &settings, request, connect(options))
            .await;
        connections.close().await;
        target
    }
}

async fn connect(options: &SqliteSinkOptions) -> Result<SqliteScanReader, ConnectorError> {
    let config = SqlReaderConfig {
        path: Some(options.path.clone()),
        timeout_ms: options.timeout_ms,
        connect_timeout_ms: options.timeout_ms,
        ..SqlReaderConfig::default()
    };
    SqliteReader::connect(&config)
        .await
        .map(SqliteScanReader::new)
}
