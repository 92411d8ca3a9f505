//! Has the server plan each workflow's edit before anything is changed (I16).

use std::collections::BTreeMap;

use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, RequestBodyOrigin},
    console::output,
    error::CommandError,
};
use hermod_model::{document::ConnectorRef, resources::EditPlan};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    super::workflow::edit,
    ApplyArgs,
    object::{ApplyObject, ApplyObjectKind},
    plan::ApplyPlan,
};

/// The plans of the workflows, by ID. A server of an earlier release makes none.
pub(super) type EditPlans<'a> = BTreeMap<&'a str, EditPlan>;

/// Fails if the server would refuse a workflow, and otherwise warns of what the save will do.
pub(super) fn plan<'a>(
    client: &ApiClient,
    files: &ApplyPlan<'a>,
    arguments: &ApplyArgs,
) -> Result<EditPlans<'a>, CommandError> {
    let mut plans = EditPlans::new();
    for workflow in files.workflows() {
        let request = client.request(Method::POST, &["workflows", workflow.id, "plan"]);
        let response = arguments
            .orders
            .add_to(request)
            .query_if(
                "apply_to_backlog",
                arguments.apply_to_backlog.then_some("true"),
            )
            .body(&bundle_of(client, files, workflow)?)
            .with_origin(RequestBodyOrigin::at(workflow.document, ""))
            .send();
        let plan: EditPlan = match response {
            Ok(response) => response.parse()?,
            Err(failure) if failure.code == ErrorCode::Invalid => {
                return Err(failure.with_hint("fix the listed errors; nothing was changed"));
            }
            // An earlier release has no such route.
            Err(failure)
                if matches!(failure.code, ErrorCode::NotFound | ErrorCode::NoSuchObject) =>
            {
                continue;
            }
            Err(failure) => return Err(failure),
        };

        if let Some(refusal) = edit::refusal(workflow.id, &plan) {
            if workflow.differs(client)? {
                return Err(refusal);
            }
            output::error_line(format!("warning: {}", refusal.message));
        }
        plans.insert(workflow.id, plan);
    }

    if !arguments.dry_run {
        for (id, plan) in &plans {
            for sentence in edit::sentences(plan) {
                output::error_line(format!("warning: workflow `{id}`: {sentence}"));
            }
        }
    }
    for sink in arguments.orders.sinks() {
        if plans
            .values()
            .all(|plan| plan.checked && !plan.concerns(sink))
        {
            output::error_line(format!(
                "warning: no workflow has a backlog for a removed `{sink}`"
            ));
        }
    }
    Ok(plans)
}

/// Returns a workflow's own file, followed by the parts that it takes from other files or the server.
fn bundle_of(
    client: &ApiClient,
    files: &ApplyPlan<'_>,
    workflow: &ApplyObject<'_>,
) -> Result<Value, CommandError> {
    let assembled = files.bundle_of(client, workflow)?;
    let mut bundle = json!({"workflow": workflow.members});
    for kind in [
        ApplyObjectKind::Connection,
        ApplyObjectKind::Source,
        ApplyObjectKind::Sink,
    ] {
        let list = kind.collection();
        let mut parts = workflow.document.value[list]
            .as_array()
            .cloned()
            .unwrap_or_default();
        for part in assembled[list].as_array().into_iter().flatten() {
            let id = ConnectorRef::from(part).id().unwrap_or_default();
            if ConnectorRef::find(&parts, id).is_none() && files.find(kind, id).is_some() {
                let mut part = part.clone();
                if kind != ApplyObjectKind::Connection {
                    part["shared_definition"] = true.into();
                }
                parts.push(part);
            }
        }
        bundle[list] = parts.into();
    }
    Ok(bundle)
}
