//! The `Source` implementation for MySQL CDC.

mod changes;
mod phases;

use async_trait::async_trait;
use hermod_connectors_sql::{
    feedback::CapturedTables,
    snapshot_only::{SnapshotListing, SnapshotOnlySource},
};
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, GapRemedy, Message, Position, PreflightFinding, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceCapabilities, SourceCommand, SourceConnector, SourceContext,
    SourceReport, TableNotice,
    internal::{InputLocator, InputPattern, MessageSizeLimit},
};

use super::{
    config::{MysqlCdcConfig, MysqlSnapshot},
    position::MysqlCdcPosition,
    setup,
    snapshot::only::{self, MysqlCopyReader},
    stream::replica,
    unverified::UnverifiedTables,
};
use changes::MysqlChangeSource;

/// Change data capture source for MySQL and MariaDB.
pub struct MysqlCdcSource {
    mode: CaptureMode,
    unverified: UnverifiedTables,
}

enum CaptureMode {
    Changes(Box<MysqlChangeSource>),
    SnapshotOnly(Box<SnapshotOnlySource>),
}

impl MysqlCdcSource {
    fn inner(&mut self) -> &mut dyn Source {
        match &mut self.mode {
            CaptureMode::Changes(source) => &mut **source,
            CaptureMode::SnapshotOnly(source) => &mut **source,
        }
    }
}

#[async_trait]
impl Source for MysqlCdcSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let outcome = self.inner().read(limit).await?;
        if let ReadOutcome::Batch(batch) = &outcome {
            self.unverified.check_keys(&batch.messages);
        }
        Ok(outcome)
    }

    fn mark_each(&mut self, enabled: bool) {
        self.inner().mark_each(enabled);
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.inner().acknowledge(position).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.inner().close().await
    }

    fn report(&self) -> SourceReport {
        match &self.mode {
            CaptureMode::Changes(source) => source.report(),
            CaptureMode::SnapshotOnly(source) => source.report(),
        }
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = self.inner().take_notices();
        notices.extend(self.unverified.take_notices());
        notices
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.inner().command(command).await
    }
}

impl MysqlCdcSource {
    async fn start(
        mut config: MysqlCdcConfig,
        position: Option<Position>,
        cx: SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        config.size_limit = MessageSizeLimit::current();
        let unverified = UnverifiedTables::default();
        let mode = if config.snapshot == MysqlSnapshot::Only {
            let stored = position.map(|position| position.decode()).transpose()?;
            let source = only::open(connect_for_copy(&config).await, stored, cx.generation)?;
            CaptureMode::SnapshotOnly(Box::new(source))
        } else {
            let source =
                MysqlChangeSource::open(config, position, &cx, unverified.clone(), remedy).await?;
            CaptureMode::Changes(Box::new(source))
        };
        Ok(Self { mode, unverified })
    }
}

#[async_trait]
impl SourceConnector for MysqlCdcSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mysql_cdc",
        title: "MySQL and MariaDB CDC",
        summary: "Snapshots MySQL or MariaDB tables and streams their changes from the binlog.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("MySQL 8.4 and 9.6, and MariaDB 10.11");
    type Config = MysqlCdcConfig;
    type At = MysqlCdcPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, cx, None).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        remedy: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, cx, Some(remedy)).await
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        let has_pattern =
            config.tables.is_empty() || config.tables.iter().any(|table| table.contains('*'));
        // A snapshot alone sees no later writes.
        if !has_pattern || config.snapshot == MysqlSnapshot::Only {
            return None;
        }

        Some(InputLocator::new(
            "mysql",
            config.clone(),
            |config| async move {
                let (mut session, scope) = setup::connect(&config).await?;
                let tables = CapturedTables(move |database: &str, table: &str| {
                    scope.contains(database, table) && !scope.lists(database, table)
                });
                crate::feedback::on_server::<dyn InputPattern>(&mut session, Box::new(tables)).await
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let (mut session, _) = setup::connect(config).await?;
        if config.snapshot != MysqlSnapshot::Only {
            replica::latest_position(&mut session).await?;
        }
        Ok(())
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        if config.snapshot == MysqlSnapshot::Only {
            return SourceCapabilities::of(&Self::SPEC).bounded(true);
        }
        SourceCapabilities::of(&Self::SPEC)
            .with_transactions()
            .with_gap_remedies(&[GapRemedy::Snapshot, GapRemedy::Accept])
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        if config.snapshot == MysqlSnapshot::Only {
            let (_, scope) = setup::connect(config).await?;
            let connected = MysqlCopyReader::connect(config, scope).await;
            return SnapshotListing::findings(connected.map(|(_, listing)| listing));
        }
        setup::check(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        setup::discover(config).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        count: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        setup::sample(config, dataset, count).await
    }
}

async fn connect_for_copy(
    config: &MysqlCdcConfig,
) -> Result<(MysqlCopyReader, SnapshotListing), ConnectorError> {
    let (_, scope) = setup::connect(config).await?;
    MysqlCopyReader::connect(config, scope).await
}
