//! Handlers for platform settings.

mod destination;

use std::sync::Arc;

use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKey, ObjectKind, ObjectPrecondition, registry::RegistryEntity};
use serde_json::Value;

use super::{
    alert,
    context::ApiContext,
    dto::{SaveSettingRequest, SettingView, UnpagedList},
    error::{invalid_at, precondition_failed},
    etag::etag,
    request::{ApiRequest, ApiResponse},
    secret::mask_sealed,
};
use crate::{AccessPolicy, clock::rfc3339_ms, http::problem::HttpProblem, mask::is_credential};

fn view(entity: &RegistryEntity) -> SettingView {
    let mut value = entity.setting().cloned().unwrap_or(Value::Null);
    mask_sealed(&mut value);
    SettingView {
        name: entity.id.to_string(),
        value,
        etag: etag(entity.version),
        changed_at: rfc3339_ms(entity.changed_ms as i64),
    }
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let settings = context.registry.settings().await?;
    let data = settings.iter().map(view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

/// Returns a setting. Internal records, whose names start with a dot, are hidden.
async fn find_public(
    context: &ApiContext,
    name: &str,
) -> Result<Option<RegistryEntity>, HttpProblem> {
    if name.starts_with('.') {
        return Ok(None);
    }
    Ok(context.registry.find(ObjectKind::Setting, name).await?)
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let Some(entity) = find_public(&context, request.path_param("name")).await? else {
        return Err(super::error::not_found(
            "the setting is not set, so its default applies",
        ));
    };
    Ok(ApiResponse::json(&view(&entity)).etag(entity.version))
}

/// Encrypts the values whose names look like credentials. Masked placeholders keep their stored
/// value.
fn encrypt_secrets(
    context: &ApiContext,
    owner: &ObjectKey,
    name: &str,
    value: Value,
    previous: Option<&Value>,
) -> Result<Value, HttpProblem> {
    match value {
        Value::Object(fields) if fields.contains_key("$sealed") => Err(invalid_at(
            "/value",
            "`$sealed` is reserved and cannot be used in documents",
        )),
        Value::Object(fields) if fields.contains_key("$secret") => {
            previous.cloned().ok_or_else(|| {
                invalid_at(
                    "/value",
                    "the secret must be provided, because there is no stored value to keep",
                )
            })
        }
        Value::Object(fields) => {
            let encrypt = |(field_name, value): (String, Value)| {
                let previous = previous.and_then(|previous| previous.get(&field_name));
                let effective_name = if is_credential(name) {
                    name
                } else {
                    &field_name
                };
                let value = if alert::is_secret(&owner.id, effective_name) {
                    encrypt_as_secret(context, owner, value, previous)?
                } else {
                    encrypt_secrets(context, owner, effective_name, value, previous)?
                };
                Ok((field_name, value))
            };
            let fields = fields
                .into_iter()
                .map(encrypt)
                .collect::<Result<_, HttpProblem>>()?;
            Ok(Value::Object(fields))
        }
        Value::Array(items) => {
            let encrypt = |item| encrypt_secrets(context, owner, name, item, None);
            Ok(Value::Array(
                items.into_iter().map(encrypt).collect::<Result<_, _>>()?,
            ))
        }
        Value::Null => Ok(Value::Null),
        scalar if is_credential(name) => Ok(context.platform.secrets.encrypt(owner, &scalar)?),
        scalar => Ok(scalar),
    }
}

/// Encrypts a value as a secret regardless of its name. Empty strings are left as they are.
fn encrypt_as_secret(
    context: &ApiContext,
    owner: &ObjectKey,
    value: Value,
    previous: Option<&Value>,
) -> Result<Value, HttpProblem> {
    match &value {
        Value::String(text) if text.is_empty() => Ok(value),
        _ => encrypt_secrets(context, owner, "secret", value, previous),
    }
}

/// Rejects near-misses of well-known names. Any name is allowed, but a misspelled restriction must
/// not appear to be in effect.
fn reject_misspelled(name: &str) -> Result<(), HttpProblem> {
    let known_names = [
        AccessPolicy::SETTING,
        hermod_alerts::NOTIFICATION_SETTING,
        hermod_alerts::RULES_SETTING,
        hermod_storage::registry::AUDIT_SINK,
        hermod_storage::internal::AUDIT_RETENTION,
        super::oidc::SETTING,
    ];
    match hermod_sdk::nearest(&name.to_ascii_lowercase(), known_names) {
        Some(suggestion) if suggestion != name => Err(invalid_at(
            "",
            format!("the setting `{name}` would have no effect. Did you mean `{suggestion}`?"),
        )),
        _ => Ok(()),
    }
}

pub(crate) async fn save(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: SaveSettingRequest = call.body()?;
    let name = call.path_param("name");
    if name.starts_with('.') {
        return Err(super::error::not_found("there is no such setting"));
    }
    let existing = find_public(&context, name).await?;
    if existing.is_none() {
        reject_misspelled(name)?;
    }
    let stored = existing.as_ref().and_then(RegistryEntity::setting);
    let owner = ObjectKey::new(ObjectKind::Setting, name);
    let requested = body.value.clone();
    let value = if name == AccessPolicy::SETTING {
        let policy = AccessPolicy::parse(&body.value);
        policy
            .map_err(|reason| invalid_at("/value", reason))?
            .to_value()
    } else {
        encrypt_secrets(&context, &owner, name, body.value, stored)?
    };
    alert::validate_setting(&context, name, &requested).await?;
    context.platform.cluster.wait_for_new_members().await;
    if let Some(rejection) = context.platform.cluster.setting_blocker(name, &requested) {
        return Err(invalid_at("/value", rejection));
    }
    if let Some(stored) = stored {
        destination::check(name, stored, &value, &requested)?;
    }
    let mut masked = value.clone();
    mask_sealed(&mut masked);
    let audit = call.audit(AuditKind::SettingUpdate).with("after", masked);
    // Version 0 denotes a setting that is at its default.
    let precondition = match call.if_match {
        Some(version) if version.0 == 0 => ObjectPrecondition::Absent,
        _ => call.precondition(),
    };
    let saved = context
        .registry
        .save_setting(name, &value, precondition, &audit)
        .await;
    saved.map_err(precondition_failed)?;
    read(context, call).await
}

/// Tests notification channels as saving them would configure them, without saving them.
pub(crate) async fn test_notifications(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let name = hermod_alerts::NOTIFICATION_SETTING;
    let body: SaveSettingRequest = request.body()?;
    alert::validate_setting(&context, name, &body.value).await?;

    let existing = context.registry.latest(ObjectKind::Setting, name).await?;
    let stored = existing.as_ref().and_then(RegistryEntity::setting);
    let owner = ObjectKey::new(ObjectKind::Setting, name);
    let value = encrypt_secrets(&context, &owner, name, body.value.clone(), stored)?;
    // I10: a test cannot send a stored secret anywhere that a save could not.
    if let Some(stored) = stored {
        destination::check(name, stored, &value, &body.value)?;
    }

    alert::send_test(&context, &request, Some(value)).await
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let name = request.path_param("name");
    if name.starts_with('.') {
        return Err(super::error::not_found("there is no such setting"));
    }
    let audit = request.audit(AuditKind::SettingDelete);
    if name == AccessPolicy::SETTING {
        // Without the setting, Editors would be unrestricted, as on an upgraded installation.
        let (default, registry) = (AccessPolicy::default().to_value(), &context.registry);
        let precondition = request
            .if_match
            .map_or(ObjectPrecondition::Any, ObjectPrecondition::Version);
        let reset = registry
            .save_setting(name, &default, precondition, &audit)
            .await;
        return reset
            .map(|_| ApiResponse::no_content())
            .map_err(precondition_failed);
    }
    let deleted = context
        .registry
        .delete_setting(name, request.precondition(), &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}
