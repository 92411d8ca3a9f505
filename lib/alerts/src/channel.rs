//! Notification channels and their settings.

mod email;
mod escape;
mod web;

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{sync::oneshot, time::timeout};

use crate::{AlertNotification, AlertSettingError};
pub use web::client as web_client;

/// Deadline for sending one notification over one channel, from the DNS lookup to the last reply.
const TIMEOUT: Duration = Duration::from_secs(15);

/// How long a channel test may run before the next one starts concurrently.
const HEAD_START: Duration = Duration::from_secs(1);

/// A notification channel. Channels are tried in the order listed.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "Channel")]
pub enum NotificationChannel {
    /// Email over SMTP.
    Email,
    /// A Slack incoming webhook.
    Slack,
    /// A Discord webhook.
    Discord,
    /// An HTTP POST with a JSON body.
    Webhook,
    /// A message from a Telegram bot.
    Telegram,
}

impl NotificationChannel {
    /// All channels, in the order they are tried.
    pub const ALL: [Self; 5] = [
        Self::Email,
        Self::Slack,
        Self::Discord,
        Self::Webhook,
        Self::Telegram,
    ];

    /// Returns the settings that this channel requires.
    fn required_settings(self) -> &'static [&'static str] {
        match self {
            Self::Email => &["smtp_host", "default_email"],
            Self::Slack => &["slack_webhook"],
            Self::Discord => &["discord_webhook"],
            Self::Webhook => &["webhook_url"],
            Self::Telegram => &["telegram_token", "telegram_chat_id"],
        }
    }
}

/// The keys of the notification settings, and whether each holds a URL.
const SETTING_KEYS: [(&str, bool); 14] = [
    ("smtp_host", false),
    ("smtp_port", false),
    ("smtp_user", false),
    ("smtp_password", false),
    ("smtp_from", false),
    ("smtp_ssl", false),
    ("default_email", false),
    ("telegram_token", false),
    ("telegram_chat_id", false),
    ("telegram_api_url", true),
    ("slack_webhook", true),
    ("discord_webhook", true),
    ("webhook_url", true),
    ("base_url", true),
];

/// Notification channel settings, with secrets decrypted.
#[derive(Clone, Default)]
pub struct NotificationSettings(Value);

impl NotificationSettings {
    /// Wraps the stored setting value.
    pub fn new(setting: Value) -> Self {
        Self(setting)
    }

    /// Validates the setting before it is stored. Secrets may be given as objects.
    ///
    /// # Errors
    /// Returns all validation errors.
    pub fn check(setting: &Value) -> Result<(), Vec<AlertSettingError>> {
        let Value::Object(fields) = setting else {
            return Err(vec![AlertSettingError::new("", "must be an object")]);
        };
        let validate = |(name, value): (&String, &Value)| {
            let pointer = format!("/{name}");
            let Some((_, expects_url)) = SETTING_KEYS
                .iter()
                .find(|(known_keys, _)| known_keys == name)
            else {
                let known_keys = SETTING_KEYS.map(|(name, _)| name).join("`, `");
                return Some(AlertSettingError::new(
                    pointer,
                    format!("unknown key; expected one of `{known_keys}`"),
                ));
            };
            let text = match value {
                Value::String(text) => text.trim(),
                Value::Array(_) => {
                    return Some(AlertSettingError::new(pointer, "must be a string"));
                }
                _ => return None,
            };
            let is_url = text.starts_with("https://") || text.starts_with("http://");
            (*expects_url && !text.is_empty() && !is_url)
                .then(|| AlertSettingError::new(pointer, "must start with `https://` or `http://`"))
        };
        let errors: Vec<_> = fields.iter().filter_map(validate).collect();
        if errors.is_empty() {
            Ok(())
        } else {
            Err(errors)
        }
    }

    /// Returns a setting as a trimmed string. Numbers are converted, and an empty string counts as
    /// unset.
    fn string(&self, name: &str) -> Option<String> {
        let text = match self.0.get(name)? {
            Value::String(text) => text.trim().to_owned(),
            Value::Number(number) => number.to_string(),
            _ => return None,
        };
        (!text.is_empty()).then_some(text)
    }

    fn flag(&self, name: &str) -> bool {
        match self.0.get(name) {
            Some(Value::Bool(enabled)) => *enabled,
            Some(Value::String(text)) => text.eq_ignore_ascii_case("true"),
            _ => false,
        }
    }

    /// Returns the fully configured channels, in the order they are tried.
    pub fn channels(&self) -> Vec<NotificationChannel> {
        let is_usable = |channel: &NotificationChannel| {
            let mut required = channel.required_settings().iter();
            required.all(|name| self.string(name).is_some())
        };
        NotificationChannel::ALL
            .into_iter()
            .filter(is_usable)
            .collect()
    }

    /// Returns the platform's base URL, used for links.
    fn base_url(&self) -> Option<String> {
        self.string("base_url")
    }
}

/// The result of testing a notification channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "TestResult")]
pub struct ChannelTestResult {
    /// The channel that was tested.
    pub channel: NotificationChannel,
    /// Whether the required settings are present. Unconfigured channels are skipped.
    pub configured: bool,
    /// Whether the receiver accepted the notification.
    pub ok: bool,
    /// The reason for the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Duration of the test, in milliseconds.
    pub took_ms: u64,
}

/// Sends notifications.
pub struct NotificationSender {
    http: reqwest::Client,
}

impl NotificationSender {
    /// Creates a sender.
    ///
    /// # Errors
    /// Fails if the system certificate store cannot be read.
    pub fn new() -> Result<Self, String> {
        Ok(Self {
            http: web::client()?,
        })
    }

    /// Sends a notification over one channel.
    ///
    /// # Errors
    /// Returns the reason delivery failed. It contains no URLs or secrets (I10).
    pub async fn send(
        &self,
        channel: NotificationChannel,
        notification: &AlertNotification,
        settings: &NotificationSettings,
    ) -> Result<(), String> {
        match channel {
            // lettre's own timeout covers only the TCP connect.
            NotificationChannel::Email => {
                let result = timeout(TIMEOUT, email::send(notification, settings)).await;
                result.unwrap_or_else(|_| {
                    Err(format!(
                        "the mail server did not accept the message within {} s. Check `smtp_host`, `smtp_port` and `smtp_ssl`",
                        TIMEOUT.as_secs()
                    ))
                })
            }
            _ => web::send(&self.http, channel, notification, settings).await,
        }
    }

    /// Sends a test notification over every channel. Tests start in channel order, and a slow one
    /// delays the next by at most one second.
    pub async fn test(
        &self,
        now_ms: u64,
        settings: &NotificationSettings,
    ) -> Vec<ChannelTestResult> {
        let notification = &AlertNotification::test(now_ms);
        let mut previous: Option<oneshot::Receiver<()>> = None;
        let tests = NotificationChannel::ALL.map(|channel| {
            // Dropping `release` lets the next channel start.
            let (release, released) = oneshot::channel::<()>();
            let predecessor = previous.replace(released);
            async move {
                if let Some(predecessor) = predecessor {
                    predecessor.await.unwrap_or_default();
                }
                let mut test = std::pin::pin!(self.test_channel(channel, notification, settings));
                let early_result = timeout(HEAD_START, &mut test).await;
                drop(release);
                match early_result {
                    Ok(result) => result,
                    Err(_) => test.await,
                }
            }
        });
        join_all(tests).await
    }

    async fn test_channel(
        &self,
        channel: NotificationChannel,
        notification: &AlertNotification,
        settings: &NotificationSettings,
    ) -> ChannelTestResult {
        let started = Instant::now();
        let configured = settings.channels().contains(&channel);
        let result = if configured {
            self.send(channel, notification, settings).await
        } else {
            let required = channel.required_settings().join("` and `");
            Err(format!("not configured. Set `{required}`"))
        };
        ChannelTestResult {
            channel,
            configured,
            ok: result.is_ok(),
            error: result.err(),
            took_ms: started.elapsed().as_millis() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn channel_requires_all_its_settings() {
        let settings = NotificationSettings::new(json!({
            "smtp_host": "mail", "default_email": " ", "telegram_token": "t", "telegram_chat_id": -100,
            "webhook_url": "https://h",
        }));
        assert_eq!(
            settings.channels(),
            [NotificationChannel::Webhook, NotificationChannel::Telegram]
        );
    }

    #[test]
    fn reports_unknown_keys_and_invalid_urls() {
        let setting = json!({"slack_webhok": "x", "base_url": "hermod.example", "smtp_password": {"$sealed": "x"}});
        let errors = NotificationSettings::check(&setting).unwrap_err();
        let pointers: Vec<_> = errors.iter().map(|error| &*error.pointer).collect();
        assert_eq!(pointers, ["/slack_webhok", "/base_url"]);
    }
}
