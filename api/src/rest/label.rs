//! Handlers for tags, which are shared, and favorites, which are per user.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use hermod_storage::{ObjectKey, ObjectKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    ApiContext,
    error::not_found,
    filter::tags,
    request::{ApiRequest, ApiResponse},
};
use crate::http::problem::HttpProblem;

/// The tags in use, with the number of objects that have each one.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Tags")]
pub(crate) struct TagCounts {
    workflows: BTreeMap<String, usize>,
    sources: BTreeMap<String, usize>,
    sinks: BTreeMap<String, usize>,
}

/// IDs of the caller's favorites.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Favourites")]
pub(crate) struct FavouritesView {
    workflows: BTreeSet<String>,
    sources: BTreeSet<String>,
    sinks: BTreeSet<String>,
}

async fn count_tags(
    shared: &ApiContext,
    kind: ObjectKind,
) -> Result<BTreeMap<String, usize>, HttpProblem> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct TaggedDocument {
        tags: Value,
    }
    let mut counts = BTreeMap::new();
    for object in shared.registry.all(kind).await? {
        let tagged: TaggedDocument = serde_json::from_slice(&object.document).unwrap_or_default();
        let distinct: BTreeSet<_> = tags(&tagged.tags).collect();
        for tag in distinct {
            *counts.entry(tag.to_owned()).or_default() += 1;
        }
    }
    Ok(counts)
}

pub(crate) async fn read_tags(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&TagCounts {
        workflows: count_tags(&shared, ObjectKind::Workflow).await?,
        sources: count_tags(&shared, ObjectKind::Source).await?,
        sinks: count_tags(&shared, ObjectKind::Sink).await?,
    }))
}

pub(crate) async fn favourites(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut all = shared.registry.favourites(&call.caller()?.user).await?;
    let mut ids_for = |kind: ObjectKind| all.remove(kind.as_str()).unwrap_or_default();
    Ok(ApiResponse::json(&FavouritesView {
        workflows: ids_for(ObjectKind::Workflow),
        sources: ids_for(ObjectKind::Source),
        sinks: ids_for(ObjectKind::Sink),
    }))
}

/// Returns the key of the object named in the path.
fn key_from_path(call: &ApiRequest) -> Result<ObjectKey, HttpProblem> {
    let kind = match call.path_param("kind") {
        "workflows" => ObjectKind::Workflow,
        "sources" => ObjectKind::Source,
        "sinks" => ObjectKind::Sink,
        _ => {
            return Err(not_found(
                "the kind must be `workflows`, `sources` or `sinks`",
            ));
        }
    };
    Ok(ObjectKey::new(kind, call.id()))
}

pub(crate) async fn mark(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let key = key_from_path(&call)?;
    shared.registry.get(key.kind, &key.id).await?;
    let user = &call.caller()?.user;
    shared.registry.mark(user, &key, true).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn unmark(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let key = key_from_path(&call)?;
    let user = &call.caller()?.user;
    shared.registry.mark(user, &key, false).await?;
    Ok(ApiResponse::no_content())
}
