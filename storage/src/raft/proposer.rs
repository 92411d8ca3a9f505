//! The proposer: a bounded queue in front of Raft that batches many commands into each entry.
//!
//! The Raft leader writes each entry separately, so this batching determines how much one fsync
//! covers.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use openraft::error::{ClientWriteError, RaftError as CoreError};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::{Instant, sleep_until, timeout_at},
};

use super::{
    node::{KnownLeader, PARTITIONED_REASON, RaftNode},
    rpc::RaftSubmitResponse,
    serials,
    type_config::{RaftCommand, RaftCommandOutcome, RaftProposal},
};
use crate::{
    OperationOutcome, StoreError, StoreErrorKind, StoreOperation, channel::RpcTopic, memory,
};

/// Maximum number of operations per submission: a quarter of the deduplication window.
pub(crate) const OPERATIONS_MAX: usize = 1_024;
/// Maximum number of queued submissions.
const QUEUE_CAPACITY: usize = 4_096;
/// Maximum size of queued submissions, in KiB.
const QUEUE_KIB_MAX: usize = 64 << 10;
/// Maximum size of an entry, in bytes.
const ENTRY_BYTES_MAX: usize = 2 << 20;
/// Maximum number of entries in flight. More would make each entry smaller and reduce throughput.
const IN_FLIGHT_MAX: usize = 2;
/// Number of times the proposer yields before it closes a batch. The callers that the last entry
/// completed are about to submit again all at once, and the first of them should not get an entry
/// to itself. Yielding is free when nothing else is runnable. It raised commits per second by 50%
/// with 64 callers on two cores; more yields did not help.
const BATCH_YIELDS: usize = 4;
/// How long a submission waits for space in the queue.
const ENQUEUE_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Delay between attempts to find a leader that accepts operations.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Commands waiting to be appended to the log.
pub(crate) struct ProposalJob {
    commands: Vec<RaftCommand>,
    bytes: usize,
    deadline: Instant,
    /// Whether the job originated on this node. Jobs from other nodes are never forwarded.
    is_local: bool,
    /// Whether the job may have reached a log.
    maybe_sent: bool,
    reply: oneshot::Sender<RaftSubmitResponse>,
    /// Held until the job can no longer be retried.
    _serials: Option<serials::SerialReservation>,
    _permit: OwnedSemaphorePermit,
}

/// The sending half of the proposer's queue.
#[derive(Debug)]
pub(crate) struct ProposalQueue {
    jobs: mpsc::Sender<ProposalJob>,
    capacity: Arc<Semaphore>,
    serials: Arc<serials::SerialAllocator>,
}

impl ProposalQueue {
    pub(crate) fn new() -> (Self, mpsc::Receiver<ProposalJob>) {
        let (jobs, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let queue = Self {
            jobs,
            capacity: Arc::new(Semaphore::new(QUEUE_KIB_MAX)),
            serials: serials::SerialAllocator::new(),
        };
        (queue, receiver)
    }

    /// Submits operations that originate on this node.
    pub(crate) async fn submit(
        &self,
        operations: Vec<StoreOperation>,
        deadline: Instant,
    ) -> Result<(u64, Vec<OperationOutcome>), StoreError> {
        memory::check_submission(&operations)?;
        if operations.len() > OPERATIONS_MAX {
            let message = format!(
                "{} operations exceed the limit of {OPERATIONS_MAX}; split them",
                operations.len()
            );
            return Err(StoreError::new(StoreErrorKind::Invalid, message));
        }
        let enqueue_deadline = (Instant::now() + ENQUEUE_TIMEOUT).min(deadline);
        let reservation = timeout_at(
            enqueue_deadline,
            self.serials.reserve(operations.len() as u64),
        );
        let reservation = reservation.await.map_err(|_| queue_full_error())?;
        let command = RaftCommand {
            proposer: reservation.proposer(),
            serial: reservation.first(),
            operations,
        };
        let response = self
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
        match self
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
            Ok(Err(_)) => Err(StoreError::new(
                StoreErrorKind::Stopped,
                "the store is closed",
            )),
            Err(_) => Err(queue_full_error()),
        }
    }
}

fn queue_full_error() -> StoreError {
    StoreError::unavailable("too many writes are queued", RETRY_AFTER)
}

fn unknown_outcome_error() -> StoreError {
    StoreError::new(
        StoreErrorKind::Unknown,
        "the write timed out and its outcome is unknown",
    )
}

/// Batches and proposes jobs until the node is closed.
pub(crate) async fn run(node: Arc<RaftNode>, mut jobs: mpsc::Receiver<ProposalJob>) {
    let in_flight = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
    let mut paused = node.paused.subscribe();
    let mut carried_over = VecDeque::new();
    loop {
        let Ok(permit) = Arc::clone(&in_flight).acquire_owned().await else {
            return;
        };
        let first = if let Some(job) = carried_over.pop_front() {
            job
        } else {
            tokio::select! {
                job = jobs.recv() => match job {
                    Some(job) => job,
                    None => return,
                },
                () = node.cancel.cancelled() => return,
            }
        };
        if paused.wait_for(|paused| !paused).await.is_err() {
            return;
        }
        for _ in 0..BATCH_YIELDS {
            tokio::task::yield_now().await;
        }
        let mut bytes = first.bytes;
        let mut batch = vec![first];
        while let Ok(job) = jobs.try_recv() {
            if bytes + job.bytes > ENTRY_BYTES_MAX {
                carried_over.push_back(job);
                break;
            }
            bytes += job.bytes;
            batch.push(job);
        }
        let node = Arc::clone(&node);
        let tasks = node.tasks.clone();
        tasks.spawn(async move {
            commit_batch(&node, batch).await;
            drop(permit);
        });
    }
}

/// Appends jobs to the log, locally or through the leader, retrying until they complete or time
/// out.
async fn commit_batch(node: &RaftNode, mut jobs: Vec<ProposalJob>) {
    loop {
        jobs.retain(|job| !job.reply.is_closed() || job.maybe_sent);
        let now = Instant::now();
        let (expired, rest): (Vec<_>, _) = jobs.into_iter().partition(|job| job.deadline <= now);
        expired.into_iter().for_each(ProposalJob::give_up);
        jobs = rest;
        if jobs.is_empty() {
            return;
        }
        let cancelled = node.cancel.is_cancelled();
        let abort_reason = cancelled.then(|| "the store was dropped".into());
        let abort_reason =
            abort_reason.or_else(|| node.is_partitioned().then(|| PARTITIONED_REASON.into()));
        if let Some(reason) = node.stop_reason().or(abort_reason) {
            tracing::debug!(%reason, "abandoning writes");
            jobs.into_iter().for_each(ProposalJob::give_up);
            return;
        }
        jobs = match node.leader() {
            KnownLeader::Local => propose(node, jobs).await,
            KnownLeader::Remote { id, address } => {
                forward_to_leader(node, reject_forwarded(jobs), id, &address).await
            }
            KnownLeader::Unknown => reject_forwarded(jobs),
        };
        if jobs.is_empty() {
            return;
        }
        // Retrying immediately would not find the next leader any sooner.
        tokio::select! {
            () = sleep_until(Instant::now() + RETRY_INTERVAL) => {}
            () = node.cancel.cancelled() => {}
        }
    }
}

impl ProposalJob {
    fn respond(self, response: RaftSubmitResponse) {
        if self.reply.send(response).is_err() {
            tracing::trace!("the submitter has gone away");
        }
    }

    fn give_up(self) {
        let response = if self.maybe_sent {
            RaftSubmitResponse::Unknown
        } else {
            RaftSubmitResponse::NotLeader
        };
        self.respond(response);
    }
}

/// Rejects jobs forwarded by other nodes, because forwarding is limited to one hop. Returns the
/// local jobs.
fn reject_forwarded(jobs: Vec<ProposalJob>) -> Vec<ProposalJob> {
    let (local, others): (Vec<_>, _) = jobs.into_iter().partition(|job| job.is_local);
    for job in others {
        // The sender retries with the same serials.
        job.give_up();
    }
    local
}

/// Returns the latest deadline among the jobs.
fn latest_deadline(jobs: &[ProposalJob]) -> Instant {
    let deadlines = jobs.iter().map(|job| job.deadline);
    deadlines.max().unwrap_or_else(Instant::now)
}

/// Proposes an entry. Returns the jobs to retry.
async fn propose(node: &RaftNode, mut jobs: Vec<ProposalJob>) -> Vec<ProposalJob> {
    if node.stop_reason().is_none() && !node.has_quorum_contact() {
        // Either a quorum confirms this leader shortly, or another node takes over.
        return reject_forwarded(jobs);
    }
    if let Some(reason) = node.write_rejection_reason() {
        let busy = |reason: &str| RaftSubmitResponse::Busy {
            retry_ms: RETRY_AFTER.as_millis() as u64,
            reason: reason.into(),
        };
        for job in jobs {
            let response = if job.maybe_sent {
                RaftSubmitResponse::Unknown
            } else {
                busy(&reason)
            };
            job.respond(response);
        }
        return Vec::new();
    }

    let _clock_guard = node.clock.proposals.read().await;
    let Some(now_ms) = node.entry_timestamp() else {
        return jobs;
    };
    let commands = jobs.iter().flat_map(|job| job.commands.iter().cloned());
    let proposal = RaftProposal {
        now_ms,
        commands: Arc::new(commands.collect()),
    };
    for job in &mut jobs {
        job.maybe_sent = true;
    }
    let written = timeout_at(latest_deadline(&jobs), node.raft.client_write(proposal));
    let written = tokio::select! {
        written = written => written,
        // Another node may be the leader by now, and may or may not have the entry. The callers can
        // retry there.
        () = node.partitioned() => {
            jobs.into_iter().for_each(ProposalJob::give_up);
            return Vec::new();
        }
    };
    match written {
        Ok(Ok(write_response)) => {
            respond_all(jobs, write_response.log_id.index + 1, write_response.data);
        }
        Ok(Err(CoreError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
            return reject_forwarded(jobs);
        }
        Ok(Err(CoreError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
            tracing::error!(%error, "a write was treated as a membership change");
            jobs.into_iter().for_each(ProposalJob::give_up);
        }
        Ok(Err(CoreError::Fatal(fatal))) => {
            node.fail(&fatal.to_string());
            jobs.into_iter().for_each(ProposalJob::give_up);
        }
        Err(_) => jobs.into_iter().for_each(ProposalJob::give_up),
    }
    Vec::new()
}

/// Forwards jobs to the leader. Returns the jobs to retry.
async fn forward_to_leader(
    node: &RaftNode,
    mut jobs: Vec<ProposalJob>,
    leader: u64,
    address: &str,
) -> Vec<ProposalJob> {
    if jobs.is_empty() {
        return jobs;
    }
    let commands: Vec<RaftCommand> = jobs.iter().flat_map(|job| job.commands.clone()).collect();
    let remaining = latest_deadline(&jobs).saturating_duration_since(Instant::now());
    // Do not wait long for a leader that is down; there may already be a new one.
    let timeout = remaining.min(node.options.timings.election_max * 2);
    let response = node.request(leader, address, RpcTopic::Submit, &commands, timeout);
    let response = tokio::select! {
        response = response => response,
        () = node.leader_changed(leader) => Ok(RaftSubmitResponse::Unknown),
        () = node.partitioned() => Ok(RaftSubmitResponse::Unknown),
    };
    match response {
        Ok(RaftSubmitResponse::Done { next, outcomes }) => {
            // Wait for the local apply, to guarantee read-your-writes.
            if node.wait_applied(next, latest_deadline(&jobs)).await {
                respond_all(jobs, next, outcomes);
            } else {
                for job in &mut jobs {
                    job.maybe_sent = true;
                }
                jobs.into_iter().for_each(ProposalJob::give_up);
            }
            Vec::new()
        }
        Ok(RaftSubmitResponse::NotLeader) => jobs,
        Ok(RaftSubmitResponse::Busy { retry_ms, reason }) => {
            for job in jobs {
                let reason = reason.clone();
                let response = if job.maybe_sent {
                    RaftSubmitResponse::Unknown
                } else {
                    RaftSubmitResponse::Busy { retry_ms, reason }
                };
                job.respond(response);
            }
            Vec::new()
        }
        Ok(RaftSubmitResponse::Unknown) | Err(crate::channel::RpcError::Unknown { .. }) => {
            for job in &mut jobs {
                job.maybe_sent = true;
            }
            jobs
        }
        Err(error) => {
            tracing::debug!(%error, "the leader is unreachable");
            jobs
        }
    }
}

fn respond_all(jobs: Vec<ProposalJob>, next: u64, outcomes: Vec<RaftCommandOutcome>) {
    let mut outcomes = outcomes.into_iter();
    for job in jobs {
        let outcomes: Vec<_> = outcomes.by_ref().take(job.commands.len()).collect();
        let response = if outcomes.len() == job.commands.len() {
            RaftSubmitResponse::Done { next, outcomes }
        } else {
            RaftSubmitResponse::Unknown
        };
        job.respond(response);
    }
}
