//! The edition of a workflow that is saved or validated.

use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_storage::ObjectKind;
use serde_json::{Map, Value};

use crate::{
    http::problem::HttpProblem,
    rest::{
        connector_kind::{CONNECTION_LISTS, config_schema},
        context::ApiContext,
        error::invalid_at,
    },
};

/// Moves the edition at the top level of a request's bundle into its workflow.
pub(crate) fn move_into_workflow(bundle: &mut Value) -> Result<(), HttpProblem> {
    Edition::move_into_workflow(bundle)
        .map_err(|problem| invalid_at(&problem.pointer, &problem.message))
}

/// Keeps the stored edition if an update omits it, as a client that predates editions does.
pub(crate) async fn keep_stored(
    context: &ApiContext,
    id: &str,
    workflow: &mut Map<String, Value>,
) -> Result<(), HttpProblem> {
    if let Some(stored) = context.registry.latest(ObjectKind::Workflow, id).await? {
        Edition::inherit(workflow, &stored.document);
    }
    Ok(())
}

/// Describes what the latest edition would change in a stored bundle. Returns `None` if it has that
/// edition.
pub(super) fn describe_changes(
    context: &ApiContext,
    bundle: &Value,
    is_replicated: bool,
) -> Option<Vec<String>> {
    let edition = Edition::of(bundle)
        .ok()
        .filter(|edition| *edition < Edition::LATEST)?;

    let mut lines = Vec::new();
    let workflow = BundleRef::from(bundle).workflow();
    let has_queue = BundleRef::from(bundle)
        .sinks()
        .any(|sink| sink.kind() == "queue");
    let acknowledges_earlier = (is_replicated || has_queue)
        && !edition.replicates_every_source()
        && context
            .platform
            .workflows
            .plan(bundle)
            .is_some_and(|plan| plan.source.rereadable);
    if acknowledges_earlier && workflow.acknowledge().is_none() {
        let buffer = if is_replicated {
            "cluster buffer"
        } else {
            "buffer"
        };
        lines.push(format!(
            "`edition: 3` would acknowledge the source once the {buffer} \
             has a message, not once the sinks have it; `acknowledge: delivered` keeps that"
        ));
    }
    for (list, direction) in CONNECTION_LISTS {
        for connector in bundle[list].as_array().into_iter().flatten() {
            let Some(schema) = connector
                .as_object()
                .and_then(|document| config_schema(context, direction, document))
            else {
                continue;
            };
            let role = list.trim_end_matches('s');
            let connector = ConnectorRef::from(connector);
            let id = connector.id().unwrap_or_default();
            for change in edition.changes_to_latest(connector.config(), schema) {
                lines.push(format!("{role} `{id}`: {change}"));
            }
            if role == "sink" {
                let changes = edition.delivery_changes(workflow, connector);
                lines.extend(
                    changes
                        .iter()
                        .map(|change| format!("sink `{id}`: {change}")),
                );
            }
        }
    }
    Some(lines)
}
