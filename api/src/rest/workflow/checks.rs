//! Validates a workflow document before it is saved or started.

use hermod_storage::registry::{auxiliary_sinks, lookup_sources};
use serde_json::{Map, Value};

use crate::{
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    platform::{EndpointClaim, secret_pointers::join_pointer},
    rest::{
        ApiContext, connection::errors_only, endpoints, error::invalid, request::ApiRequest,
        resources,
    },
};

/// Returns all errors and warnings for a workflow document, with pointers into it.
pub(super) async fn findings(
    shared: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let mut problems = dangling_references(document, &bundle);
    // Dangling references have already been reported, so skip the validator's duplicates.
    let has_dangling = !problems.is_empty();
    for problem in shared.platform.workflows.validate(&bundle) {
        match problem.pointer.strip_prefix("/workflow") {
            Some(pointer)
                if has_dangling
                    && (pointer.ends_with("/ref_id") || pointer.ends_with("/config/source")) => {}
            Some(pointer) => problems.push(DocumentDiagnostic {
                pointer: pointer.to_owned(),
                ..problem
            }),
            None => problems.push(DocumentDiagnostic {
                pointer: String::new(),
                message: format!(
                    "{}: {}",
                    describe_part(&bundle, &problem.pointer),
                    problem.message
                ),
                ..problem
            }),
        }
    }
    Ok(problems)
}

/// Names the source or sink of a bundle that a pointer refers to.
fn describe_part(bundle: &Value, pointer: &str) -> String {
    let mut parts = pointer.split('/').skip(1);
    let (list, index) = (
        parts.next().unwrap_or_default(),
        parts.next().unwrap_or_default(),
    );
    let id = bundle
        .pointer(&format!("/{list}/{index}/id"))
        .and_then(Value::as_str);
    match id {
        Some(id) => format!("{} `{id}`", list.trim_end_matches('s')),
        None => format!("`{pointer}`"),
    }
}

/// Finds references to sources and sinks that do not exist.
fn dangling_references(document: &Map<String, Value>, bundle: &Value) -> Vec<DocumentDiagnostic> {
    let exists = |list: &str, id: &str| {
        let all = bundle.get(list).and_then(Value::as_array);
        all.into_iter()
            .flatten()
            .any(|item| item.get("id").and_then(Value::as_str) == Some(id))
    };
    let problem = |pointer: String, list: &str, id: &str| DocumentDiagnostic {
        pointer,
        message: format!("there is no {} `{id}`", list.trim_end_matches('s')),
        warning: false,
    };
    let mut problems = Vec::new();
    let nodes = document.get("nodes").and_then(Value::as_array);
    for (at, node) in nodes.into_iter().flatten().enumerate() {
        let list = match node.get("type").and_then(Value::as_str) {
            Some("source") => "sources",
            Some("sink") => "sinks",
            _ => continue,
        };
        if let Some(id) = node.get("ref_id").and_then(Value::as_str)
            && !exists(list, id)
        {
            problems.push(problem(format!("/nodes/{at}/ref_id"), list, id));
        }
    }
    let referenced_sources = lookup_sources(document).filter(|(_, id)| !exists("sources", id));
    problems.extend(referenced_sources.map(|(at, id)| {
        let pointer = format!("/nodes/{at}/config/source");
        problem(pointer, "sources", id)
    }));
    let referenced_sinks = auxiliary_sinks(document).filter(|(_, id)| !exists("sinks", id));
    problems.extend(referenced_sinks.map(|(keys, id)| {
        let pointer = keys
            .iter()
            .fold(String::new(), |at, key| join_pointer(&at, key));
        problem(pointer, "sinks", id)
    }));
    problems
}

/// Validates a stored workflow. Unknown step keys, which an earlier release may have stored, are
/// only warnings so that the workflow can still start.
pub(super) async fn stored_findings(
    shared: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let mut problems = findings(shared, document).await?;
    for problem in &mut problems {
        problem.warning |=
            problem.pointer.starts_with("/nodes/") && problem.message.starts_with("unknown key `");
    }
    Ok(problems)
}

/// Rejects a document that is invalid or that the caller may not save. Hold the returned claim
/// until the document is saved.
pub(super) async fn validate_and_claim(
    shared: &ApiContext,
    call: &ApiRequest,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, HttpProblem> {
    resources::authorize_workflow(shared, call, document, "").await?;
    reject_errors(findings(shared, document).await?)?;
    claim_endpoints(shared, document).await
}

pub(super) fn reject_errors(findings: Vec<DocumentDiagnostic>) -> Result<(), HttpProblem> {
    let problems = errors_only(findings);
    if problems.is_empty() {
        Ok(())
    } else {
        Err(invalid(problems))
    }
}

pub(super) async fn claim_endpoints(
    shared: &ApiContext,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, HttpProblem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let relocate = |pointer: &str| endpoints::step_pointer(&bundle, pointer);
    endpoints::claim(shared, &bundle, relocate).await
}

/// Lists the workflow's endpoints that belong to other workflows.
pub(super) async fn endpoint_conflicts(
    shared: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let mut conflicts = endpoints::conflicts(shared, &bundle).await;
    for conflict in &mut conflicts {
        conflict.pointer = endpoints::step_pointer(&bundle, &conflict.pointer);
    }
    Ok(conflicts)
}
