//! Checks a workflow's document before it is saved or started.

use hermod_storage::registry::{sinks_beside, sources_asked};
use serde_json::{Map, Value};

use crate::{
    platform::{EndpointClaim, ProblemAt},
    problem::Problem,
    rest::{Shared, call::Call, connection::errors, endpoints, failure::invalid, resources},
    secret::step,
};

/// Finds everything that is wrong with a workflow's document; pointers into the document.
pub(super) async fn findings(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<Vec<ProblemAt>, Problem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let mut problems = dangling(document, &bundle);
    // Where a part is missing, what the check says of it is that it is missing.
    let missing = !problems.is_empty();
    for problem in shared.platform.validate(&bundle) {
        match problem.pointer.strip_prefix("/workflow") {
            Some(pointer)
                if missing
                    && (pointer.ends_with("/ref_id") || pointer.ends_with("/config/source")) => {}
            Some(pointer) => problems.push(ProblemAt {
                pointer: pointer.to_owned(),
                ..problem
            }),
            None => problems.push(ProblemAt {
                pointer: String::new(),
                message: format!("{}: {}", whose(&bundle, &problem.pointer), problem.message),
                ..problem
            }),
        }
    }
    Ok(problems)
}

/// Says of which source or sink of a bundle a pointer is.
fn whose(bundle: &Value, pointer: &str) -> String {
    let mut parts = pointer.split('/').skip(1);
    let (side, at) = (
        parts.next().unwrap_or_default(),
        parts.next().unwrap_or_default(),
    );
    let id = bundle
        .pointer(&format!("/{side}/{at}/id"))
        .and_then(Value::as_str);
    match id {
        Some(id) => format!("{} `{id}`", side.trim_end_matches('s')),
        None => format!("`{pointer}`"),
    }
}

/// Finds references to sources and sinks that do not exist.
fn dangling(document: &Map<String, Value>, bundle: &Value) -> Vec<ProblemAt> {
    let there = |side: &str, id: &str| {
        let all = bundle.get(side).and_then(Value::as_array);
        all.into_iter()
            .flatten()
            .any(|one| one.get("id").and_then(Value::as_str) == Some(id))
    };
    let problem = |pointer: String, side: &str, id: &str| ProblemAt {
        pointer,
        message: format!("there is no {} `{id}`", side.trim_end_matches('s')),
        warning: false,
    };
    let mut problems = Vec::new();
    let nodes = document.get("nodes").and_then(Value::as_array);
    for (at, node) in nodes.into_iter().flatten().enumerate() {
        let side = match node.get("type").and_then(Value::as_str) {
            Some("source") => "sources",
            Some("sink") => "sinks",
            _ => continue,
        };
        if let Some(id) = node.get("ref_id").and_then(Value::as_str)
            && !there(side, id)
        {
            problems.push(problem(format!("/nodes/{at}/ref_id"), side, id));
        }
    }
    let asked = sources_asked(document).filter(|(_, id)| !there("sources", id));
    problems.extend(asked.map(|(at, id)| {
        let pointer = format!("/nodes/{at}/config/source");
        problem(pointer, "sources", id)
    }));
    let beside = sinks_beside(document).filter(|(_, id)| !there("sinks", id));
    problems.extend(beside.map(|(keys, id)| {
        let pointer = keys.iter().fold(String::new(), |at, key| step(&at, key));
        problem(pointer, "sinks", id)
    }));
    problems
}

/// Finds what is wrong with a stored workflow. An earlier release may have stored unknown keys of steps: they are only warnings,
/// so that the workflow can still be started.
pub(super) async fn stored_findings(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<Vec<ProblemAt>, Problem> {
    let mut problems = findings(shared, document).await?;
    for problem in &mut problems {
        problem.warning |=
            problem.pointer.starts_with("/nodes/") && problem.message.starts_with("unknown key `");
    }
    Ok(problems)
}

/// Refuses a document that cannot run, or that the caller may not save. Keep the claim until the document is saved.
pub(super) async fn valid(
    shared: &Shared,
    call: &Call,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, Problem> {
    resources::authorize_workflow(shared, call, document, "").await?;
    reject_errors(findings(shared, document).await?)?;
    claim_endpoints(shared, document).await
}

pub(super) fn reject_errors(findings: Vec<ProblemAt>) -> Result<(), Problem> {
    let problems = errors(findings);
    if problems.is_empty() {
        Ok(())
    } else {
        Err(invalid(problems))
    }
}

pub(super) async fn claim_endpoints(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, Problem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let relocate = |pointer: &str| endpoints::step_pointer(&bundle, pointer);
    endpoints::claim(shared, &bundle, relocate).await
}

/// Lists the workflow's endpoints that other workflows hold.
pub(super) async fn endpoint_conflicts(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<Vec<ProblemAt>, Problem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let mut conflicts = endpoints::conflicts(shared, &bundle).await;
    for conflict in &mut conflicts {
        conflict.pointer = endpoints::step_pointer(&bundle, &conflict.pointer);
    }
    Ok(conflicts)
}
