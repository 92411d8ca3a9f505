//! Which buffer a workflow uses, and the handler that migrates it to another.

use std::{collections::BTreeSet, sync::Arc};

use hermod_model::{
    document::WorkflowRef,
    operations::{MigrateRequest, MigrationTarget},
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectPrecondition, registry::WorkflowWrite};
use serde_json::{Map, Value};

use super::{checks::validate_and_claim, load_view, strip_read_only};
use crate::{
    http::problem::HttpProblem,
    platform::extended::ExtendedWorkflowStatus,
    rest::{
        context::ApiContext,
        dto::WorkflowBufferView,
        error::conflict,
        request::{ApiRequest, ApiResponse},
    },
};

const FILE: &str = MigrationTarget::File.as_str();
const CLUSTER: &str = MigrationTarget::Cluster.as_str();

/// Returns the buffer type that a document asks for, if it names one.
fn requested_type(document: &Map<String, Value>) -> Option<String> {
    WorkflowRef::from(document).buffer().normalized_kind()
}

/// Where the cluster keeps a workflow's data.
#[derive(Clone, Copy, Default)]
pub(super) struct BufferPlacement {
    group: Option<u32>,
    is_unreplicated: bool,
}

impl BufferPlacement {
    /// `on_one_disk` are the workflows that have unreplicated data.
    pub(super) async fn read(
        context: &ApiContext,
        workflow: &str,
        on_one_disk: &BTreeSet<String>,
    ) -> Self {
        let workflows = &context.platform.workflows;
        Self {
            group: workflows.buffer_group(workflow).await,
            is_unreplicated: on_one_disk.contains(workflow)
                || workflows.is_unreplicated(workflow).await,
        }
    }
}

/// Returns the buffer that holds a workflow's data.
pub(super) fn in_use(
    document: &Map<String, Value>,
    status: &ExtendedWorkflowStatus,
    placement: BufferPlacement,
) -> WorkflowBufferView {
    let has_run = status.source.is_some();
    let kind = match requested_type(document) {
        _ if placement.group.is_some() => CLUSTER.to_owned(),
        Some(kind) if kind != CLUSTER || !has_run => kind,
        _ => FILE.to_owned(),
    };
    WorkflowBufferView {
        kind,
        group: placement.group,
        unreplicated: placement.is_unreplicated,
    }
}

pub(crate) async fn migrate(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let MigrateRequest { buffer: target } = request.body()?;
    let id = request.id();
    let entity = context.workflow(id).await?;
    let is_replicated = context.platform.workflows.buffer_group(id).await.is_some();
    let requested = requested_type(&entity.document);
    let kind = target.as_str();
    if requested.as_deref().or(is_replicated.then_some(CLUSTER)) != Some(kind) {
        if let Some(remote @ ("nats" | "kafka")) = requested.as_deref() {
            return Err(conflict(format!(
                "the data of a `{remote}` buffer cannot be migrated. Drain workflow `{id}`, replay \
                 or discard its dead letters, and then change its `buffer`"
            )));
        }
        let mut document = strip_read_only(entity.document);
        target.write_to(&mut document);
        if is_replicated && target == MigrationTarget::File {
            ensure_empty(&context, id).await?;
            if hermod_engine::has_local_state(&document) {
                return Err(conflict(format!(
                    "workflow `{id}` cannot leave the cluster buffer with stateful steps, whose state \
                     may include acknowledged messages. Remove those steps first"
                )));
            }
        }
        let _claim = validate_and_claim(&context, &request, &document).await?;
        let write = WorkflowWrite {
            document,
            expect: ObjectPrecondition::Version(entity.version),
            message: format!("migrated to the {kind} buffer"),
            ends_draft: false,
            audit: request
                .audit(AuditKind::WorkflowMigrate)
                .with("buffer", kind),
        };
        context.registry.save_workflow(id, write).await?;
    }
    let (view, entity) = load_view(&context, &request, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

/// Fails if the workflow could not start outside the cluster buffer, which still has its data (I3).
async fn ensure_empty(context: &ApiContext, id: &str) -> Result<(), HttpProblem> {
    let Some(status) = context.platform.workflows.status(id).await? else {
        return Ok(());
    };
    let backlog = status.sinks.iter().map(|sink| sink.backlog).max();
    match (backlog.unwrap_or(0), status.dead_letters.unwrap_or(0)) {
        (0, 0) => Ok(()),
        (messages, dead_letters) => Err(conflict(format!(
            "workflow `{id}` cannot leave the cluster buffer with {messages} undelivered messages \
             and {dead_letters} open dead letters. Drain it, and replay or discard the dead letters"
        ))),
    }
}

/// Fails if a move to the cluster buffer would take dead letters away from the backlogs of former
/// owners, whose messages must wait behind them (I4).
pub(crate) async fn ensure_order_is_kept(
    context: &ApiContext,
    document: &Map<String, Value>,
) -> Result<(), HttpProblem> {
    let workflows = &context.platform.workflows;
    if let Some(id) = WorkflowRef::from(document).id()
        && requested_type(document).as_deref() == Some(CLUSTER)
        && workflows.buffer_group(id).await.is_none()
        && workflows.is_passing_on_dead_letters(id).await
    {
        return Err(conflict(format!(
            "workflow `{id}` cannot move to the cluster buffer until its former owners have \
             delivered their backlogs, which could otherwise overtake its dead letters"
        )));
    }
    Ok(())
}
