//! Handlers for sink controls: pause, resume, retry now, skip the backlog, dead-letter the blocking
//! message, and heal or accept a target's loss.

use std::sync::Arc;

use hermod_model::{
    operations::{TargetLossDecision, TargetLossRequest},
    resources::SinkOrder,
};
use hermod_storage::internal::AuditKind;
use hermod_storage::registry::RegistryEntity;
use hermod_storage::{
    ObjectKind, ObjectPrecondition,
    registry::{AuditAction, ConnectorReferences, RegistryError},
};
use serde_json::{Map, Value, json};

use super::{
    context::ApiContext,
    error::not_found,
    request::{ApiRequest, ApiResponse},
};
use crate::{
    http::problem::HttpProblem,
    platform::{
        DeadLetterBlockingRequest, DeadLetterKeyRequest, PAUSED_SINKS_KEY_PREFIX,
        SinkControlCommand, SkipBacklogRequest,
    },
};

/// Maximum number of attempts when concurrent updates conflict.
const MAX_ATTEMPTS: usize = 5;

/// Checks that the workflow has the sink.
async fn ensure_sink_exists(context: &ApiContext, request: &ApiRequest) -> Result<(), HttpProblem> {
    let entity = context.workflow(request.id()).await?;
    let sink = request.path_param("sink");
    let keys = ConnectorReferences::of(&entity.document).keys();
    let mut sinks = keys.iter().filter(|key| key.kind == ObjectKind::Sink);
    if sinks.any(|key| *key.id == *sink) {
        return Ok(());
    }
    Err(not_found(format!("the workflow has no sink `{sink}`")))
}

pub(crate) async fn pause(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_paused(&context, &request, true).await
}

pub(crate) async fn resume(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_paused(&context, &request, false).await
}

/// Stores a sink's paused state, so that it applies on any node that runs the workflow and survives
/// restarts.
async fn set_paused(
    context: &ApiContext,
    request: &ApiRequest,
    is_paused: bool,
) -> Result<ApiResponse, HttpProblem> {
    ensure_sink_exists(context, request).await?;
    let (name, sink) = (
        format!("{PAUSED_SINKS_KEY_PREFIX}{}", request.id()),
        request.path_param("sink"),
    );
    let action = if is_paused {
        AuditKind::SinkPause
    } else {
        AuditKind::SinkResume
    };
    for _ in 0..MAX_ATTEMPTS {
        let current = context.registry.latest(ObjectKind::Setting, &name).await?;
        let value = current.as_ref().and_then(RegistryEntity::setting);
        let mut sinks: Map<String, Value> = value
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        if sinks.contains_key(sink) == is_paused {
            return Ok(ApiResponse::no_content());
        }
        if is_paused {
            let now_ms = context.registry.store().now_ms();
            let username = &request.caller()?.user;
            sinks.insert(sink.to_owned(), json!({"by": username, "since_ms": now_ms}));
        } else {
            sinks.remove(sink);
        }
        let precondition = current.map_or(ObjectPrecondition::Absent, |entity| {
            ObjectPrecondition::Version(entity.version)
        });
        let audit = request
            .audit(action)
            .with("sink", sink)
            .with("workflow", request.id());
        let sinks = Value::Object(sinks);
        let saved = context
            .registry
            .save_setting(&name, &sinks, precondition, &audit);
        match saved.await {
            Err(RegistryError::Conflict { .. }) => {}
            saved => return saved.map(|_| ApiResponse::no_content()).map_err(Into::into),
        }
    }
    let message = "the paused state is being changed concurrently. Try again";
    Err(super::error::conflict(message))
}

/// Pauses each sink that is about to take over from a paused one.
pub(super) async fn pause_successors(
    context: &ApiContext,
    workflow: &str,
    orders: &[SinkOrder],
    audit: &AuditAction,
) -> Result<(), RegistryError> {
    let name = format!("{PAUSED_SINKS_KEY_PREFIX}{workflow}");
    let Some(current) = context.registry.latest(ObjectKind::Setting, &name).await? else {
        return Ok(());
    };

    let before = current.setting().cloned().unwrap_or_default();
    let mut sinks = before.clone();
    for order in orders {
        if let Some((successor, pause)) = order.successor.as_ref().zip(before.get(&order.sink)) {
            sinks[successor] = pause.clone();
        }
    }
    if sinks != before {
        let precondition = ObjectPrecondition::Version(current.version);
        context
            .registry
            .save_setting(&name, &sinks, precondition, audit)
            .await?;
    }
    Ok(())
}

/// Clears the paused sinks of a deleted workflow.
pub(super) async fn clear_paused(context: &ApiContext, workflow: &str, audit: &AuditAction) {
    let name = format!("{PAUSED_SINKS_KEY_PREFIX}{workflow}");
    let deleted = context
        .registry
        .delete_setting(&name, ObjectPrecondition::Any, audit);
    match deleted.await {
        Ok(_) | Err(RegistryError::Missing(_)) => {}
        Err(error) => {
            tracing::warn!(workflow, %error, "cannot clear the paused sinks of a deleted workflow");
        }
    }
}

async fn send_command(
    context: &ApiContext,
    request: &ApiRequest,
    action: AuditKind,
    command: &SinkControlCommand,
) -> Result<ApiResponse, HttpProblem> {
    let sink = request.path_param("sink");
    if let Err(missing) = ensure_sink_exists(context, request).await {
        // It may be a stateful step, or a sink that only the running version has.
        let status = context.platform.workflows.status(request.id()).await?;
        if !status
            .iter()
            .flat_map(|status| &status.sinks)
            .any(|it| it.id == sink)
        {
            return Err(missing);
        }
    }
    let audit = request.audit(action).with("sink", sink);
    let audit = match command {
        SinkControlCommand::Skip(until) => audit.with("until", *until),
        SinkControlCommand::DeadLetter(Some(seq)) => audit.with("seq", *seq),
        // A key is part of a payload.
        SinkControlCommand::DeadLetterKey(_) => audit.with("extent", "key"),
        _ => audit,
    };
    context.audit_workflow(request.id(), &audit).await?;
    context
        .platform
        .workflows
        .control_sink(request.id(), sink, command)
        .await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn retry_now(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    send_command(
        &context,
        &request,
        AuditKind::SinkTry,
        &SinkControlCommand::Try,
    )
    .await
}

pub(crate) async fn skip(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let SkipBacklogRequest { until } = request.body()?;
    send_command(
        &context,
        &request,
        AuditKind::SinkSkip,
        &SinkControlCommand::Skip(until),
    )
    .await
}

pub(crate) async fn dead_letter(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let DeadLetterBlockingRequest { seq, .. } = request.body()?;
    send_command(
        &context,
        &request,
        AuditKind::SinkDeadLetter,
        &SinkControlCommand::DeadLetter(seq),
    )
    .await
}

pub(crate) async fn dead_letter_key(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let DeadLetterKeyRequest { key, .. } = request.body()?;
    let command = SinkControlCommand::DeadLetterKey(key);
    send_command(&context, &request, AuditKind::SinkDeadLetter, &command).await
}

pub(crate) async fn heal(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let TargetLossRequest { since_ms, .. } = request.body()?;
    let command = SinkControlCommand::DecideLoss(TargetLossDecision::Heal, since_ms);
    send_command(&context, &request, AuditKind::SinkHeal, &command).await
}

pub(crate) async fn accept_loss(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let TargetLossRequest { since_ms, .. } = request.body()?;
    let command = SinkControlCommand::DecideLoss(TargetLossDecision::Accept, since_ms);
    send_command(&context, &request, AuditKind::SinkAcceptLoss, &command).await
}
