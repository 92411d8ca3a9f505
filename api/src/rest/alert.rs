//! Alerts, the rules behind them, and the notices that tell of them.

use std::{sync::Arc, time::Duration};

use hermod_alerts::{
    ALERTS, Alert, NOTICES, NOTIFICATION, Notice, Notification, RULES, Rules, Sender, TestResult,
};
use hermod_storage::{
    Key, Kind, Read,
    registry::{Entity, Error},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::{
    Shared,
    call::{Call, Reply},
    failure::{invalid_at, missing},
    shape::Whole,
    workflow::redact::for_caller,
};
use crate::{Code, problem::Problem};

/// How long nobody is to be told of an alert.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Silence {
    /// Such as `4h`; a year at most.
    #[schemars(length(min = 1, max = 20))]
    r#for: String,
}

/// What a test of the notifications has come to, channel by channel in the order in which they are tried.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Tested {
    /// The channels.
    results: Vec<TestResult>,
}

async fn kept<T: DeserializeOwned>(shared: &Shared, prefix: &str) -> Result<Vec<T>, Problem> {
    let objects = shared.registry.below(Kind::Setting, prefix, Read::Local);
    let objects = objects.await?.into_iter();
    Ok(objects
        .filter_map(|object| serde_json::from_slice(&object.document).ok())
        .collect())
}

pub(crate) async fn list(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let mut data: Vec<Alert> = kept(&shared, ALERTS).await?;
    data.sort_by_key(|alert| {
        (
            !alert.lasts(),
            std::cmp::Reverse(alert.solved_ms.unwrap_or(alert.since_ms)),
        )
    });
    let data = for_caller(&call, data);
    Ok(Reply::json(&Whole { data }))
}

pub(crate) async fn notices(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let mut data: Vec<Notice> = kept(&shared, NOTICES).await?;
    data.reverse();
    let data = for_caller(&call, data);
    Ok(Reply::json(&Whole { data }))
}

pub(crate) async fn rules(shared: Arc<Shared>, _: Call) -> Result<Reply, Problem> {
    let setting = shared.registry.find(Kind::Setting, RULES).await?;
    let value = setting.and_then(|setting| setting.document.get("value").cloned());
    let rules = value.and_then(|value| Rules::read(&value).ok());
    Ok(Reply::json(&rules.unwrap_or_default()))
}

pub(crate) async fn silence(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    const YEAR: Duration = Duration::from_hours(366 * 24);
    let given: Silence = call.body()?;
    let time = hermod_sdk::parse_duration(&given.r#for).filter(|time| *time <= YEAR);
    let time = time.ok_or_else(|| {
        invalid_at(
            "/for",
            "must be a time such as `30m` or `4h`, a year at most",
        )
    })?;
    let until = shared.registry.store().now_ms() + time.as_millis() as u64;
    silenced(&shared, &call, "alert.silence", Some(until)).await
}

pub(crate) async fn unsilence(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    silenced(&shared, &call, "alert.unsilence", None).await
}

async fn silenced(
    shared: &Shared,
    call: &Call,
    action: &'static str,
    until_ms: Option<u64>,
) -> Result<Reply, Problem> {
    let id = format!("{ALERTS}{}", call.id());
    let audit = call.audit(action);
    let changed = shared
        .registry
        .change(Kind::Setting, &id, &audit, |document| {
            let before = match until_ms {
                Some(until) => document.insert("silenced_until_ms".to_owned(), until.into()),
                None => document.remove("silenced_until_ms"),
            };
            Ok(before != until_ms.map(Value::from))
        });
    match changed.await {
        Ok(_) => {}
        Err(Error::Missing(_)) => return Err(missing("there is no such alert")),
        Err(error) => return Err(error.into()),
    }
    let found = shared.registry.latest(Kind::Setting, &id).await?;
    let document = found.map(|found| Value::Object(found.document));
    let alert: Option<Alert> = document.and_then(|document| serde_json::from_value(document).ok());
    let alert = alert.ok_or_else(|| missing("there is no such alert"))?;
    Ok(Reply::json(&alert))
}

pub(crate) async fn test(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let setting = shared.registry.latest(Kind::Setting, NOTIFICATION).await?;
    let value = setting.and_then(|setting| setting.document.get("value").cloned());
    let key = Key::new(Kind::Setting, NOTIFICATION);
    let opened = match value {
        Some(value) => shared.platform.unseal(&key, &value)?,
        None => Value::Null,
    };
    let entry = call.audit("notification.test").draft(&key);
    shared.registry.record(entry).await?;
    let sender = Sender::new().map_err(|error| {
        let status = hyper::StatusCode::SERVICE_UNAVAILABLE;
        Problem::new(Code::NodeUnavailable, status, error)
    })?;
    let now_ms = shared.registry.store().now_ms();
    let results = sender.test(now_ms, &Notification::new(opened)).await;
    Ok(Reply::json(&Tested { results }))
}

/// Returns whether a member of the setting with the channels is a secret though its name does not say so: who knows the address of such a
/// webhook may write there.
pub(crate) fn is_secret(setting: &str, name: &str) -> bool {
    setting == NOTIFICATION && ["slack_webhook", "discord_webhook", "webhook_url"].contains(&name)
}

/// Checks settings that this platform knows before they are kept.
pub(crate) async fn check(shared: &Shared, name: &str, value: &Value) -> Result<(), Problem> {
    let faults = match name {
        RULES => Rules::read(value).err(),
        NOTIFICATION => Notification::check(value).err(),
        hermod_storage::registry::AUDIT_SINK => {
            let sink = value.as_str().unwrap_or_default();
            let found: Option<Entity> = shared.registry.find(Kind::Sink, sink).await?;
            let message = "must be the id of a sink";
            return found.map(drop).ok_or_else(|| invalid_at("/value", message));
        }
        super::oidc::SETTING => {
            let errors = super::oidc::check(value);
            return if errors.is_empty() {
                Ok(())
            } else {
                Err(super::failure::invalid(errors))
            };
        }
        _ => None,
    };
    let faults = faults.into_iter().flatten();
    let errors: Vec<_> = faults
        .map(|fault| crate::platform::ProblemAt {
            pointer: format!("/value{}", fault.pointer),
            message: fault.message,
            warning: false,
        })
        .collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(super::failure::invalid(errors))
    }
}
