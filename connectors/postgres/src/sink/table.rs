//! The `Sink` implementation of `postgres`.

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_sql::sink::{
    SqlMapping, read_back::DocumentTableReader, table_sink::SqlTableSink,
};
use hermod_sdk::{
    Batch, BatchSize, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError,
    ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset, DeliveryGuarantee, Message,
    PreflightFinding, ReadBack, Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability,
    SinkHost, SinkWriteResult, TableNotice, TargetRowId,
    internal::{BlockPreload, OutputLocator, OutputRole},
};

use super::{PostgresOptions, check, store::PgSinkBackend};
use crate::config::address::PgConnectSettings;

/// Writes messages to PostgreSQL tables.
///
/// # Durability
/// It confirms at the `durable` level: the server has acknowledged the commit that contains the
/// message, with `synchronous_commit` set to at least `on`. A server that runs with `fsync = off`
/// breaks this guarantee.
///
/// # Cancel safety
/// Dropping a `write` future closes its connection. The next write uses the committed offset to
/// determine whether the transaction committed.
pub struct PostgresTable(SqlTableSink<PgSinkBackend>);

#[async_trait]
impl Sink for PostgresTable {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        self.0.write_blocks(batch, more).await
    }

    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        self.0.preload_blocks(batch, more).await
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
impl SinkConnector for PostgresTable {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "postgres",
        title: "PostgreSQL",
        summary: "Writes messages to PostgreSQL tables, committing each batch and its offset in one transaction.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("PostgreSQL 15 and 18");
    const BATCH: Option<BatchSize> = Some(BatchSize::new(4096, 4 << 20));
    type Config = PostgresOptions;

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(options, cx, &SinkHost::default()).await
    }

    async fn open_in(
        options: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let mut write_settings = options.table_write_settings()?;
        let is_configured = options.write_settings().is_none();
        if is_configured {
            write_settings.apply_as = None;
        }

        let timeout = options.timeout();
        let mut backend = PgSinkBackend::from_options(&options, &write_settings)?;
        backend.configured = is_configured.then_some(options);
        SqlTableSink::open(backend, write_settings, cx, host, timeout)
            .await
            .map(Self)
    }

    fn output(config: &Self::Config, _workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        let route = config.table_write_settings().ok()?.route;
        Some(OutputLocator::new(
            "postgres",
            (config.clone(), route),
            |(config, route)| async move {
                let settings = PgConnectSettings::resolve(&config.connection_fields())?;
                crate::feedback::output(&settings, route).await
            },
        ))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let settings = PgConnectSettings::resolve(&options.connection_fields())?;
        match options.write_settings() {
            None => check::probe_configured(&settings, options).await,
            Some(write_settings) => check::probe(&settings, options, &write_settings).await,
        }
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        match options.write_settings() {
            Some(settings) if settings.stores_rows_unchanged() => settings.terms().loading_blocks(),
            Some(settings) => settings.terms(),
            None => SinkCapabilities::new(),
        }
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check(
            &PgConnectSettings::resolve(&options.connection_fields())?,
            options,
        )
        .await
    }

    async fn read_back(
        options: &Self::Config,
    ) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        let (mut write_settings, timeout) = (
            options.table_write_settings()?,
            Duration::from_millis(options.timeout_ms),
        );
        if options.mapping.is_none() && options.columns.is_empty() {
            write_settings.mapping = SqlMapping::default_for(&write_settings.route);
        }
        let reader = DocumentTableReader::new(
            PgSinkBackend::from_options(options, &write_settings)?,
            &write_settings,
            timeout,
        )?;
        Ok(Some(Box::new(reader)))
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        check::discover(
            &PgConnectSettings::resolve(&options.connection_fields())?,
            options,
        )
        .await
    }
}
