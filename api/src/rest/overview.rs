//! All workflows in one answer, each as short as the question "does it need somebody?" is.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_storage::Kind;
use serde::Deserialize;

use super::{
    Shared,
    call::{Call, Reply},
    shape::{Overview, WorkflowBrief},
    workflow::redact::for_caller,
};
use crate::problem::Problem;

/// The little that is read of a document.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Said {
    name: Option<String>,
    active: bool,
}

// I9: a registry holds a bounded number of workflows.
pub(crate) async fn overview(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let overview = Overview {
        data: if call.flag("names") {
            Vec::new()
        } else {
            briefs(&shared, &call).await?
        },
        sources: names(&shared, Kind::Source).await?,
        sinks: names(&shared, Kind::Sink).await?,
    };
    Ok(Reply::long(&call, &overview))
}

async fn briefs(shared: &Shared, call: &Call) -> Result<Vec<WorkflowBrief>, Problem> {
    let workflows = shared.registry.all(Kind::Workflow).await?;
    let statuses = for_caller(call, shared.platform.statuses_extended().await).into_iter();
    let mut statuses: HashMap<_, _> = statuses
        .map(|status| (status.workflow.clone(), status))
        .collect();
    let data = workflows.into_iter().map(|object| {
        let Said { name, active } = serde_json::from_slice(&object.document).unwrap_or_default();
        let id = object.key.id.to_string();
        WorkflowBrief {
            status: statuses.remove(&id),
            id,
            name,
            active,
        }
    });
    Ok(data.collect())
}

/// Returns what people call the objects of a kind, by their ids.
async fn names(shared: &Shared, kind: Kind) -> Result<BTreeMap<String, String>, Problem> {
    let all = shared.registry.all(kind).await?.into_iter();
    let named = all.filter_map(|object| {
        let Said { name, .. } = serde_json::from_slice(&object.document).unwrap_or_default();
        let name = name.filter(|name| !name.is_empty())?;
        Some((object.key.id.to_string(), name))
    });
    Ok(named.collect())
}
