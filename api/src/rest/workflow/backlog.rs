//! Says which steps a workflow's backlog gets when a version is saved, and lets users choose the new ones.

use std::{sync::Arc, time::Duration};

use hermod_engine::{BottleneckKind, BufferPlan, internal::StepChange};
use hermod_model::document::BundleRef;
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKind, ObjectPrecondition,
    internal::{backlog_update, save_for_backlog},
    registry::{ConnectorWrite, RegistryError, WorkflowWrite},
};
use serde_json::Value;

use super::{load_view, strip_read_only};
use crate::{
    http::problem::HttpProblem,
    platform::{WorkflowState, extended::ExtendedWorkflowStatus},
    rest::{
        context::ApiContext,
        dependents,
        dto::BacklogEffect,
        error::conflict,
        request::{ApiRequest, ApiResponse},
    },
};

/// A save does not wait longer than this for the owner's count.
const OWNER_TIMEOUT: Duration = Duration::from_secs(2);

const NOT_UPGRADED: &str = "not all nodes are upgraded";

const STATE_WARNING: &str =
    " A message that a stateful step has already taken gets only the new steps after that one.";
const ROUTING_WARNING: &str = " With the new steps, a message that moves to another sink is lost if that sink has already passed it, and repeated if the first has received it.";

#[derive(Clone, Copy, Default)]
pub(crate) struct BacklogOptions {
    pub(crate) is_requested: bool,
    pub(crate) is_rollback: bool,
}

/// How a version is saved.
#[derive(Default)]
pub(crate) struct BacklogDecision {
    pub(crate) effect: Option<BacklogEffect>,
    /// Whether the running version stops delivering at once, and the next one takes over its backlog.
    updates_backlog: bool,
}

/// Why a version must not be saved with the given options.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BacklogRefusal {
    #[error("the new steps cannot be applied to the backlog, because {0}")]
    CannotApply(String),
    #[error(
        "messages are waiting for step `{step}`, whose source this version lacks, and they cannot get its steps because {obstacle}; let them pass first, or skip them"
    )]
    WouldFail { step: String, obstacle: String },
}

impl From<BacklogRefusal> for HttpProblem {
    fn from(refusal: BacklogRefusal) -> Self {
        conflict(refusal.to_string())
    }
}

impl BacklogDecision {
    /// Decides for a request that may have the parameter `apply_to_backlog`.
    pub(crate) async fn for_edit(
        context: &ApiContext,
        request: &ApiRequest,
        id: &str,
        write: &WorkflowWrite,
        connectors: &[ConnectorWrite],
    ) -> Result<Self, HttpProblem> {
        if write.expect == ObjectPrecondition::Absent {
            return Ok(Self::default());
        }

        let changes: Vec<_> = connectors
            .iter()
            .map(|write| (&write.key, &write.document))
            .collect();
        let bundle = dependents::bundle_with(context, &write.document, &changes).await?;
        let options = BacklogOptions {
            is_requested: request.query_flag("apply_to_backlog"),
            is_rollback: false,
        };
        Ok(Self::new(context, id, &bundle, options).await?)
    }

    /// Decides for the version with this bundle.
    pub(crate) async fn new(
        context: &ApiContext,
        id: &str,
        bundle: &Value,
        options: BacklogOptions,
    ) -> Result<Self, BacklogRefusal> {
        let is_supported = context.platform.workflows.supports_backlog_updates();
        if options.is_requested && !is_supported {
            return Err(BacklogRefusal::CannotApply(NOT_UPGRADED.to_owned()));
        }

        let unexplained = Self {
            effect: None,
            updates_backlog: options.is_requested,
        };
        let status = recent_status(context, id)
            .await
            .filter(|status| options.is_requested || status.undelivered() > 0);
        let Some(status) = status else {
            return Ok(unexplained);
        };
        let Some(change) = compare(context, id, &status, bundle).await else {
            return Ok(unexplained);
        };

        let source = status.source.clone().unwrap_or_default().more;
        let messages = if change.is_changed {
            status.undelivered()
        } else {
            source.old_steps.unwrap_or(0)
        };
        let obstacle = match &change.obstacle {
            Some(obstacle) => Some(obstacle.to_string()),
            None if source.old_steps_locked => {
                Some("some of it was accepted with other stateful steps or sources".to_owned())
            }
            None => (!is_supported).then(|| NOT_UPGRADED.to_owned()),
        };
        let removed_step = change
            .stranded_lookup
            .clone()
            .or_else(|| removed_bottleneck(&status, bundle).filter(|_| options.is_rollback));

        if let Some(obstacle) = obstacle.clone() {
            let keeps_up = status.state == WorkflowState::Running && status.lag().is_none();
            if options.is_requested {
                return Err(BacklogRefusal::CannotApply(obstacle));
            }
            if let Some(step) = change
                .stranded_lookup
                .filter(|_| options.is_rollback && !keeps_up)
            {
                return Err(BacklogRefusal::WouldFail { step, obstacle });
            }
        }

        let is_wanted = options.is_requested || has_pending_request(context, id, &status).await;
        let mut effect = backlog_effect(messages, is_wanted, removed_step, obstacle);
        if effect.can_apply && change.has_several_sinks {
            effect.message.push_str(ROUTING_WARNING);
        }
        if effect.can_apply && change.has_stateful_steps {
            effect.message.push_str(STATE_WARNING);
        }

        Ok(Self {
            updates_backlog: options.is_requested || (options.is_rollback && effect.applied),
            effect: (messages > 0).then_some(effect),
        })
    }

    pub(crate) async fn save(
        &self,
        context: &ApiContext,
        id: &str,
        mut write: WorkflowWrite,
        connectors: Vec<ConnectorWrite>,
    ) -> Result<(), RegistryError> {
        if !self.updates_backlog {
            return context
                .registry
                .save_bundle(id, write, connectors)
                .await
                .map(drop);
        }

        write.audit = write.audit.with("apply_to_backlog", true);
        save_for_backlog(&context.registry, id, write, connectors)
            .await
            .map(drop)
    }

    /// Returns the saved workflow, with what has become of its backlog.
    pub(crate) async fn respond(
        self,
        context: &ApiContext,
        request: &ApiRequest,
        id: &str,
    ) -> Result<ApiResponse, HttpProblem> {
        let (mut workflow, entity) = load_view(context, request, id).await?;
        workflow.view.backlog = self.effect;
        Ok(ApiResponse::json(&workflow).etag(entity.version))
    }
}

fn backlog_effect(
    messages: u64,
    is_requested: bool,
    removed_step: Option<String>,
    obstacle: Option<String>,
) -> BacklogEffect {
    let can_apply = obstacle.is_none();
    let applied = can_apply && (is_requested || removed_step.is_some());
    let outcome = match (obstacle, removed_step) {
        (Some(obstacle), Some(step)) => format!(
            "keeps the old steps, because {obstacle}. It still needs step `{step}` and what that step uses"
        ),
        (Some(obstacle), None) => format!("keeps the old steps, because {obstacle}"),
        (None, Some(step)) if !is_requested => {
            format!("gets the new steps, because it could not pass the old step `{step}`")
        }
        (None, _) if applied => "gets the new steps".to_owned(),
        (None, _) => "keeps the old steps, unless you apply the new ones to it".to_owned(),
    };
    let message = format!(
        "The backlog of {} {outcome}.",
        super::effects::count(messages, "message")
    );
    BacklogEffect {
        messages,
        applied,
        can_apply,
        message,
    }
}

/// Saves the current definition again, so that its steps take over the backlog.
pub(crate) async fn apply(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let entity = context.registry.get(ObjectKind::Workflow, id).await?;
    let bundle = context.registry.bundle_of(&entity.document).await?;
    let decision = BacklogDecision::new(
        &context,
        id,
        &bundle,
        BacklogOptions {
            is_requested: true,
            is_rollback: false,
        },
    )
    .await?;

    let write = WorkflowWrite {
        document: strip_read_only(entity.document),
        expect: ObjectPrecondition::Version(entity.version),
        message: "applied its steps to the backlog".to_owned(),
        ends_draft: false,
        audit: request.audit(AuditKind::WorkflowUpdate),
    };
    decision.save(&context, id, write, Vec::new()).await?;
    decision.respond(&context, &request, id).await
}

/// Returns the owner's status, or its last report if it is slow to respond.
pub(super) async fn recent_status(
    context: &ApiContext,
    id: &str,
) -> Option<ExtendedWorkflowStatus> {
    let workflows = &context.platform.workflows;
    match tokio::time::timeout(OWNER_TIMEOUT, workflows.status(id)).await {
        Ok(Ok(status)) => status,
        _ => workflows.statuses_of(&[id]).await.pop(),
    }
}

/// Returns whether the next start applies its steps anyway, because of a version that has yet to run.
async fn has_pending_request(
    context: &ApiContext,
    id: &str,
    status: &ExtendedWorkflowStatus,
) -> bool {
    let latest = backlog_update(&context.registry, id, u64::MAX).await;
    let applied = backlog_update(&context.registry, id, status.version.unwrap_or(u64::MAX)).await;
    matches!((latest, applied), (Ok(Some(_)), Ok(None)))
}

/// Compares a bundle with the version that last ran. Returns `None` if the backlog does not outlive a run.
async fn compare(
    context: &ApiContext,
    id: &str,
    status: &ExtendedWorkflowStatus,
    bundle: &Value,
) -> Option<StepChange> {
    let registry = &context.registry;
    let workflows = &context.platform.workflows;
    let new = workflows
        .plan(bundle)
        .filter(|plan| matches!(plan.buffer, BufferPlan::File { .. }))?;

    let old = match registry.version(id, status.version.unwrap_or(0)).await {
        Ok(record) => registry.bundle_of(&record.document).await,
        Err(_) => registry.bundle(id).await,
    };
    Some(match old.ok().and_then(|old| workflows.plan(&old)) {
        Some(old) => StepChange::between(old, new),
        // The owner compares them again before it applies anything.
        None => StepChange {
            is_changed: true,
            ..StepChange::default()
        },
    })
}

/// Returns the step that messages are waiting for, if a bundle lacks it.
fn removed_bottleneck(status: &ExtendedWorkflowStatus, bundle: &Value) -> Option<String> {
    let bottleneck = &status.lag()?.bottleneck;
    let is_kept = BundleRef::from(bundle)
        .workflow()
        .steps()
        .any(|step| step.id() == Some(&bottleneck.id));
    (bottleneck.kind == BottleneckKind::Step && !is_kept).then(|| bottleneck.id.clone())
}
