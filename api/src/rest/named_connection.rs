//! Handlers for named connections.

pub(super) mod definition;

use std::{sync::Arc, time::Instant};

use hermod_model::{
    document::ConnectorRef,
    resources::{NamedConnectionDraft, NamedConnectionView, WithDocument},
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKind,
    internal::{connection_key, connection_users, list_connections, save_connector},
    registry::RegistryEntity,
};
use serde_json::Value;

use super::{
    connection::{ensure_same_id, metadata, new_id},
    context::ApiContext,
    deferred_versions::deferred,
    dependents,
    dto::ConnectionUsage,
    error::{conflict, precondition_failed},
    page::paginate,
    request::{ApiRequest, ApiResponse},
    secret,
};
use crate::{
    http::problem::HttpProblem,
    platform::{ConnectionTestResult, ConnectorDirection},
};

fn view(
    context: &ApiContext,
    request: &ApiRequest,
    entity: &RegistryEntity,
) -> WithDocument<NamedConnectionView> {
    let mut document = definition::masked(context, &entity.document);
    super::url_paths::hide_in_connector(context, request, ConnectorDirection::Sink, &mut document);

    let stored = ConnectorRef::from(&document);
    let definition = NamedConnectionDraft {
        id: stored.id().map(str::to_owned),
        name: stored.name().map(str::to_owned),
        kind: stored.kind().to_owned(),
        config: stored.config().as_object().cloned().unwrap_or_default(),
        allow_editors: stored.allow_editors().as_bool(),
    };
    let view = NamedConnectionView {
        definition,
        metadata: metadata(entity),
    };
    WithDocument { document, view }
}

async fn load(context: &ApiContext, id: &str) -> Result<RegistryEntity, HttpProblem> {
    let key = connection_key(id);
    Ok(context.registry.get(key.kind, &key.id).await?)
}

async fn respond(
    context: &ApiContext,
    request: &ApiRequest,
    id: &str,
) -> Result<ApiResponse, HttpProblem> {
    let entity = load(context, id).await?;
    Ok(ApiResponse::json(&view(context, request, &entity)).etag(entity.version))
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let search = request
        .query_param("search")
        .unwrap_or_default()
        .to_lowercase();
    let mut matching = Vec::new();
    for object in list_connections(&context.registry).await? {
        let entity = RegistryEntity::read(&object)?;
        if ["id", "name"]
            .iter()
            .filter_map(|field| entity.text(field))
            .any(|text| text.to_lowercase().contains(&search))
        {
            matching.push(entity);
        }
    }

    let page = paginate(&request, matching).map(|entity| view(&context, &request, &entity));
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    respond(&context, &request, request.id()).await
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let document = request.take_object();
    let id = new_id(&document)?;
    let key = connection_key(&id);
    if context.registry.latest(key.kind, &key.id).await?.is_some() {
        return Err(conflict(format!("connection `{id}` already exists")));
    }

    let write = definition::prepare(&context, &request, &id, document, None).await?;
    context
        .registry
        .save_connection(
            key.kind,
            &key.id,
            write.document,
            write.expect,
            &write.audit,
        )
        .await?;
    Ok(respond(&context, &request, &id).await?.mark_created())
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let document = request.take_object();
    let id = request.id();
    let stored = load(&context, id).await?;
    ensure_same_id(&document, id)?;

    let mut write = definition::prepare(&context, &request, id, document, Some(&stored)).await?;
    dependents::check_change(&context, &request, &[(&write.key, &write.document)], None).await?;
    write.expect = request.precondition();
    save_connector(&context.registry, write, &deferred(&request))
        .await
        .map_err(precondition_failed)?;
    respond(&context, &request, id).await
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let key = connection_key(request.id());
    let audit = request.audit(AuditKind::ConnectionDelete);
    context
        .registry
        .delete_connection(key.kind, &key.id, request.precondition(), &audit)
        .await
        .map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn usage(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    load(&context, request.id()).await?;
    let key = connection_key(request.id());
    let workflows = context.registry.users_of(&key).await?;
    let users = connection_users(&context.registry, &key).await?;

    let ids = |kind: ObjectKind| {
        users
            .iter()
            .filter(|user| user.kind == kind)
            .map(|user| user.id.to_string())
            .collect()
    };
    Ok(ApiResponse::json(&ConnectionUsage {
        sources: ids(ObjectKind::Source),
        sinks: ids(ObjectKind::Sink),
        workflows,
    }))
}

/// Tests a connection through the first source or sink that uses it, or else as an example sink.
pub(crate) async fn test(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let connection = load(&context, request.id()).await?;
    let key = connection_key(request.id());
    context
        .registry
        .record(request.audit(AuditKind::ConnectionTest).draft(&key))
        .await?;

    let users = connection_users(&context.registry, &key).await?;
    let direction = match users.first() {
        Some(user) if user.kind == ObjectKind::Source => ConnectorDirection::Source,
        _ => ConnectorDirection::Sink,
    };
    let secrets = &*context.platform.secrets;
    let connector = if let Some(user) = users.first() {
        let stored = context.registry.get(user.kind, &user.id).await?;
        secret::decrypt_all(secrets, user, &Value::Object(stored.document))?
    } else {
        let decrypted = secret::decrypt_all(secrets, &key, &Value::Object(connection.document))?;
        let sink = definition::example_sink(&context, &decrypted);
        if matches!(ConnectorRef::from(&sink).kind(), "postgres" | "mysql") {
            return Ok(ApiResponse::json(&test_database(&context, sink).await));
        }
        sink
    };

    let result = context
        .platform
        .connectors
        .test_connection(direction, connector)
        .await;
    Ok(ApiResponse::json(&result))
}

/// Tests a database by listing its tables. A sink's test would judge the example's table, and
/// require privileges that a connection for reading does not need.
async fn test_database(context: &ApiContext, sink: Value) -> ConnectionTestResult {
    let started = Instant::now();
    let listed = context
        .platform
        .connectors
        .discover(ConnectorDirection::Sink, sink, None)
        .await;

    ConnectionTestResult {
        ok: listed.is_ok(),
        step: "connection".to_owned(),
        message: listed.err(),
        took_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
    }
}
