//! Has the server plan each workflow's edit before anything is changed (I16).

use std::collections::BTreeMap;

use hermod_api::ErrorCode;
use hermod_engine::internal::have_same_key;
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
        let bundle = bundle_of(client, files, workflow)?;
        let request = client.request(Method::POST, &["workflows", workflow.id, "plan"]);
        let response = arguments
            .orders
            .add_to(request)
            .query_if(
                "apply_to_backlog",
                arguments.apply_to_backlog.then_some("true"),
            )
            .body(&bundle)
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
            if workflow.differs(client)? || has_new_key(client, files, &bundle)? {
                return Err(refusal);
            }
            output::error_line(format!("warning: {}", refusal.message));
        }
        plans.insert(workflow.id, plan);
    }

    for workflow in files.workflows() {
        let sentences: Vec<&str> = (plans.get(workflow.id).into_iter())
            .flat_map(edit::sentences)
            .collect();
        // A dry run lists them under the workflow, unless only its parts change.
        if sentences.is_empty() || arguments.dry_run && workflow.differs(client)? {
            continue;
        }
        for sentence in sentences {
            output::error_line(format!("warning: workflow `{}`: {sentence}", workflow.id));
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

/// Returns whether the files change the key of one of a bundle's sources, which is an edit of its workflow.
fn has_new_key(
    client: &ApiClient,
    files: &ApplyPlan<'_>,
    bundle: &Value,
) -> Result<bool, CommandError> {
    let kind = ApplyObjectKind::Source;
    let sources = bundle[kind.collection()].as_array().into_iter().flatten();
    for source in sources.filter_map(|source| files.find(kind, ConnectorRef::from(source).id()?)) {
        let stored = client.find(&[kind.collection(), source.id])?;
        let before = stored.as_ref().and_then(|it| it.body["config"].as_object());
        let after = source.members.get("config").and_then(Value::as_object);
        if before
            .zip(after)
            .is_some_and(|(before, after)| !have_same_key(before, after))
        {
            return Ok(true);
        }
    }
    Ok(false)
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
