//! The `sqlite` sink, which writes rows to tables in a SQLite file. Each batch is one transaction
//! that also stores its offset.

mod alter;
mod check;
pub(crate) mod config;
mod describe;
mod foreign_keys;
pub(crate) mod store;

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, Message, PreflightFinding, ReadBack, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkDurability, SinkHost, SinkWriteResult, TableNotice,
    TargetRowId,
};

use crate::sink::{read_back::DocumentTableReader, table_sink::SqlTableSink};
use config::SqliteSinkOptions;
use store::SqliteDatabaseFile;

/// Writes messages to tables in a SQLite file.
///
/// # Durability
/// Confirms at the `durable` level: the commit that contains the message has returned, with
/// `synchronous = FULL`.
///
/// # Cancel safety
/// Dropping `write` closes the connection. The next write reads the committed offset to find out
/// whether the transaction committed.
pub struct SqliteSink(SqlTableSink<SqliteDatabaseFile>);

#[async_trait]
impl Sink for SqliteSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        self.0.identify_rows(messages).await
    }

    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        self.0.find_missing_rows(messages).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.0.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        self.0.take_notices()
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.0.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.0.rewind(last).await
    }
}

#[async_trait]
impl SinkConnector for SqliteSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "sqlite",
        title: "SQLite",
        summary: "Writes messages to tables in a SQLite file, committing each batch together with its offset.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("SQLite 3");
    type Config = SqliteSinkOptions;

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(options, cx, &SinkHost::default()).await
    }

    async fn open_in(
        options: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let timeout = Duration::from_millis(options.timeout_ms);
        let settings = options.write_settings()?;
        let tables = SqlTableSink::open(
            SqliteDatabaseFile::new(&options),
            settings,
            cx,
            host,
            timeout,
        )
        .await?;
        Ok(Self(tables))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        check::probe(options).await
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        let settings = options.write_settings();
        settings.map_or_else(|_| SinkCapabilities::new(), |settings| settings.terms())
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check(options).await
    }

    async fn read_back(
        options: &Self::Config,
    ) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        let timeout = Duration::from_millis(options.timeout_ms);
        let documents = DocumentTableReader::new(
            SqliteDatabaseFile::new(options),
            &options.write_settings()?,
            timeout,
        )?;
        Ok(Some(Box::new(documents)))
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        check::discover(options).await
    }
}
