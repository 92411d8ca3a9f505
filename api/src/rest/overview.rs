//! A compact summary of all workflows, enough to tell which ones need attention.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_storage::ObjectKind;
use serde::Deserialize;

use super::{
    context::ApiContext,
    dto::{OverviewResponse, WorkflowOverviewEntry},
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::http::problem::HttpProblem;

/// The document fields that the overview needs.
#[derive(Default, Deserialize)]
#[serde(default)]
struct OverviewFields {
    name: Option<String>,
    active: bool,
}

// I9: the registry bounds the number of workflows.
pub(crate) async fn overview(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let overview = OverviewResponse {
        data: if request.query_flag("names") {
            Vec::new()
        } else {
            summaries(&context, &request).await?
        },
        sources: names(&context, ObjectKind::Source).await?,
        sinks: names(&context, ObjectKind::Sink).await?,
        workflows: names(&context, ObjectKind::Workflow).await?,
    };
    Ok(ApiResponse::compressed_json(&request, &overview))
}

async fn summaries(
    context: &ApiContext,
    request: &ApiRequest,
) -> Result<Vec<WorkflowOverviewEntry>, HttpProblem> {
    let workflows = context.registry.all(ObjectKind::Workflow).await?;
    let statuses =
        redact_for_caller(request, context.platform.workflows.statuses().await).into_iter();
    let mut statuses: HashMap<_, _> = statuses
        .map(|status| (status.workflow.clone(), status))
        .collect();
    let data = workflows.into_iter().map(|object| {
        let OverviewFields { name, active } =
            serde_json::from_slice(&object.document).unwrap_or_default();
        let id = object.key.id.to_string();
        WorkflowOverviewEntry {
            status: statuses.remove(&id),
            id,
            name,
            active,
        }
    });
    Ok(data.collect())
}

/// Returns the display names of all objects of a kind, by ID.
async fn names(
    context: &ApiContext,
    kind: ObjectKind,
) -> Result<BTreeMap<String, String>, HttpProblem> {
    let objects = context.registry.all(kind).await?.into_iter();
    let named = objects.filter_map(|object| {
        let OverviewFields { name, .. } =
            serde_json::from_slice(&object.document).unwrap_or_default();
        let name = name.filter(|name| !name.is_empty())?;
        Some((object.key.id.to_string(), name))
    });
    Ok(named.collect())
}
