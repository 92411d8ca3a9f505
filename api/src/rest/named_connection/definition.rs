//! Validates and encrypts the definitions of named connections, which only administrators can change.

use hermod_engine::internal::check_connection;
use hermod_model::document::ConnectorRef;
use hermod_sdk::{OptionRole, OptionRoles};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectPrecondition,
    internal::connection_key,
    registry::{AccessRole, ConnectorWrite, RegistryEntity},
};
use serde_json::{Map, Value, json};

use crate::{
    http::problem::HttpProblem,
    platform::ConnectorDirection,
    rest::{
        connection::{READ_ONLY_FIELDS, new_id},
        connector_kind::config_schema,
        context::ApiContext,
        error::{
            conflict, errors_only, forbidden, invalid, invalid_at, invalid_config, reject_if_any,
        },
        request::ApiRequest,
        resources, secret,
    },
};

/// A connection's options are described by the schema of the sink of the same type.
const DIRECTION: ConnectorDirection = ConnectorDirection::Sink;

/// The connections that a bundle defines.
#[derive(Default)]
pub(crate) struct BundledConnections {
    /// All of them in the bundle's order, with their secrets encrypted.
    pub(crate) documents: Vec<Value>,
    /// Those that are new or differ from the stored ones.
    pub(crate) writes: Vec<ConnectorWrite>,
}

/// Returns a connection with its secrets masked (I10).
pub(crate) fn masked(context: &ApiContext, document: &Map<String, Value>) -> Map<String, Value> {
    secret::masked(&*context.platform.connectors, DIRECTION, document)
}

/// Prepares the connections of a bundle. Anyone may include one as it was exported.
pub(crate) async fn prepare_bundled(
    context: &ApiContext,
    request: &ApiRequest,
    section: Option<&Value>,
) -> Result<BundledConnections, HttpProblem> {
    let mut bundled = BundledConnections::default();
    let items = section
        .and_then(Value::as_array)
        .map_or(&[][..], Vec::as_slice);

    for (index, item) in items.iter().enumerate() {
        let document = item.as_object().cloned().unwrap_or_default();
        let id = new_id(&document)?;
        let key = connection_key(&id);
        let stored = context.registry.latest(key.kind, &key.id).await?;
        if let Some(stored) = &stored
            && masked(context, &stored.document) == document
        {
            bundled.documents.push(stored.document.clone().into());
            continue;
        }

        let write = match prepare(context, request, &id, document, stored.as_ref()).await {
            Ok(write) => write,
            Err(problem) => {
                return Err(invalid(
                    problem.into_prefixed_errors(&format!("/connections/{index}"))?,
                ));
            }
        };
        let prepared = Value::Object(write.document.clone());
        let previous = stored.map_or(Value::Null, |stored| stored.document.into());
        let secrets = &*context.platform.secrets;
        if secret::decrypt_all(secrets, &key, &prepared)?
            != secret::decrypt_all(secrets, &key, &previous)?
        {
            bundled.writes.push(write);
        }
        bundled.documents.push(prepared);
    }
    Ok(bundled)
}

/// Prepares a submitted connection for storage. Its secrets are treated like those of a sink.
pub(super) async fn prepare(
    context: &ApiContext,
    request: &ApiRequest,
    id: &str,
    mut document: Map<String, Value>,
    stored: Option<&RegistryEntity>,
) -> Result<ConnectorWrite, HttpProblem> {
    let key = connection_key(id);
    let caller = request.caller()?;
    if caller.role < AccessRole::Administrator {
        return Err(forbidden(format!(
            "only an administrator can create or change connection `{id}`"
        )));
    }
    caller.scopes.authorize_object("change", &key)?;

    let platform = &context.platform;
    platform.cluster.wait_for_new_members().await;
    if let Some(reason) = platform.cluster.setting_blocker(&key.id, &Value::Null) {
        return Err(conflict(reason));
    }

    let previous = stored.map(|stored| &stored.document);
    if previous.is_some_and(|previous| {
        ConnectorRef::from(previous).kind() != ConnectorRef::from(&document).kind()
    }) {
        return Err(invalid_at(
            "/type",
            "the type of a connection cannot be changed",
        ));
    }
    document.retain(|name, value| !value.is_null() && !READ_ONLY_FIELDS.contains(&name.as_str()));
    document.insert("id".to_owned(), id.into());

    let submitted = ConnectorRef::from(&document).config().clone();
    secret::prepare(platform, DIRECTION, &key, &mut document, previous)?;
    if let Some(Value::Object(config)) = ConnectorRef::config_mut(&mut document) {
        config.retain(|_, value| !value.is_null());
    }
    if let Some(previous) = previous {
        secret::reject_redirected(platform, DIRECTION, &key, &submitted, &document, previous)?;
    }

    let decrypted =
        secret::decrypt_all(&*platform.secrets, &key, &Value::Object(document.clone()))?;
    validate(context, request, &decrypted).await?;

    let audit = match previous {
        Some(previous) => request
            .audit(AuditKind::ConnectionUpdate)
            .with("before", masked(context, previous)),
        None => request.audit(AuditKind::ConnectionCreate),
    };
    Ok(ConnectorWrite {
        key,
        expect: stored.map_or(ObjectPrecondition::Absent, |stored| {
            ObjectPrecondition::Version(stored.version)
        }),
        audit: audit.with("after", masked(context, &document)),
        document,
    })
}

/// Validates a connection whose secrets are decrypted.
pub(crate) async fn validate(
    context: &ApiContext,
    request: &ApiRequest,
    connection: &Value,
) -> Result<(), HttpProblem> {
    let fields = connection.as_object().cloned().unwrap_or_default();
    let problems = check_connection(connection, config_schema(context, DIRECTION, &fields));
    if !problems.is_empty() {
        return Err(invalid_config(&problems));
    }
    resources::authorize_connection(context, request, DIRECTION, &fields, None).await?;

    let sink = example_sink(context, connection);
    let errors = errors_only(
        context
            .platform
            .connectors
            .validate_connection(DIRECTION, &sink),
    );
    reject_if_any(errors)
}

/// Returns a complete sink with a connection's options, and the connector's example for the rest.
pub(super) fn example_sink(context: &ApiContext, connection: &Value) -> Value {
    let connection = ConnectorRef::from(connection);
    let sink = context
        .platform
        .connectors
        .connectors()
        .iter()
        .find(|known| known.direction == DIRECTION && connection.kind() == known.kind);
    let roles = OptionRoles::of_all(sink.map(|sink| &sink.schema));

    let mut config = sink
        .and_then(|sink| sink.example.as_object().cloned())
        .unwrap_or_default();
    config.retain(|key, _| !roles.has(key, OptionRole::Connection));
    config.extend(connection.config().as_object().cloned().unwrap_or_default());

    json!({"id": "example", "type": connection.kind(), "config": config})
}
