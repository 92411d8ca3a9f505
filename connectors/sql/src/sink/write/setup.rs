//! What all connections of an open sink share.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};

use super::job_connections::JobConnections;
use crate::sink::{
    backend::{origins::COPY_SINK_ID, store::SqlSinkDatabase, stream_offset::WatchedContext},
    model::config::{SqlDialect, SqlWriteSettings},
};

pub(super) struct SqlSinkSetup<D: SqlSinkDatabase> {
    pub(super) database: D,
    pub(super) jobs: JobConnections<D::Store>,
    pub(super) settings: SqlWriteSettings,
    pub(super) cx: WatchedContext,
    /// The time limit of one operation.
    pub(super) limit: Duration,
}

impl<D: SqlSinkDatabase> SqlSinkSetup<D> {
    /// Returns whether the sink uses its [queue](super::definition_queue). SQLite has only one writer.
    pub(super) fn defers_definitions(&self) -> bool {
        self.cx.sink == COPY_SINK_ID && self.settings.dialect != SqlDialect::Sqlite
    }
}

pub(super) fn timed_out(operation: &str, limit: Duration) -> ConnectorError {
    let message = format!("{operation} timed out after {} ms", limit.as_millis());
    ConnectorError::new(ErrorKind::Unavailable, message)
}
