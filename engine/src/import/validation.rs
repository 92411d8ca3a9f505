//! Validates an imported document and reports what the user still has to fix.

use hermod_model::document::{BundleRef, ConnectorRef, EdgeRef, StepRef};
use hermod_sdk::ConfigProblem;
use serde_json::{Value, json};

use super::{remarks::ImportRemarks, workflow::ImportedDocument};
use crate::{graph::UNFINISHED, plan::ConnectorCatalog, validation::check};

/// Reports each validation error at the corresponding location in the input.
pub(super) fn validate_document(
    document: &ImportedDocument,
    catalog: &ConnectorCatalog,
    remarks: &mut ImportRemarks,
) {
    let Err(problems) = check(&stub_unfinished_steps(&document.bundle), catalog) else {
        return;
    };
    // Missing connectors have already been reported, and they also make sinks unreachable.
    let step_at = |pointer: &str| {
        let step = pointer.strip_suffix("/ref_id").unwrap_or(pointer);
        document
            .bundle
            .pointer(step)
            .filter(|_| step.starts_with("/workflow/nodes/"))
    };
    let is_missing = |problem: &ConfigProblem| {
        step_at(&problem.pointer).is_some_and(|step| is_dangling(step, &document.bundle))
    };
    let has_missing = problems.iter().any(is_missing);
    for problem in &problems {
        let is_consequence = has_missing
            && step_at(&problem.pointer).is_some_and(|step| StepRef::from(step).kind() == "source");
        if is_consequence || is_missing(problem) {
            continue;
        }
        remarks.left_out(
            &input_pointer(document, &problem.pointer),
            problem.message.clone(),
        );
    }
}

/// Returns whether a step refers to a source or sink that the bundle lacks.
fn is_dangling(step: &Value, bundle: &Value) -> bool {
    let step = StepRef::from(step);
    let bundle = BundleRef::from(bundle);
    let connectors = match step.kind() {
        "source" => bundle.sources(),
        "sink" => bundle.sinks(),
        _ => return false,
    };
    step.ref_id()
        .is_some_and(|id| ConnectorRef::find(connectors.values(), id).is_none())
}

/// Returns the document with its unfinished steps stubbed out, so that validation finds the
/// remaining errors.
fn stub_unfinished_steps(bundle: &Value) -> Value {
    let mut bundle = bundle.clone();
    let mut unfinished_ids = Vec::new();
    for node in bundle["workflow"]["nodes"]
        .as_array_mut()
        .into_iter()
        .flatten()
    {
        let step = StepRef::from(&*node);
        if step.kind() == UNFINISHED {
            unfinished_ids.push(step.id_value().clone());
            node["type"] = "filter".into();
            node["config"] = json!({"vrl": "true"});
        }
    }
    for edge in bundle["workflow"]["edges"]
        .as_array_mut()
        .into_iter()
        .flatten()
    {
        if unfinished_ids.contains(EdgeRef::from(&*edge).source_value()) {
            edge["label"] = "".into();
        }
    }
    bundle
}

/// Maps a JSON pointer in the document back to the input.
fn input_pointer(document: &ImportedDocument, pointer: &str) -> String {
    let lists = [
        ("/workflow/nodes/", &document.nodes),
        ("/sources/", &document.sources),
        ("/sinks/", &document.sinks),
    ];
    for (prefix, origins) in lists {
        let Some(rest) = pointer.strip_prefix(prefix) else {
            continue;
        };
        let (index, key) = rest.split_once('/').unwrap_or((rest, ""));
        if let Some(origin) = index
            .parse::<usize>()
            .ok()
            .and_then(|index| origins.get(index))
        {
            // Step keys differ from those in the input.
            return if prefix == "/workflow/nodes/" || key.is_empty() {
                origin.clone()
            } else {
                format!("{origin}/{key}")
            };
        }
    }
    // Workflow-level keys have the same names in the input.
    match pointer.strip_prefix("/workflow") {
        Some(key) if !key.starts_with("/edges") => format!("{}{key}", document.pointer),
        _ => document.pointer.clone(),
    }
}
