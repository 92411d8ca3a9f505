//! A compact summary of all workflows, enough to tell which ones need attention.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_storage::ObjectKind;
use serde::Deserialize;

use super::{
    ApiContext,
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
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let overview = OverviewResponse {
        data: if call.query_flag("names") {
            Vec::new()
        } else {
            summaries(&shared, &call).await?
        },
        sources: names(&shared, ObjectKind::Source).await?,
        sinks: names(&shared, ObjectKind::Sink).await?,
    };
    Ok(ApiResponse::compressed_json(&call, &overview))
}

async fn summaries(
    shared: &ApiContext,
    call: &ApiRequest,
) -> Result<Vec<WorkflowOverviewEntry>, HttpProblem> {
    let workflows = shared.registry.all(ObjectKind::Workflow).await?;
    let statuses = redact_for_caller(call, shared.platform.workflows.statuses().await).into_iter();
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
    shared: &ApiContext,
    kind: ObjectKind,
) -> Result<BTreeMap<String, String>, HttpProblem> {
    let all = shared.registry.all(kind).await?.into_iter();
    let named = all.filter_map(|object| {
        let OverviewFields { name, .. } =
            serde_json::from_slice(&object.document).unwrap_or_default();
        let name = name.filter(|name| !name.is_empty())?;
        Some((object.key.id.to_string(), name))
    });
    Ok(named.collect())
}
