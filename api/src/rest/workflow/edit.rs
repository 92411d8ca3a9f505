//! Has the owner plan an edit before it is saved, with what the user has ordered for the backlog (I16).

use std::sync::Arc;

use hermod_model::{
    document::{BundleRef, ConnectorRef},
    resources::{EditPlan, EditRequest, SinkOrder},
};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    internal::{AuditKind, PartAdoption, VersionOrders, connection_key, save_with_orders},
    registry::{ConnectorReferences, ConnectorWrite, RegistryError, WorkflowWrite},
};
use serde_json::{Map, Value};

use super::{checks::reject_errors, edition, load_view, strip_read_only};
use crate::{
    http::problem::HttpProblem,
    rest::{
        context::ApiContext,
        dependents,
        error::{conflict, malformed},
        ownership,
        request::{ApiRequest, ApiResponse},
        resources, sink_control,
    },
};

/// A version that is about to be saved.
#[derive(Default)]
pub(crate) struct PlannedEdit {
    pub(crate) plan: EditPlan,
    request: EditRequest,
    adoptions: Vec<PartAdoption>,
}

/// Reads the parameters `apply_to_backlog`, `discard_backlog` and `rename_sink`.
pub(crate) fn requested_orders(request: &ApiRequest) -> Result<EditRequest, HttpProblem> {
    let items = |name: &str| {
        let list = request.query_param(name).unwrap_or_default();
        list.split(',').filter(|item| !item.is_empty())
    };
    let mut sink_orders: Vec<SinkOrder> = items("discard_backlog")
        .map(|sink| SinkOrder {
            sink: sink.to_owned(),
            successor: None,
        })
        .collect();
    for pair in items("rename_sink") {
        let (sink, successor) = pair.split_once('=').ok_or_else(|| {
            malformed("the parameter `rename_sink` must list pairs such as `old=new`")
        })?;
        if sink_orders.iter().any(|order| order.sink == sink) {
            return Err(malformed(
                "a sink's backlog can be discarded or handed over only once",
            ));
        }
        sink_orders.push(SinkOrder {
            sink: sink.to_owned(),
            successor: Some(successor.to_owned()),
        });
    }

    Ok(EditRequest {
        applies_to_backlog: request.query_flag("apply_to_backlog"),
        is_rollback: false,
        sink_orders,
    })
}

impl PlannedEdit {
    /// Plans a write with the orders in a request's parameters, and fails if the plan refuses it.
    pub(crate) async fn for_write(
        context: &ApiContext,
        request: &ApiRequest,
        id: &str,
        write: &WorkflowWrite,
        connectors: &[ConnectorWrite],
    ) -> Result<Self, HttpProblem> {
        let adoptions =
            ownership::adoptions(context, request, id, &write.document, connectors).await?;
        if write.expect == ObjectPrecondition::Absent {
            return Ok(Self {
                adoptions,
                ..Self::default()
            });
        }

        let changes: Vec<_> = connectors
            .iter()
            .map(|write| (&write.key, &write.document))
            .collect();
        let bundle = dependents::bundle_with(context, &write.document, &changes).await?;
        let edit = Self::new(context, id, &bundle, requested_orders(request)?).await;
        Self { adoptions, ..edit }.accepted()
    }

    /// Plans the version with this bundle.
    pub(crate) async fn new(
        context: &ApiContext,
        id: &str,
        bundle: &Value,
        mut request: EditRequest,
    ) -> Self {
        // An order for a sink that stays must not take effect when it is removed one day.
        let workflow = BundleRef::from(bundle).workflow();
        request.sink_orders.retain(|order| {
            let mut sinks = workflow.steps_of("sink");
            !sinks.any(|step| step.ref_id() == Some(&order.sink))
        });

        let workflows = &context.platform.workflows;
        let mut plan = context.plan_edit(id, bundle, &request).await;
        // Nor must one for a sink that it does not have yet.
        if plan.checked
            && !request.sink_orders.is_empty()
            && let Ok(stored) = context.workflow(id).await
        {
            let current = ConnectorReferences::of(&stored.document).sinks;
            request
                .sink_orders
                .retain(|order| current.contains(&order.sink) || plan.concerns(&order.sink));
        }

        if !workflows.supports_backlog_updates() {
            plan.backlog = None;
            if request.applies_to_backlog {
                plan.refusal = Some("the new steps cannot be applied to the backlog, because not all nodes are upgraded".to_owned());
            }
        }
        if !request.sink_orders.is_empty() && !workflows.supports_sink_orders() {
            plan.refusal = Some(
                "a backlog cannot be discarded or handed over, because not all nodes are upgraded"
                    .to_owned(),
            );
        }

        // The steps that a rollback undoes must not go on delivering while the workflow stops.
        request.applies_to_backlog |=
            request.is_rollback && plan.backlog.as_ref().is_some_and(|backlog| backlog.applied);
        Self {
            plan,
            request,
            adoptions: Vec::new(),
        }
    }

    /// Fails if the plan refuses the version.
    pub(crate) fn accepted(self) -> Result<Self, HttpProblem> {
        match self.plan.refusal {
            Some(refusal) => Err(conflict(refusal)),
            None => Ok(self),
        }
    }

    pub(crate) async fn save(
        &self,
        context: &ApiContext,
        id: &str,
        mut write: WorkflowWrite,
        connectors: Vec<ConnectorWrite>,
    ) -> Result<(), RegistryError> {
        if self.request.applies_to_backlog {
            write.audit = write.audit.with("apply_to_backlog", true);
        }
        if !self.request.sink_orders.is_empty() {
            write.audit = write
                .audit
                .with("sink_orders", serde_json::json!(self.request.sink_orders));
            sink_control::pause_successors(context, id, &self.request.sink_orders, &write.audit)
                .await?;
        }
        let sinks = self.request.sink_orders.iter().cloned();
        let orders = VersionOrders {
            applies_to_backlog: self.request.applies_to_backlog,
            sinks: sinks.map(|order| (order.sink, order.successor)).collect(),
        };
        save_with_orders(
            &context.registry,
            id,
            write,
            connectors,
            orders,
            self.adoptions.clone(),
        )
        .await
        .map(drop)
    }

    /// Returns the saved workflow, with what becomes of its backlog.
    pub(crate) async fn respond(
        self,
        context: &ApiContext,
        request: &ApiRequest,
        id: &str,
    ) -> Result<ApiResponse, HttpProblem> {
        let (mut workflow, entity) = load_view(context, request, id).await?;
        if workflow.view.version > 1 {
            workflow.view.backlog.clone_from(&self.plan.backlog);
            workflow.view.plan = Some(self.plan);
        }
        Ok(ApiResponse::json(&workflow).etag(entity.version))
    }
}

/// Returns what saving a bundle would do. The saved sources and sinks stand in for those that it lacks.
pub(crate) async fn preview(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    edition::move_into_workflow(&mut request.body)?;
    reject_errors(resources::bundle_violations(&context, &request, &request.body).await?)?;
    let id = request.id();
    let stated = BundleRef::from(&request.body);
    let mut workflow = strip_read_only(stated.workflow().members().cloned().unwrap_or_default());
    workflow.insert("id".to_owned(), id.into());
    edition::keep_stored(&context, id, &mut workflow).await?;
    ownership::ensure_own_parts(&context, id, &workflow, stated).await?;

    if context
        .registry
        .find(ObjectKind::Workflow, id)
        .await?
        .is_none()
    {
        return Ok(ApiResponse::json(&EditPlan {
            checked: true,
            ..EditPlan::default()
        }));
    }
    let parts = parts_of(stated);
    let changes: Vec<_> = parts
        .iter()
        .map(|(key, document)| (key, *document))
        .collect();
    let bundle = dependents::bundle_with(&context, &workflow, &changes).await?;
    let edit = PlannedEdit::new(&context, id, &bundle, requested_orders(&request)?).await;
    Ok(ApiResponse::json(&edit.plan))
}

fn parts_of(bundle: BundleRef<'_>) -> Vec<(ObjectKey, &Map<String, Value>)> {
    let id = |part: ConnectorRef<'_>| part.id().unwrap_or_default().to_owned();
    let sources = bundle
        .sources()
        .map(|part| (ObjectKey::new(ObjectKind::Source, id(part)), part));
    let sinks = bundle
        .sinks()
        .map(|part| (ObjectKey::new(ObjectKind::Sink, id(part)), part));
    let connections = bundle
        .connections()
        .map(|part| (connection_key(&id(part)), part));
    let parts = sources.chain(sinks).chain(connections);
    parts
        .filter_map(|(key, part)| Some((key, part.members()?)))
        .collect()
}

/// Saves the current definition again, so that its steps take over the backlog.
pub(crate) async fn apply_to_backlog(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let entity = context.workflow(id).await?;
    let bundle = context.registry.bundle_of(&entity.document).await?;
    let orders = EditRequest {
        applies_to_backlog: true,
        ..EditRequest::default()
    };
    let edit = PlannedEdit::new(&context, id, &bundle, orders)
        .await
        .accepted()?;

    let write = WorkflowWrite {
        document: strip_read_only(entity.document),
        expect: ObjectPrecondition::Version(entity.version),
        message: "applied its steps to the backlog".to_owned(),
        ends_draft: false,
        audit: request.audit(AuditKind::WorkflowUpdate),
    };
    edit.save(&context, id, write, Vec::new()).await?;
    edit.respond(&context, &request, id).await
}
