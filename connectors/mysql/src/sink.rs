//! The `mysql` sink. Writes rows to MySQL and MariaDB, committing each batch and its offset in one
//! transaction.
//!
//! [`config`] holds the configuration and [`check`] the preflight checks. [`store`] implements the
//! backend for the generic SQL sink: [`describe`] inspects tables, [`column_type`] maps types,
//! [`value`] converts values, [`statement`], [`bound_insert`] and [`alter`] build statements, and
//! [`error`] classifies server errors.

mod alter;
mod auto_increment;
mod bound_insert;
mod check;
mod column_type;
mod config;
mod describe;
mod domain;
mod error;
mod references;
mod side_effects;
mod statement;
pub(crate) mod store;
mod value;

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_sql::{
    feedback::WrittenTables,
    sink::{read_back::DocumentTableReader, table_sink::SqlTableSink},
};
use hermod_sdk::{
    Batch, BatchSize, CommittedOffset, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, Dataset, DeliveryGuarantee, Message, PreflightFinding, ReadBack, Sink,
    SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkHost, SinkWriteResult,
    TableNotice, TargetRowId,
    internal::{OutputLocator, OutputRole, SinkOutput},
};

use self::store::MysqlSinkTarget;

pub use config::MysqlOptions;

/// Writes messages to MySQL or MariaDB tables.
///
/// # Durability
/// Confirms at the `durable` level, once the server has acknowledged the commit that contains the
/// message. Relaxed `innodb_flush_log_at_trx_commit` or `sync_binlog` settings void this guarantee,
/// and the sink warns about them.
///
/// # Cancel safety
/// Dropping a `write` closes its connection. The next `write` uses the committed offset to
/// determine whether the transaction was committed.
pub struct MysqlSink(SqlTableSink<MysqlSinkTarget>);

#[async_trait]
impl Sink for MysqlSink {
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
impl SinkConnector for MysqlSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mysql",
        title: "MySQL and MariaDB",
        summary: "Writes messages to tables, committing each batch and its offset in one transaction.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("MySQL 8.4 and 9.6, and MariaDB 10.11");
    const BATCH: Option<BatchSize> = Some(BatchSize::new(8192, 8 << 20));
    type Config = MysqlOptions;

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(options, cx, &SinkHost::default()).await
    }

    async fn open_in(
        options: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let timeout = Duration::from_millis(options.timeout_ms);
        let target = MysqlSinkTarget::new(&options)?;
        let tables =
            SqlTableSink::open(target, options.write_settings()?, cx, host, timeout).await?;
        Ok(Self(tables))
    }

    fn output(config: &Self::Config, _workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        Some(OutputLocator::new(
            "mysql",
            config.clone(),
            |config| async move {
                let (mut session, default_schema) =
                    store::connect(&config.connect_options()?).await?;
                let tables = WrittenTables {
                    route: config.write_settings()?.route,
                    default_schema,
                };
                crate::feedback::on_server::<dyn SinkOutput>(&mut session, Box::new(tables)).await
            },
        ))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        check::probe(options).await
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        let rules = options.write_settings();
        rules.map_or_else(|_| SinkCapabilities::new(), |rules| rules.terms())
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check(options).await
    }

    async fn read_back(
        options: &Self::Config,
    ) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        let timeout = Duration::from_millis(options.timeout_ms);
        let reader = DocumentTableReader::new(
            MysqlSinkTarget::new(options)?,
            &options.write_settings()?,
            timeout,
        )?;
        Ok(Some(Box::new(reader)))
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        check::discover(options).await
    }
}
