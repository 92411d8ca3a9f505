//! Handlers for tags, which are shared, and favorites, which are per user.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use hermod_model::resources::{FavoritesView, TagCounts};
use hermod_storage::{ObjectKey, ObjectKind};
use serde::Deserialize;
use serde_json::Value;

use super::{
    context::ApiContext,
    error::not_found,
    filter::tags,
    request::{ApiRequest, ApiResponse},
};
use crate::http::problem::HttpProblem;

async fn count_tags(
    context: &ApiContext,
    kind: ObjectKind,
) -> Result<BTreeMap<String, usize>, HttpProblem> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct TaggedDocument {
        tags: Value,
    }
    let mut counts = BTreeMap::new();
    for object in context.registry.all(kind).await? {
        let tagged: TaggedDocument = serde_json::from_slice(&object.document).unwrap_or_default();
        let distinct: BTreeSet<_> = tags(&tagged.tags).collect();
        for tag in distinct {
            *counts.entry(tag.to_owned()).or_default() += 1;
        }
    }
    Ok(counts)
}

pub(crate) async fn read_tags(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&TagCounts {
        workflows: count_tags(&context, ObjectKind::Workflow).await?,
        sources: count_tags(&context, ObjectKind::Source).await?,
        sinks: count_tags(&context, ObjectKind::Sink).await?,
    }))
}

pub(crate) async fn favorites(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut favorites_by_kind = context.registry.favourites(&request.caller()?.user).await?;
    let mut ids_for =
        |kind: ObjectKind| favorites_by_kind.remove(kind.as_str()).unwrap_or_default();
    Ok(ApiResponse::json(&FavoritesView {
        workflows: ids_for(ObjectKind::Workflow),
        sources: ids_for(ObjectKind::Source),
        sinks: ids_for(ObjectKind::Sink),
    }))
}

/// Returns the key of the object named in the path.
fn key_from_path(request: &ApiRequest) -> Result<ObjectKey, HttpProblem> {
    let kind = match request.path_param("kind") {
        "workflows" => ObjectKind::Workflow,
        "sources" => ObjectKind::Source,
        "sinks" => ObjectKind::Sink,
        _ => {
            return Err(not_found(
                "the kind must be `workflows`, `sources` or `sinks`",
            ));
        }
    };
    Ok(ObjectKey::new(kind, request.id()))
}

pub(crate) async fn add_favorite(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let key = key_from_path(&request)?;
    context.registry.get(key.kind, &key.id).await?;
    let user = &request.caller()?.user;
    context.registry.mark(user, &key, true).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn remove_favorite(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let key = key_from_path(&request)?;
    let user = &request.caller()?.user;
    context.registry.mark(user, &key, false).await?;
    Ok(ApiResponse::no_content())
}
