//! Handlers for verifying a workflow's tables.

use std::sync::Arc;

use hermod_storage::internal::AuditKind;
use hermod_storage::{Revision, registry::RegistryError};
use hermod_verify::{Verification, VerificationOptions, VerificationState};
use uuid::Uuid;

use super::{
    context::ApiContext,
    error::{conflict, not_found},
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::{http::problem::HttpProblem, platform::verification};

/// Maximum number of attempts when a checkpoint is saved at the same time.
const MAX_ATTEMPTS: usize = 5;

fn for_caller(request: &ApiRequest, mut verification: Verification) -> Verification {
    verification.hide_checkpoints();
    redact_for_caller(request, verification)
}

async fn latest(context: &ApiContext, id: &str) -> Result<(Verification, Revision), HttpProblem> {
    context.workflow(id).await?;
    let latest = verification::load(&context.registry, id).await?;
    latest.ok_or_else(|| not_found(format!("workflow `{id}` has not been verified")))
}

pub(crate) async fn start(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let options: VerificationOptions = request.body()?;
    let is_running = || conflict(format!("workflow `{id}` is already being verified"));
    let version = match verification::load(&context.registry, id).await? {
        Some((last, _)) if last.state == VerificationState::Running => return Err(is_running()),
        last => last.map(|(_, version)| version),
    };
    let audit = request
        .audit(AuditKind::WorkflowVerify)
        .with("repair", options.repair);
    let audit = audit.with("tables", options.tables.clone());
    let user = &request.caller()?.user;
    let started = Verification::new(Uuid::now_v7().to_string(), id, options, user);
    let transaction = verification::save(&started, version).record(audit.draft_of("workflow", id));
    match context.registry.commit(transaction).await {
        Ok(_) => Ok(ApiResponse::accepted(&started)),
        Err(RegistryError::Conflict { .. }) => Err(is_running()),
        Err(error) => Err(error.into()),
    }
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (verification, _) = latest(&context, request.id()).await?;
    Ok(ApiResponse::json(&for_caller(&request, verification)))
}

pub(crate) async fn cancel(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    for _ in 0..MAX_ATTEMPTS {
        let (mut current, version) = latest(&context, request.id()).await?;
        if current.state == VerificationState::Running {
            current.end(VerificationState::Cancelled, None);
            let audit = request.audit(AuditKind::WorkflowVerifyCancel);
            let entry = audit.draft_of("workflow", request.id());
            let transaction = verification::save(&current, Some(version)).record(entry);
            match context.registry.commit(transaction).await {
                Ok(_) => {}
                Err(RegistryError::Conflict { .. }) => continue,
                Err(error) => return Err(error.into()),
            }
        }
        return Ok(ApiResponse::json(&for_caller(&request, current)));
    }
    Err(conflict("the verification is being saved. Try again"))
}
