//! The use of a named connection by a source or sink (I10).

use hermod_engine::internal::apply_connection;
use hermod_model::document::ConnectorRef;
use hermod_sdk::{OptionRole, OptionRoles};
use hermod_storage::{
    internal::{connection_of, object_name},
    registry::AccessRole,
};
use serde_json::{Map, Value};

use super::{
    context::ApiContext,
    error::{forbidden, invalid_at, invalid_config},
    request::ApiRequest,
    secret,
};
use crate::http::problem::HttpProblem;

/// Returns a source or sink with the options of its connection, if it has one, for validation.
/// `bundled` are the connections that are saved along with it.
///
/// The result holds decrypted secrets, so it must be neither stored nor returned.
pub(super) async fn resolve(
    context: &ApiContext,
    connector: &Map<String, Value>,
    roles: &OptionRoles,
    bundled: &[Value],
) -> Result<Value, HttpProblem> {
    let mut resolved = connector.clone();
    let Some(key) = connection_of(connector) else {
        return Ok(resolved.into());
    };

    let (_, id) = object_name(&key);
    let connection = if let Some(found) = ConnectorRef::find(bundled, id) {
        found.clone()
    } else if let Some(stored) = context.registry.latest(key.kind, &key.id).await? {
        Value::Object(stored.document)
    } else {
        return Err(invalid_at(
            "/connection",
            format!("there is no connection `{id}`"),
        ));
    };

    let connection = secret::decrypt_all(&*context.platform.secrets, &key, &connection)?;
    apply_connection(&mut resolved, roles, &connection)
        .map_err(|problems| invalid_config(&problems))?;
    Ok(resolved.into())
}

/// Rejects a source or sink whose connection the caller may not use.
pub(super) async fn authorize(
    context: &ApiContext,
    request: &ApiRequest,
    connector: &Map<String, Value>,
) -> Result<(), HttpProblem> {
    let Some(key) = connection_of(connector) else {
        return Ok(());
    };
    if request.caller()?.role >= AccessRole::Administrator {
        return Ok(());
    }

    let (_, id) = object_name(&key);
    match context.registry.latest(key.kind, &key.id).await? {
        Some(connection) if connection.is("allow_editors") => Ok(()),
        Some(_) => Err(forbidden(format!(
            "only administrators can use connection `{id}`. Ask one to set its `allow_editors`"
        ))),
        None => Err(invalid_at(
            "/connection",
            format!("there is no connection `{id}`"),
        )),
    }
}

/// Returns the stored version of a source or sink without the options that its new version takes
/// from a connection, so that an inline password is not carried over.
pub(super) fn without_replaced_options(
    previous: &Map<String, Value>,
    connector: &Map<String, Value>,
    roles: &OptionRoles,
) -> Map<String, Value> {
    let mut previous = previous.clone();
    if connection_of(connector).is_some()
        && let Some(Value::Object(config)) = ConnectorRef::config_mut(&mut previous)
    {
        config.retain(|key, _| !roles.has(key, OptionRole::Connection));
    }
    previous
}
