//! Ensures that each push path and stream name belongs to only one workflow.

use hermod_model::document::BundleRef;
use serde_json::Value;

use super::{context::ApiContext, error::invalid};
use crate::{diagnostic::DocumentDiagnostic, http::problem::HttpProblem, platform::EndpointClaim};

/// Claims the endpoints of a bundle. Hold the claim until the bundle has been saved.
///
/// `relocate` maps a pointer into the bundle to a pointer into the request.
pub(super) async fn claim(
    context: &ApiContext,
    bundle: &Value,
    relocate: impl Fn(&str) -> String,
) -> Result<EndpointClaim, HttpProblem> {
    let claim = context.platform.workflows.claim_endpoints(bundle).await;
    claim.map_err(|conflicts| {
        let relocated = conflicts.into_iter().map(|conflict| DocumentDiagnostic {
            pointer: relocate(&conflict.pointer),
            ..conflict
        });
        invalid(relocated.collect())
    })
}

/// Lists the endpoints of a bundle that belong to another workflow.
pub(super) async fn conflicts(context: &ApiContext, bundle: &Value) -> Vec<DocumentDiagnostic> {
    let claim = context.platform.workflows.claim_endpoints(bundle).await;
    claim.err().unwrap_or_default()
}

/// Maps a pointer into a bundle to the workflow step that uses that source or sink.
pub(super) fn step_pointer(bundle: &Value, pointer: &str) -> String {
    let segments: Vec<&str> = pointer.splitn(4, '/').take(3).collect();
    let id = bundle.pointer(&format!("{}/id", segments.join("/")));
    let kind = segments.get(1).map(|list| list.trim_end_matches('s'));
    let mut steps = BundleRef::from(bundle).workflow().steps();
    let index = steps.position(|step| {
        Some(step.kind()) == kind && step.ref_id_value() == id.unwrap_or(&Value::Null)
    });
    index.map_or_else(String::new, |index| format!("/nodes/{index}/ref_id"))
}
