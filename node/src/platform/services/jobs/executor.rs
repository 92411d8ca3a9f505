//! Executes job slices on this node's disk. Requests are idempotent: repeating one returns the same
//! result, so a lost response never causes work to be done or counted twice.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hermod_api::platform::{DeadLetterJobOptions, JobAction, PlatformError};
use tokio::{sync::watch, time::Instant};

use crate::{
    admin::dead_letters::{DeadLetterChange, SliceOutcome, process_slice},
    platform::{cluster::rpc::job::JobSliceRequest, context::PlatformContext},
};

/// How long a request waits for its slice. The coordinator polls again if it takes longer.
const WAIT: Duration = Duration::from_secs(1);

/// How long the result of a job's latest slice is cached.
const RESULT_TTL: Duration = Duration::from_mins(10);

/// The result of a slice; `None` while it is in progress.
type SliceResult = Option<Result<SliceOutcome, PlatformError>>;

struct CachedSlice {
    number: u64,
    outcome: watch::Receiver<SliceResult>,
    at: Instant,
}

/// Runs slices, and caches the latest one of each job.
pub(super) struct SliceExecutor {
    core: Arc<PlatformContext>,
    latest: Mutex<HashMap<String, CachedSlice>>,
}

impl SliceExecutor {
    pub(super) fn new(core: Arc<PlatformContext>) -> Self {
        Self {
            core,
            latest: Mutex::default(),
        }
    }

    /// Runs a slice unless it has already run or is running. Returns `None` while it is in
    /// progress.
    pub(super) async fn execute(
        &self,
        step: JobSliceRequest,
        more: DeadLetterJobOptions,
    ) -> Result<Option<SliceOutcome>, PlatformError> {
        let mut outcome = self.outcome(step, more);
        let ready = outcome.wait_for(Option::is_some);
        match tokio::time::timeout(WAIT, ready).await {
            Ok(Ok(outcome)) => outcome.clone().transpose(),
            // The node is shutting down.
            Ok(Err(_)) | Err(_) => Ok(None),
        }
    }

    fn outcome(
        &self,
        step: JobSliceRequest,
        more: DeadLetterJobOptions,
    ) -> watch::Receiver<SliceResult> {
        let mut slices = self.lock();
        // I9: evict results that are no longer being polled.
        slices
            .retain(|_, entry| entry.at.elapsed() < RESULT_TTL || entry.outcome.borrow().is_none());
        // A failed slice changed nothing, so it is run again.
        let has_failed = |entry: &CachedSlice| matches!(&*entry.outcome.borrow(), Some(Err(_)));
        if let Some(entry) = slices.get_mut(&step.job)
            && entry.number == step.number
            && !has_failed(entry)
        {
            entry.at = Instant::now();
            return entry.outcome.clone();
        }
        let (done, outcome) = watch::channel(None);
        let entry = CachedSlice {
            number: step.number,
            outcome: outcome.clone(),
            at: Instant::now(),
        };
        slices.insert(step.job.clone(), entry);
        let (core, shutdown) = (self.core.clone(), self.core.tasks.cancelled().clone());
        // Runs in its own task, so that the slice completes even if the requester goes away.
        self.core.tasks.spawn("job slice", async move {
            tokio::select! {
                result = run_slice(&core, &step, &more) => drop(done.send(Some(result))),
                () = shutdown.cancelled() => {}
            }
        });
        outcome
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, CachedSlice>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn run_slice(
    core: &PlatformContext,
    step: &JobSliceRequest,
    more: &DeadLetterJobOptions,
) -> Result<SliceOutcome, PlatformError> {
    let change = step.action.map(|action| match action {
        JobAction::Replay => DeadLetterChange::Replay,
        JobAction::Discard => DeadLetterChange::Discard,
    });
    let is_owned_elsewhere = core.runs_elsewhere(&step.workflow).await;
    let queue = core
        .dead_letters
        .queue_for_update(&step.workflow, is_owned_elsewhere);
    process_slice(queue, &step.which, change, more, step.span).await
}
