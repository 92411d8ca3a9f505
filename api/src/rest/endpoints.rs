//! Keeps each push path and stream name with one workflow.

use serde_json::Value;

use super::{Shared, failure::invalid};
use crate::{
    platform::{EndpointClaim, ProblemAt},
    problem::Problem,
};

/// Claims the endpoints of a bundle that is about to be saved; keep the claim until it is.
///
/// `relocate` turns a pointer into the bundle into one into the request.
pub(super) async fn claim(
    shared: &Shared,
    bundle: &Value,
    relocate: impl Fn(&str) -> String,
) -> Result<EndpointClaim, Problem> {
    let claim = shared.platform.claim_endpoints(bundle).await;
    claim.map_err(|conflicts| {
        let relocated = conflicts.into_iter().map(|conflict| ProblemAt {
            pointer: relocate(&conflict.pointer),
            ..conflict
        });
        invalid(relocated.collect())
    })
}

/// Lists the endpoints of a bundle that another workflow holds.
pub(super) async fn conflicts(shared: &Shared, bundle: &Value) -> Vec<ProblemAt> {
    let claim = shared.platform.claim_endpoints(bundle).await;
    claim.err().unwrap_or_default()
}

/// Turns a pointer into a bundle into a pointer to the workflow's step that uses the source or sink.
pub(super) fn step_pointer(bundle: &Value, pointer: &str) -> String {
    let part: Vec<&str> = pointer.splitn(4, '/').take(3).collect();
    let id = bundle.pointer(&format!("{}/id", part.join("/")));
    let kind = part.get(1).map(|list| list.trim_end_matches('s'));
    let mut steps = bundle["workflow"]["nodes"].as_array().into_iter().flatten();
    let index = steps.position(|step| step["type"].as_str() == kind && step.get("ref_id") == id);
    index.map_or_else(String::new, |index| format!("/nodes/{index}/ref_id"))
}
