//! The `Source` implementation of `postgres_cdc`.

mod changes;
mod registration;

use async_trait::async_trait;
use hermod_connectors_sql::snapshot_only::SnapshotOnlySource;
use hermod_sdk::{
    ConnectorError, Position, ReadLimit, ReadOutcome, Source, SourceCommand, SourceReport,
    TableNotice,
};

use changes::PgChangeSource;

/// Captures changes from PostgreSQL tables through logical replication, or copies them once.
pub struct PostgresCdcSource {
    mode: CaptureMode,
}

enum CaptureMode {
    Changes(Box<PgChangeSource>),
    SnapshotOnly(Box<SnapshotOnlySource>),
}

impl PostgresCdcSource {
    fn inner(&mut self) -> &mut dyn Source {
        match &mut self.mode {
            CaptureMode::Changes(source) => &mut **source,
            CaptureMode::SnapshotOnly(source) => &mut **source,
        }
    }
}

#[async_trait]
impl Source for PostgresCdcSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.inner().read(limit).await
    }

    fn mark_each(&mut self, enabled: bool) {
        self.inner().mark_each(enabled);
    }

    fn allow_blocks(&mut self, is_allowed: bool) {
        self.inner().allow_blocks(is_allowed);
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
        self.inner().take_notices()
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.inner().command(command).await
    }
}

#[cfg(test)]
impl PostgresCdcSource {
    pub(crate) fn request_snapshot(
        &mut self,
        tables: super::position::pending::PendingSnapshotTables,
    ) -> Result<(), ConnectorError> {
        let CaptureMode::Changes(source) = &mut self.mode else {
            panic!("the source streams no changes");
        };
        source.request_snapshot(tables)
    }
}
