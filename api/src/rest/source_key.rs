//! Plans a change of a source's key, which is an edit of each workflow that uses the source (I16).

use hermod_engine::internal::{Edition, have_same_key};
use hermod_model::resources::{ActionEffect, EditPlan, EditRequest};
use serde_json::{Map, Value};

use super::{
    context::ApiContext,
    dependents::{ChangedConnection, bundle_with},
    error::conflict,
};
use crate::http::problem::HttpProblem;

/// Returns what saving a source would do.
pub(super) async fn preview(
    context: &ApiContext,
    change: ChangedConnection<'_>,
    stored: &Map<String, Value>,
) -> Result<EditPlan, HttpProblem> {
    plan(context, change, stored, |_| true).await
}

/// Rejects a new key if the plan of a workflow refuses it (I13).
pub(super) async fn ensure_accepted(
    context: &ApiContext,
    change: ChangedConnection<'_>,
    stored: &Map<String, Value>,
) -> Result<(), HttpProblem> {
    let plan = plan(context, change, stored, Edition::isolates_keys).await?;
    plan.refusal
        .map_or(Ok(()), |refusal| Err(conflict(refusal)))
}

/// Combines the plans of the workflows in some editions.
async fn plan(
    context: &ApiContext,
    change: ChangedConnection<'_>,
    stored: &Map<String, Value>,
    is_included: fn(Edition) -> bool,
) -> Result<EditPlan, HttpProblem> {
    let mut combined = EditPlan {
        checked: true,
        ..EditPlan::default()
    };
    let (key, document) = change;
    let [before, after] = [stored, document].map(|source| source.get("config")?.as_object());
    let configs = before.zip(after);
    if configs.is_none_or(|(before, after)| have_same_key(before, after)) {
        return Ok(combined);
    }

    for id in context.registry.users_of(key).await? {
        let workflow = context.workflow(&id).await?.document;
        let edition = Edition::of_workflow(&workflow);
        if !is_included(edition) {
            continue;
        }

        let bundle = bundle_with(context, &workflow, &[change]).await?;
        let request = EditRequest::default();
        let plan = context.plan_edit(&id, &bundle, &request).await;

        combined.checked &= plan.checked;
        let effects = plan.effects.into_iter().map(|effect| ActionEffect {
            message: format!("Workflow `{id}`: {}", effect.message),
            ..effect
        });
        combined.effects.extend(effects);
        // Earlier editions have accepted any key.
        if let Some(refusal) = plan.refusal.filter(|_| edition.isolates_keys()) {
            (combined.refusal).get_or_insert_with(|| format!("workflow `{id}`: {refusal}"));
        }
    }
    Ok(combined)
}
