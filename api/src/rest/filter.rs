//! Filters for object lists.

use std::collections::BTreeSet;

use hermod_storage::{ObjectKind, StoreObject, registry::RegistryEntity};
use serde::Deserialize;
use serde_json::Value;

use super::{
    ApiContext,
    dto::PagedList,
    page::paginate,
    request::ApiRequest,
    route::{ParameterKind, QueryParameter},
};
use crate::http::problem::HttpProblem;

const fn parameter(
    name: &'static str,
    kind: ParameterKind,
    summary: &'static str,
) -> QueryParameter {
    QueryParameter {
        name,
        kind,
        summary,
        is_required: false,
    }
}

const TAG: QueryParameter = parameter("tag", ParameterKind::Text, "Only objects with this tag");
const FAVOURITE: QueryParameter = parameter(
    "favourite",
    ParameterKind::Flag,
    "Only the caller's favorites (`true`), or only other objects (`false`)",
);

/// Parameters of workflow lists, in addition to [`PAGE`](super::page::PAGE).
pub(crate) const WORKFLOW_FILTERS: &[QueryParameter] = &[
    TAG,
    FAVOURITE,
    parameter(
        "active",
        ParameterKind::Flag,
        "Only enabled workflows (`true`), or only stopped ones (`false`)",
    ),
];

/// Parameters of source and sink lists, in addition to [`PAGE`](super::page::PAGE).
pub(crate) const CONNECTION_FILTERS: &[QueryParameter] = &[
    TAG,
    FAVOURITE,
    parameter("type", ParameterKind::Text, "Only connectors of this type"),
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
    let all = value.as_array().into_iter().flatten();
    all.filter_map(Value::as_str)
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
        shared: &ApiContext,
        kind: ObjectKind,
        call: &'a ApiRequest,
    ) -> Result<Self, HttpProblem> {
        let favorites = match call.query_param("favourite") {
            Some(_) => {
                let user = &call.caller()?.user;
                let mut all = shared.registry.favourites(user).await?;
                let ids = all.remove(kind.as_str()).unwrap_or_default();
                Some((ids, call.query_flag("favourite")))
            }
            None => None,
        };
        Ok(Self {
            search: call.query_param("search").map(str::to_lowercase),
            tag: call.query_param("tag"),
            connector_type: call.query_param("type"),
            active: call
                .query_param("active")
                .map(|_| call.query_flag("active")),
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
        let found = self.search.as_ref().is_none_or(|search| {
            let name = fields.name.as_str().unwrap_or_default();
            id.to_lowercase().contains(search) || name.to_lowercase().contains(search)
        });
        found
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

/// Lists the objects of a kind that match the request's filters.
pub(crate) async fn list_filtered(
    shared: &ApiContext,
    kind: ObjectKind,
    call: &ApiRequest,
) -> Result<PagedList<RegistryEntity>, HttpProblem> {
    let list_filter = ObjectListFilter::from_request(shared, kind, call).await?;
    let mut objects = shared.registry.all(kind).await?;
    objects.retain(|object| list_filter.matches(object));
    let page = paginate(call, objects);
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
