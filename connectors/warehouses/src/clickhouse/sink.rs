//! The sink's life cycle.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_sql::sink::SqlMapping;
use hermod_sdk::{
    Batch, BatchSize, CommittedOffset, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, Dataset, DeliveryGuarantee, ErrorKind, Message, PreflightFinding, Sink,
    SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TableEventKind,
    TableNotice, TargetRowId,
};

use super::{
    batch_write, catalog::Catalog, client::ClickHouseClient, config::ClickHouseSinkConfig,
    fence::query_id, inspect, ledger::Ledger, token_table::TokenTable, untyped,
};

/// Appends events to ClickHouse, and keeps copies of changing tables in it.
///
/// # Durability
/// The tables that the sink creates are synced before an insert is confirmed. The connection test
/// warns about a table that is not.
pub struct ClickHouseSink {
    catalog: Catalog,
    cx: SinkContext,
    /// `None` after a write has failed or was canceled, because its effect is then unknown.
    ledger: Option<Ledger>,
    committed: Vec<CommittedOffset>,
    /// The last sequence number that the target is known to have had.
    confirmed: Option<u64>,
}

impl ClickHouseSink {
    async fn take_ledger(&mut self) -> Result<Ledger, ConnectorError> {
        if let Some(ledger) = self.ledger.take() {
            return Ok(ledger);
        }

        self.catalog.clear();
        let tokens = TokenTable::new(&self.catalog.client, &self.catalog.config)
            .for_sink(&self.cx.workflow, &self.cx.sink);
        let (ledger, committed) = Ledger::acquire(tokens, self.cx.clone()).await?;
        if ledger.last() < self.confirmed {
            self.catalog.notices.rolled_back();
        }

        self.committed = committed;
        self.confirmed = ledger.last();
        Ok(ledger)
    }
}

#[async_trait]
impl Sink for ClickHouseSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut ledger = self.take_ledger().await?;
        let typed = untyped::with_inferred_schemas(&self.catalog, batch).await?;
        let batch = typed.as_ref().unwrap_or(batch);
        let result = batch_write::write(&mut self.catalog, &mut ledger, batch).await;

        if result
            .as_ref()
            .err()
            .is_none_or(|error| error.kind() == ErrorKind::Rejected)
        {
            self.confirmed = ledger.last();
            self.ledger = Some(ledger);
        }
        result
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        untyped::identify_rows(&self.catalog, messages).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // `write` returns only after its commit, so this only shortens the next recovery.
        if let Some(mut ledger) = self.ledger.take() {
            ledger.flush().await?;
            self.ledger = Some(ledger);
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.flush().await
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        self.catalog.notices.take()
    }

    fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let mut ledger = self.take_ledger().await?;
        self.confirmed = None;
        ledger.rewind(last).await?;

        // The sequence numbers that are used again need a new version epoch.
        self.ledger = Some(self.take_ledger().await?);
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for ClickHouseSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "clickhouse",
        title: "ClickHouse",
        summary: "Appends events to ClickHouse exactly once, and keeps the current state of changing tables.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> =
        Some("the ClickHouse engine 26.12; not tested against a cluster");
    type Config = ClickHouseSinkConfig;
    /// Every insert creates a part. ClickHouse recommends one a second, of up to 100,000 rows.
    const BATCH: Option<BatchSize> = Some(BatchSize::new(100_000, 32 << 20).with_wait_ms(1000));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let id = query_id(&config.database_name(), &cx, &cx.stream);
        let client = ClickHouseClient::new(&config)?.with_query_id(id);
        client.check_version().await?;

        let mut sink = Self {
            catalog: Catalog::new(client, Arc::new(config)),
            cx,
            ledger: None,
            committed: Vec::new(),
            confirmed: None,
        };
        sink.ledger = Some(sink.take_ledger().await?);
        Ok(sink)
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        if config.mapping == Some(SqlMapping::Document) {
            return SinkCapabilities::new().appending();
        }
        SinkCapabilities::new()
            .supporting(&[
                TableEventKind::Truncate,
                TableEventKind::SchemaChange,
                TableEventKind::SnapshotEnd,
            ])
            .replacing_rows()
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        ClickHouseClient::new(config)?.check_version().await
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        inspect::check_target(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        inspect::list_tables(config).await
    }
}
