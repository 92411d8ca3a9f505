//! The engine's async handle to the write-ahead log.

use hermod_wal::{AppendError, AppendTicket, Batch, Log};

/// An append that did not become durable.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk or a quota is full; nothing was written (I8).
    #[error("the write-ahead log is full: {0}")]
    Full(#[source] AppendError),
    /// Either nothing was written and retrying will not help, or the group commit failed to sync
    /// (I7).
    #[error("cannot write to the write-ahead log: {0}")]
    Failed(#[source] AppendError),
}

impl From<AppendError> for LogError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Full | AppendError::StreamFull { .. } => Self::Full(error),
            other => Self::Failed(other),
        }
    }
}

/// A cheaply cloneable handle to the node's write-ahead log.
#[derive(Clone)]
pub(crate) struct DataLog {
    log: Log,
}

impl DataLog {
    pub(crate) fn new(log: Log) -> Self {
        Self { log }
    }

    pub(crate) fn log(&self) -> &Log {
        &self.log
    }

    /// Enqueues a batch, waiting while too many writes are pending. The batch is rebuilt for each
    /// attempt.
    pub(crate) async fn enqueue(
        &self,
        build_batch: impl Fn() -> Batch,
    ) -> Result<AppendTicket, LogError> {
        self.enqueue_with(|log| log.append(build_batch())).await
    }

    /// Like [`Self::enqueue`], but the caller performs the append.
    pub(crate) async fn enqueue_with<T>(
        &self,
        append: impl Fn(&Log) -> Result<T, AppendError>,
    ) -> Result<T, LogError> {
        loop {
            match append(&self.log) {
                Ok(ticket) => return Ok(ticket),
                Err(AppendError::Busy) => self.log.wait_for_capacity().await,
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Enqueues a batch and waits until it is on disk.
    pub(crate) async fn append(&self, build_batch: impl Fn() -> Batch) -> Result<(), LogError> {
        // I1: the ticket resolves only after the group commit is synced.
        self.enqueue(build_batch).await?.await?;
        Ok(())
    }

    /// Like [`Self::append`], for the operations that `build` adds to an empty batch.
    pub(crate) async fn write(&self, build: impl Fn(&mut Batch)) -> Result<(), LogError> {
        let append = self.append(|| {
            let mut batch = Batch::new();
            build(&mut batch);
            batch
        });
        append.await
    }

    /// Like [`Self::write`], but may use the disk space that is reserved for a full log (I8).
    pub(crate) async fn write_reserved(&self, build: impl Fn(&mut Batch)) -> Result<(), LogError> {
        let write = self.write(|batch| {
            build(batch);
            batch.reserved();
        });
        write.await
    }
}

/// Returns the little-endian number with which a register starts.
pub(crate) fn stored_number(log: &Log, register: &str) -> Option<u64> {
    let value = log.register(register)?;
    value.first_chunk().copied().map(u64::from_le_bytes)
}
