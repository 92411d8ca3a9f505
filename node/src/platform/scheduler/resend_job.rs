//! Runs the resend jobs of the workflows on this node.

use hermod_api::platform::MessageView;
use hermod_engine::{
    MessagePreview, Workflow,
    internal::{ResendJobError, ResendJobRequest, run_resend_job, start_resend_job},
};
use hermod_wal::Log;
use tokio::sync::oneshot;

use crate::platform::context::PlatformContext;

/// Continues a workflow's resend job, if it has one, for as long as this run lasts.
pub(crate) fn resume(context: &PlatformContext, workflow: &Workflow) {
    let log = context.log_of(workflow.id());
    context
        .tasks
        .spawn("resend job", run(workflow.clone(), log));
}

/// Stores a job and runs it, even if the caller stops waiting for the result of storing it.
pub(crate) fn start(
    context: &PlatformContext,
    workflow: Workflow,
    request: ResendJobRequest,
) -> oneshot::Receiver<Result<(), ResendJobError>> {
    let log = context.log_of(workflow.id());
    let (sender, receiver) = oneshot::channel();
    context.tasks.spawn("resend job", async move {
        let result = start_resend_job(&workflow, &log, request).await;
        let is_new = matches!(result, Ok(true));
        drop(sender.send(result.map(drop)));
        if is_new {
            run(workflow, log).await;
        }
    });
    receiver
}

async fn run(workflow: Workflow, log: Log) {
    let result = tokio::select! {
        biased;
        _ = workflow.ended() => Ok(()),
        result = run_resend_job(&workflow, &log, matches_text) => result,
    };
    if let Err(error) = result {
        tracing::warn!(
            workflow = %workflow.id(), %error,
            "cannot resend messages; the job continues when the workflow next starts"
        );
    }
}

/// Matches exactly the messages that a search for `text` lists (I10).
pub(crate) fn matches_text(message: &MessagePreview, text: &str) -> bool {
    MessageView::of(message).masked().contains(text)
}
