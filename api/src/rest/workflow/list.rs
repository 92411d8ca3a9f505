//! The workflow list, which is filtered and sorted across all workflows before it is paged.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_model::{
    document::{ConnectorRef, StepRef, WorkflowRef},
    resources::WorkflowPage,
};
use hermod_storage::{
    ObjectKey, ObjectKind, ReadConsistency, StoreObject, registry::RegistryEntity,
};
use serde::Deserialize;
use serde_json::Value;

use super::{WorkflowViewContext, health::WorkflowHealth};
use crate::{
    http::problem::HttpProblem,
    platform::extended::ExtendedWorkflowStatus,
    rest::{
        context::ApiContext,
        filter::matching_objects,
        page::paginate,
        request::{ApiRequest, ApiResponse},
        route::{ParameterKind, QueryParameter},
    },
};

/// The value of `health` that selects every workflow that a user should look at.
const ATTENTION: &str = "attention";

/// The parameters that need the status or the name of every workflow.
pub(crate) const RANKING_PARAMETERS: &[QueryParameter] = &[
    QueryParameter::new(
        "health",
        ParameterKind::Choice(&[
            ATTENTION,
            "failed",
            "stalled",
            "diverged",
            "unknown",
            "retrying",
            "waiting",
            "degraded",
            "starting",
            "running",
            "completed",
            "stopped",
        ]),
        "Only workflows with this health, or all that need `attention`",
    ),
    QueryParameter::new(
        "backlog_min",
        ParameterKind::Number(1, 1_000_000_000_000),
        "Only workflows whose slowest sink has at least this many messages pending",
    ),
    QueryParameter::new(
        "sort",
        ParameterKind::Choice(&["name", "health", "backlog"]),
        "Sorts by name, with the worst health first, or with the largest backlog first. Without \
         it, workflows are sorted by ID",
    ),
    QueryParameter::new("reverse", ParameterKind::Flag, "Reverses the order"),
];

type HealthCounts = BTreeMap<&'static str, usize>;

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut objects = matching_objects(&context, ObjectKind::Workflow, &request).await?;
    let mut health_counts = None;
    let is_ranked = RANKING_PARAMETERS
        .iter()
        .any(|parameter| request.query_param(parameter.name).is_some());
    if is_ranked {
        let mut ranked = rank(&context, objects).await;
        let backlog_min = request.query_number("backlog_min", 0);
        ranked.retain(|workflow| workflow.backlog >= backlog_min);
        health_counts = Some(count_by_health(&ranked));
        objects = filter_and_sort(ranked, &request);
    }

    let page = paginate(&request, objects);
    let entities: Vec<_> = page
        .data
        .iter()
        .map(RegistryEntity::read)
        .collect::<Result<_, _>>()?;
    let ids: Vec<_> = entities.iter().map(|entity| &*entity.id).collect();
    let mut view_context = WorkflowViewContext::for_workflows(&context, &ids).await?;
    view_context.redact_for(&request);

    let views = entities.iter().map(|entity| view_context.view(entity));
    Ok(ApiResponse::json(&WorkflowPage {
        data: views.collect(),
        total: page.total,
        source_types: connector_types(&context, ObjectKind::Source, "source", &entities).await,
        sink_types: connector_types(&context, ObjectKind::Sink, "sink", &entities).await,
        health_counts,
    }))
}

/// A workflow with the facts by which it is filtered and sorted.
struct RankedWorkflow {
    object: StoreObject,
    /// The name that users see, in lower case.
    name: String,
    health: WorkflowHealth,
    needs_attention: bool,
    backlog: u64,
}

/// The document fields that ranking needs. They are user input and may have any type.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RankedFields {
    name: Value,
    active: Value,
}

impl RankedWorkflow {
    fn new(object: StoreObject, status: Option<&ExtendedWorkflowStatus>, now_ms: u64) -> Self {
        let fields: RankedFields = serde_json::from_slice(&object.document).unwrap_or_default();
        let name = fields.name.as_str().filter(|name| !name.is_empty());
        let health = WorkflowHealth::of(fields.active == true, status, now_ms);

        Self {
            name: name.unwrap_or(&object.key.id).to_lowercase(),
            health,
            needs_attention: health.needs_attention(status),
            backlog: status.map_or(0, ExtendedWorkflowStatus::undelivered),
            object,
        }
    }

    /// Returns the values of the `health` parameter that select this workflow.
    fn health_values(&self) -> impl Iterator<Item = &'static str> + use<> {
        let attention = self.needs_attention.then_some(ATTENTION);
        attention.into_iter().chain([self.health.as_str()])
    }
}

async fn rank(context: &ApiContext, objects: Vec<StoreObject>) -> Vec<RankedWorkflow> {
    let statuses = context.platform.workflows.statuses().await;
    let by_workflow: HashMap<_, _> = statuses
        .iter()
        .map(|status| (&*status.workflow, status))
        .collect();
    let now_ms = context.registry.store().now_ms();

    objects
        .into_iter()
        .map(|object| {
            let status = by_workflow.get(&*object.key.id).copied();
            RankedWorkflow::new(object, status, now_ms)
        })
        .collect()
}

fn count_by_health(workflows: &[RankedWorkflow]) -> HealthCounts {
    let mut counts = HealthCounts::new();
    for value in workflows.iter().flat_map(RankedWorkflow::health_values) {
        *counts.entry(value).or_default() += 1;
    }
    counts
}

fn filter_and_sort(mut workflows: Vec<RankedWorkflow>, request: &ApiRequest) -> Vec<StoreObject> {
    if let Some(health) = request.query_param("health") {
        workflows.retain(|workflow| workflow.health_values().any(|value| value == health));
    }

    // The sorts are stable, so ties stay ordered by name and then by ID, and pages do not overlap.
    let sort = request.query_param("sort");
    if sort.is_some() {
        workflows.sort_by(|a, b| a.name.cmp(&b.name));
    }
    match sort {
        Some("health") => {
            workflows.sort_by_key(|workflow| (!workflow.needs_attention, workflow.health));
        }
        Some("backlog") => workflows.sort_by_key(|workflow| Reverse(workflow.backlog)),
        _ => {}
    }
    if request.query_flag("reverse") {
        workflows.reverse();
    }

    workflows
        .into_iter()
        .map(|workflow| workflow.object)
        .collect()
}

/// Returns the types of the connectors that the workflows' steps of one type refer to. One that
/// cannot be read is left out, because the list is useful without it.
async fn connector_types(
    context: &ApiContext,
    kind: ObjectKind,
    step_type: &str,
    workflows: &[RegistryEntity],
) -> BTreeMap<String, String> {
    let ids: Vec<_> = workflows
        .iter()
        .flat_map(|workflow| WorkflowRef::from(&workflow.document).steps_of(step_type))
        .filter_map(StepRef::ref_id)
        .collect();

    let mut types = BTreeMap::new();
    for id in ids {
        let key = ObjectKey::new(kind, id);
        let store = context.registry.store();
        if let Ok(Some(object)) = store.get(&key, ReadConsistency::Local).await
            && let Ok(connector) = serde_json::from_slice::<Value>(&object.document)
        {
            types.insert(
                id.to_owned(),
                ConnectorRef::from(&connector).kind().to_owned(),
            );
        }
    }
    types
}
