//! What a workflow that need not be saved would do with a message.

use std::sync::Arc;

use hyper::StatusCode;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{
    Shared,
    call::{Call, Reply},
    failure::invalid,
};
use crate::{Code, platform::Sample, problem::Problem};

/// Messages that are followed at a time (I9).
pub(crate) const AT_A_TIME: usize = 2;

/// A graph, and a message for it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TraceRequest {
    /// The workflow, saved or not; only its `nodes` and `edges` are looked at.
    workflow: Map<String, Value>,
    /// The message.
    message: Sample,
}

pub(crate) async fn trace(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let TraceRequest {
        mut workflow,
        message,
    } = call.body()?;
    super::resources::authorize_workflow(&shared, &call, &workflow, "/workflow").await?;
    let schemas = shared.registry.schemas_of(&workflow).await?;
    if !schemas.is_empty() {
        workflow.insert("schemas".to_owned(), schemas.into());
    }
    let message = message.message().map_err(|mut problem| {
        problem.pointer.insert_str(0, "/message");
        invalid(vec![problem])
    })?;
    let busy = |()| {
        let detail = "the message could not be followed";
        Problem::new(
            Code::NodeUnavailable,
            StatusCode::SERVICE_UNAVAILABLE,
            detail,
        )
    };
    let turn = shared.traces.clone().acquire_owned().await;
    let turn = turn.map_err(|_| busy(()))?;
    let platform = shared.platform.clone();
    let follow = move || {
        let _turn = turn;
        platform.trace(&workflow.into(), message)
    };
    let traced = tokio::task::spawn_blocking(follow).await;
    match traced.map_err(|_| busy(()))? {
        Ok(trace) => Ok(Reply::json(&trace)),
        Err(problems) => Err(invalid(problems)),
    }
}
