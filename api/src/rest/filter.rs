//! Filters for object lists.

use std::collections::BTreeSet;

use hermod_storage::{ObjectKind, StoreObject, registry::RegistryEntity};
use serde::Deserialize;
use serde_json::Value;

use super::{
    context::ApiContext,
    dto::PagedList,
    page::paginate,
    request::ApiRequest,
    route::{ParameterKind, QueryParameter},
};
use crate::http::problem::HttpProblem;

const TAG: QueryParameter =
    QueryParameter::new("tag", ParameterKind::Text, "Only objects with this tag");
const FAVORITE: QueryParameter = QueryParameter::new(
    "favourite",
    ParameterKind::Flag,
    "Only the caller's favorites (`true`), or only other objects (`false`)",
);

/// Parameters of workflow lists, in addition to [`PAGE`](super::page::PAGE).
pub(crate) const WORKFLOW_FILTERS: &[QueryParameter] = &[
    TAG,
    FAVORITE,
    QueryParameter::new(
        "active",
        ParameterKind::Flag,
        "Only enabled workflows (`true`), or only stopped ones (`false`)",
    ),
];

/// Parameters of source and sink lists, in addition to [`PAGE`](super::page::PAGE).
pub(crate) const CONNECTION_FILTERS: &[QueryParameter] = &[
    TAG,
    FAVORITE,
    QueryParameter::new("type", ParameterKind::Text, "Only connectors of this type"),
];

/// The document fields used for filtering. They are user input and may have any type.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FilterableFields {
    name: Value,
    r#type: Value,
    active: Value,
    tags: Value,
}

/// Returns the strings in a `tags` field, ignoring other values.
pub(crate) fn tags(value: &Value) -> impl Iterator<Item = &str> {
    let items = value.as_array().into_iter().flatten();
    items.filter_map(Value::as_str)
}

/// The filters of a list request.
struct ObjectListFilter<'a> {
    search: Option<String>,
    tag: Option<&'a str>,
    connector_type: Option<&'a str>,
    active: Option<bool>,
    /// The caller's favorites, and whether to select them or all other objects.
    favorites: Option<(BTreeSet<String>, bool)>,
}

impl<'a> ObjectListFilter<'a> {
    async fn from_request(
        context: &ApiContext,
        kind: ObjectKind,
        request: &'a ApiRequest,
    ) -> Result<Self, HttpProblem> {
        let favorites = match request.query_param("favourite") {
            Some(_) => {
                let user = &request.caller()?.user;
                let mut favorites_by_kind = context.registry.favourites(user).await?;
                let ids = favorites_by_kind.remove(kind.as_str()).unwrap_or_default();
                Some((ids, request.query_flag("favourite")))
            }
            None => None,
        };
        Ok(Self {
            search: request.query_param("search").map(str::to_lowercase),
            tag: request.query_param("tag"),
            connector_type: request.query_param("type"),
            active: request
                .query_param("active")
                .map(|_| request.query_flag("active")),
            favorites,
        })
    }

    fn matches(&self, object: &StoreObject) -> bool {
        let id = &*object.key.id;
        if let Some((favorites, is_favorite)) = &self.favorites
            && favorites.contains(id) != *is_favorite
        {
            return false;
        }
        let needs_document =
            self.tag.is_some() || self.connector_type.is_some() || self.active.is_some();
        if !needs_document && self.search.is_none() {
            return true;
        }
        let fields: FilterableFields = serde_json::from_slice(&object.document).unwrap_or_default();
        let matches_search = self.search.as_ref().is_none_or(|search| {
            let name = fields.name.as_str().unwrap_or_default();
            id.to_lowercase().contains(search) || name.to_lowercase().contains(search)
        });
        matches_search
            && self
                .tag
                .is_none_or(|tag| tags(&fields.tags).any(|candidate| candidate == tag))
            && self
                .connector_type
                .is_none_or(|kind| fields.r#type == *kind)
            && self
                .active
                .is_none_or(|active| (fields.active == true) == active)
    }
}

/// Returns all objects of a kind that match the request's filters, ordered by ID.
pub(super) async fn matching_objects(
    context: &ApiContext,
    kind: ObjectKind,
    request: &ApiRequest,
) -> Result<Vec<StoreObject>, HttpProblem> {
    let list_filter = ObjectListFilter::from_request(context, kind, request).await?;
    let mut objects = context.registry.all(kind).await?;
    objects.retain(|object| list_filter.matches(object));
    Ok(objects)
}

/// Lists one page of the objects of a kind that match the request's filters.
pub(crate) async fn list_filtered(
    context: &ApiContext,
    kind: ObjectKind,
    request: &ApiRequest,
) -> Result<PagedList<RegistryEntity>, HttpProblem> {
    let page = paginate(request, matching_objects(context, kind, request).await?);
    let data = page
        .data
        .iter()
        .map(RegistryEntity::read)
        .collect::<Result<_, _>>()?;
    Ok(PagedList {
        data,
        total: page.total,
    })
}
