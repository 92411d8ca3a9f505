//! Runs the resend jobs of the workflows on this node.

use std::{sync::Arc, time::Duration};

use hermod_api::platform::MessageView;
use hermod_engine::{
    MessagePreview, Workflow,
    internal::{
        ResendJobError, ResendJobRequest, ResendJobState, resend_job, run_resend_job,
        start_resend_job,
    },
};
use hermod_wal::Log;
use tokio::{sync::oneshot, time::sleep};

use super::stored_resend_job;
use crate::context::PlatformContext;

/// Interval between updates of a job's copy in the metadata store.
const COPY_INTERVAL: Duration = Duration::from_secs(1);

/// Continues a workflow's resend job, if it has one, for as long as this run lasts.
pub(crate) fn resume(context: &Arc<PlatformContext>, workflow: &Workflow) {
    let log = context.log_of(workflow.id());
    context
        .tasks
        .spawn("resend job", run(context.clone(), workflow.clone(), log));
}

/// Stores a job and runs it, even if the caller stops waiting for the result of storing it.
pub(crate) fn start(
    context: &Arc<PlatformContext>,
    workflow: Workflow,
    request: ResendJobRequest,
) -> oneshot::Receiver<Result<(), ResendJobError>> {
    let log = context.log_of(workflow.id());
    let (sender, receiver) = oneshot::channel();
    let shared = context.clone();
    context.tasks.spawn("resend job", async move {
        let result = start_resend_job(&workflow, &log, request).await;
        let is_new = matches!(result, Ok(true));
        // Before the response, so that no failover hides a job that the user has seen.
        if is_new
            && let Some(job) = resend_job(&log, workflow.id())
            && let Err(error) = stored_resend_job::save(&shared, &workflow, &job).await
        {
            tracing::debug!(workflow = %workflow.id(), %error, "cannot copy the resend job; retrying");
        }

        drop(sender.send(result.map(drop)));
        if is_new {
            run(shared, workflow, log).await;
        }
    });
    receiver
}

async fn run(context: Arc<PlatformContext>, workflow: Workflow, log: Log) {
    let resend = async {
        if let Err(error) = run_resend_job(&workflow, &log, matches_text).await {
            tracing::warn!(
                workflow = %workflow.id(), %error,
                "cannot resend messages; the job continues when the workflow next starts"
            );
        }
    };
    tokio::select! {
        biased;
        _ = workflow.ended() => {}
        _ = async { tokio::join!(resend, update_copy(&context, &workflow, &log)) } => {}
    }
}

/// Keeps the job's copy current, until it shows that the job has ended.
async fn update_copy(context: &PlatformContext, workflow: &Workflow, log: &Log) {
    let mut copied = None;
    loop {
        let job = resend_job(log, workflow.id());
        let result = match &job {
            None => stored_resend_job::interrupt(context, workflow, log).await,
            Some(_) if job == copied => Ok(()),
            Some(job) => stored_resend_job::save(context, workflow, job).await,
        };

        let has_ended = job
            .as_ref()
            .is_none_or(|job| job.state != ResendJobState::Running);
        match result {
            Ok(()) if has_ended => return,
            Ok(()) => copied = job,
            Err(error) => {
                tracing::debug!(workflow = %workflow.id(), %error, "cannot copy the resend job; retrying");
            }
        }
        sleep(COPY_INTERVAL).await;
    }
}

/// Matches exactly the messages that a search for `text` lists (I10).
pub(crate) fn matches_text(message: &MessagePreview, text: &str) -> bool {
    MessageView::of(message).masked().contains(text)
}
