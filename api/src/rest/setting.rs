//! Handlers for platform settings.

mod destination;

use std::sync::Arc;

use hermod_storage::{ObjectKey, ObjectKind, ObjectPrecondition, registry::RegistryEntity};
use serde_json::Value;

use super::{
    ApiContext, alert,
    dto::{SaveSettingRequest, SettingView, UnpagedList},
    error::{invalid_at, precondition_failed},
    request::{ApiRequest, ApiResponse, etag},
    secret::mask_sealed,
};
use crate::{AccessPolicy, clock::rfc3339_ms, http::problem::HttpProblem, mask::is_credential};

fn view(entity: &RegistryEntity) -> SettingView {
    let mut value = entity.document.get("value").cloned().unwrap_or(Value::Null);
    mask_sealed(&mut value);
    SettingView {
        name: entity.id.to_string(),
        value,
        etag: etag(entity.version),
        changed_at: rfc3339_ms(entity.changed_ms as i64),
    }
}

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let settings = shared.registry.settings().await?;
    let data = settings.iter().map(view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

/// Returns a setting. Internal records, whose names start with a dot, are hidden.
async fn find_public(
    shared: &ApiContext,
    name: &str,
) -> Result<Option<RegistryEntity>, HttpProblem> {
    if name.starts_with('.') {
        return Ok(None);
    }
    Ok(shared.registry.find(ObjectKind::Setting, name).await?)
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let Some(entity) = find_public(&shared, call.path_param("name")).await? else {
        return Err(super::error::not_found(
            "the setting is not set, so its default applies",
        ));
    };
    Ok(ApiResponse::json(&view(&entity)).etag(entity.version))
}

/// Encrypts the values whose names look like credentials. Masked placeholders keep their stored
/// value.
fn encrypt_secrets(
    shared: &ApiContext,
    owner: &ObjectKey,
    name: &str,
    value: Value,
    old: Option<&Value>,
) -> Result<Value, HttpProblem> {
    match value {
        Value::Object(fields) if fields.contains_key("$sealed") => Err(invalid_at(
            "/value",
            "`$sealed` is reserved and cannot be used in documents",
        )),
        Value::Object(fields) if fields.contains_key("$secret") => old.cloned().ok_or_else(|| {
            invalid_at(
                "/value",
                "the secret must be provided, because there is no stored value to keep",
            )
        }),
        Value::Object(fields) => {
            let seal = |(inner, value): (String, Value)| {
                let old = old.and_then(|old| old.get(&inner));
                let effective_name = if is_credential(name) { name } else { &inner };
                let value = if alert::is_secret(&owner.id, effective_name) {
                    encrypt_as_secret(shared, owner, value, old)?
                } else {
                    encrypt_secrets(shared, owner, effective_name, value, old)?
                };
                Ok((inner, value))
            };
            let fields = fields
                .into_iter()
                .map(seal)
                .collect::<Result<_, HttpProblem>>()?;
            Ok(Value::Object(fields))
        }
        Value::Array(items) => {
            let seal = |item| encrypt_secrets(shared, owner, name, item, None);
            Ok(Value::Array(
                items.into_iter().map(seal).collect::<Result<_, _>>()?,
            ))
        }
        Value::Null => Ok(Value::Null),
        plain if is_credential(name) => Ok(shared.platform.secrets.encrypt(owner, &plain)?),
        plain => Ok(plain),
    }
}

/// Encrypts a value as a secret regardless of its name. Empty strings are left as they are.
fn encrypt_as_secret(
    shared: &ApiContext,
    owner: &ObjectKey,
    value: Value,
    old: Option<&Value>,
) -> Result<Value, HttpProblem> {
    match &value {
        Value::String(text) if text.is_empty() => Ok(value),
        _ => encrypt_secrets(shared, owner, "secret", value, old),
    }
}

/// Rejects near-misses of well-known names. Any name is allowed, but a misspelled restriction must
/// not appear to be in effect.
fn reject_misspelled(name: &str) -> Result<(), HttpProblem> {
    let known = [
        AccessPolicy::SETTING,
        hermod_alerts::NOTIFICATION_SETTING,
        hermod_alerts::RULES_SETTING,
        hermod_storage::registry::AUDIT_SINK,
        super::oidc::SETTING,
    ];
    match hermod_sdk::nearest(&name.to_ascii_lowercase(), known) {
        Some(suggestion) if suggestion != name => Err(invalid_at(
            "",
            format!("the setting `{name}` would have no effect; did you mean `{suggestion}`?"),
        )),
        _ => Ok(()),
    }
}

pub(crate) async fn save(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: SaveSettingRequest = call.body()?;
    let name = call.path_param("name");
    if name.starts_with('.') {
        return Err(super::error::not_found("there is no such setting"));
    }
    let old = find_public(&shared, name).await?;
    if old.is_none() {
        reject_misspelled(name)?;
    }
    let stored = old.as_ref().and_then(|entity| entity.document.get("value"));
    let owner = ObjectKey::new(ObjectKind::Setting, name);
    let requested = request.value.clone();
    let value = if name == AccessPolicy::SETTING {
        let policy = AccessPolicy::parse(&request.value);
        policy
            .map_err(|reason| invalid_at("/value", reason))?
            .to_value()
    } else {
        encrypt_secrets(&shared, &owner, name, request.value, stored)?
    };
    alert::validate_setting(&shared, name, &requested).await?;
    if let Some(rejection) = shared.platform.cluster.setting_blocker(name, &requested) {
        return Err(invalid_at("/value", rejection));
    }
    if let Some(stored) = stored {
        destination::check(name, stored, &value, &requested)?;
    }
    let mut masked = value.clone();
    mask_sealed(&mut masked);
    let audit = call.audit("setting.update").with("after", masked);
    // Version 0 denotes a setting that is at its default.
    let expect = match call.if_match {
        Some(version) if version.0 == 0 => ObjectPrecondition::Absent,
        _ => call.precondition(),
    };
    let saved = shared
        .registry
        .save_setting(name, &value, expect, &audit)
        .await;
    saved.map_err(precondition_failed)?;
    read(shared, call).await
}

pub(crate) async fn delete(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let name = call.path_param("name");
    if name.starts_with('.') {
        return Err(super::error::not_found("there is no such setting"));
    }
    let audit = call.audit("setting.delete");
    if name == AccessPolicy::SETTING {
        // Without the setting, Editors would be unrestricted, as on an upgraded installation.
        let (default, registry) = (AccessPolicy::default().to_value(), &shared.registry);
        let expect = call
            .if_match
            .map_or(ObjectPrecondition::Any, ObjectPrecondition::Version);
        let reset = registry.save_setting(name, &default, expect, &audit).await;
        return reset
            .map(|_| ApiResponse::no_content())
            .map_err(precondition_failed);
    }
    let deleted = shared
        .registry
        .delete_setting(name, call.precondition(), &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}
