//! Stands between a copy's workflow and its sink: lets no batch reach a table that the copy does not
//! [own](super::ownership), and logs each change to a table that it did not create.

use std::{
    convert::Infallible,
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, ConnectorSpec,
    DeliveryGuarantee, ErrorKind, ErrorPolicy, PreflightFinding, RecordOutcome, Sink,
    SinkCapabilities, SinkContext, SinkFactory, SinkHost, SinkWriteResult, TableNotice,
    TableNoticeKind, Text,
    internal::{BlockPreload, FeedbackGuard, OutputRole},
    scan::TableTarget,
};
use serde_json::{Map, Value};
use tokio::{
    sync::{Mutex, mpsc, oneshot},
    time::{sleep, timeout},
};

use super::{
    error::{ConnectorResult, FOREIGN_ROWS_HINT, failed},
    migration::Migration,
    ownership::{OwnershipError, TableOwnership},
    request::CopyRequest,
    table_write::{SnapshotSpan, TableWrite, part_of, snapshot_spans},
};

/// Interval at which claims are renewed that a busy copy had no time for.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// How long closing the claims may delay the exit. One that stays open is still true.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of snapshots in one transaction, which holds a few locks for each.
const COMBINED_TABLES_MAX: usize = 128;
/// After this many failures to create its partition, a row is rejected.
const PARTITION_ATTEMPTS: usize = 5;
const PARTITION_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Guards the target database of one run.
pub(crate) struct TargetGuard {
    /// Locked throughout a write, so that no witnesses are read in the middle of one.
    ownership: Mutex<TableOwnership>,
    refusal: OnceLock<CommandError>,
    /// Whether the copy follows changes.
    follows: bool,
    /// Asks a migration to create the partitions that rejected rows may need. It answers whether it has.
    partition_requests: OnceLock<mpsc::Sender<oneshot::Sender<bool>>>,
}

impl TargetGuard {
    pub(crate) fn new(ownership: TableOwnership, follows: bool) -> Arc<Self> {
        Arc::new(Self {
            ownership: Mutex::new(ownership),
            refusal: OnceLock::new(),
            partition_requests: OnceLock::new(),
            follows,
        })
    }

    /// Puts the guard in front of a plan's sink.
    pub(crate) fn protect(self: &Arc<Self>, plan: &mut WorkflowPlan) {
        let sink = &mut plan.sinks[0];
        sink.factory = Arc::new(GuardedSinkFactory {
            inner: sink.factory.clone(),
            guard: self.clone(),
        });
    }

    /// Returns the error to exit with, if a table was found to have somebody else's rows.
    pub(crate) fn refusal(&self) -> Option<CommandError> {
        self.refusal.get().cloned()
    }

    pub(crate) async fn keep_renewing(&self) -> Infallible {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            self.tolerate(self.ownership.lock().await.renew().await);
        }
    }

    /// Keeps rows from being rejected only because the source has a new partition.
    pub(crate) async fn keep_partitions(&self, migration: &Migration, request: &CopyRequest) {
        let (sender, mut requests) = mpsc::channel(1);
        self.partition_requests.set(sender).ok();

        while let Some(reply) = requests.recv().await {
            let mut has_added = false;
            for _ in 0..PARTITION_ATTEMPTS {
                match Box::pin(migration.add_partitions(request)).await {
                    Ok(answer) => {
                        has_added = answer;
                        break;
                    }
                    Err(error) => {
                        tracing::warn!("cannot follow the source's partitions: {}", error.message);
                    }
                }
                sleep(PARTITION_RETRY_INTERVAL).await;
            }
            reply.send(has_added).ok();
        }
    }

    async fn has_added_partitions(&self) -> bool {
        let Some(requests) = self.partition_requests.get() else {
            return false;
        };
        let (reply, answer) = oneshot::channel();
        requests.send(reply).await.is_ok() && answer.await == Ok(true)
    }

    /// Fails if any table now has somebody else's rows.
    pub(crate) async fn check_all(&self) -> Result<(), CommandError> {
        let mut ownership = self.ownership.lock().await;
        ownership
            .check_all()
            .await
            .map_err(|error| failed(self.to_sink_error(error).report()))
    }

    /// Adds the indexes and defaults that the sink has left. It must have stopped.
    pub(crate) async fn finish_tables(&self) -> Result<(), CommandError> {
        let mut ownership = self.ownership.lock().await;
        ownership.finish_tables().await.at_target()
    }

    /// Returns whether a check has found a table emptied by somebody else.
    pub(crate) async fn has_lost_rows(&self) -> bool {
        timeout(CLOSE_TIMEOUT, self.ownership.lock())
            .await
            .map_or(true, |ownership| ownership.has_lost_rows)
    }

    /// Returns whether the copy has written to a table that it did not create. Such a table can merge
    /// or drop rows without an error, through its key, a conflict clause or a trigger.
    pub(crate) async fn has_prepared_tables(&self) -> bool {
        self.ownership.lock().await.has_prepared_tables()
    }

    /// Records the state of the tables for the next run.
    pub(crate) async fn close(&self) {
        if let Ok(result) = timeout(CLOSE_TIMEOUT, async {
            self.ownership.lock().await.close().await
        })
        .await
        {
            self.tolerate(result);
        }
    }

    /// Handles the result of work without which the claims are still true.
    fn tolerate(&self, result: Result<(), OwnershipError>) {
        if let Err(error) = result {
            let error = self.to_sink_error(error);
            tracing::debug!("cannot renew the copy's claims: {}", error.report());
        }
    }

    /// I3: the batch stays in the buffer, because none of its rows is at fault.
    fn to_sink_error(&self, error: OwnershipError) -> ConnectorError {
        match error {
            OwnershipError::Foreign { .. } => {
                self.refusal
                    .get_or_init(|| failed(&error).with_hint(FOREIGN_ROWS_HINT));
                ConnectorError::new(ErrorKind::Corrupt, error.to_string())
            }
            OwnershipError::Target(error) if error.kind().policy() == ErrorPolicy::DeadLetter => {
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, error.report())
            }
            OwnershipError::Target(error) => error,
        }
    }
}

struct GuardedSinkFactory {
    inner: Arc<dyn SinkFactory>,
    guard: Arc<TargetGuard>,
}

type ConnectorFuture<'a, T> = BoxFuture<'a, Result<T, ConnectorError>>;

impl GuardedSinkFactory {
    async fn wrap(&self, inner: Box<dyn Sink>) -> Result<Box<dyn Sink>, ConnectorError> {
        self.guard.ownership.lock().await.has_sink_opened = true;
        let kind = self.inner.spec().kind;
        let mut sink = GuardedSink {
            inner,
            guard: self.guard.clone(),
            has_single_writer: kind == "sqlite",
            flushes_each_write: self.guard.follows && matches!(kind, "postgres" | "mysql"),
            notices: Vec::new(),
        };
        sink.finish_definitions_if_following().await?;
        Ok(Box::new(sink))
    }
}

impl SinkFactory for GuardedSinkFactory {
    fn open(&self, cx: SinkContext) -> ConnectorFuture<'_, Box<dyn Sink>> {
        Box::pin(async move { self.wrap(self.inner.open(cx).await?).await })
    }

    fn open_in<'a>(
        &'a self,
        cx: SinkContext,
        host: &'a SinkHost,
    ) -> ConnectorFuture<'a, Box<dyn Sink>> {
        Box::pin(async move { self.wrap(self.inner.open_in(cx, host).await?).await })
    }

    fn guarded(&self, feedback: &FeedbackGuard, role: OutputRole) -> Option<Arc<dyn SinkFactory>> {
        Some(Arc::new(Self {
            inner: self.inner.guarded(feedback, role)?,
            guard: self.guard.clone(),
        }))
    }

    fn spec(&self) -> ConnectorSpec {
        self.inner.spec()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.inner.repeats()
    }

    fn probe(&self) -> ConnectorFuture<'_, ()> {
        self.inner.probe()
    }

    fn terms(&self) -> SinkCapabilities {
        self.inner.terms()
    }

    fn settings(&self) -> Map<String, Value> {
        self.inner.settings()
    }

    fn check(&self) -> ConnectorFuture<'_, Vec<PreflightFinding>> {
        self.inner.check()
    }

    fn table_target(&self) -> Option<Arc<dyn TableTarget>> {
        self.inner.table_target()
    }
}

struct GuardedSink {
    inner: Box<dyn Sink>,
    guard: Arc<TargetGuard>,
    /// Whether a write locks the whole database, so that nobody can fill a table meanwhile.
    has_single_writer: bool,
    /// Set if the sink adds indexes and sequences in the background until it is flushed, although a
    /// cutover may follow. That takes a delivered event for a finished one.
    flushes_each_write: bool,
    /// Those of the inner sink that the engine has yet to take.
    notices: Vec<TableNotice>,
}

impl GuardedSink {
    /// Writes as many of the spans, which begin at the record `start`, as can share a transaction.
    /// Returns their number.
    async fn write_part(
        &mut self,
        batch: &Batch,
        start: usize,
        spans: &[SnapshotSpan<'_>],
    ) -> Result<(usize, SinkWriteResult), ConnectorError> {
        let guard = self.guard.clone();
        let mut ownership = guard.ownership.lock().await;
        let mut count = self.count_combinable(&ownership, spans);
        ownership
            .check_before(&TableWrite::of(&batch.records[start..spans[count - 1].end]))
            .await
            .map_err(|error| guard.to_sink_error(error))?;
        // The check may have found that some of the tables exist.
        count = self.count_combinable(&ownership, &spans[..count]);

        let part = part_of(batch, start..spans[count - 1].end);
        let writes = TableWrite::of(&part.records);
        ownership
            .begin_write(&writes)
            .await
            .map_err(|error| guard.to_sink_error(error))?;

        let result = self.inner.write(&part).await;
        let is_written = result.as_ref().map(|_| true).map_err(ConnectorError::kind);
        self.end_write(&mut ownership, &writes, is_written).await;
        let result = result?;

        self.finish_definitions_if_following().await?;
        Ok((count, result))
    }

    async fn finish_definitions_if_following(&mut self) -> Result<(), ConnectorError> {
        if self.flushes_each_write {
            self.inner.flush().await?;
        }
        Ok(())
    }

    fn count_combinable(&self, ownership: &TableOwnership, spans: &[SnapshotSpan<'_>]) -> usize {
        if self.has_single_writer {
            return spans.len();
        }

        let sources: Vec<_> = spans
            .iter()
            .take(COMBINED_TABLES_MAX)
            .take_while(|span| !span.is_mixed)
            .map(|span| span.source)
            .collect();
        ownership.count_combinable(&sources).max(1)
    }

    /// Prints what a write has altered, and records whether it has written its rows.
    async fn end_write(
        &mut self,
        ownership: &mut TableOwnership,
        writes: &[TableWrite<'_>],
        is_written: Result<bool, ErrorKind>,
    ) {
        for notice in self.inner.take_notices() {
            if notice.kind == TableNoticeKind::SchemaChanged
                && !ownership.record_alteration(&notice.table)
            {
                tracing::warn!("{}", notice.detail);
            }
            self.notices.push(notice);
        }

        match is_written {
            Ok(true) => self.guard.tolerate(ownership.end_write(writes).await),
            // The server may still commit it. Whatever broke its connection may have broken ours.
            Err(ErrorKind::Unavailable) => ownership.disconnect(),
            Ok(false) | Err(_) => ownership.abandon_write(),
        }
    }
}

#[async_trait]
impl Sink for GuardedSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let spans = snapshot_spans(batch);
        let mut spans = &spans[..];
        let mut written = 0;
        while !spans.is_empty() {
            let (count, result) = self.write_part(batch, written, spans).await?;
            if let SinkWriteResult::Each(of_part) = result {
                // I3: the sink's offset must not pass a row before its dead letter is durable.
                let rest = RecordOutcome::Retry {
                    reason: "an earlier message was not written".to_owned(),
                    after: None,
                };
                let mut outcomes = vec![RecordOutcome::Written; written];
                outcomes.extend(of_part);
                let rejected = outcomes
                    .iter()
                    .position(|outcome| matches!(outcome, RecordOutcome::Rejected { .. }));
                if let Some(first) = rejected
                    && self.guard.has_added_partitions().await
                {
                    outcomes.truncate(first);
                }
                outcomes.resize(batch.records.len(), rest);
                return Ok(SinkWriteResult::Each(outcomes));
            }
            written = spans[count - 1].end;
            spans = &spans[count..];
        }
        Ok(SinkWriteResult::All)
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let guard = self.guard.clone();
        let mut ownership = guard.ownership.lock().await;
        let writes = TableWrite::of(&batch.records);
        ownership
            .check_before(&writes)
            .await
            .map_err(|error| guard.to_sink_error(error))?;
        ownership
            .begin_write(&writes)
            .await
            .map_err(|error| guard.to_sink_error(error))?;

        let result = self.inner.write_blocks(batch, more).await;
        let is_written = result
            .as_ref()
            .map(|result| *result == BlockWriteResult::Written)
            .map_err(ConnectorError::kind);
        self.end_write(&mut ownership, &writes, is_written).await;
        result
    }

    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        // Each write then waits for its indexes, which a preload's transaction would not outlast.
        if self.flushes_each_write {
            return Ok(None);
        }

        let mut ownership = self.guard.ownership.lock().await;
        // The write of these blocks repeats a check that has failed, and reports it.
        let Ok(Some(mark)) = ownership
            .begin_preload(&TableWrite::of(&batch.records))
            .await
        else {
            return Ok(None);
        };
        let preload = self.inner.preload_blocks(batch, more).await?;
        Ok(preload.map(|preload| mark.attach_to(preload)))
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        // The inner sink has any left only if a write was canceled.
        for notice in self.inner.take_notices() {
            if notice.kind == TableNoticeKind::SchemaChanged {
                tracing::warn!("{}", notice.detail);
            }
            self.notices.push(notice);
        }
        std::mem::take(&mut self.notices)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.inner.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.inner.close().await
    }

    fn take_duplicates(&mut self) -> Vec<Text> {
        self.inner.take_duplicates()
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.inner.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.inner.rewind(last).await
    }
}

impl Drop for GuardedSink {
    fn drop(&mut self) {
        self.take_notices();
    }
}
