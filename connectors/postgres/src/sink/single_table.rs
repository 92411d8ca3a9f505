//! The sink for a single table with a fixed column list.

use std::{borrow::Cow, time::Duration};

use hermod_connectors_sql::sink::{documents::identify_documents, notices::TableNotices};
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, SinkContext, SinkWriteResult, TableNotice,
};
use tokio::time::timeout;

use super::{PostgresOperationMode, PostgresOptions, load::PgLoadState, session::PgSinkSession};
use crate::{config::address::PgConnectSettings, error::timed_out};

/// An open single-table sink.
///
/// # Cancel safety
/// Dropping a `write` future closes its connection. The next write uses the committed offset to
/// determine whether the transaction committed.
pub(crate) struct PgSingleTableSink {
    options: PostgresOptions,
    settings: PgConnectSettings,
    cx: SinkContext,
    /// `None` after a failure; the next write reconnects.
    session: Option<PgSinkSession>,
    load_state: PgLoadState,
    committed: Vec<CommittedOffset>,
    notices: TableNotices,
}

impl PgSingleTableSink {
    pub(crate) async fn open(
        options: PostgresOptions,
        cx: SinkContext,
    ) -> Result<Self, ConnectorError> {
        let settings = PgConnectSettings::resolve(&options.connection_fields())?;
        let mut session = PgSinkSession::open(&settings, &options, &cx).await?;
        let committed = session
            .claim_offsets(&cx, Duration::from_millis(options.timeout_ms))
            .await?;
        Ok(Self {
            options,
            settings,
            cx,
            session: Some(session),
            load_state: PgLoadState::default(),
            committed,
            notices: TableNotices::default(),
        })
    }

    fn write_timeout(&self) -> Duration {
        Duration::from_millis(self.options.timeout_ms)
    }

    async fn reconnect(&self) -> Result<PgSinkSession, ConnectorError> {
        let session = PgSinkSession::open(&self.settings, &self.options, &self.cx).await?;
        session
            .evict_stale_session(&self.cx, self.write_timeout())
            .await?;
        Ok(session)
    }

    pub(crate) async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        // Take the session for the duration of the write. After an error or a dropped future its
        // state is unknown, so it must not be reused.
        let session = match self.session.take().filter(|session| !session.is_closed()) {
            Some(session) => session,
            None => self.reconnect().await?,
        };
        let time_limit = self.write_timeout();
        let options = &self.options;
        let replaces_by_id =
            options.columns.is_empty() && options.operation_mode == PostgresOperationMode::Auto;
        let identified = if replaces_by_id {
            identify_documents(batch, options.format, &mut self.notices)
        } else {
            Cow::Borrowed(batch)
        };
        let batch = &*identified;
        let written = timeout(time_limit, session.load(batch, &mut self.load_state)).await;
        let Ok(written) = written else {
            self.load_state.record_timeout(batch);
            return Err(timed_out("writing a batch", time_limit));
        };
        let written = written?;
        self.session = Some(session);
        Ok(written)
    }

    pub(crate) async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
    }

    pub(crate) fn take_notices(&mut self) -> Vec<TableNotice> {
        self.notices.take()
    }

    pub(crate) fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    pub(crate) async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let session = match self.session.take().filter(|session| !session.is_closed()) {
            Some(session) => session,
            None => self.reconnect().await?,
        };
        session.rewind(&self.cx, last, self.write_timeout()).await?;
        self.session = Some(session);
        Ok(())
    }
}
