//! Handlers for background jobs that replay or discard dead letters.

use std::sync::Arc;

use hermod_model::operations::JobRequest;
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKey, ObjectKind, ReadConsistency, StoreObject};
use uuid::Uuid;

use super::{
    context::ApiContext,
    dead_letter::{validate_selection, with_selection},
    dto::UnpagedList,
    error::{invalid_at, not_found},
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::{
    http::problem::HttpProblem,
    platform::{
        self, DeadLetterJobOptions, DeadLetterJobRequest, JobAction, JobState,
        extended::ExtendedDeadLetterJob,
    },
};

/// Decodes a job for display. Returns `None` for an unreadable job written by a newer version.
fn decode(context: &ApiContext, object: &StoreObject) -> Option<ExtendedDeadLetterJob> {
    let now_ms = context.registry.store().now_ms();
    let job: ExtendedDeadLetterJob = serde_json::from_slice(&object.document).ok()?;
    Some(job.as_of(object.changed_ms, now_ms))
}

async fn load(
    context: &ApiContext,
    id: &str,
    consistency: ReadConsistency,
) -> Result<ExtendedDeadLetterJob, HttpProblem> {
    let key = ObjectKey::new(ObjectKind::Job, id);
    let object = match consistency {
        ReadConsistency::Local => context.registry.object(&key).await?,
        ReadConsistency::Latest => context.registry.store().get(&key, consistency).await?,
    };
    let job = object.and_then(|object| decode(context, &object));
    job.ok_or_else(|| not_found(format!("job `{id}` does not exist or has been removed")))
}

pub(crate) async fn start(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(call.id()).await?;
    let body: JobRequest = call.body()?;
    validate_selection(&body.which)?;
    if body.correct.is_some() && body.action == JobAction::Discard {
        let message = "cannot be used when discarding dead letters";
        return Err(invalid_at("/correct", message));
    }
    let mut options = DeadLetterJobOptions::new(body.correct, body.contains);
    options.overwrite = body.overwrite == Some(true) && body.action == JobAction::Replay;
    let job_request = DeadLetterJobRequest {
        action: body.action,
        which: body.which,
        rate_per_second: body.rate_per_second,
        dry_run: body.dry_run,
    };
    let (username, node) = (&call.caller()?.user, context.platform.cluster.node().name);
    let now_ms = context.registry.store().now_ms();
    let job = platform::DeadLetterJob::new(
        Uuid::now_v7().to_string(),
        call.id(),
        job_request,
        username,
        &node,
        now_ms,
    );
    let audit = call
        .audit(AuditKind::DeadLetterJobBegin)
        .with("job", job.id.as_str())
        .with("action", serde_json::json!(job.action))
        .with("dry_run", job.dry_run)
        .with("rate_per_second", job.rate_per_second)
        .with("contains", options.contains.clone())
        .with("overwrite", options.overwrite)
        .with("correct", options.correct.clone());
    let entry = with_selection(audit, &job.which).draft_of("workflow", call.id());
    context
        .platform
        .dead_letters
        .start_job(&job, &options, entry)
        .await?;
    Ok(ApiResponse::accepted(&job.record()))
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let objects = context.registry.all(ObjectKind::Job).await?;
    let workflow = request.query_param("workflow");
    let jobs = objects.iter().filter_map(|object| decode(&context, object));
    let mut data: Vec<_> = jobs
        .filter(|job| workflow.is_none_or(|workflow| job.workflow == workflow))
        .collect();
    data.sort_by(|a, b| b.id.cmp(&a.id));
    let data = redact_for_caller(&request, data);
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let job = load(&context, request.id(), ReadConsistency::Local).await?;
    Ok(ApiResponse::json(&redact_for_caller(&request, job)))
}

pub(crate) async fn cancel(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let job = load(&context, request.id(), ReadConsistency::Latest).await?;
    if job.state != JobState::Running {
        return Ok(ApiResponse::json(&job));
    }
    context
        .platform
        .dead_letters
        .cancel_job(&job.into())
        .await?;
    // The coordinating node has written the final state to the store.
    Ok(ApiResponse::json(
        &load(&context, request.id(), ReadConsistency::Latest).await?,
    ))
}
