//! Runs slices (bounded batches) of dead-letter jobs against this node's dead letters. Requests are idempotent: repeating one returns the same
//! result, so a lost response never causes work to be done or counted twice.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_api::platform::{DeadLetterJobOptions, JobAction, PlatformError};
use hermod_host::admin::dead_letters::{DeadLetterChange, SliceOutcome, process_slice};
use tokio::{sync::watch, time::Instant};

use crate::{base::mutex::lock, cluster::rpc::job::JobSliceRequest, context::PlatformContext};

/// How long a request waits for its slice. The coordinator polls again if it takes longer.
const WAIT: Duration = Duration::from_secs(1);

/// How long the result of a job's latest slice is cached.
const RESULT_TTL: Duration = Duration::from_mins(10);

/// The result of a slice; `None` while it is in progress.
type SliceResult = Option<Result<SliceOutcome, PlatformError>>;

struct CachedSlice {
    number: u64,
    outcome: watch::Receiver<SliceResult>,
    last_polled: Instant,
}

/// Runs slices, and caches the latest one of each job.
pub(super) struct SliceExecutor {
    context: Arc<PlatformContext>,
    latest: Mutex<HashMap<String, CachedSlice>>,
}

impl SliceExecutor {
    pub(super) fn new(context: Arc<PlatformContext>) -> Self {
        Self {
            context,
            latest: Mutex::default(),
        }
    }

    /// Runs a slice unless it has already run or is running. Returns `None` while it is in
    /// progress.
    pub(super) async fn execute(
        &self,
        slice: JobSliceRequest,
        options: DeadLetterJobOptions,
    ) -> Result<Option<SliceOutcome>, PlatformError> {
        let mut outcome = self.start_or_join(slice, options);
        let ready = outcome.wait_for(Option::is_some);
        match tokio::time::timeout(WAIT, ready).await {
            Ok(Ok(outcome)) => outcome.clone().transpose(),
            // The node is shutting down, or the slice is still running after `WAIT`.
            Ok(Err(_)) | Err(_) => Ok(None),
        }
    }

    fn start_or_join(
        &self,
        slice: JobSliceRequest,
        options: DeadLetterJobOptions,
    ) -> watch::Receiver<SliceResult> {
        let mut slices = lock(&self.latest);
        // I9: evict results that are no longer being polled.
        slices.retain(|_, entry| {
            entry.last_polled.elapsed() < RESULT_TTL || entry.outcome.borrow().is_none()
        });
        // A failed slice changed nothing, so it is run again.
        let has_failed = |entry: &CachedSlice| matches!(&*entry.outcome.borrow(), Some(Err(_)));
        if let Some(entry) = slices.get_mut(&slice.job)
            && entry.number == slice.number
            && !has_failed(entry)
        {
            entry.last_polled = Instant::now();
            return entry.outcome.clone();
        }
        let (result_sender, outcome) = watch::channel(None);
        let entry = CachedSlice {
            number: slice.number,
            outcome: outcome.clone(),
            last_polled: Instant::now(),
        };
        slices.insert(slice.job.clone(), entry);
        let (context, shutdown) = (self.context.clone(), self.context.tasks.cancelled().clone());
        // Runs in its own task, so that the slice completes even if the requester goes away.
        self.context.tasks.spawn("job slice", async move {
            tokio::select! {
                result = run_slice(&context, &slice, &options) => drop(result_sender.send(Some(result))),
                () = shutdown.cancelled() => {}
            }
        });
        outcome
    }
}

async fn run_slice(
    context: &PlatformContext,
    slice: &JobSliceRequest,
    options: &DeadLetterJobOptions,
) -> Result<SliceOutcome, PlatformError> {
    let change = slice.action.map(|action| match action {
        JobAction::Replay => DeadLetterChange::Replay,
        JobAction::Discard => DeadLetterChange::Discard,
    });
    let is_owned_elsewhere = context.runs_elsewhere(&slice.workflow).await;
    let queue = context
        .dead_letters
        .queue_for_update(&slice.workflow, is_owned_elsewhere);
    process_slice(queue, &slice.selection, change, options, slice.bounds).await
}
