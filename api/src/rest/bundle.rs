//! Import and export of bundles, in the `{workflow, sources, sinks}` format of the Go version of
//! Hermod.

use std::sync::Arc;

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    registry::{ConnectorWrite, WorkflowWrite},
};
use serde_json::{Map, Value, json};

use super::{
    ApiContext,
    connection::{config_schema, errors_only, new_id, object_kind, prepare},
    error::{conflict, invalid, invalid_at},
    request::{ApiRequest, ApiResponse},
    schema::ensure_cluster_support,
    secret,
    workflow::{self, strip_read_only},
};
use crate::{
    diagnostic::DocumentDiagnostic, http::problem::HttpProblem, platform::ConnectorDirection,
    schemas::import_schemas,
};

/// The source and sink lists of a bundle.
pub(crate) const CONNECTION_LISTS: [(&str, ConnectorDirection); 2] = [
    ("sources", ConnectorDirection::Source),
    ("sinks", ConnectorDirection::Sink),
];

pub(crate) async fn export(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut bundle = shared.registry.bundle(call.id()).await?;
    authorize_export(&call, &bundle)?;
    for (name, direction) in CONNECTION_LISTS {
        let items = bundle.get_mut(name).and_then(Value::as_array_mut);
        for item in items.into_iter().flatten() {
            if let Value::Object(document) = item {
                // Make defaults explicit: the importing installation treats the document as new,
                // and it must behave the same there.
                if let Some(schema) = config_schema(&shared, direction, document) {
                    hermod_sdk::pin_original_defaults(document, schema);
                }
                // I10: secrets are never exported, not even to the user who set them.
                *item = secret::masked(&*shared.platform.connectors, direction, document).into();
            }
        }
    }
    if let Some(workflow) = bundle.get_mut("workflow") {
        secret::mask_sealed(workflow);
    }
    Ok(ApiResponse::json(&bundle))
}

/// I10: a token may export only objects within its scopes. A partial bundle would look complete, so
/// the export is rejected instead.
fn authorize_export(call: &ApiRequest, bundle: &Value) -> Result<(), HttpProblem> {
    let scopes = &call.caller()?.scopes;
    for (list, kind, id) in [
        ("sources", ObjectKind::Source, "id"),
        ("sinks", ObjectKind::Sink, "id"),
        ("schemas", ObjectKind::Schema, "name"),
    ] {
        for part in bundle[list].as_array().into_iter().flatten() {
            let id = part[id].as_str().unwrap_or_default();
            scopes.authorize_object("export", &ObjectKey::new(kind, id))?;
        }
    }
    Ok(())
}

pub(crate) async fn import(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut bundle = call.take_object();
    let workflow = match bundle.remove("workflow") {
        Some(Value::Object(workflow)) => workflow,
        _ => Map::new(),
    };
    let mut workflow = strip_read_only(workflow);
    let id = new_id(&workflow)?;
    workflow.insert("id".to_owned(), id.as_str().into());
    let existing = shared.registry.latest(ObjectKind::Workflow, &id).await?;
    if existing.is_some() && !call.query_flag("replace") {
        return Err(conflict(format!(
            "workflow `{id}` already exists; use `replace=true` to replace it"
        )));
    }
    let expect = existing.map_or(ObjectPrecondition::Absent, |entity| {
        ObjectPrecondition::Version(entity.version)
    });
    let schemas = match bundle.remove("schemas") {
        Some(Value::Array(schemas)) => schemas,
        _ => Vec::new(),
    };
    super::resources::authorize_workflow(&shared, &call, &workflow, "/workflow").await?;
    let mut parts = prepare_parts(&shared, &call, bundle).await?;
    let combined = json!({
        "workflow": workflow,
        "sources": documents(&parts, ConnectorDirection::Source),
        "sinks": documents(&parts, ConnectorDirection::Sink),
        "schemas": if schemas.is_empty() {
            shared.registry.schemas_of(&workflow).await?
        } else {
            schemas.clone()
        },
    });
    let problems = errors_only(shared.platform.workflows.validate(&combined));
    if !problems.is_empty() {
        return Err(invalid(problems));
    }
    check_replaced(&shared, &call, &parts, &id).await?;
    let _claim = super::endpoints::claim(&shared, &combined, str::to_owned).await?;
    if !schemas.is_empty() {
        ensure_cluster_support(&shared)?;
        let audit = call.audit("schema.import");
        import_schemas(&shared.registry, &mut workflow, &schemas, &audit).await?;
    }
    // An imported workflow does not run until it is started.
    workflow.insert("active".to_owned(), false.into());
    let draft = WorkflowWrite {
        document: workflow,
        expect,
        message: "imported".to_owned(),
        ends_draft: false,
        audit: call.audit("workflow.import"),
    };
    // Parts outside the token's scopes are unchanged, and were needed only for validation.
    let scopes = &call.caller()?.scopes;
    parts.retain(|part| scopes.authorize_object("change", &part.key).is_ok());
    // Save atomically, because a partial import is worse than none.
    shared.registry.save_bundle(&id, draft, parts).await?;
    call.path_params.insert("id".to_owned(), id);
    let reply = workflow::read(shared, call).await?;
    Ok(reply.mark_created())
}

/// Checks the other dependents of the sources and sinks that an import changes.
async fn check_replaced(
    shared: &ApiContext,
    call: &ApiRequest,
    parts: &[ConnectorWrite],
    workflow: &str,
) -> Result<(), HttpProblem> {
    let mut changed = Vec::new();
    for part in parts {
        let stored = shared.registry.find(part.key.kind, &part.key.id).await?;
        if stored.is_some_and(|stored| stored.document != part.document) {
            changed.push((&part.key, &part.document));
        }
    }
    super::dependents::check_change(shared, call, &changed, Some(workflow)).await
}

fn documents(parts: &[ConnectorWrite], direction: ConnectorDirection) -> Vec<&Map<String, Value>> {
    let matching = parts
        .iter()
        .filter(|part| part.key.kind == object_kind(direction));
    matching.map(|part| &part.document).collect()
}

/// Returns whether an imported source or sink equals the stored one, once defaults are made
/// explicit as in an export.
fn is_unchanged(
    shared: &ApiContext,
    direction: ConnectorDirection,
    imported: Option<&Map<String, Value>>,
    stored: Option<&Map<String, Value>>,
) -> bool {
    let spelled_out = |document: &Map<String, Value>| {
        let mut document = document.clone();
        if let Some(schema) = config_schema(shared, direction, &document) {
            hermod_sdk::pin_original_defaults(&mut document, schema);
        }
        document
    };
    imported.is_some() && imported.map(spelled_out) == stored.map(spelled_out)
}

/// Parses and validates a bundle's sources and sinks, reporting all errors at once.
async fn prepare_parts(
    shared: &ApiContext,
    call: &ApiRequest,
    mut bundle: Map<String, Value>,
) -> Result<Vec<ConnectorWrite>, HttpProblem> {
    let mut parts = Vec::new();
    let mut problems: Vec<DocumentDiagnostic> = Vec::new();
    for (name, direction) in CONNECTION_LISTS {
        let Some(Value::Array(items)) = bundle.remove(name) else {
            continue;
        };
        for (at, item) in items.into_iter().enumerate() {
            let Value::Object(document) = item else {
                continue;
            };
            let Some(id) = document
                .get("id")
                .and_then(Value::as_str)
                .map(str::to_owned)
            else {
                return Err(invalid_at(
                    &format!("/{name}/{at}"),
                    "every source and sink in a bundle must have an `id`",
                ));
            };
            let before = shared.registry.latest(object_kind(direction), &id).await?;
            if before.is_some() && !call.query_flag("replace") {
                let singular = name.trim_end_matches('s');
                let detail =
                    format!("{singular} `{id}` already exists; use `replace=true` to replace it");
                return Err(conflict(detail));
            }
            let expect = before
                .as_ref()
                .map_or(ObjectPrecondition::Absent, |entity| {
                    ObjectPrecondition::Version(entity.version)
                });
            let previous = before.as_ref().map(|entity| &entity.document);
            let key = ObjectKey::new(object_kind(direction), id.as_str());
            let prepared = prepare(shared, call, direction, &id, document, previous).await;
            // Checked here as well as at commit, because the bundle's schemas are registered before
            // the commit.
            if !is_unchanged(shared, direction, prepared.as_ref().ok(), previous) {
                call.caller()?.scopes.authorize_object("change", &key)?;
            }
            match prepared {
                Ok(document) => {
                    let audit = match direction {
                        ConnectorDirection::Source => call.audit("source.import"),
                        ConnectorDirection::Sink => call.audit("sink.import"),
                    };
                    let masked = secret::masked(&*shared.platform.connectors, direction, &document);
                    parts.push(ConnectorWrite {
                        key,
                        document,
                        expect,
                        audit: audit.with("after", masked),
                    });
                }
                Err(problem) => {
                    let at = format!("/{name}/{at}");
                    problems.extend(problem.into_prefixed_errors(&at)?);
                }
            }
        }
    }
    if problems.is_empty() {
        Ok(parts)
    } else {
        Err(invalid(problems))
    }
}
