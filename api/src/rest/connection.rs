//! Handlers for sources and sinks.

use std::sync::Arc;

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    registry::{AuditAction, RegistryEntity},
};
use serde_json::{Map, Value, json};

use super::{
    ApiContext, dependents,
    dto::DependentWorkflows,
    endpoints,
    error::{conflict, invalid, invalid_at, not_found, precondition_failed},
    filter::list_filtered,
    request::{ApiRequest, ApiResponse, etag},
    resources, secret,
};
use crate::{
    clock::rfc3339_ms,
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    platform::{ConnectorDirection, DatasetSampleRequest},
};

/// Fields that the API adds to responses and ignores in requests.
const READ_ONLY_FIELDS: [&str; 3] = ["etag", "created_at", "changed_at"];

/// IDs that would collide with API routes.
pub(crate) const RESERVED_IDS: [&str; 3] = ["test", "import", "validate"];

/// Returns the object kind for sources or sinks.
pub(crate) fn object_kind(direction: ConnectorDirection) -> ObjectKind {
    match direction {
        ConnectorDirection::Source => ObjectKind::Source,
        ConnectorDirection::Sink => ObjectKind::Sink,
    }
}

fn direction_name(direction: ConnectorDirection) -> &'static str {
    match direction {
        ConnectorDirection::Source => "source",
        ConnectorDirection::Sink => "sink",
    }
}

/// Returns a source or sink with its secrets masked.
pub(crate) fn view(
    shared: &ApiContext,
    direction: ConnectorDirection,
    entity: &RegistryEntity,
) -> Map<String, Value> {
    // I10: every response that contains a source or sink goes through here.
    let mut document = secret::masked(&*shared.platform.connectors, direction, &entity.document);
    document.insert("id".to_owned(), (*entity.id).into());
    add_metadata(&mut document, entity);
    document
}

/// Adds the `ETag` and timestamps.
pub(crate) fn add_metadata(document: &mut Map<String, Value>, entity: &RegistryEntity) {
    let times = [
        ("etag", etag(entity.version)),
        ("created_at", rfc3339_ms(entity.created_ms as i64)),
        ("changed_at", rfc3339_ms(entity.changed_ms as i64)),
    ];
    for (name, text) in times {
        document.insert(name.to_owned(), text.into());
    }
}

/// Prepares a submitted source or sink for storage: validates it, encrypts its secrets, and keeps
/// the previous values of omitted secrets.
pub(crate) async fn prepare(
    shared: &ApiContext,
    call: &ApiRequest,
    direction: ConnectorDirection,
    id: &str,
    mut document: Map<String, Value>,
    before: Option<&Map<String, Value>>,
) -> Result<Map<String, Value>, HttpProblem> {
    for name in READ_ONLY_FIELDS {
        document.remove(name);
    }
    document.insert("id".to_owned(), id.into());
    let owner = ObjectKey::new(object_kind(direction), id);
    let (platform, given) = (&shared.platform, document.get("config").cloned());
    secret::prepare(platform, direction, &owner, &mut document, before)?;
    if let Some(schema) = config_schema(shared, direction, &document) {
        hermod_sdk::apply_new_defaults(&mut document, schema, before);
    }
    // `null` removes a key.
    if let Some(Value::Object(config)) = document.get_mut("config") {
        config.retain(|_, value| !value.is_null());
    }
    if let Some(before) = before {
        let given = given.unwrap_or_default();
        secret::reject_redirected(platform, direction, &owner, (&given, &document), before)?;
    }
    resources::authorize_connection(shared, call, direction, &document, before).await?;
    let whole = Value::Object(document.clone());
    let problems = errors_only(
        shared
            .platform
            .connectors
            .validate_connection(direction, &whole),
    );
    if !problems.is_empty() {
        return Err(invalid(problems));
    }
    Ok(document)
}

/// Returns the configuration schema of a source or sink, if its connector type exists.
pub(crate) fn config_schema<'a>(
    shared: &'a ApiContext,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
) -> Option<&'a Value> {
    let kind = document.get("type")?.as_str()?;
    let mut connectors = shared.platform.connectors.connectors().iter();
    let found =
        connectors.find(|connector| connector.direction == direction && connector.kind == kind);
    found.map(|connector| &connector.schema)
}

/// Filters out warnings.
pub(crate) fn errors_only(mut problems: Vec<DocumentDiagnostic>) -> Vec<DocumentDiagnostic> {
    problems.retain(|problem| !problem.warning);
    problems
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
    shared: Arc<ApiContext>,
    call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let page = list_filtered(&shared, object_kind(direction), &call).await?;
    Ok(ApiResponse::json(
        &page.map(|entity| view(&shared, direction, &entity)),
    ))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let entity = shared
        .registry
        .get(object_kind(direction), call.id())
        .await?;
    Ok(ApiResponse::json(&view(&shared, direction, &entity)).etag(entity.version))
}

/// Adds the new document to the audit entry, with secrets masked (I10).
fn with_document(
    shared: &ApiContext,
    direction: ConnectorDirection,
    audit: AuditAction,
    document: &Map<String, Value>,
) -> AuditAction {
    audit.with(
        "after",
        secret::masked(&*shared.platform.connectors, direction, document),
    )
}

pub(crate) async fn create(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let document = call.take_object();
    let id = new_id(&document)?;
    let document = prepare(&shared, &call, direction, &id, document, None).await?;
    let audit = match direction {
        ConnectorDirection::Source => call.audit("source.create"),
        ConnectorDirection::Sink => call.audit("sink.create"),
    };
    let audit = with_document(&shared, direction, audit, &document);
    let kind = object_kind(direction);
    shared
        .registry
        .save_connection(kind, &id, document, ObjectPrecondition::Absent, &audit)
        .await?;
    let entity = shared.registry.get(kind, &id).await?;
    Ok(ApiResponse::created(&view(&shared, direction, &entity)).etag(entity.version))
}

pub(crate) async fn update(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let (kind, id) = (object_kind(direction), call.id().to_owned());
    let before = shared.registry.get(kind, &id).await?;
    let document = call.take_object();
    ensure_same_id(&document, &id)?;
    let document = prepare(
        &shared,
        &call,
        direction,
        &id,
        document,
        Some(&before.document),
    )
    .await?;
    let key = ObjectKey::new(kind, id.as_str());
    dependents::check_change(&shared, &call, &[(&key, &document)], None).await?;
    let list = format!("{}s", direction_name(direction));
    let change = json!({ &list: [&document] });
    let relocate = |pointer: &str| pointer.replacen(&format!("/{list}/0"), "", 1);
    let _claim = endpoints::claim(&shared, &change, relocate).await?;
    let audit = match direction {
        ConnectorDirection::Source => call.audit("source.update"),
        ConnectorDirection::Sink => call.audit("sink.update"),
    };
    let masked = secret::masked(&*shared.platform.connectors, direction, &before.document);
    let audit = with_document(&shared, direction, audit.with("before", masked), &document);
    let saved = shared
        .registry
        .save_connection(kind, &id, document, call.precondition(), &audit)
        .await;
    saved.map_err(precondition_failed)?;
    let entity = shared.registry.get(kind, &id).await?;
    Ok(ApiResponse::json(&view(&shared, direction, &entity)).etag(entity.version))
}

/// Rejects a document whose ID differs from the one in the path.
pub(crate) fn ensure_same_id(document: &Map<String, Value>, id: &str) -> Result<(), HttpProblem> {
    match document.get("id").and_then(Value::as_str) {
        Some(other) if other != id => Err(invalid_at("/id", "the ID cannot be changed")),
        _ => Ok(()),
    }
}

pub(crate) async fn delete(
    shared: Arc<ApiContext>,
    call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let audit = match direction {
        ConnectorDirection::Source => call.audit("source.delete"),
        ConnectorDirection::Sink => call.audit("sink.delete"),
    };
    if dependents::is_audit_sink(&shared, &ObjectKey::new(object_kind(direction), call.id()))
        .await?
    {
        return Err(conflict(
            "the sink receives the audit log; change the setting `audit_sink` first",
        ));
    }
    let expect = call.precondition();
    let deleted = shared
        .registry
        .delete_connection(object_kind(direction), call.id(), expect, &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn users(
    shared: Arc<ApiContext>,
    call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let kind = object_kind(direction);
    shared.registry.get(kind, call.id()).await?;
    let key = ObjectKey::new(kind, call.id());
    let workflows = shared.registry.users_of(&key).await?;
    Ok(ApiResponse::json(&DependentWorkflows { workflows }))
}

/// Tests an unsaved source or sink. If it has the ID of a saved one, omitted secrets are taken from
/// that one.
pub(crate) async fn test(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let audit = test_audit(&call, direction);
    let decrypted = prepare_for_test(&shared, &mut call, direction, audit).await?;
    Ok(ApiResponse::json(
        &shared
            .platform
            .connectors
            .test_connection(direction, decrypted)
            .await,
    ))
}

/// Lists the datasets that a source or sink can access. As in [`test`], it does not have to be
/// saved.
pub(crate) async fn discover(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (direction, audit) = match call.path_param("direction") {
        "source" => (ConnectorDirection::Source, call.audit("source.discover")),
        "sink" => (ConnectorDirection::Sink, call.audit("sink.discover")),
        _ => return Err(not_found("the direction must be `source` or `sink`")),
    };
    let decrypted = prepare_for_test(&shared, &mut call, direction, audit).await?;
    let sample = call
        .query_param("sample")
        .map(|dataset| DatasetSampleRequest {
            dataset: dataset.to_owned(),
            messages: call.query_number("messages", 5).clamp(1, 100) as usize,
        });
    let found = shared
        .platform
        .connectors
        .discover(direction, decrypted, sample)
        .await;
    let mut found = found.map_err(|error| invalid_at("/config", error))?;
    if call.query_flag("brief") {
        found = found.brief(call.query_param("sample"));
    }
    Ok(ApiResponse::json(&found))
}

fn test_audit(call: &ApiRequest, direction: ConnectorDirection) -> AuditAction {
    match direction {
        ConnectorDirection::Source => call.audit("source.test"),
        ConnectorDirection::Sink => call.audit("sink.test"),
    }
}

/// Returns the submitted document with its secrets decrypted, and records the attempt in the audit
/// log.
async fn prepare_for_test(
    shared: &ApiContext,
    call: &mut ApiRequest,
    direction: ConnectorDirection,
    audit: AuditAction,
) -> Result<Value, HttpProblem> {
    let document = call.take_object();
    let id = document
        .get("id")
        .and_then(Value::as_str)
        .unwrap_or("test")
        .to_owned();
    let owner = ObjectKey::new(object_kind(direction), id.as_str());
    let before = shared.registry.find(owner.kind, &id).await?;
    let before = before.as_ref().map(|entity| &entity.document);
    let prepared = prepare(shared, call, direction, &id, document, before).await;
    // Omit a rejected document, which may hold a secret under a misspelled key.
    let audit = match &prepared {
        Ok(document) => audit.with(
            "tested",
            secret::masked(&*shared.platform.connectors, direction, document),
        ),
        Err(_) => audit.with("refused", true),
    };
    shared.registry.record(audit.draft(&owner)).await?;
    let document = prepared?;
    Ok(secret::decrypt_all(
        &*shared.platform.secrets,
        &owner,
        &Value::Object(document),
    )?)
}

/// Tests a saved source or sink.
pub(crate) async fn test_saved(
    shared: Arc<ApiContext>,
    call: ApiRequest,
    direction: ConnectorDirection,
) -> Result<ApiResponse, HttpProblem> {
    let entity = shared
        .registry
        .get(object_kind(direction), call.id())
        .await?;
    let owner = ObjectKey::new(object_kind(direction), call.id());
    let audit = test_audit(&call, direction);
    shared.registry.record(audit.draft(&owner)).await?;
    let decrypted = secret::decrypt_all(
        &*shared.platform.secrets,
        &owner,
        &Value::Object(entity.document),
    )?;
    Ok(ApiResponse::json(
        &shared
            .platform
            .connectors
            .test_connection(direction, decrypted)
            .await,
    ))
}
