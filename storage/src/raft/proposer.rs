//! The proposer: a bounded queue in front of Raft that batches many commands into each entry.

mod queue;

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use openraft::errors::{ClientWriteError, RaftError as CoreError};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep_until},
};

use super::{
    node::{KnownLeader, PARTITIONED_REASON, RaftNode},
    rpc::RaftSubmitResponse,
    type_config::{RaftCommand, RaftCommandOutcome, RaftProposal},
};
use crate::channel::RpcTopic;
use queue::{ProposalJob, QueuedJobs};
pub(crate) use queue::{ProposalQueue, unknown_outcome_error};

/// Maximum size of an entry, in bytes.
const ENTRY_BYTES_MAX: usize = 2 << 20;
/// Maximum number of entries in flight. More would make each entry smaller and reduce throughput.
const IN_FLIGHT_MAX: u32 = 2;
/// A follower may forward this many batches for each of those entries. The leader merges them, and
/// waiting here as well would double the time that a write takes on slow disks.
const FORWARDS_PER_ENTRY: u32 = 4;
/// Number of times the proposer yields before it closes a batch. The callers that the last entry
/// completed are about to submit again all at once, and the first of them should not get an entry
/// to itself. Yielding is free when nothing else is runnable. It raised commits per second by 50%
/// with 64 callers on two cores; more yields did not help.
const BATCH_YIELDS: usize = 4;
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Delay between attempts to find a leader that accepts operations.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Batches and proposes jobs until the node is closed.
pub(crate) async fn run(node: Arc<RaftNode>, mut jobs: QueuedJobs) {
    let in_flight = Arc::new(Semaphore::new(
        (IN_FLIGHT_MAX * FORWARDS_PER_ENTRY) as usize,
    ));
    let mut transfer = node.transfer.subscribe();
    let mut carried_over = VecDeque::new();
    loop {
        let weight = batch_weight(&node);
        let Ok(permit) = Arc::clone(&in_flight).acquire_many_owned(weight).await else {
            return;
        };
        let first = if let Some(job) = carried_over.pop_front() {
            job
        } else {
            tokio::select! {
                job = jobs.next() => match job {
                    Some(job) => job,
                    None => return,
                },
                () = node.cancel.cancelled() => return,
            }
        };
        if transfer.wait_for(Option::is_none).await.is_err() {
            return;
        }
        for _ in 0..BATCH_YIELDS {
            tokio::task::yield_now().await;
        }
        let mut bytes = first.bytes;
        let mut batch = vec![first];
        while let Some(job) = jobs.try_next() {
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

/// Returns how much of the room for batches in flight the next one takes.
fn batch_weight(node: &RaftNode) -> u32 {
    if let KnownLeader::Remote { .. } = node.leader() {
        1
    } else {
        FORWARDS_PER_ENTRY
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
        refuse_all(jobs, RETRY_AFTER.as_millis() as u64, &reason);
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

    // There is no timeout, because further entries would only pile up behind a slow one (I9).
    let written = tokio::select! {
        biased;
        written = node.raft.client_write(proposal) => Some(written),
        // The next leader may or may not have the entry, and recognizes its commands if it does.
        () = node.leader_changed(node.id) => return reject_forwarded(jobs),
        () = node.partitioned() => None,
        () = node.cancel.cancelled() => None,
    };
    match written {
        Some(Ok(write_response)) => {
            respond_all(jobs, write_response.log_id.index + 1, write_response.data);
        }
        Some(Err(CoreError::APIError(
            ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
        ))) => return reject_forwarded(jobs),
        Some(Err(CoreError::APIError(error))) => {
            tracing::error!(%error, "the Raft core refused a write");
            jobs.into_iter().for_each(ProposalJob::give_up);
        }
        Some(Err(CoreError::Fatal(fatal))) => {
            node.fail(&fatal.to_string());
            jobs.into_iter().for_each(ProposalJob::give_up);
        }
        None => jobs.into_iter().for_each(ProposalJob::give_up),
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
    let response = node.request(leader, address, RpcTopic::Submit, &commands, remaining);
    let response = tokio::select! {
        response = response => response,
        () = node.response_overdue() => Ok(RaftSubmitResponse::Unknown),
        () = node.leader_changed(leader) => Ok(RaftSubmitResponse::Unknown),
        () = node.partitioned() => Ok(RaftSubmitResponse::Unknown),
    };
    match response {
        Ok(RaftSubmitResponse::Done { next, outcomes }) => {
            node.forwarded_index.fetch_max(next, Ordering::Relaxed);
            respond_all(jobs, next, outcomes);
            Vec::new()
        }
        Ok(RaftSubmitResponse::NotLeader) => jobs,
        Ok(RaftSubmitResponse::Busy { retry_ms, reason }) => {
            refuse_all(jobs, retry_ms, &reason);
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

/// Tells the submitters to retry later, unless an earlier attempt may have been applied.
fn refuse_all(jobs: Vec<ProposalJob>, retry_ms: u64, reason: &str) {
    for job in jobs {
        let response = if job.maybe_sent {
            RaftSubmitResponse::Unknown
        } else {
            RaftSubmitResponse::Busy {
                retry_ms,
                reason: reason.into(),
            }
        };
        job.respond(response);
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
