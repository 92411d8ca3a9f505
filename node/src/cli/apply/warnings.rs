//! Warns about the effects of an `apply` that its files do not show.

use hermod_host::{client::ApiClient, console::output};
use hermod_model::document::ConnectorRef;
use serde_json::{Value, json};

use super::{
    object::{ApplyEffect, ApplyObject, ApplyObjectKind},
    plan::ApplyPlan,
};

/// The most workflows that a warning names.
const NAMES_MAX: usize = 10;

pub(super) fn print(
    client: &ApiClient,
    plan: &ApplyPlan<'_>,
    object: &ApplyObject<'_>,
    stored: &Value,
    effect: ApplyEffect,
) {
    let subject = format!("warning: {} `{}`", object.kind, object.id);

    for name in omitted_secrets(object, stored) {
        output::error_line(format!(
            "{subject} keeps its stored `{name}`. To remove that, set it to `null`"
        ));
    }

    if effect == ApplyEffect::Updated {
        match object.workflows(client) {
            Ok(workflows) => {
                if let Some(others) = other_workflows(plan, workflows) {
                    output::error_line(format!("{subject} also changes for {others}"));
                }
            }
            Err(error) => output::error_line(format!(
                "{subject} may be shared, but its workflows cannot be listed ({})",
                error.code.text()
            )),
        }
    }
}

/// Returns the stored secrets that a definition lacks, and that the server therefore keeps.
fn omitted_secrets(object: &ApplyObject<'_>, stored: &Value) -> Vec<String> {
    let stated = ConnectorRef::from(object.members);
    let stored = ConnectorRef::from(stored);
    if stated.kind() != stored.kind() {
        return Vec::new();
    }

    let config = stated.config();
    stored
        .config()
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, value)| **value == json!({"$secret": "set"}) && config.get(name).is_none())
        .map(|(name, _)| name.clone())
        .collect()
}

/// Names the workflows that are not in the files.
fn other_workflows(plan: &ApplyPlan<'_>, workflows: Vec<String>) -> Option<String> {
    let others: Vec<String> = workflows
        .into_iter()
        .filter(|id| plan.find(ApplyObjectKind::Workflow, id).is_none())
        .collect();
    let mut names: Vec<String> = others
        .iter()
        .take(NAMES_MAX)
        .map(|id| format!("workflow `{id}`"))
        .collect();
    if others.len() > NAMES_MAX {
        names.push(format!("and {} more", others.len() - NAMES_MAX));
    }

    (!names.is_empty()).then(|| names.join(", "))
}
