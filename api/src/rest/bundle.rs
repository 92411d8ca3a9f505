//! Import and export of bundles, in the `{workflow, sources, sinks}` format of the Go version of
//! Hermod.

use std::sync::Arc;

use hermod_engine::internal::Edition;
use hermod_model::{
    document::{BundleRef, ConnectorRef},
    resources::{BundleView, DocumentText},
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    internal::{attach_connections, connection_key, object_name, rebase_precondition},
    registry::{ConnectorWrite, WorkflowWrite},
};
use serde_json::{Map, Value, json};

use super::{
    connection::{new_id, prepare},
    connector_kind::{CONNECTION_LISTS, config_schema, object_kind},
    context::ApiContext,
    error::{conflict, errors_only, invalid_at, precondition_failed, reject_if_any},
    named_connection::definition,
    ownership,
    request::{ApiRequest, ApiResponse},
    schema::ensure_cluster_support,
    secret, url_paths,
    workflow::{
        self, edit::PlannedEdit, edition, redact::may_see_payloads, strip_read_only, workflow_write,
    },
};
use crate::{
    diagnostic::DocumentDiagnostic, http::problem::HttpProblem, platform::ConnectorDirection,
    schemas::import_schemas,
};

pub(crate) async fn export(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut bundle = context.registry.bundle(request.id()).await?;
    authorize_export(&request, &bundle)?;
    ownership::mark_shared_parts(&context, request.id(), &mut bundle).await?;
    Edition::move_to_top_level(&mut bundle);

    let is_first_edition = Edition::of(&bundle) == Ok(Edition::FIRST);
    for (name, direction) in CONNECTION_LISTS {
        let items = bundle.get_mut(name).and_then(Value::as_array_mut);
        for item in items.into_iter().flatten() {
            if let Value::Object(document) = item {
                // Make defaults explicit: the importing installation treats the document as new,
                // and it must behave the same there. A later edition says so itself.
                if is_first_edition
                    && let Some(schema) = config_schema(&context, direction, document)
                {
                    hermod_sdk::pin_original_defaults(document, schema);
                }
                // I10: secrets are never exported, not even to the user who set them.
                *document = secret::masked(&*context.platform.connectors, direction, document);
                url_paths::hide_in_connector(&context, &request, direction, document);
            }
        }
    }
    // A token without their scope exports only the references to the connections.
    let scopes = &request.caller()?.scopes;
    if let Some(connections) = BundleRef::connections_mut(&mut bundle) {
        connections.retain(|connection| {
            let key = connection_key(ConnectorRef::from(connection).id().unwrap_or_default());
            scopes.authorize_object("export", &key).is_ok()
        });
        for connection in connections.iter_mut().filter_map(Value::as_object_mut) {
            *connection = definition::masked(&context, connection);
            url_paths::hide_in_connector(&context, &request, ConnectorDirection::Sink, connection);
        }
    }

    let exported = BundleRef::from(&bundle);
    let documents = |list: &[Value]| -> Vec<Map<String, Value>> {
        list.iter().filter_map(Value::as_object).cloned().collect()
    };
    let mut view = BundleView {
        edition: exported.edition().cloned(),
        workflow: exported.workflow().members().cloned().unwrap_or_default(),
        sources: documents(exported.sources().values()),
        sinks: documents(exported.sinks().values()),
        schemas: documents(exported.schemas().values()),
        connections: exported
            .connections_section()
            .map(|_| documents(exported.connections().values())),
    };
    view.workflow.values_mut().for_each(secret::mask_sealed);
    if !may_see_payloads(&request) {
        url_paths::hide_in_workflow(&mut view.workflow);
    }
    Ok(ApiResponse::json(&view))
}

/// I10: a token may export only objects within its scopes. A partial bundle would look complete, so
/// the export is rejected instead.
fn authorize_export(request: &ApiRequest, bundle: &Value) -> Result<(), HttpProblem> {
    let scopes = &request.caller()?.scopes;
    for (list, kind, id) in [
        ("sources", ObjectKind::Source, "id"),
        ("sinks", ObjectKind::Sink, "id"),
        ("schemas", ObjectKind::Schema, "name"),
    ] {
        for item in bundle[list].as_array().into_iter().flatten() {
            let id = item[id].as_str().unwrap_or_default();
            scopes.authorize_object("export", &ObjectKey::new(kind, id))?;
        }
    }
    Ok(())
}

/// The request that saves a bundle.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BundleOperation {
    Import,
    Create,
    Update,
}

impl BundleOperation {
    /// Fails unless the operation may replace an object that exists.
    fn allow_replacing(
        self,
        request: &ApiRequest,
        kind: &str,
        id: &str,
    ) -> Result<(), HttpProblem> {
        let remedy = match self {
            Self::Create => "Import the workflow with `replace=true`",
            Self::Import if !request.query_flag("replace") => "Use `replace=true`",
            Self::Import | Self::Update => return Ok(()),
        };
        Err(conflict(format!(
            "{kind} `{id}` already exists. {remedy} to replace it"
        )))
    }

    async fn precondition(
        self,
        context: &ApiContext,
        request: &ApiRequest,
        id: &str,
    ) -> Result<ObjectPrecondition, HttpProblem> {
        if self == Self::Update {
            return Ok(rebase_precondition(&context.registry, id, request.precondition()).await?);
        }
        let Some(existing) = context.registry.latest(ObjectKind::Workflow, id).await? else {
            return Ok(ObjectPrecondition::Absent);
        };
        self.allow_replacing(request, "workflow", id)?;
        Ok(ObjectPrecondition::Version(existing.version))
    }

    fn write(
        self,
        request: &ApiRequest,
        document: Map<String, Value>,
        expect: ObjectPrecondition,
    ) -> WorkflowWrite {
        match self {
            Self::Create => workflow_write(request, document, expect, AuditKind::WorkflowCreate),
            Self::Update => workflow_write(request, document, expect, AuditKind::WorkflowUpdate),
            Self::Import => WorkflowWrite {
                document,
                expect,
                message: "imported".to_owned(),
                ends_draft: false,
                audit: request.audit(AuditKind::WorkflowImport),
            },
        }
    }
}

pub(crate) async fn import(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    save(context, request, BundleOperation::Import).await
}

/// Saves the bundle in a request's body.
pub(super) async fn save(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    operation: BundleOperation,
) -> Result<ApiResponse, HttpProblem> {
    edition::move_into_workflow(&mut request.body)?;
    let mut bundle = request.take_object();
    let (id, mut workflow) = take_workflow(&context, &mut bundle).await?;
    let precondition = operation.precondition(&context, &request, &id).await?;
    let schemas = match bundle.remove("schemas") {
        Some(Value::Array(schemas)) => schemas,
        _ => Vec::new(),
    };
    super::resources::authorize_workflow(&context, &request, &workflow, "/workflow").await?;
    // The parts' revisions are read first, so the save fails if a workflow adopts one after the check.
    let prepared = prepare_parts(&context, &request, operation, bundle.clone()).await;
    ownership::ensure_own_parts(&context, &id, &workflow, BundleRef::from(&bundle)).await?;
    let (mut connections, named) = prepared?;
    let mut combined = json!({
        "workflow": workflow,
        "connections": named,
        "sources": documents(&connections, ConnectorDirection::Source),
        "sinks": documents(&connections, ConnectorDirection::Sink),
        "schemas": if schemas.is_empty() {
            context.registry.schemas_of(&workflow).await?
        } else {
            schemas.clone()
        },
    });
    super::dependents::add_saved_parts(&context, &mut combined).await?;
    attach_connections(&context.registry, &mut combined).await?;
    context.platform.cluster.wait_for_new_members().await;
    let errors = errors_only(context.platform.workflows.validate(&combined));
    reject_if_any(errors)?;
    // An imported workflow does not run until it is started.
    let starts =
        operation == BundleOperation::Create && BundleRef::from(&combined).workflow().is_active();
    if starts {
        workflow::ensure_worker_available(&context).await?;
    }
    check_replaced(&context, &request, &connections, &id).await?;
    let _claim = super::endpoints::claim(&context, &combined, str::to_owned).await?;
    if !schemas.is_empty() {
        ensure_cluster_support(&context).await?;
        let audit = request.audit(AuditKind::SchemaImport);
        import_schemas(&context.registry, &mut workflow, &schemas, &audit).await?;
    }
    workflow.insert("active".to_owned(), starts.into());
    let write = operation.write(&request, workflow, precondition);
    // Sources and sinks outside the token's scopes are unchanged, and were needed only for
    // validation.
    let scopes = &request.caller()?.scopes;
    connections.retain(|part| scopes.authorize_object("change", &part.key).is_ok());
    let edit = PlannedEdit::for_write(&context, &request, &id, &write, &connections).await?;
    // Save atomically, because a partial import is worse than none.
    edit.save(&context, &id, write, connections)
        .await
        .map_err(|error| match operation {
            BundleOperation::Update => precondition_failed(error),
            BundleOperation::Import | BundleOperation::Create => error.into(),
        })?;
    let response = edit.respond(&context, &request, &id).await?;
    if operation == BundleOperation::Update {
        return Ok(response);
    }
    Ok(response.mark_created())
}

pub(crate) async fn parse(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let DocumentText { text } = request.body()?;
    let document = context.platform.workflows.parse_document(&text)?;
    if !document.is_object() {
        return Err(super::error::invalid_at(
            "/text",
            "must be a workflow or a bundle",
        ));
    }
    Ok(ApiResponse::json(&document))
}

/// Removes a bundle's workflow, and returns its ID and the document to store.
async fn take_workflow(
    context: &ApiContext,
    bundle: &mut Map<String, Value>,
) -> Result<(String, Map<String, Value>), HttpProblem> {
    let mut workflow = match bundle.remove("workflow") {
        Some(Value::Object(workflow)) => strip_read_only(workflow),
        _ => Map::new(),
    };
    let id = new_id(&workflow)?;
    workflow.insert("id".to_owned(), id.as_str().into());
    edition::keep_stored(context, &id, &mut workflow).await?;
    Ok((id, workflow))
}

/// Checks the other dependents of the sources and sinks that an import changes.
async fn check_replaced(
    context: &ApiContext,
    request: &ApiRequest,
    connections: &[ConnectorWrite],
    workflow: &str,
) -> Result<(), HttpProblem> {
    let mut changed = Vec::new();
    for connection in connections {
        let stored = context
            .registry
            .find(connection.key.kind, &connection.key.id)
            .await?;
        // A changed source or sink may use a named connection that is not stored yet.
        if connection.key.kind == ObjectKind::Setting
            || stored.is_some_and(|stored| stored.document != connection.document)
        {
            changed.push((&connection.key, &connection.document));
        }
    }
    super::dependents::check_change(context, request, &changed, Some(workflow)).await
}

fn documents(
    connections: &[ConnectorWrite],
    direction: ConnectorDirection,
) -> Vec<&Map<String, Value>> {
    let matching = connections
        .iter()
        .filter(|connection| connection.key.kind == object_kind(direction));
    matching.map(|connection| &connection.document).collect()
}

/// Returns whether an imported source or sink equals the stored one, once defaults are made
/// explicit as in an export.
fn is_unchanged(
    context: &ApiContext,
    direction: ConnectorDirection,
    imported: Option<&Map<String, Value>>,
    stored: Option<&Map<String, Value>>,
) -> bool {
    let with_defaults = |document: &Map<String, Value>| {
        let mut document = document.clone();
        if let Some(schema) = config_schema(context, direction, &document) {
            hermod_sdk::pin_original_defaults(&mut document, schema);
        }
        document
    };
    imported.is_some() && imported.map(with_defaults) == stored.map(with_defaults)
}

/// Returns the writes of a bundle's sources, sinks and named connections, and the connections'
/// documents.
async fn prepare_parts(
    context: &ApiContext,
    request: &ApiRequest,
    operation: BundleOperation,
    bundle: Map<String, Value>,
) -> Result<(Vec<ConnectorWrite>, Vec<Value>), HttpProblem> {
    let named = definition::prepare_bundled(
        context,
        request,
        BundleRef::from(&bundle).connections_section(),
    )
    .await?;
    for write in &named.writes {
        if !matches!(write.expect, ObjectPrecondition::Absent) {
            let (kind, id) = object_name(&write.key);
            operation.allow_replacing(request, kind, id)?;
        }
    }

    let mut writes =
        prepare_connections(context, request, operation, bundle, &named.documents).await?;
    writes.extend(named.writes);
    Ok((writes, named.documents))
}

/// Parses and validates a bundle's sources and sinks, reporting all errors at once.
async fn prepare_connections(
    context: &ApiContext,
    request: &ApiRequest,
    operation: BundleOperation,
    mut bundle: Map<String, Value>,
    named: &[Value],
) -> Result<Vec<ConnectorWrite>, HttpProblem> {
    let mut connections = Vec::new();
    let mut errors: Vec<DocumentDiagnostic> = Vec::new();
    for (name, direction) in CONNECTION_LISTS {
        let Some(Value::Array(items)) = bundle.remove(name) else {
            continue;
        };
        for (position, item) in items.into_iter().enumerate() {
            let Value::Object(mut document) = item else {
                continue;
            };
            document.shift_remove(ownership::SHARED);
            let Some(id) = ConnectorRef::from(&document).id().map(str::to_owned) else {
                return Err(invalid_at(
                    &format!("/{name}/{position}"),
                    "every source and sink in a bundle must have an `id`",
                ));
            };
            let stored = context.registry.latest(object_kind(direction), &id).await?;
            if stored.is_some() {
                operation.allow_replacing(request, name.trim_end_matches('s'), &id)?;
            }
            let precondition = stored
                .as_ref()
                .map_or(ObjectPrecondition::Absent, |entity| {
                    ObjectPrecondition::Version(entity.version)
                });
            let previous = stored.as_ref().map(|entity| &entity.document);
            let key = ObjectKey::new(object_kind(direction), id.as_str());
            let prepared =
                prepare(context, request, direction, &id, document, previous, named).await;
            // Checked here as well as at commit, because the bundle's schemas are registered before
            // the commit.
            if !is_unchanged(context, direction, prepared.as_ref().ok(), previous) {
                request.caller()?.scopes.authorize_object("change", &key)?;
            }
            match prepared {
                Ok(document) => {
                    let audit = match direction {
                        ConnectorDirection::Source => request.audit(AuditKind::SourceImport),
                        ConnectorDirection::Sink => request.audit(AuditKind::SinkImport),
                    };
                    let masked =
                        secret::masked(&*context.platform.connectors, direction, &document);
                    connections.push(ConnectorWrite {
                        key,
                        document,
                        expect: precondition,
                        audit: audit.with("after", masked),
                    });
                }
                Err(problem) => {
                    let position = format!("/{name}/{position}");
                    errors.extend(problem.into_prefixed_errors(&position)?);
                }
            }
        }
    }
    reject_if_any(errors)?;
    Ok(connections)
}
