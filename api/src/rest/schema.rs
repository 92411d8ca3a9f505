//! Handlers for the schemas that workflows reference.

use std::sync::Arc;

use hermod_model::document::SchemaRef;
use hermod_schemas::CompatibilityLevel;
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKind, ReadConsistency, registry::RegistryEntity};
use serde::Deserialize as _;

use super::{
    connection::{ensure_same_id, metadata},
    context::ApiContext,
    dto::{
        DependentWorkflows, SchemaVersionView, SchemaView, UnpagedList, ValidationResponse,
        WithDocument,
    },
    error::{conflict, error_at, invalid_at, precondition_failed},
    filter::list_filtered,
    request::{ApiRequest, ApiResponse},
};
use crate::{
    clock::rfc3339_ms,
    http::problem::HttpProblem,
    schemas::{NewSchema, SchemaError, check_schema, register_schema},
};

impl From<SchemaError> for HttpProblem {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Registry(error) => error.into(),
            error => invalid_at("/schema", error.to_string()),
        }
    }
}

fn view(entity: &RegistryEntity) -> WithDocument<SchemaView> {
    let stored = SchemaRef::from(&entity.document);
    let view = SchemaView {
        id: entity.id.to_string(),
        version: stored.version().unwrap_or_default(),
        compatibility: stored.compatibility().to_owned(),
        owner: stored.owner().map(str::to_owned),
        description: stored.description().map(str::to_owned),
        kind: None,
        schema: None,
        references: None,
        message: None,
        metadata: metadata(entity),
    };
    WithDocument {
        document: entity.document.clone(),
        view,
    }
}

/// Returns a schema with the definition of its latest version.
async fn with_latest_version(
    context: &ApiContext,
    name: &str,
) -> Result<(WithDocument<SchemaView>, RegistryEntity), HttpProblem> {
    let entity = context.registry.get(ObjectKind::Schema, name).await?;
    let mut schema = view(&entity);
    let latest = context
        .registry
        .schema_version(name, schema.view.version)
        .await?;

    let definition = SchemaRef::from(&latest.document);
    schema.view.kind = Some(definition.kind().to_owned());
    schema.view.schema = Some(definition.definition().to_owned());
    schema.view.references = definition.references().cloned();
    schema.view.message = definition.message().map(str::to_owned);
    Ok((schema, entity))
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
    let problem = |message: String| error_at("/schema", message);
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

fn version_view(entity: RegistryEntity) -> WithDocument<SchemaVersionView> {
    let stored = SchemaRef::from(&entity.document);
    let view = SchemaVersionView {
        version: stored.version().unwrap_or_default(),
        kind: stored.kind().to_owned(),
        schema: stored.definition().to_owned(),
        references: stored
            .references()
            .and_then(|references| Vec::deserialize(references).ok())
            .unwrap_or_default(),
        author: stored.author().to_owned(),
        registered_at: rfc3339_ms(entity.created_ms as i64),
    };
    WithDocument {
        document: entity.document,
        view,
    }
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
