//! Handlers for the schemas that workflows reference.

use std::sync::Arc;

use hermod_schemas::CompatibilityLevel;
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKind, ReadConsistency, registry::RegistryEntity};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{
    connection::{add_metadata, ensure_same_id},
    context::ApiContext,
    dto::{DependentWorkflows, SCHEMA_NAME_PATTERN, UnpagedList, ValidationResponse},
    error::{conflict, invalid_at, precondition_failed},
    filter::list_filtered,
    request::{ApiRequest, ApiResponse},
};
use crate::{
    clock::rfc3339_ms,
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    schemas::{NewSchema, SchemaError, check_schema, register_schema},
};

/// A registered schema.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct SchemaView {
    /// Schema name.
    id: String,
    /// Latest version number.
    version: u64,
    /// The compatibility mode that new versions must satisfy.
    compatibility: String,
    /// The person or team that maintains the schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    /// Format of the latest version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    r#type: Option<String>,
    /// Definition of the latest version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    schema: Option<String>,
    /// Object version, for use in `If-Match`.
    etag: String,
    /// Creation time.
    created_at: String,
    /// Last modification time.
    changed_at: String,
}

/// A version of a schema.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct SchemaVersionView {
    /// Version number.
    version: u64,
    /// Schema format.
    r#type: String,
    /// Schema definition.
    schema: String,
    /// The schemas that this one references.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    references: Vec<SchemaReference>,
    /// The user who registered the version.
    author: String,
    /// Registration time.
    registered_at: String,
}

/// A schema that another schema references.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct SchemaReference {
    /// The name by which it is referenced: the `$ref` in a JSON Schema, the full name of an Avro
    /// type, or the path of a Protobuf `import`.
    #[schemars(length(min = 1, max = 500))]
    name: String,
    /// Schema definition. JSON definitions may be given inline instead of as a string.
    schema: Value,
}

/// A request to register a schema version.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct SchemaDraft {
    /// Schema name. If the schema exists, a new version is added to it.
    #[schemars(regex(pattern = SCHEMA_NAME_PATTERN))]
    name: String,
    /// Schema format: `json`, `avro` or `protobuf`.
    #[schemars(regex(pattern = "^(json|avro|protobuf)$"))]
    r#type: String,
    /// Schema definition. JSON definitions may be given inline instead of as a string.
    schema: Value,
    /// The schemas that this one references.
    #[serde(default)]
    #[schemars(length(max = 100))]
    references: Vec<SchemaReference>,
    /// The Protobuf message to use. Defaults to the first one in the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// The person or team that maintains the schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    owner: Option<String>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2000))]
    description: Option<String>,
    /// The compatibility mode for this and later versions: `backward` (the default), `forward` or
    /// `full`, each optionally with the suffix `_transitive`, or `none`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    compatibility: Option<String>,
}

/// The properties of a schema that are independent of its versions.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SchemaSettings {
    /// The person or team that maintains the schema.
    #[serde(default)]
    #[schemars(length(max = 200))]
    owner: Option<String>,
    /// Human-readable description.
    #[serde(default)]
    #[schemars(length(max = 2000))]
    description: Option<String>,
    /// The compatibility mode that new versions must satisfy.
    #[serde(default)]
    compatibility: Option<String>,
}

impl From<SchemaError> for HttpProblem {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Registry(error) => error.into(),
            error => invalid_at("/schema", error.to_string()),
        }
    }
}

fn view(entity: &RegistryEntity) -> Map<String, Value> {
    let mut document = entity.document.clone();
    document.insert("id".to_owned(), (*entity.id).into());
    add_metadata(&mut document, entity);
    document
}

/// Returns a schema with the definition of its latest version.
async fn with_latest_version(
    context: &ApiContext,
    name: &str,
) -> Result<(Map<String, Value>, RegistryEntity), HttpProblem> {
    let entity = context.registry.get(ObjectKind::Schema, name).await?;
    let mut document = view(&entity);
    let version = entity.document.get("version").and_then(Value::as_u64);
    let latest = context
        .registry
        .schema_version(name, version.unwrap_or_default());
    for (key, value) in latest.await?.document {
        if matches!(&*key, "type" | "schema" | "references" | "message") {
            document.insert(key, value);
        }
    }
    Ok((document, entity))
}

/// Fails while any member has not been upgraded to a release that supports schemas.
pub(crate) async fn ensure_cluster_support(context: &ApiContext) -> Result<(), HttpProblem> {
    context.platform.cluster.wait_for_new_members().await;
    let blocker = context.platform.cluster.schemas_blocker();
    blocker.map_or(Ok(()), |reason| Err(conflict(reason)))
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let page = list_filtered(&context, ObjectKind::Schema, &request).await?;
    Ok(ApiResponse::json(&page.map(|entity| view(&entity))))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (document, entity) = with_latest_version(&context, request.id()).await?;
    Ok(ApiResponse::json(&document).etag(entity.version))
}

pub(crate) async fn register(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    ensure_cluster_support(&context).await?;
    let new_schema = NewSchema::read(&request.take_object()).map_err(SchemaError::from)?;
    let audit = request.audit(AuditKind::SchemaRegister);
    let registration = register_schema(&context.registry, &new_schema, &audit).await?;
    let (document, entity) = with_latest_version(&context, &new_schema.name).await?;
    let response = ApiResponse::json(&document).etag(entity.version);
    Ok(if registration.was_there {
        response
    } else {
        response.mark_created()
    })
}

pub(crate) async fn check(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let new_schema = NewSchema::read(&request.take_object()).map_err(SchemaError::from);
    let result = match &new_schema {
        Ok(new_schema) => check_schema(&context.registry, new_schema).await,
        Err(_) => new_schema.map(drop),
    };
    let problem = |message: String| DocumentDiagnostic {
        pointer: "/schema".to_owned(),
        message,
        warning: false,
    };
    let problems = match result {
        Ok(()) => Vec::new(),
        Err(SchemaError::Incompatible { lines, .. }) => lines.into_iter().map(problem).collect(),
        Err(SchemaError::Flaw(defect)) => vec![problem(defect.message)],
        Err(error) => return Err(error.into()),
    };
    let valid = problems.is_empty();
    Ok(ApiResponse::json(&ValidationResponse {
        valid,
        problems,
        edition_changes: None,
    }))
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let name = request.id().to_owned();
    let document = request.take_object();
    ensure_same_id(&document, &name)?;
    if let Some(mode) = document.get("compatibility").filter(|mode| !mode.is_null()) {
        let parsed = CompatibilityLevel::deserialize(mode);
        parsed.map_err(|error| invalid_at("/compatibility", error.to_string()))?;
    }
    let mut settings = context
        .registry
        .get(ObjectKind::Schema, &name)
        .await?
        .document;
    settings.extend(document);
    settings.retain(|_, value| !value.is_null());
    let (precondition, audit) = (
        request.precondition(),
        request.audit(AuditKind::SchemaUpdate),
    );
    let saved = context
        .registry
        .save_schema(&name, settings, None, precondition, &audit);
    saved.await.map_err(precondition_failed)?;
    read(context, request).await
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (precondition, audit) = (
        request.precondition(),
        request.audit(AuditKind::SchemaDelete),
    );
    let deleted = context
        .registry
        .delete_schema(request.id(), precondition, &audit);
    deleted.await.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn dependent_workflows(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context
        .registry
        .get(ObjectKind::Schema, request.id())
        .await?;
    let workflows = context.registry.users_of_schema(request.id()).await?;
    Ok(ApiResponse::json(&DependentWorkflows { workflows }))
}

fn version_view(entity: RegistryEntity) -> Map<String, Value> {
    let registered_at = rfc3339_ms(entity.created_ms as i64);
    let mut document = entity.document;
    document.insert("registered_at".to_owned(), registered_at.into());
    document
}

pub(crate) async fn versions(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context
        .registry
        .get(ObjectKind::Schema, request.id())
        .await?;
    let versions = context
        .registry
        .schema_versions(request.id(), ReadConsistency::Local)
        .await?;
    let data = versions.into_iter().rev().map(version_view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn version(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let version_number = request.path_number("version")?;
    let version = context
        .registry
        .schema_version(request.id(), version_number)
        .await?;
    Ok(ApiResponse::json(&version_view(version)))
}
