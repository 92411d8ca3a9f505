//! Group commit: all queued writes go into one transaction and share its sync.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::{RETRY_AFTER, SharedDatabaseState};
use crate::{
    OperationOutcome, StoreError, StoreErrorKind, StoreOperation, memory::check_submission,
};

/// Maximum total size of queued operations, in bytes.
const QUEUED_BYTES_MAX: usize = 16 << 20;

/// Maximum number of queued calls.
const QUEUED_JOBS_MAX: usize = 1_024;

/// Queue overhead per operation, in bytes.
const JOB_BYTES: usize = 256;

/// Maximum number of operations per transaction, unless a single call has more.
const BATCH_OPERATIONS_MAX: usize = 1_024;

/// Maximum number of bytes per transaction, unless a single call has more.
const BATCH_BYTES_MAX: usize = 4 << 20;

/// A queued call to `submit`.
#[derive(Debug)]
pub(crate) struct DatabaseWriteJob {
    pub(crate) operations: Vec<StoreOperation>,
    reply: oneshot::Sender<Result<Vec<OperationOutcome>, StoreError>>,
    /// When the call was made.
    pub(crate) queued_at: Instant,
    /// The job's share of the queue's byte capacity.
    permit: OwnedSemaphorePermit,
}

impl DatabaseWriteJob {
    pub(crate) fn respond(self, response: Result<Vec<OperationOutcome>, StoreError>) {
        // The caller may have gone away.
        drop(self.reply.send(response));
        drop(self.permit);
    }
}

/// Fails all calls in a batch with the same error.
pub(crate) fn fail_batch(batch: Vec<DatabaseWriteJob>, kind: StoreErrorKind, message: &str) {
    for job in batch {
        let error = match kind {
            StoreErrorKind::Unavailable => StoreError::unavailable(message, RETRY_AFTER),
            StoreErrorKind::Unknown | StoreErrorKind::Invalid | StoreErrorKind::Stopped => {
                StoreError::new(kind, message)
            }
        };
        job.respond(Err(error));
    }
}

/// The sending half of the write queue.
#[derive(Debug)]
pub(crate) struct DatabaseWriteQueue {
    jobs: mpsc::Sender<DatabaseWriteJob>,
    capacity: Arc<Semaphore>,
    enqueue_timeout: Duration,
    shared: Arc<SharedDatabaseState>,
}

/// The receiving half of the write queue.
#[derive(Debug)]
pub(crate) struct DatabaseWriteReceiver {
    jobs: mpsc::Receiver<DatabaseWriteJob>,
    closing: CancellationToken,
}

impl DatabaseWriteQueue {
    /// Creates a queue in which calls wait for capacity up to the given timeout.
    pub(crate) fn new(
        enqueue_timeout: Duration,
        shared: Arc<SharedDatabaseState>,
    ) -> (Self, DatabaseWriteReceiver) {
        let (sender, jobs) = mpsc::channel(QUEUED_JOBS_MAX);
        let closing = shared.closing.clone();
        let queue = Self {
            jobs: sender,
            capacity: Arc::new(Semaphore::new(QUEUED_BYTES_MAX)),
            enqueue_timeout,
            shared,
        };
        (queue, DatabaseWriteReceiver { jobs, closing })
    }

    pub(crate) async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        self.shared.ensure_open()?;
        check_submission(&operations)?;
        let bytes: usize = operations
            .iter()
            .map(|operation| operation.weight() + JOB_BYTES)
            .sum();
        let queued_at = Instant::now();
        // I9: the queue is bounded in calls and bytes. A call that gets no capacity in time fails.
        let queue_full =
            || StoreError::unavailable("too many writes are waiting for the database", RETRY_AFTER);
        let capacity = self
            .capacity
            .clone()
            .acquire_many_owned(bytes.min(QUEUED_BYTES_MAX) as u32);
        let Ok(Ok(capacity)) = tokio::time::timeout(self.enqueue_timeout, capacity).await else {
            return Err(queue_full());
        };
        let (reply, response) = oneshot::channel();
        let job = DatabaseWriteJob {
            operations,
            reply,
            queued_at,
            permit: capacity,
        };
        match self.jobs.send_timeout(job, self.enqueue_timeout).await {
            Ok(()) => {}
            Err(mpsc::error::SendTimeoutError::Timeout(_)) => return Err(queue_full()),
            Err(mpsc::error::SendTimeoutError::Closed(_)) => {
                // The store may have been closed or stopped in the meantime.
                self.shared.ensure_open()?;
                let message = "the store's writer has stopped";
                return Err(StoreError::new(StoreErrorKind::Stopped, message));
            }
        }
        let outcomes = response.await.unwrap_or_else(|_| {
            let message = "the store's writer stopped before it responded";
            Err(StoreError::new(StoreErrorKind::Unknown, message))
        });
        outcomes.map_err(|error| match error.kind() {
            StoreErrorKind::Stopped => self.shared.ensure_open().err().unwrap_or(error),
            _ => error,
        })
    }
}

impl DatabaseWriteReceiver {
    /// Waits for jobs and returns those that are queued, or an empty batch if none arrives within
    /// `wait`. Returns `None` once the store is closed and the queue is drained.
    pub(crate) async fn next_batch(
        &mut self,
        wait: Option<Duration>,
    ) -> Option<Vec<DatabaseWriteJob>> {
        let first = tokio::select! {
            biased;
            () = self.closing.cancelled(), if !self.jobs.is_closed() => {
                self.jobs.close();
                self.jobs.recv().await
            }
            job = self.jobs.recv() => job,
            () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {
                return Some(Vec::new());
            }
        }?;
        let job_bytes = |job: &DatabaseWriteJob| -> usize {
            job.operations.iter().map(StoreOperation::weight).sum()
        };
        let mut operations = first.operations.len();
        let mut bytes = job_bytes(&first);
        let mut batch = vec![first];
        while operations < BATCH_OPERATIONS_MAX
            && bytes < BATCH_BYTES_MAX
            && let Ok(job) = self.jobs.try_recv()
        {
            operations += job.operations.len();
            bytes += job_bytes(&job);
            batch.push(job);
        }
        Some(batch)
    }
}
