//! Validates a workflow document before it is saved or started.

use hermod_model::document::{ConnectorRef, WorkflowRef};
use hermod_storage::registry::{auxiliary_sinks, lookup_sources};
use serde_json::{Map, Value};

use crate::{
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    platform::{EndpointClaim, secret_pointers::join_pointer},
    rest::{
        context::ApiContext,
        endpoints,
        error::{error_at, errors_only, reject_if_any},
        request::ApiRequest,
        resources,
    },
};

/// Returns all errors and warnings for a workflow document, with pointers into it.
pub(super) async fn findings(
    context: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let bundle = context.registry.bundle_of(document).await?;
    context.platform.cluster.wait_for_new_members().await;
    Ok(bundle_findings(context, document, &bundle, |_| None))
}

/// Like [`findings`], for a bundle that is already assembled. `locate` maps a pointer into one of
/// its sources or sinks to a pointer into the request, if that contains it.
pub(crate) fn bundle_findings(
    context: &ApiContext,
    document: &Map<String, Value>,
    bundle: &Value,
    locate: impl Fn(&str) -> Option<String>,
) -> Vec<DocumentDiagnostic> {
    let mut diagnostics = dangling_references(document, bundle);
    // Dangling references have already been reported, so skip the validator's duplicates.
    let has_dangling = !diagnostics.is_empty();
    for diagnostic in context.platform.workflows.validate(bundle) {
        if let Some(pointer) = locate(&diagnostic.pointer) {
            diagnostics.push(DocumentDiagnostic {
                pointer,
                ..diagnostic
            });
            continue;
        }
        match diagnostic.pointer.strip_prefix("/workflow") {
            Some(pointer)
                if has_dangling
                    && (pointer.ends_with("/ref_id") || pointer.ends_with("/config/source")) => {}
            Some(pointer) => diagnostics.push(DocumentDiagnostic {
                pointer: pointer.to_owned(),
                ..diagnostic
            }),
            None => diagnostics.push(DocumentDiagnostic {
                pointer: String::new(),
                message: format!(
                    "{}: {}",
                    describe_connection(bundle, &diagnostic.pointer),
                    diagnostic.message
                ),
                ..diagnostic
            }),
        }
    }
    diagnostics
}

/// Names the source or sink of a bundle that a pointer refers to.
fn describe_connection(bundle: &Value, pointer: &str) -> String {
    let mut segments = pointer.split('/').skip(1);
    let (list, index) = (
        segments.next().unwrap_or_default(),
        segments.next().unwrap_or_default(),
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
        let items = bundle.get(list).and_then(Value::as_array);
        items
            .into_iter()
            .flatten()
            .any(|item| ConnectorRef::from(item).id() == Some(id))
    };
    let missing = |pointer: String, list: &str, id: &str| {
        let message = format!("there is no {} `{id}`", list.trim_end_matches('s'));
        error_at(pointer, message)
    };
    let mut diagnostics = Vec::new();
    for (index, step) in WorkflowRef::from(document).steps().enumerate() {
        let list = match step.kind() {
            "source" => "sources",
            "sink" => "sinks",
            _ => continue,
        };
        if let Some(id) = step.ref_id()
            && !exists(list, id)
        {
            diagnostics.push(missing(format!("/nodes/{index}/ref_id"), list, id));
        }
    }
    let referenced_sources = lookup_sources(document).filter(|(_, id)| !exists("sources", id));
    diagnostics.extend(referenced_sources.map(|(index, id)| {
        let pointer = format!("/nodes/{index}/config/source");
        missing(pointer, "sources", id)
    }));
    let referenced_sinks = auxiliary_sinks(document).filter(|(_, id)| !exists("sinks", id));
    diagnostics.extend(referenced_sinks.map(|(keys, id)| {
        let pointer = keys
            .iter()
            .fold(String::new(), |index, key| join_pointer(&index, key));
        missing(pointer, "sinks", id)
    }));
    diagnostics
}

/// Validates a stored workflow. Unknown step keys, which an earlier release may have stored, are
/// only warnings so that the workflow can still start.
pub(super) async fn stored_findings(
    context: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let mut diagnostics = findings(context, document).await?;
    if diagnostics.iter().all(|diagnostic| diagnostic.warning) {
        return Ok(diagnostics);
    }

    let bundle = context.registry.bundle_of(document).await?;
    let ignored = context.platform.workflows.ignored_keys(&bundle);
    for diagnostic in &mut diagnostics {
        diagnostic.warning |= ignored.contains(&format!("/workflow{}", diagnostic.pointer));
    }
    Ok(diagnostics)
}

/// Rejects a document that is invalid or that the caller may not save. Hold the returned claim
/// until the document is saved.
pub(super) async fn validate_and_claim(
    context: &ApiContext,
    request: &ApiRequest,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, HttpProblem> {
    resources::authorize_workflow(context, request, document, "").await?;
    reject_errors(findings(context, document).await?)?;
    super::buffer::ensure_order_is_kept(context, document).await?;
    claim_endpoints(context, document).await
}

pub(crate) fn reject_errors(findings: Vec<DocumentDiagnostic>) -> Result<(), HttpProblem> {
    reject_if_any(errors_only(findings))
}

pub(super) async fn claim_endpoints(
    context: &ApiContext,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, HttpProblem> {
    let bundle = context.registry.bundle_of(document).await?;
    let relocate = |pointer: &str| endpoints::step_pointer(&bundle, pointer);
    endpoints::claim(context, &bundle, relocate).await
}

/// Lists the workflow's endpoints that belong to other workflows.
pub(super) async fn endpoint_conflicts(
    context: &ApiContext,
    document: &Map<String, Value>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let bundle = context.registry.bundle_of(document).await?;
    let mut conflicts = endpoints::conflicts(context, &bundle).await;
    for conflict in &mut conflicts {
        conflict.pointer = endpoints::step_pointer(&bundle, &conflict.pointer);
    }
    Ok(conflicts)
}
