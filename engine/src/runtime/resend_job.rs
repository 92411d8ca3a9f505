//! Resends a range of retained messages in the background.
//!
//! A workflow's latest job is a register next to its buffer. Each slice of messages is appended in
//! the same atomic write as the job's progress, so whichever run has the buffer next continues the
//! job without skipping or repeating a message.

use std::time::Duration;

use hermod_model::operations::{ResendJob, ResendJobRequest, ResendJobState};
use hermod_sdk::Text;
use hermod_wal::{AppendTicket, Batch, Log};

use tokio::time::sleep;

use super::{
    browse::{ResendReader, ResendRequest, TextMatcher, append_resent, finish_resend},
    pipeline::Workflow,
};
use crate::{
    dead_letter::ReplayBuffer,
    observe::status::WorkflowRunState,
    primitives::{clock, mutex::Mutex},
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// Interval between checks of whether the sinks are ready for another slice.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Delay between attempts while the buffer is full.
const FULL_BUFFER_DELAY: Duration = Duration::from_secs(1);

/// Makes comparing and replacing a job one step. It outlives runs, because the task of one run may
/// still be finishing when the next begins.
static UPDATE_LOCK: Mutex<()> = Mutex::new(());

/// Why a resend job cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum ResendJobError {
    /// The sequence numbers refer to another buffer.
    #[error("the messages are not in the workflow's current buffer. List them again")]
    OtherBuffer,
    /// The request names an unknown sink.
    #[error("the workflow has no sink `{0}`")]
    NoSink(String),
    /// A workflow has one job at a time.
    #[error("messages are already being resent. Wait for that job or cancel it")]
    Busy,
    /// The job could not be stored.
    #[error(transparent)]
    Log(#[from] LogError),
}

/// Returns a workflow's latest job.
pub fn resend_job(log: &Log, workflow: &str) -> Option<ResendJob> {
    let job: ResendJob =
        serde_json::from_slice(&log.register(&keys::resend_job(workflow))?).ok()?;
    let stream = log.register(&keys::buffer(workflow))?;
    (*stream == *job.stream.as_bytes()).then_some(job)
}

/// Stores a new job, which [`run_resend_job`] then carries out. Returns false if the request
/// repeats that of the latest job.
pub async fn start_resend_job(
    workflow: &Workflow,
    log: &Log,
    request: ResendJobRequest,
) -> Result<bool, ResendJobError> {
    let previous = resend_job(log, workflow.id());
    match &previous {
        Some(job) if job.request == request => return Ok(false),
        Some(job) if job.state == ResendJobState::Running => return Err(ResendJobError::Busy),
        _ => {}
    }
    let buffer = ReplayBuffer::active(log, workflow.id())
        .filter(|buffer| {
            buffer.name() == workflow.stream() && workflow.has_buffer_of(request.epoch)
        })
        .ok_or(ResendJobError::OtherBuffer)?;
    let sinks = &workflow.execution_plan().sinks;
    if let Some(unknown) = request
        .sinks
        .iter()
        .find(|id| sinks.iter().all(|sink| *sink.id != *id.as_str()))
    {
        return Err(ResendJobError::NoSink(unknown.clone()));
    }

    let job = ResendJob {
        state: ResendJobState::Running,
        stream: buffer.name().to_string(),
        next: request.from,
        // The job must never reach the messages that it appends.
        end: request.until.min(workflow.next_seq()).max(request.from),
        sent: 0,
        expired: 0,
        started_ms: clock::now_ms().cast_unsigned(),
        request,
    };
    let ticket = replace_job(log, workflow.id(), previous.as_ref(), &job, |_| {}).await?;
    ticket
        .ok_or(ResendJobError::Busy)?
        .await
        .map_err(LogError::from)?;
    Ok(true)
}

/// Cancels a workflow's running job, if it has one. Messages that it has appended are delivered.
pub async fn cancel_resend_job(log: &Log, workflow: &str) -> Result<(), LogError> {
    while let Some(job) = running_job(log, workflow) {
        let cancelled = ResendJob {
            state: ResendJobState::Cancelled,
            ..job.clone()
        };
        let replaced = replace_job(log, workflow, Some(&job), &cancelled, |batch| {
            // I8: the job may be what has filled the buffer.
            batch.reserved();
        });
        if let Some(ticket) = replaced.await? {
            ticket.await?;
            break;
        }
    }
    Ok(())
}

/// Carries out the workflow's job until it or the run ends. Concurrent calls are safe.
///
/// # Cancel safety
/// Dropping the future leaves the job to the next call.
pub async fn run_resend_job(
    workflow: &Workflow,
    log: &Log,
    matcher: TextMatcher,
) -> Result<(), LogError> {
    // I13: at most two slices wait in the buffer, so that new messages are not crowded out.
    let mut previous_slice = 0;
    while let Some(job) = running_job(log, workflow.id()) {
        let state = workflow.state();
        let is_accepting = matches!(state, WorkflowRunState::Probing | WorkflowRunState::Running);
        let buffer = ReplayBuffer::active(log, workflow.id())
            .filter(|buffer| is_accepting && buffer.name() == workflow.stream());
        let Some(buffer) = buffer else { break };

        let sinks = target_sinks(workflow, &job.request);
        if sinks.is_empty() {
            return cancel_resend_job(log, workflow.id()).await;
        }
        if !have_reached(workflow, &sinks, previous_slice) {
            sleep(POLL_INTERVAL).await;
            continue;
        }

        previous_slice = workflow.next_seq();
        match resend_slice(log, workflow, &buffer, &job, sinks, matcher).await {
            Err(LogError::Full(_)) => sleep(FULL_BUFFER_DELAY).await,
            result => result?,
        }
    }
    Ok(())
}

fn running_job(log: &Log, workflow: &str) -> Option<ResendJob> {
    resend_job(log, workflow).filter(|job| job.state == ResendJobState::Running)
}

fn target_sinks(workflow: &Workflow, request: &ResendJobRequest) -> Vec<Text> {
    if request.sinks.is_empty() {
        // A stateful step's output is retained too, so resending its input would double it.
        return workflow.connector_sinks();
    }
    workflow
        .execution_plan()
        .sinks
        .iter()
        .filter(|sink| request.sinks.iter().any(|id| *sink.id == **id))
        .map(|sink| sink.id.clone())
        .collect()
}

/// Returns whether the sinks have reached `seq`, not counting those that confirm only at intervals.
fn have_reached(workflow: &Workflow, sinks: &[Text], seq: u64) -> bool {
    let cursors = workflow.progress().cursors();
    workflow
        .execution_plan()
        .sinks
        .iter()
        .zip(cursors)
        .enumerate()
        .all(|(index, (sink, cursor))| {
            cursor >= seq
                || workflow
                    .progress()
                    .with_settled(index, |settled| settled.reaches(seq))
                || !sinks.contains(&sink.id)
                || sink.factory.terms().confirms_later.is_some()
        })
}

async fn resend_slice(
    log: &Log,
    workflow: &Workflow,
    buffer: &ReplayBuffer,
    job: &ResendJob,
    sinks: Vec<Text>,
    matcher: TextMatcher,
) -> Result<(), LogError> {
    let request = ResendRequest {
        seqs: (job.next, job.end),
        contains: job.request.contains.clone(),
        sinks,
    };
    let stream = buffer.stream();
    let first_retained = log.bounds(stream).map_or(0, |bounds| bounds.first.0);
    let reader = ResendReader::new(workflow, log, buffer, request, job.request.from, matcher);
    let Ok(slice) = tokio::task::spawn_blocking(move || reader.read()).await else {
        // The runtime is shutting down.
        sleep(FULL_BUFFER_DELAY).await;
        return Ok(());
    };

    let messages = slice.replays;
    let mut advanced = job.clone();
    advanced.next = slice.next.unwrap_or(job.end);
    advanced.sent += messages.len() as u64;
    advanced.expired += match job.request.contains {
        Some(_) => first_retained.min(job.end).saturating_sub(job.next),
        None => advanced
            .next
            .saturating_sub(job.next + messages.len() as u64 + slice.left_out),
    };
    if slice.next.is_none() {
        advanced.state = ResendJobState::Done;
    }

    let replaced = replace_job(log, workflow.id(), Some(job), &advanced, |batch| {
        append_resent(log, buffer, &messages, batch);
    });
    match replaced.await? {
        Some(ticket) => finish_resend(log, buffer, ticket, messages.len()).await,
        None => Ok(()),
    }
}

/// Enqueues a job together with whatever `extend` adds. Returns `None`, and writes nothing, if the
/// stored job is no longer `expected`.
async fn replace_job(
    log: &Log,
    workflow: &str,
    expected: Option<&ResendJob>,
    job: &ResendJob,
    extend: impl Fn(&mut Batch),
) -> Result<Option<AppendTicket>, LogError> {
    let value = serde_json::to_vec(job).expect("a job has only strings and numbers");
    DataLog::new(log.clone())
        .enqueue_with(|log| {
            let mut batch = Batch::new();
            extend(&mut batch);
            batch.set(&keys::resend_job(workflow), &value);

            let _guard = UPDATE_LOCK.lock();
            if resend_job(log, workflow).as_ref() != expected {
                return Ok(None);
            }
            log.append(batch).map(Some)
        })
        .await
}
