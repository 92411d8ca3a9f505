//! Handlers for node information: connectors, version, database, OpenAPI document and logs.

use std::{borrow::Cow, sync::Arc};

use hermod_model::operations::VersionResponse;
use hermod_sdk::internal::OptionSchema;
use serde_json::{Map, Value, json};

use super::{
    context::ApiContext,
    dto::{ConnectorListResponse, LogLinesResponse},
    error::not_found,
    request::{ApiRequest, ApiResponse},
    workflow::redact::may_see_payloads,
};
use crate::{
    LogLevel,
    http::problem::HttpProblem,
    log_ring::{LogPage, LogView},
    platform::{ConnectorDescriptor, ConnectorDirection},
};

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut data = Cow::from(context.platform.connectors.connectors());
    if request.query_flag("brief") {
        data.to_mut().iter_mut().for_each(abridge);
    }
    Ok(ApiResponse::compressed_json(
        &request,
        &ConnectorListResponse { data: &data },
    ))
}

/// Drops a connector's example, and reduces its schema to the names of required and secret options.
fn abridge(connector: &mut ConnectorDescriptor) {
    let schema = OptionSchema::from(&connector.schema);
    let secrets: Map<String, Value> = schema
        .properties()
        .filter(|(_, option)| option.is_write_only())
        .map(|(name, _)| (name.to_owned(), json!({"writeOnly": true})))
        .collect();

    connector.schema = json!({"required": schema.required(), "properties": secrets});
    connector.example = Value::Null;
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let direction = match request.path_param("direction") {
        "source" => Some(ConnectorDirection::Source),
        "sink" => Some(ConnectorDirection::Sink),
        _ => None,
    };
    let mut connectors = context.platform.connectors.connectors().iter();
    let descriptor = connectors.find(|connector| {
        Some(connector.direction) == direction && connector.kind == request.path_param("type")
    });
    descriptor.map_or_else(
        || Err(not_found("there is no such connector")),
        |descriptor| Ok(ApiResponse::compressed_json(&request, descriptor)),
    )
}

pub(crate) async fn version(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let cluster = &context.platform.cluster;
    Ok(ApiResponse::json(&VersionResponse {
        node: cluster.node(),
        edition: cluster.common_edition().number(),
    }))
}

pub(crate) async fn database(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&context.platform.cluster.database()))
}

pub(crate) async fn openapi(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::compressed_json(
        &request,
        &*context.openapi_document,
    ))
}

/// Parses the `level` query parameter. A missing or unknown value selects all levels.
pub(crate) fn level(request: &ApiRequest) -> LogLevel {
    match request.query_param("level") {
        Some("error") => LogLevel::Error,
        Some("warn") => LogLevel::Warn,
        Some("info") => LogLevel::Info,
        _ => LogLevel::Debug,
    }
}

/// A workflow's log comes from all nodes, because any of them may have run it.
pub(crate) fn log_view(request: &ApiRequest) -> LogView {
    LogView {
        may_see_payloads: may_see_payloads(request),
        has_all_nodes: request.query_flag("all_nodes") || request.query_param("workflow").is_some(),
    }
}

pub(crate) async fn logs(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let limit = request.query_number("limit", 200) as usize;
    let view = log_view(&request);
    if view.has_all_nodes {
        context.platform.cluster.collect_logs().await;
    }
    let LogPage {
        lines: mut data,
        next,
        ..
    } = context
        .platform
        .cluster
        .logs()
        .read(request.query_number("from", 0), usize::MAX, view);

    let (min_level, workflow) = (level(&request), request.query_param("workflow"));
    let time_range = request.query_number("from_ms", 0)..request.query_number("until_ms", u64::MAX);
    data.retain(|line| {
        line.level >= min_level
            && time_range.contains(&line.at_ms)
            && workflow.is_none_or(|id| line.workflow.as_deref() == Some(id))
    });
    // Lines from other nodes are numbered as they arrive, and old ones must not displace newer ones.
    if view.has_all_nodes {
        data.sort_by_key(|line| line.at_ms);
    }
    data.drain(..data.len().saturating_sub(limit));
    data.sort_by_key(|line| line.sequence);
    Ok(ApiResponse::json(&LogLinesResponse { data, next }))
}
