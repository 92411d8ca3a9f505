//! The proposer's bounded queue. Lease renewals have a lane of their own, so that no other writes
//! can keep them waiting (I14).

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::{Instant, timeout_at},
};

use super::{RETRY_AFTER, RETRY_INTERVAL};
use crate::{
    OperationOutcome, StoreError, StoreErrorKind, StoreOperation, memory,
    raft::{
        rpc::RaftSubmitResponse,
        serials,
        type_config::{RaftCommand, RaftCommandOutcome},
    },
};

/// Maximum number of operations per submission: a quarter of the deduplication window.
const OPERATIONS_MAX: usize = 1_024;
/// Maximum number of queued submissions.
const QUEUE_CAPACITY: usize = 4_096;
/// Maximum size of queued submissions, in KiB.
const QUEUE_KIB_MAX: usize = 64 << 10;
/// How long a submission waits for space in the queue.
const ENQUEUE_TIMEOUT: Duration = Duration::from_secs(1);

/// Commands waiting to be appended to the log.
pub(crate) struct ProposalJob {
    pub(super) commands: Vec<RaftCommand>,
    pub(super) bytes: usize,
    pub(super) deadline: Instant,
    /// Whether the job originated on this node. Jobs from other nodes are never forwarded.
    pub(super) is_local: bool,
    /// Whether the job may have reached a log.
    pub(super) maybe_sent: bool,
    pub(super) reply: oneshot::Sender<RaftSubmitResponse>,
    /// Held until the job can no longer be retried.
    _serials: Option<serials::SerialReservation>,
    _permit: OwnedSemaphorePermit,
}

impl ProposalJob {
    pub(super) fn respond(self, response: RaftSubmitResponse) {
        if self.reply.send(response).is_err() {
            tracing::trace!("the submitter has gone away");
        }
    }

    pub(super) fn give_up(self) {
        let response = if self.maybe_sent {
            RaftSubmitResponse::Unknown
        } else {
            RaftSubmitResponse::NotLeader
        };
        self.respond(response);
    }
}

/// The sending half of the proposer's queue.
#[derive(Debug)]
pub(crate) struct ProposalQueue {
    renewals: Lane,
    writes: Lane,
}

/// The receiving half.
pub(crate) struct QueuedJobs {
    renewals: mpsc::Receiver<ProposalJob>,
    writes: mpsc::Receiver<ProposalJob>,
}

impl QueuedJobs {
    /// Returns the next job, renewals first.
    pub(super) async fn next(&mut self) -> Option<ProposalJob> {
        tokio::select! {
            biased;
            job = self.renewals.recv() => job,
            job = self.writes.recv() => job,
        }
    }

    pub(super) fn try_next(&mut self) -> Option<ProposalJob> {
        self.renewals
            .try_recv()
            .or_else(|_| self.writes.try_recv())
            .ok()
    }
}

impl ProposalQueue {
    pub(crate) fn new() -> (Self, QueuedJobs) {
        let (renewals, queued_renewals) = Lane::new();
        let (writes, queued_writes) = Lane::new();
        let queued = QueuedJobs {
            renewals: queued_renewals,
            writes: queued_writes,
        };
        (Self { renewals, writes }, queued)
    }

    fn lane<'a>(&self, mut operations: impl Iterator<Item = &'a StoreOperation>) -> &Lane {
        if operations.any(|operation| matches!(operation, StoreOperation::Renew { .. })) {
            &self.renewals
        } else {
            &self.writes
        }
    }

    /// Submits operations that originate on this node. Returns the index after their entry, which
    /// this node may not have applied yet, and their outcomes.
    pub(crate) async fn submit(
        &self,
        operations: Vec<StoreOperation>,
        deadline: Instant,
    ) -> Result<(u64, Vec<OperationOutcome>), StoreError> {
        memory::check_submission(&operations)?;
        if operations.len() > OPERATIONS_MAX {
            let message = format!(
                "{} operations exceed the limit of {OPERATIONS_MAX}. Split them",
                operations.len()
            );
            return Err(StoreError::new(StoreErrorKind::Invalid, message));
        }

        let lane = self.lane(operations.iter());
        let enqueue_deadline = (Instant::now() + ENQUEUE_TIMEOUT).min(deadline);
        let reservation = timeout_at(
            enqueue_deadline,
            lane.serials.reserve(operations.len() as u64),
        );
        let reservation = reservation.await.map_err(|_| queue_full_error())?;
        let command = RaftCommand {
            proposer: reservation.proposer(),
            serial: reservation.first(),
            operations,
        };
        let response = lane
            .enqueue(vec![command], Some(reservation), enqueue_deadline, deadline)
            .await?;
        // Wait slightly longer than the job's own deadline, because its failure reason is more
        // specific.
        let response = timeout_at(deadline + RETRY_INTERVAL, response).await;
        match response {
            Ok(Ok(RaftSubmitResponse::Done { next, outcomes })) => {
                match outcomes.into_iter().next() {
                    Some(RaftCommandOutcome::Answers(responses)) => Ok((next, responses)),
                    Some(RaftCommandOutcome::Expired) | None => Err(unknown_outcome_error()),
                }
            }
            Ok(Ok(RaftSubmitResponse::Busy { retry_ms, reason })) => {
                let retry_after = Duration::from_millis(retry_ms);
                Err(StoreError::unavailable(reason, retry_after))
            }
            Ok(Ok(RaftSubmitResponse::NotLeader)) => Err(StoreError::unavailable(
                "no leader accepted the write",
                RETRY_AFTER,
            )),
            Ok(Ok(RaftSubmitResponse::Unknown) | Err(_)) | Err(_) => Err(unknown_outcome_error()),
        }
    }

    /// Submits commands that another node forwarded to the leader.
    pub(crate) async fn submit_forwarded(
        &self,
        commands: Vec<RaftCommand>,
        deadline: Instant,
    ) -> RaftSubmitResponse {
        let enqueue_deadline = (Instant::now() + ENQUEUE_TIMEOUT).min(deadline);
        let lane = self.lane(commands.iter().flat_map(|command| &command.operations));
        match lane
            .enqueue(commands, None, enqueue_deadline, deadline)
            .await
        {
            Ok(response) => match timeout_at(deadline, response).await {
                Ok(Ok(response)) => response,
                Ok(Err(_)) | Err(_) => RaftSubmitResponse::Unknown,
            },
            Err(error) => RaftSubmitResponse::Busy {
                retry_ms: RETRY_AFTER.as_millis() as u64,
                reason: error.to_string(),
            },
        }
    }

    /// Waits, up to a timeout, until no jobs are queued or in flight.
    pub(crate) async fn drain(&self, timeout: Duration) {
        tokio::join!(self.renewals.drain(timeout), self.writes.drain(timeout));
    }
}

#[derive(Debug)]
struct Lane {
    jobs: mpsc::Sender<ProposalJob>,
    capacity: Arc<Semaphore>,
    serials: Arc<serials::SerialAllocator>,
}

impl Lane {
    fn new() -> (Self, mpsc::Receiver<ProposalJob>) {
        let (jobs, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let lane = Self {
            jobs,
            capacity: Arc::new(Semaphore::new(QUEUE_KIB_MAX)),
            serials: serials::SerialAllocator::new(),
        };
        (lane, receiver)
    }

    async fn drain(&self, timeout: Duration) {
        let all_permits = self.capacity.acquire_many(QUEUE_KIB_MAX as u32);
        let all_permits = timeout_at(Instant::now() + timeout, all_permits).await;
        if all_permits.is_err() {
            tracing::warn!("writes were still in flight when the store was closed");
        }
        // Close while holding all permits, so that waiting callers are rejected and no job can
        // enter that would never complete.
        self.capacity.close();
    }

    async fn enqueue(
        &self,
        commands: Vec<RaftCommand>,
        serials: Option<serials::SerialReservation>,
        enqueue_deadline: Instant,
        deadline: Instant,
    ) -> Result<oneshot::Receiver<RaftSubmitResponse>, StoreError> {
        let bytes = commands.iter().map(RaftCommand::weight).sum::<usize>();
        let permits = (bytes.div_ceil(1024)).min(QUEUE_KIB_MAX) as u32;
        let capacity = Arc::clone(&self.capacity).acquire_many_owned(permits);
        let capacity = timeout_at(enqueue_deadline, capacity)
            .await
            .map_err(|_| queue_full_error())?
            .map_err(|_| queue_full_error())?;
        let (reply, response) = oneshot::channel();
        let job = ProposalJob {
            commands,
            bytes,
            deadline,
            is_local: serials.is_some(),
            maybe_sent: false,
            reply,
            _serials: serials,
            _permit: capacity,
        };
        match timeout_at(enqueue_deadline, self.jobs.send(job)).await {
            Ok(Ok(())) => Ok(response),
            Ok(Err(_)) => Err(StoreError::closed()),
            Err(_) => Err(queue_full_error()),
        }
    }
}

fn queue_full_error() -> StoreError {
    StoreError::unavailable("too many writes are queued", RETRY_AFTER)
}

pub(crate) fn unknown_outcome_error() -> StoreError {
    StoreError::new(
        StoreErrorKind::Unknown,
        "the write timed out and its outcome is unknown",
    )
}
