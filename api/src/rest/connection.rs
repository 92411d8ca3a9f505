//! Handlers for sources and sinks.

use std::sync::Arc;

use hermod_model::document::ConnectorRef;
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    internal::save_connector,
    registry::{AuditAction, ConnectorWrite, RegistryEntity},
};
use serde_json::{Map, Value, json};

use super::{
    connection_use,
    connector_kind::{config_schema, object_kind},
    context::ApiContext,
    deferred_versions::deferred,
    dependents,
    draft::StoredDraft,
    dto::{ConnectionView, DependentWorkflows, StoredMetadata, WithDocument},
    endpoints,
    error::{conflict, errors_only, invalid_at, not_found, precondition_failed, reject_if_any},
    etag::etag,
    filter::list_filtered,
    request::{ApiRequest, ApiResponse},
    resources, secret, source_key,
};
use crate::{
    clock::rfc3339_ms,
    http::problem::HttpProblem,
    platform::{ConnectorDirection, DatasetSampleRequest},
};

/// Fields that the API adds to responses and ignores in requests.
pub(super) const READ_ONLY_FIELDS: [&str; 3] = ["etag", "created_at", "changed_at"];

/// IDs that would collide with API routes.
pub(crate) const RESERVED_IDS: [&str; 3] = ["test", "import", "validate"];

pub(super) fn direction_name(direction: ConnectorDirection) -> &'static str {
    match direction {
        ConnectorDirection::Source => "source",
        ConnectorDirection::Sink => "sink",
    }
}

/// Returns a source or sink with its secrets masked.
pub(crate) fn view(
    context: &ApiContext,
    request: &ApiRequest,
    direction: ConnectorDirection,
    entity: &RegistryEntity,
) -> WithDocument<ConnectionView> {
    // I10: every response that contains a source or sink goes through here.
    let mut document = secret::masked(&*context.platform.connectors, direction, &entity.document);
    super::url_paths::hide_in_connector(context, request, direction, &mut document);

    let stored = ConnectorRef::from(&document);
    let view = ConnectionView {
        id: entity.id.to_string(),
        name: stored.name().map(str::to_owned),
        worker_id: stored.worker_id().map(str::to_owned),
        kind: stored.kind().to_owned(),
        connection: stored.connection().map(str::to_owned),
        config: stored.config().as_object().cloned().unwrap_or_default(),
        metadata: metadata(entity),
    };
    WithDocument { document, view }
}

/// Returns the `ETag` and timestamps.
pub(crate) fn metadata(entity: &RegistryEntity) -> StoredMetadata {
    StoredMetadata {
        etag: etag(entity.version),
        created_at: rfc3339_ms(entity.created_ms as i64),
        changed_at: rfc3339_ms(entity.changed_ms as i64),
    }
}

/// Prepares a submitted source or sink for storage: validates it, encrypts its secrets, and keeps
/// the previous values of omitted secrets.
pub(crate) async fn prepare(
    context: &ApiContext,
    request: &ApiRequest,
    direction: ConnectorDirection,
    id: &str,
    mut document: Map<String, Value>,
    previous: Option<&Map<String, Value>>,
    bundled_connections: &[Value],
) -> Result<Map<String, Value>, HttpProblem> {
    connection_use::authorize(context, request, &document).await?;
    let roles = hermod_sdk::OptionRoles::of_all(config_schema(context, direction, &document));
    let retained = previous
        .map(|previous| connection_use::without_replaced_options(previous, &document, &roles));
    let previous = retained.as_ref();

    for name in READ_ONLY_FIELDS {
        document.remove(name);
    }
    document.insert("id".to_owned(), id.into());
    let owner = ObjectKey::new(object_kind(direction), id);
    // The defaults depend on what all members support.
    context.platform.cluster.wait_for_new_members().await;
    let platform = &context.platform;
    let submitted_config = ConnectorRef::from(&document).config().clone();
    secret::prepare(platform, direction, &owner, &mut document, previous)?;
    if let Some(schema) = config_schema(context, direction, &document) {
        hermod_sdk::apply_new_defaults(&mut document, schema, previous);
    }
    // `null` removes a key.
    if let Some(Value::Object(config)) = ConnectorRef::config_mut(&mut document) {
        config.retain(|_, value| !value.is_null());
    }
    if let Some(previous) = previous {
        secret::reject_redirected(
            platform,
            direction,
            &owner,
            &submitted_config,
            &document,
            previous,
        )?;
    }
    resources::authorize_connection(context, request, direction, &document, previous).await?;
    let full_document =
        connection_use::resolve(context, &document, &roles, bundled_connections).await?;
    context.platform.cluster.wait_for_new_members().await;
    let errors = errors_only(
        context
            .platform
            .connectors
            .validate_connection(direction, &full_document),
    );
    reject_if_any(errors)?;
    Ok(document)
}

/// Returns the ID for a new object, generating one if the document has none.
pub(crate) fn new_id(document: &Map<String, Value>) -> Result<String, HttpProblem> {
    match document.get("id").and_then(Value::as_str) {
        Some(id) if RESERVED_IDS.contains(&id) => {
            Err(invalid_at("/id", "this ID is reserved by the API"))
        }
        Some(id) => Ok(id.to_owned()),
        None => Ok(uuid::Uuid::now_v7().to_string()),
    }
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let page = list_filtered(&context, object_kind(direction), &request).await?;
    Ok(ApiResponse::json(&page.map(|entity| {
        view(&context, &request, direction, &entity)
    })))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let entity = context
        .registry
        .get(object_kind(direction), request.id())
        .await?;
    Ok(ApiResponse::json(&view(&context, &request, direction, &entity)).etag(entity.version))
}

/// Adds the new document to the audit entry, with secrets masked (I10).
fn with_document(
    context: &ApiContext,
    direction: ConnectorDirection,
    audit: AuditAction,
    document: &Map<String, Value>,
) -> AuditAction {
    audit.with(
        "after",
        secret::masked(&*context.platform.connectors, direction, document),
    )
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let document = request.take_object();
    let id = new_id(&document)?;
    let document = prepare(&context, &request, direction, &id, document, None, &[]).await?;
    let audit = match direction {
        ConnectorDirection::Source => request.audit(AuditKind::SourceCreate),
        ConnectorDirection::Sink => request.audit(AuditKind::SinkCreate),
    };
    let audit = with_document(&context, direction, audit, &document);
    let kind = object_kind(direction);
    context
        .registry
        .save_connection(kind, &id, document, ObjectPrecondition::Absent, &audit)
        .await?;
    let entity = context.registry.get(kind, &id).await?;
    Ok(ApiResponse::created(&view(&context, &request, direction, &entity)).etag(entity.version))
}

/// Returns the stored source or sink, and the valid document with which a request would replace it.
async fn prepare_update(
    context: &ApiContext,
    request: &mut ApiRequest,
    direction: ConnectorDirection,
) -> Result<(RegistryEntity, Map<String, Value>), HttpProblem> {
    let kind = object_kind(direction);
    let id = request.id().to_owned();
    let stored = context.registry.get(kind, &id).await?;
    let document = request.take_object();
    ensure_same_id(&document, &id)?;

    let previous = Some(&stored.document);
    let document = prepare(context, request, direction, &id, document, previous, &[]).await?;
    let key = ObjectKey::new(kind, id.as_str());
    dependents::check_change(context, request, &[(&key, &document)], None).await?;
    Ok((stored, document))
}

pub(crate) async fn plan_source_update(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let direction = ConnectorDirection::Source;
    let (stored, document) = prepare_update(&context, &mut request, direction).await?;
    let key = ObjectKey::new(ObjectKind::Source, request.id());
    let plan = source_key::preview(&context, (&key, &document), &stored.document).await?;
    Ok(ApiResponse::json(&plan))
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let (kind, id) = (object_kind(direction), request.id().to_owned());
    let (stored, document) = prepare_update(&context, &mut request, direction).await?;
    let key = ObjectKey::new(kind, id.as_str());
    if kind == ObjectKind::Source {
        source_key::ensure_accepted(&context, (&key, &document), &stored.document).await?;
    }
    let list_name = format!("{}s", direction_name(direction));
    let change = json!({ &list_name: [&document] });
    let relocate = |pointer: &str| pointer.replacen(&format!("/{list_name}/0"), "", 1);
    let _claim = endpoints::claim(&context, &change, relocate).await?;
    let audit = match direction {
        ConnectorDirection::Source => request.audit(AuditKind::SourceUpdate),
        ConnectorDirection::Sink => request.audit(AuditKind::SinkUpdate),
    };
    let masked = secret::masked(&*context.platform.connectors, direction, &stored.document);
    let audit = with_document(&context, direction, audit.with("before", masked), &document);
    let write = ConnectorWrite {
        key,
        document,
        expect: request.precondition(),
        audit,
    };
    save_connector(&context.registry, write, &deferred(&request))
        .await
        .map_err(precondition_failed)?;
    let entity = context.registry.get(kind, &id).await?;
    Ok(ApiResponse::json(&view(&context, &request, direction, &entity)).etag(entity.version))
}

/// Rejects a document whose ID differs from the one in the path.
pub(crate) fn ensure_same_id(document: &Map<String, Value>, id: &str) -> Result<(), HttpProblem> {
    match document.get("id").and_then(Value::as_str) {
        Some(document_id) if document_id != id => {
            Err(invalid_at("/id", "the ID cannot be changed"))
        }
        _ => Ok(()),
    }
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let audit = match direction {
        ConnectorDirection::Source => request.audit(AuditKind::SourceDelete),
        ConnectorDirection::Sink => request.audit(AuditKind::SinkDelete),
    };
    if dependents::is_audit_sink(
        &context,
        &ObjectKey::new(object_kind(direction), request.id()),
    )
    .await?
    {
        return Err(conflict(
            "the sink receives the audit log. Change the setting `audit_sink` first",
        ));
    }
    let precondition = request.precondition();
    let deleted = context
        .registry
        .delete_connection(object_kind(direction), request.id(), precondition, &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn dependent_workflows(
    context: Arc<ApiContext>,
    request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let kind = object_kind(direction);
    context.registry.get(kind, request.id()).await?;
    let key = ObjectKey::new(kind, request.id());
    let workflows = context.registry.users_of(&key).await?;
    Ok(ApiResponse::json(&DependentWorkflows { workflows }))
}

/// Tests an unsaved source or sink. If it has the ID of a saved one, omitted secrets are taken from
/// that one.
pub(crate) async fn test(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let audit = test_audit(&request, direction);
    let decrypted = prepare_for_test(&context, &mut request, direction, audit).await?;
    Ok(ApiResponse::json(
        &context
            .platform
            .connectors
            .test_connection(direction, decrypted)
            .await,
    ))
}

/// Lists the datasets that a source or sink can access. As in [`test`], it does not have to be
/// saved.
pub(crate) async fn discover(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (direction, audit) = match request.path_param("direction") {
        "source" => (
            ConnectorDirection::Source,
            request.audit(AuditKind::SourceDiscover),
        ),
        "sink" => (
            ConnectorDirection::Sink,
            request.audit(AuditKind::SinkDiscover),
        ),
        _ => return Err(not_found("the direction must be `source` or `sink`")),
    };
    let decrypted = prepare_for_test(&context, &mut request, direction, audit).await?;
    let sample = request.query_param("sample").map(|dataset| {
        DatasetSampleRequest::new(
            dataset.to_owned(),
            request.query_number("messages", 5).clamp(1, 100) as usize,
        )
    });
    let discovery = context
        .platform
        .connectors
        .discover(direction, decrypted, sample)
        .await;
    let mut discovery = discovery.map_err(|error| invalid_at("/config", error))?;
    if request.query_flag("brief") {
        discovery = discovery.brief(request.query_param("sample"));
    }
    Ok(ApiResponse::json(&discovery))
}

fn test_audit(request: &ApiRequest, direction: ConnectorDirection) -> AuditAction {
    match direction {
        ConnectorDirection::Source => request.audit(AuditKind::SourceTest),
        ConnectorDirection::Sink => request.audit(AuditKind::SinkTest),
    }
}

/// Returns the submitted document with its secrets decrypted, and records the attempt in the audit
/// log.
pub(super) async fn prepare_for_test(
    context: &ApiContext,
    request: &mut ApiRequest,
    direction: ConnectorDirection,
    audit: AuditAction,
) -> Result<Value, HttpProblem> {
    let mut document = request.take_object();
    if let Some(workflow) = request.query_param("draft") {
        let draft = StoredDraft::load(context, request, workflow).await?;
        let list = format!("{}s", direction_name(direction));
        draft
            .secrets(context, &list, direction)
            .restore(&mut document)?;
    }

    let id = ConnectorRef::from(&document)
        .id()
        .unwrap_or("test")
        .to_owned();
    let owner = ObjectKey::new(object_kind(direction), id.as_str());
    let stored = context.registry.find(owner.kind, &id).await?;
    let stored = stored.as_ref().map(|entity| &entity.document);
    let prepared = prepare(context, request, direction, &id, document, stored, &[]).await;
    // Omit a rejected document, which may hold a secret under a misspelled key.
    let audit = match &prepared {
        Ok(document) => audit.with(
            "tested",
            secret::masked(&*context.platform.connectors, direction, document),
        ),
        Err(_) => audit.with("refused", true),
    };
    context.registry.record(audit.draft(&owner)).await?;
    let document = prepared?;
    Ok(secret::decrypt_all(
        &*context.platform.secrets,
        &owner,
        &Value::Object(document),
    )?)
}

/// Tests a saved source or sink.
pub(crate) async fn test_saved(
    context: Arc<ApiContext>,
    request: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let entity = context
        .registry
        .get(object_kind(direction), request.id())
        .await?;
    let owner = ObjectKey::new(object_kind(direction), request.id());
    let audit = test_audit(&request, direction);
    context.registry.record(audit.draft(&owner)).await?;
    let decrypted = secret::decrypt_all(
        &*context.platform.secrets,
        &owner,
        &Value::Object(entity.document),
    )?;
    Ok(ApiResponse::json(
        &context
            .platform
            .connectors
            .test_connection(direction, decrypted)
            .await,
    ))
}
