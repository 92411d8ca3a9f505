//! The header with which a client makes several changes one version of a workflow.

use super::request::ApiRequest;

/// Lists the workflows that a client saves right after a source, sink or connection, so that all
/// its changes become one version. It is a header because earlier releases reject unknown query
/// parameters.
const DEFER_HEADER: &str = "x-defer-versions";

/// Returns the workflows that get no version for the change in this request.
pub(crate) fn deferred(request: &ApiRequest) -> Vec<&str> {
    request
        .headers
        .get_all(DEFER_HEADER)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|list| list.split(','))
        .map(str::trim)
        .collect()
}

/// Returns those of them that the client has validated with all its changes, so that they may be invalid in between.
pub(crate) fn validated(request: &ApiRequest) -> Vec<&str> {
    if request.headers.contains_key("x-defer-validation") {
        deferred(request)
    } else {
        Vec::new()
    }
}
