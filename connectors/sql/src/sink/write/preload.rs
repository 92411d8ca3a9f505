//! Loads blocks of `hermod copy` on further connections before they are due.
//!
//! Each preload leaves its transaction open. The write of the same blocks adds the offset and commits,
//! so the target always holds a prefix of the stream, whenever the copy is killed.

use std::{
    sync::{Arc, Mutex, PoisonError, Weak},
    time::Duration,
};

use hermod_sdk::{
    Batch, BlockStream,
    internal::{BlockPreload, PreloadedBlocks},
};
use tokio::sync::oneshot;

use super::{
    block_load::{LoadedBlocks, load_blocks},
    job_connections::JobConnection,
};
use crate::sink::{
    backend::store::SqlSinkConnection, rows::mapping::SqlTableMapping,
    tables::deadline::WriteDeadline,
};

/// A table that is ready for a preload.
pub(super) struct PreloadTarget {
    pub(super) mapping: Arc<SqlTableMapping>,
    /// Whether the load may lock the table, to build its key afterward.
    pub(super) may_lock: bool,
}

/// The open transaction of a finished preload.
pub(super) struct PreloadTransaction<S> {
    pub(super) connection: JobConnection<S>,
    pub(super) mapping: Arc<SqlTableMapping>,
    pub(super) blocks: LoadedBlocks,
}

/// What has become of the preload of some blocks.
pub(super) enum PreloadOutcome<S> {
    NeverStarted,
    Loaded(Box<PreloadTransaction<S>>),
    Canceled,
}

/// The engine owns it, so that dropping a preload rolls it back. Emptying it does the same.
type TransactionSlot<S> = Mutex<Option<oneshot::Receiver<Box<PreloadTransaction<S>>>>>;

/// The preloads that await their write.
pub(super) struct Preloads<S>(Vec<StartedPreload<S>>);

struct StartedPreload<S> {
    first_seq: u64,

    slot: Weak<TransactionSlot<S>>,
}

impl<S> StartedPreload<S> {
    fn take_transaction(&self) -> Option<Box<PreloadTransaction<S>>> {
        self.slot
            .upgrade()?
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()?
            .try_recv()
            .ok()
    }
}

impl<S: SqlSinkConnection> Preloads<S> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Registers a preload, and returns the future that performs it.
    pub(super) fn start(
        &mut self,
        connection: JobConnection<S>,
        target: PreloadTarget,
        first: Batch,
        more: Box<dyn BlockStream>,
        limit: Duration,
    ) -> BlockPreload {
        let (mut sender, receiver) = oneshot::channel();
        let slot = Arc::new(Mutex::new(Some(receiver)));
        self.0.push(StartedPreload {
            first_seq: first.records[0].seq,

            slot: Arc::downgrade(&slot),
        });

        Box::pin(async move {
            let transaction = tokio::select! {
                loaded = load(connection, target, first, more, limit) => loaded?,
                () = sender.closed() => return None,
            };
            let locks_table = transaction.blocks.has_new_key;
            sender.send(transaction).ok()?;
            Some(PreloadedBlocks {
                locks_table,
                transaction: Box::new(slot),
            })
        })
    }

    /// Takes the preload that begins with a batch.
    pub(super) fn take(&mut self, batch: &Batch) -> PreloadOutcome<S> {
        let first_seq = batch.records.first().map(|record| record.seq);
        self.0.retain(|preload| preload.slot.strong_count() > 0);
        let Some(preload) = self
            .0
            .iter()
            .find(|preload| Some(preload.first_seq) == first_seq)
        else {
            return PreloadOutcome::NeverStarted;
        };
        preload
            .take_transaction()
            .map_or(PreloadOutcome::Canceled, PreloadOutcome::Loaded)
    }

    /// Rolls back all preloads, which frees their connections.
    pub(super) fn cancel(&mut self) {
        for preload in &self.0 {
            drop(preload.take_transaction());
        }
    }
}

/// Returns `None` after any failure. The write of the blocks then meets it again, and handles it.
async fn load<S: SqlSinkConnection>(
    mut connection: JobConnection<S>,
    target: PreloadTarget,
    first: Batch,
    mut more: Box<dyn BlockStream>,
    limit: Duration,
) -> Option<Box<PreloadTransaction<S>>> {
    let PreloadTarget { mapping, may_lock } = target;
    let deadline = WriteDeadline::default();
    let work = Box::pin(async {
        let store = &mut connection.store;
        store.begin_preload().await?;
        load_blocks(store, &mapping, &first, &mut *more, &deadline, || may_lock).await
    });

    let Some(Ok(blocks)) = deadline.run(limit, work).await else {
        tracing::debug!(table = %mapping.target_name, "a preload has failed");
        return None;
    };
    Some(Box::new(PreloadTransaction {
        connection,
        mapping,
        blocks,
    }))
}
