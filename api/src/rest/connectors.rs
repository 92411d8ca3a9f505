//! Handlers for node information: connectors, version, database, OpenAPI document and logs.

use std::sync::Arc;

use super::{
    ApiContext,
    dto::{ConnectorListResponse, LogLinesResponse},
    error::not_found,
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::{LogLevel, http::problem::HttpProblem, platform::ConnectorDirection};

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let data = shared.platform.connectors.connectors();
    Ok(ApiResponse::compressed_json(
        &call,
        &ConnectorListResponse { data },
    ))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let direction = match call.path_param("direction") {
        "source" => Some(ConnectorDirection::Source),
        "sink" => Some(ConnectorDirection::Sink),
        _ => None,
    };
    let mut all = shared.platform.connectors.connectors().iter();
    let found = all.find(|connector| {
        Some(connector.direction) == direction && connector.kind == call.path_param("type")
    });
    found.map_or_else(
        || Err(not_found("there is no such connector")),
        |found| Ok(ApiResponse::compressed_json(&call, found)),
    )
}

pub(crate) async fn version(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&shared.platform.cluster.node()))
}

pub(crate) async fn database(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&shared.platform.cluster.database()))
}

pub(crate) async fn openapi(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::compressed_json(
        &call,
        &shared.openapi_document,
    ))
}

/// Parses the `level` query parameter. A missing or unknown value selects all levels.
pub(crate) fn level(call: &ApiRequest) -> LogLevel {
    match call.query_param("level") {
        Some("error") => LogLevel::Error,
        Some("warn") => LogLevel::Warn,
        Some("info") => LogLevel::Info,
        _ => LogLevel::Debug,
    }
}

pub(crate) async fn logs(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let limit = call.query_number("limit", 200) as usize;
    let (mut data, next) = shared
        .platform
        .cluster
        .logs()
        .since(call.query_number("from", 0), usize::MAX);
    let (min_level, workflow) = (level(&call), call.query_param("workflow"));
    let times = call.query_number("from_ms", 0)..call.query_number("until_ms", u64::MAX);
    data.retain(|line| {
        line.level >= min_level
            && times.contains(&line.at_ms)
            && workflow.is_none_or(|id| line.workflow.as_deref() == Some(id))
    });
    data.drain(..data.len().saturating_sub(limit));
    let data = redact_for_caller(&call, data);
    Ok(ApiResponse::json(&LogLinesResponse { data, next }))
}
