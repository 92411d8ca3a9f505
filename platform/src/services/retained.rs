//! Lists and resends the messages retained in this node's buffers, and tells their outcomes.

use std::sync::Arc;

use hermod_api::{
    internal::{OutcomePage, OutcomeQuery, ResendCommand, ResendStatus},
    platform::{
        BufferScanPosition, BufferedMessagePage, BufferedMessageView, MessageQuery, MessageView,
        PlatformError, PlatformErrorKind, ResendMessagesRequest, ResendMessagesResponse,
    },
};
use hermod_engine::{
    BrowseFilter, LogError, ResendRequest, browse,
    internal::{
        ResendJobError, ResendJobRequest, cancel_resend_job, resend_job, run_outcomes,
        stored_outcomes,
    },
};

use crate::{
    base::error::{conflict, invalid, not_running, unavailable},
    context::PlatformContext,
    documents::compatibility::RESEND_JOBS,
    scheduler::resend_job::{matches_text, start},
};

/// Maximum payload length in a list.
const PREVIEW_BYTES: usize = 4_000;

/// Returns the messages in a workflow's buffer on this node.
pub(crate) async fn list_local(
    context: &PlatformContext,
    workflow: &str,
    query: &MessageQuery,
) -> Result<BufferedMessagePage, PlatformError> {
    let filter = BrowseFilter {
        before: query.before,
        from_ms: query.from_ms.map(u64::cast_signed),
        until_ms: query.until_ms.map(u64::cast_signed),
        contains: query.contains.clone(),
        limit: query.limit,
        is_whole: query.is_whole,
    };
    let (log, id) = (context.log_of(workflow), workflow.to_owned());
    // Blocks on disk I/O.
    let page = tokio::task::spawn_blocking(move || browse(&log, &id, &filter)).await;
    let page = page.map_err(unavailable)?;
    let Some(page) = page else {
        return Ok(BufferedMessagePage::default());
    };
    let contains = query.contains.as_deref().unwrap_or_default();
    let messages = page
        .messages
        .into_iter()
        .map(|retained| BufferedMessageView {
            node: context.name.clone(),
            seq: retained.seq,
            epoch: page.epoch,
            message: MessageView::of(&retained.message).masked(),
        });
    // I10: masked values must not be discoverable through search either.
    let messages = messages.filter(|retained| retained.message.contains(contains));
    let messages = messages.map(|retained| {
        if query.is_whole {
            retained
        } else {
            truncate_payload(retained)
        }
    });
    Ok(BufferedMessagePage {
        data: messages.collect(),
        parts: vec![BufferScanPosition {
            node: context.name.clone(),
            next: page.next,
            first: Some(page.first),
            oldest_ms: page.oldest_ms.map(i64::cast_unsigned),
        }],
        nodes: Vec::new(),
    })
}

/// Truncates the payload for display in a list.
fn truncate_payload(mut retained: BufferedMessageView) -> BufferedMessageView {
    let payload = &mut retained.message.payload;
    let end = payload.floor_char_boundary(PREVIEW_BYTES);
    let omitted = payload.len() - end;
    if omitted > 0 {
        payload.truncate(end);
        *retained.message.truncated.get_or_insert(0) += omitted as u64;
    }
    retained
}

/// Resends retained messages of a locally running workflow.
pub(crate) async fn resend(
    context: &PlatformContext,
    workflow: &str,
    request: &ResendMessagesRequest,
) -> Result<ResendMessagesResponse, PlatformError> {
    let running = context.engine.workflow(workflow);
    let running = running.filter(super::taps::is_running);
    let running = running.ok_or_else(not_running)?;
    let all_sinks: Vec<_> = running
        .plan()
        .written()
        .map(|sink| sink.id.clone())
        .collect();
    let unknown = request
        .sinks
        .iter()
        .find(|id| !all_sinks.iter().any(|sink| **sink == ***id));
    if let Some(unknown) = unknown {
        let message = format!("the workflow has no sink `{unknown}`");
        return Err(invalid(message));
    }
    let resend = ResendRequest {
        seqs: (request.from, request.until),
        contains: request.contains.clone(),
        sinks: if request.sinks.is_empty() {
            // A stateful step's output is retained too, so resending its input would double it.
            running.connector_sinks()
        } else {
            request.sinks.iter().map(|id| id.as_str().into()).collect()
        },
    };
    match running
        .resend(&context.log_of(workflow), &resend, matches_text)
        .await
    {
        Ok(Some((sent, next))) => Ok(ResendMessagesResponse { sent, next }),
        Ok(None) => Err(conflict(
            "the workflow uses an in-memory buffer, which retains no messages",
        )),
        Err(error) => Err(from_log_error(&error)),
    }
}

fn from_log_error(error: &LogError) -> PlatformError {
    let kind = match error {
        LogError::Full(_) => PlatformErrorKind::Unavailable,
        LogError::Failed(_) => PlatformErrorKind::Unknown,
    };
    PlatformError::new(kind, error.to_string())
}

/// Returns the outcomes of messages in a workflow's buffer on this node.
pub(crate) fn outcomes(
    context: &PlatformContext,
    workflow: &str,
    query: &OutcomeQuery,
) -> OutcomePage {
    let data = match context
        .engine
        .workflow(workflow)
        .filter(super::taps::is_running)
    {
        Some(running) => run_outcomes(&running, query.epoch, &query.seqs),
        None => stored_outcomes(
            &context.log_of(workflow),
            workflow,
            query.epoch,
            &query.seqs,
        ),
    };
    OutcomePage {
        node: context.name.clone(),
        data,
    }
}

/// Applies a command to the resend job of a workflow's buffer on this node.
pub(crate) async fn command_job(
    context: &Arc<PlatformContext>,
    workflow: &str,
    command: ResendCommand,
) -> Result<ResendStatus, PlatformError> {
    let log = context.log_of(workflow);
    match command {
        ResendCommand::Read => {}
        ResendCommand::Start(request) => start_job(context, workflow, request).await?,
        ResendCommand::Cancel => cancel_resend_job(&log, workflow)
            .await
            .map_err(|error| from_log_error(&error))?,
    }
    Ok(ResendStatus {
        job: resend_job(&log, workflow),
    })
}

async fn start_job(
    context: &Arc<PlatformContext>,
    workflow: &str,
    request: ResendJobRequest,
) -> Result<(), PlatformError> {
    if !context.compatibility.all_support(RESEND_JOBS) {
        return Err(conflict(
            "resend jobs require all nodes to run version 0.3.0 or later",
        ));
    }
    let running = context
        .engine
        .workflow(workflow)
        .filter(super::taps::is_running)
        .ok_or_else(not_running)?;

    let started = start(context, running, request)
        .await
        .map_err(|_| PlatformError::new(PlatformErrorKind::Unknown, "the node is shutting down"))?;
    started.map_err(|error| match &error {
        ResendJobError::NoSink(_) => invalid(&error),
        ResendJobError::OtherBuffer | ResendJobError::Busy => conflict(&error),
        ResendJobError::Log(error) => from_log_error(error),
    })
}
