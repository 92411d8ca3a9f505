//! Handlers for alerts, alert rules and notifications.

use std::{sync::Arc, time::Duration};

use hermod_alerts::{
    ALERT_KEY_PREFIX, Alert, AlertNotification, AlertRules, NOTICE_KEY_PREFIX,
    NOTIFICATION_SETTING, NotificationSender, NotificationSettings, RULES_SETTING,
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ReadConsistency,
    registry::{RegistryEntity, RegistryError},
};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{
    context::ApiContext,
    dto::{NotificationTestResponse, SilenceAlertRequest, UnpagedList},
    error::{error_at, invalid_at, node_unavailable, not_found, reject_if_any},
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::http::problem::HttpProblem;

pub(super) async fn load_all<T: DeserializeOwned>(
    context: &ApiContext,
    prefix: &str,
) -> Result<Vec<T>, HttpProblem> {
    let objects =
        context
            .registry
            .list_by_prefix(ObjectKind::Setting, prefix, ReadConsistency::Local);
    let objects = objects.await?.into_iter();
    Ok(objects
        .filter_map(|object| serde_json::from_slice(&object.document).ok())
        .collect())
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut data: Vec<Alert> = load_all(&context, ALERT_KEY_PREFIX).await?;
    data.sort_by_key(|alert| {
        (
            !alert.is_firing(),
            std::cmp::Reverse(alert.solved_ms.unwrap_or(alert.since_ms)),
        )
    });
    let data = redact_for_caller(&request, data);
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn notices(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut data: Vec<AlertNotification> = load_all(&context, NOTICE_KEY_PREFIX).await?;
    data.reverse();
    let data = redact_for_caller(&request, data);
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn rules(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let setting = context
        .registry
        .find(ObjectKind::Setting, RULES_SETTING)
        .await?;
    let value = setting.and_then(|setting| setting.setting().cloned());
    let rules = value.and_then(|value| AlertRules::read(&value).ok());
    Ok(ApiResponse::json(&rules.unwrap_or_default()))
}

pub(crate) async fn silence(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    const YEAR: Duration = Duration::from_hours(366 * 24);
    let body: SilenceAlertRequest = call.body()?;
    let duration = hermod_sdk::parse_duration(&body.r#for).filter(|duration| *duration <= YEAR);
    let duration = duration.ok_or_else(|| {
        invalid_at(
            "/for",
            "must be a duration such as `30m` or `4h`, at most one year",
        )
    })?;
    let until_ms = context.registry.store().now_ms() + duration.as_millis() as u64;
    set_silence(&context, &call, AuditKind::AlertSilence, Some(until_ms)).await
}

pub(crate) async fn unsilence(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_silence(&context, &request, AuditKind::AlertUnsilence, None).await
}

async fn set_silence(
    context: &ApiContext,
    request: &ApiRequest,
    action: AuditKind,
    until_ms: Option<u64>,
) -> Result<ApiResponse, HttpProblem> {
    let id = format!("{ALERT_KEY_PREFIX}{}", request.id());
    let audit = request.audit(action);
    let update = context
        .registry
        .change(ObjectKind::Setting, &id, &audit, |document| {
            let previous = match until_ms {
                Some(until) => document.insert("silenced_until_ms".to_owned(), until.into()),
                None => document.remove("silenced_until_ms"),
            };
            Ok(previous != until_ms.map(Value::from))
        });
    match update.await {
        Ok(_) => {}
        Err(RegistryError::Missing(_)) => return Err(not_found("there is no such alert")),
        Err(error) => return Err(error.into()),
    }
    let setting = context.registry.latest(ObjectKind::Setting, &id).await?;
    let document = setting.map(|setting| Value::Object(setting.document));
    let alert: Option<Alert> = document.and_then(|document| serde_json::from_value(document).ok());
    let alert = alert.ok_or_else(|| not_found("there is no such alert"))?;
    Ok(ApiResponse::json(&alert))
}

pub(crate) async fn test(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let setting = context
        .registry
        .latest(ObjectKind::Setting, NOTIFICATION_SETTING)
        .await?;
    let value = setting.and_then(|setting| setting.setting().cloned());
    send_test(&context, &request, value).await
}

/// Sends a test notification over the channels in `value`, whose secrets are encrypted.
pub(super) async fn send_test(
    context: &ApiContext,
    request: &ApiRequest,
    value: Option<Value>,
) -> Result<ApiResponse, HttpProblem> {
    let key = ObjectKey::new(ObjectKind::Setting, NOTIFICATION_SETTING);
    let decrypted = match value {
        Some(value) => super::secret::decrypt_all(&*context.platform.secrets, &key, &value)?,
        None => Value::Null,
    };
    let entry = request.audit(AuditKind::NotificationTest).draft(&key);
    context.registry.record(entry).await?;
    let sender = NotificationSender::new().map_err(node_unavailable)?;
    let now_ms = context.registry.store().now_ms();
    let results = sender
        .test(now_ms, &NotificationSettings::new(decrypted))
        .await;
    Ok(ApiResponse::json(&NotificationTestResponse { results }))
}

/// Returns whether a notification setting is a secret even though its name does not suggest it:
/// anyone who knows a webhook URL can post to it.
pub(crate) fn is_secret(setting: &str, name: &str) -> bool {
    setting == NOTIFICATION_SETTING
        && ["slack_webhook", "discord_webhook", "webhook_url"].contains(&name)
}

/// Validates a well-known setting before it is stored.
pub(crate) async fn validate_setting(
    context: &ApiContext,
    name: &str,
    value: &Value,
) -> Result<(), HttpProblem> {
    let setting_errors = match name {
        RULES_SETTING => AlertRules::read(value).err(),
        NOTIFICATION_SETTING => NotificationSettings::check(value).err(),
        hermod_storage::registry::AUDIT_SINK => {
            let sink = value.as_str().unwrap_or_default();
            let entity: Option<RegistryEntity> =
                context.registry.find(ObjectKind::Sink, sink).await?;
            if entity
                .as_ref()
                .is_some_and(|sink| sink.text("type") == Some("queue"))
            {
                return Err(invalid_at(
                    "/value",
                    "must not be a queue, which only a workflow can write to",
                ));
            }
            let message = "must be the ID of a sink";
            return entity
                .map(drop)
                .ok_or_else(|| invalid_at("/value", message));
        }
        hermod_storage::internal::AUDIT_RETENTION => {
            return value
                .as_str()
                .and_then(hermod_sdk::parse_duration)
                .filter(|retention| !retention.is_zero())
                .map(drop)
                .ok_or_else(|| invalid_at("/value", "must be a duration such as `90d`"));
        }
        super::oidc::SETTING => {
            return reject_if_any(super::oidc::check(value));
        }
        _ => None,
    };
    let setting_errors = setting_errors.into_iter().flatten();
    let errors: Vec<_> = setting_errors
        .map(|error| error_at(format!("/value{}", error.pointer), error.message))
        .collect();
    reject_if_any(errors)
}
