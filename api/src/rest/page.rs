//! Pagination for lists.

use super::{
    dto::PagedList,
    request::ApiRequest,
    route::{ParameterKind, QueryParameter},
};

/// Maximum page size.
const MAX_LIMIT: u64 = 200;

/// Default page size.
const DEFAULT_LIMIT: u64 = 50;

/// The query parameters of paginated lists.
pub(crate) const PAGE_PARAMETERS: &[QueryParameter] = &[
    QueryParameter::new(
        "page",
        ParameterKind::Number(1, 100_000),
        "Page number, starting at 1",
    ),
    QueryParameter::new(
        "limit",
        ParameterKind::Number(1, MAX_LIMIT),
        "Page size. Defaults to 50",
    ),
    QueryParameter::new(
        "search",
        ParameterKind::Text,
        "Only objects whose ID or name contains this string",
    ),
];

/// Returns the requested page of a list.
pub(crate) fn paginate<T>(request: &ApiRequest, items: Vec<T>) -> PagedList<T> {
    let (page, limit) = (
        request.query_number("page", 1),
        request.query_number("limit", DEFAULT_LIMIT) as usize,
    );
    let skip = (page.max(1) - 1) as usize * limit;
    let total = items.len();
    PagedList {
        data: items.into_iter().skip(skip).take(limit).collect(),
        total,
    }
}
