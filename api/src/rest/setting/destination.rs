//! I10: a secret in a setting is sent only to the address it was saved for.
//!
//! Webhook URLs need no rule: each is a secret and its own address.

use hermod_alerts::NOTIFICATION_SETTING;
use serde_json::Value;

use crate::{
    http::problem::HttpProblem,
    rest::{
        error::{error_at, reject_if_any},
        oidc,
    },
};

/// A secret, and the keys of its setting that determine where and how it is sent.
struct SecretBinding {
    setting: &'static str,
    secret: &'static str,
    destination: &'static [&'static str],
    /// If this key is unset, the secret is not sent anywhere.
    enabled_by: Option<&'static str>,
}

const BINDINGS: [SecretBinding; 3] = [
    SecretBinding {
        setting: NOTIFICATION_SETTING,
        secret: "smtp_password",
        destination: &["smtp_host", "smtp_port", "smtp_ssl"],
        enabled_by: Some("smtp_host"),
    },
    SecretBinding {
        setting: NOTIFICATION_SETTING,
        secret: "telegram_token",
        destination: &["telegram_api_url"],
        enabled_by: None,
    },
    SecretBinding {
        setting: oidc::SETTING,
        secret: "client_secret",
        destination: &["issuer_url"],
        enabled_by: None,
    },
];

/// Rejects a change that keeps a stored secret but changes its destination.
///
/// `requested` is the value as the client sent it. `after` is the same value with its placeholders
/// filled in from `before`.
pub(super) fn check(
    setting: &str,
    before: &Value,
    after: &Value,
    requested: &Value,
) -> Result<(), HttpProblem> {
    let bindings = BINDINGS.iter().filter(|binding| binding.setting == setting);
    let errors = bindings.filter_map(|binding| {
        let secret = binding.secret;
        let keeps_secret =
            requested[secret].get("$secret").is_some() && normalized(&before[secret]).is_some();
        let is_sent = binding
            .enabled_by
            .is_none_or(|key| normalized(&after[key]).is_some());
        let mut keys = binding.destination.iter().copied();
        let changed = keys.find(|key| normalized(&before[*key]) != normalized(&after[*key]))?;
        (keeps_secret && is_sent).then(|| {
            let message = format!(
                "`{changed}` has changed, so enter `{secret}` again: a stored secret is sent only to the address it was saved for"
            );
            error_at(format!("/value/{secret}"), message)
        })
    });
    reject_if_any(errors.collect())
}

/// Returns a value as a string, so that `587` equals `"587"`. Returns `None` for any form of unset
/// value.
fn normalized(value: &Value) -> Option<String> {
    let text = match value {
        Value::Null | Value::Bool(false) => return None,
        Value::String(text) => text.trim().trim_end_matches('/').to_owned(),
        other => other.to_string(),
    };
    (!text.is_empty()).then_some(text)
}
