//! A sink that writes to the tables of a SQL database.

use std::{borrow::Cow, sync::Arc, time::Duration};

use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, Message, RecordOutcome,
    SinkContext, SinkHost, SinkWriteResult, TableNotice, TargetRowId, internal::BlockPreload,
};
use tokio::time::{Instant, timeout};

use super::{
    batch_write::{SqlBatchWrite, SqlSinkState},
    definition_queue::DefinitionQueue,
    job_connections::JobConnections,
    preload::{PreloadOutcome, Preloads},
    setup::{SqlSinkSetup, timed_out},
};
use crate::sink::{
    backend::{
        store::{SqlSinkConnection, SqlSinkDatabase},
        stream_offset::WatchedContext,
    },
    model::config::{SqlMapping, SqlWriteSettings},
    rows::{documents::identify_documents, key_change::KeyChanges},
    tables::{
        catalog::SqlTableCatalog, deadline::WriteDeadline, pending_definitions,
        target::read_committed,
    },
};

/// Idle time after which a connection is pinged before use. Servers close connections that stay
/// idle for long.
const PING_AFTER_IDLE: Duration = Duration::from_secs(20);
/// Timeout for that ping.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// An open sink.
///
/// # Cancel safety
/// Dropping `write` closes the connection. The next write reads the committed offset to find out
/// whether the transaction committed.
pub struct SqlTableSink<D: SqlSinkDatabase> {
    setup: Arc<SqlSinkSetup<D>>,
    /// `None` after a failure, in which case the next write reconnects.
    session: Option<SqlSinkSession<D::Store>>,
    state: SqlSinkState,
    key_changes: KeyChanges,
    committed: Vec<CommittedOffset>,
    definitions: DefinitionQueue,
    preloads: Preloads<D::Store>,
}

/// A connection and its cache of table metadata.
struct SqlSinkSession<S> {
    store: S,
    catalog: SqlTableCatalog,
    /// The highest sequence number that may be committed, once that is known.
    highest_seq: Option<u64>,
    last_used: Instant,
}

impl<S: SqlSinkConnection> SqlSinkSession<S> {
    fn new(store: S, settings: &SqlWriteSettings) -> Self {
        Self {
            catalog: SqlTableCatalog::new(&store, settings),
            store,
            highest_seq: None,
            last_used: Instant::now(),
        }
    }

    async fn is_alive(&mut self) -> bool {
        if self.store.is_closed() {
            return false;
        }
        let is_fresh = self.last_used.elapsed() < PING_AFTER_IDLE;
        is_fresh
            || matches!(
                timeout(PING_TIMEOUT, self.store.execute("SELECT 1")).await,
                Ok(Ok(()))
            )
    }
}

impl<D: SqlSinkDatabase> SqlTableSink<D> {
    /// Connects to the database and reads the committed offsets.
    pub async fn open(
        database: D,
        settings: SqlWriteSettings,
        cx: SinkContext,
        host: &SinkHost,
        limit: Duration,
    ) -> Result<Self, ConnectorError> {
        let mut store = database.connect().await?;
        let cx = WatchedContext::new(cx, host);
        let acquired = timeout(limit, cx.acquire(&mut store, &database.location())).await;
        let committed =
            acquired.map_err(|_| timed_out("acquiring the sink's offsets", limit))??;

        let setup = Arc::new(SqlSinkSetup {
            jobs: JobConnections::new(database.job_connections()),
            database,
            settings,
            cx,
            limit,
        });
        let mut definitions = DefinitionQueue::default();
        if setup.defers_definitions() {
            let inherited = timeout(limit, pending_definitions::load(&mut store, &setup.cx))
                .await
                .map_err(|_| timed_out("reading the unfinished indexes", limit))??;
            definitions.inherit(inherited, &setup);
        }

        Ok(Self {
            session: Some(SqlSinkSession::new(store, &setup.settings)),
            setup,
            state: SqlSinkState::default(),
            key_changes: KeyChanges::default(),
            committed,
            definitions,
            preloads: Preloads::new(),
        })
    }

    /// Takes the connection, once no index is being built for the messages' tables.
    async fn take_session_for<'a>(
        &mut self,
        messages: impl Iterator<Item = &'a Message>,
    ) -> Result<SqlSinkSession<D::Store>, ConnectorError> {
        if self.definitions.blocks(messages) {
            self.finish_definitions().await
        } else {
            self.take_session().await
        }
    }

    async fn finish_definitions(&mut self) -> Result<SqlSinkSession<D::Store>, ConnectorError> {
        // I9: the builds may be waiting for the connections of preloads, which wait for this write.
        self.preloads.cancel();
        self.definitions.wait().await;

        let mut session = self.take_session().await?;
        self.definitions
            .finish(&mut session.store, &mut session.catalog, &self.setup)
            .await?;
        Ok(session)
    }

    /// Takes the connection out of the sink, because its state is unknown after an error or
    /// cancellation.
    async fn take_session(&mut self) -> Result<SqlSinkSession<D::Store>, ConnectorError> {
        if let Some(mut session) = self.session.take()
            && session.is_alive().await
        {
            return Ok(session);
        }

        // I9: the server may have no other slot for this connection.
        self.preloads.cancel();
        self.setup.jobs.close_idle().await;

        let mut store = self.setup.database.connect().await?;
        let released = timeout(self.setup.limit, store.release_stale_locks(&self.setup.cx)).await;
        released.map_err(|_| {
            timed_out(
                "releasing stale locks on the sink's offsets",
                self.setup.limit,
            )
        })??;
        Ok(SqlSinkSession::new(store, &self.setup.settings))
    }

    /// Writes a batch and its committed offset in one transaction, or in several if it contains a
    /// schema change.
    pub async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        loop {
            if self.setup.cx.pass_over_loss() {
                self.state.notices.rolled_back();
            }
            let result = self.write_once(batch).await;
            if result.is_ok() || !self.setup.cx.has_own_loss() {
                return result;
            }
        }
    }

    async fn write_once(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let messages = batch.records.iter().map(|record| &record.message);
        let mut session = self.take_session_for(messages).await?;
        session.catalog.expire();
        let settings = &self.setup.settings;
        let replaces_documents = match session.store.configured_table() {
            Some(table) => table.replaces_documents,
            None => settings.mapping == SqlMapping::Document && !settings.insert_only,
        };
        let batch = if replaces_documents {
            identify_documents(batch, settings.format, &mut self.state.notices)
        } else if settings.is_replica() {
            self.key_changes.join(batch)
        } else {
            Cow::Borrowed(batch)
        };
        let (deadline, started) = (WriteDeadline::default(), Instant::now());
        let limit = self.setup.limit;
        let write = Box::pin(
            self.start_write(&mut session, &deadline)
                .write_limited(&batch),
        );
        let Some(result) = deadline.run(limit, write).await else {
            self.state.batch_limit.halve(batch.records.len());
            return Err(timed_out("writing a batch", self.setup.limit));
        };
        let result = result?;
        self.state.search.record(&result);
        let committed = last_written(&batch, &result);
        self.definitions
            .start(committed, &mut session.catalog, &self.setup);
        self.keep_session(session, started);
        Ok(result)
    }

    /// Loads blocks and their committed offset in one transaction, or declines them.
    pub async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let messages = batch.records.iter().map(|record| &record.message);
        let mut session = self.take_session_for(messages).await?;
        session.catalog.expire();

        let deadline = WriteDeadline::default();
        let started = Instant::now();
        let limit = self.setup.limit;
        let mut preload = self.preloads.take(batch);
        let batch_write = self.start_write(&mut session, &deadline);
        let write = Box::pin(async {
            match &mut preload {
                PreloadOutcome::NeverStarted => batch_write.write_blocks(batch, more).await,
                PreloadOutcome::Loaded(transaction) => {
                    batch_write.commit_preload(batch, more, transaction).await
                }
                // The caller may still rely on the preload's lock.
                PreloadOutcome::Canceled => Ok(BlockWriteResult::Declined),
            }
        });
        let result = deadline
            .run(limit, write)
            .await
            .ok_or_else(|| timed_out("writing a batch", limit))??;

        if let (BlockWriteResult::Written, PreloadOutcome::Loaded(transaction)) = (result, preload)
        {
            self.setup.jobs.put(transaction.connection);
        }
        self.keep_session(session, started);
        Ok(result)
    }

    /// Begins to load blocks of `hermod copy` on a further connection, if one is free. A table may have
    /// only one preload at a time.
    pub async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        // The rows of a file keep their order, and may repeat a key.
        let Some(first) = batch
            .records
            .first()
            .filter(|first| first.message.is_from_database_server())
        else {
            return Ok(None);
        };
        let is_possible = self.setup.defers_definitions()
            && self
                .session
                .as_ref()
                .is_some_and(|session| session.store.can_preload())
            && !self.definitions.blocks([&first.message].into_iter());
        if !is_possible {
            return Ok(None);
        }

        let mut session = self.take_session().await?;
        let Some(connection) = self.setup.jobs.try_take(&self.setup.database).await else {
            self.session = Some(session);
            return Ok(None);
        };

        session.catalog.expire();
        let deadline = WriteDeadline::default();
        let limit = self.setup.limit;
        let preparation = Box::pin(
            self.start_write(&mut session, &deadline)
                .prepare_preload(batch),
        );
        let target = deadline
            .run(limit, preparation)
            .await
            .ok_or_else(|| timed_out("inspecting the target tables", limit))??;
        self.session = Some(session);

        let Some(target) = target else {
            self.setup.jobs.put(connection);
            return Ok(None);
        };
        Ok(Some(self.preloads.start(
            connection,
            target,
            batch.clone(),
            more,
            limit,
        )))
    }

    /// Returns the row that each message would replace or delete.
    pub async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        if self.setup.settings.insert_only {
            return Ok(vec![None; messages.len()]);
        }

        let mut session = self.take_session_for(messages.iter().copied()).await?;
        let deadline = WriteDeadline::default();
        let limit = self.setup.limit;
        let lookup = Box::pin(
            self.start_write(&mut session, &deadline)
                .identify_rows(messages),
        );
        let rows = timeout(limit, lookup)
            .await
            .map_err(|_| timed_out("inspecting the target tables", limit))??;

        self.session = Some(session);
        Ok(rows)
    }

    /// Returns for each message whether its table certainly has no row with its key.
    #[doc(hidden)]
    pub async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        let mut session = self.take_session_for(messages.iter().copied()).await?;
        let mut missing = Vec::with_capacity(messages.len());
        let limit = self.setup.limit;
        for message in messages {
            let deadline = WriteDeadline::default();
            let lookup = Box::pin(self.start_write(&mut session, &deadline).lacks_row(message));
            let result = timeout(limit, lookup).await;
            missing.push(result.map_err(|_| timed_out("looking for a row", limit))??);
        }

        self.session = Some(session);
        Ok(missing)
    }

    fn start_write<'a>(
        &'a mut self,
        session: &'a mut SqlSinkSession<D::Store>,
        deadline: &'a WriteDeadline,
    ) -> SqlBatchWrite<'a, D::Store> {
        SqlBatchWrite {
            store: &mut session.store,
            catalog: &mut session.catalog,
            highest_seq: &mut session.highest_seq,
            settings: &self.setup.settings,
            cx: &self.setup.cx,
            state: &mut self.state,
            deadline,
            definitions: self
                .setup
                .defers_definitions()
                .then_some(&mut self.definitions),
            needs: Vec::new(),
            rejection_reason: String::new(),
        }
    }

    /// Keeps the connection of a write that ended without an error.
    fn keep_session(&mut self, mut session: SqlSinkSession<D::Store>, started: Instant) {
        session.catalog.schedule_expiry(started.elapsed());
        session.last_used = Instant::now();
        self.session = Some(session);
    }

    /// Returns the notices since the last call.
    pub fn take_notices(&mut self) -> Vec<TableNotice> {
        self.state.notices.take()
    }

    /// Waits for the indexes that are being built. Rows are confirmed by their write.
    pub async fn flush(&mut self) -> Result<(), ConnectorError> {
        if !self.definitions.is_empty() {
            self.session = Some(self.finish_definitions().await?);
        }
        self.setup.jobs.close_idle().await;
        if self.setup.cx.watch().take_check_request() {
            self.check_offset().await?;
        }
        Ok(())
    }

    async fn check_offset(&mut self) -> Result<(), ConnectorError> {
        let mut session = self.take_session().await?;
        let SqlSinkSetup { cx, limit, .. } = &*self.setup;
        let empty = cx.empty_batch();
        let read = async {
            read_committed(&mut session.store, cx, &empty).await?;
            session.store.read_offsets(cx).await
        };
        self.committed = timeout(*limit, read)
            .await
            .map_err(|_| timed_out("reading the sink's offset", *limit))??;

        session.last_used = Instant::now();
        self.session = Some(session);
        Ok(())
    }

    /// Closes the connections.
    pub async fn close(&mut self) {
        self.preloads.cancel();
        self.setup.jobs.close_idle().await;
        if let Some(session) = self.session.take() {
            session.store.close().await;
        }
    }

    /// Returns the committed offsets that were found on opening, or by the latest check.
    pub fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    /// Moves the committed offset back to `last`.
    pub async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let mut session = self.take_session().await?;
        let rewound = timeout(self.setup.limit, session.store.rewind(&self.setup.cx, last)).await;
        rewound.map_err(|_| timed_out("rewinding the sink's offset", self.setup.limit))??;
        self.setup.cx.watch().reset(last);
        self.session = Some(session);
        Ok(())
    }
}

/// Returns the sequence number up to which all records of a batch were written.
fn last_written(batch: &Batch, result: &SinkWriteResult) -> Option<u64> {
    let count = match result {
        SinkWriteResult::All => batch.records.len(),
        SinkWriteResult::Each(outcomes) => outcomes
            .iter()
            .take_while(|outcome| **outcome == RecordOutcome::Written)
            .count(),
    };
    batch.records[..count].last().map(|record| record.seq)
}
