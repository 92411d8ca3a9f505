//! The ways to people.

mod email;
mod text;
mod web;

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{sync::oneshot, time::timeout};

use crate::{Fault, Notice};
pub use web::client as web_client;

/// Deadline for sending one notice over one channel, from the DNS lookup to the last reply.
const TIMEOUT: Duration = Duration::from_secs(15);

/// How long a test waits for one channel before it starts the next anyway.
const HEAD_START: Duration = Duration::from_secs(1);

/// A way to people. The order is that in which they are tried.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Channel {
    /// A mail over SMTP.
    Email,
    /// An incoming webhook of Slack.
    Slack,
    /// A webhook of Discord.
    Discord,
    /// A POST with JSON.
    Webhook,
    /// A message of a Telegram bot.
    Telegram,
}

impl Channel {
    /// All, in their order.
    pub const ALL: [Self; 5] = [
        Self::Email,
        Self::Slack,
        Self::Discord,
        Self::Webhook,
        Self::Telegram,
    ];

    /// Returns the settings without which it is not used.
    fn needs(self) -> &'static [&'static str] {
        match self {
            Self::Email => &["smtp_host", "default_email"],
            Self::Slack => &["slack_webhook"],
            Self::Discord => &["discord_webhook"],
            Self::Webhook => &["webhook_url"],
            Self::Telegram => &["telegram_token", "telegram_chat_id"],
        }
    }
}

/// Every member of the setting, and whether it is an address.
const MEMBERS: [(&str, bool); 14] = [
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

/// The setting with the channels, its secrets open.
#[derive(Clone, Default)]
pub struct Notification(Value);

impl Notification {
    /// Takes the setting as it is kept.
    pub fn new(setting: Value) -> Self {
        Self(setting)
    }

    /// Checks the setting before it is kept; a secret in it may be an object.
    ///
    /// # Errors
    /// Everything that is wrong with it.
    pub fn check(setting: &Value) -> Result<(), Vec<Fault>> {
        let Value::Object(members) = setting else {
            return Err(vec![Fault::at("", "must be an object")]);
        };
        let fault = |(name, value): (&String, &Value)| {
            let pointer = format!("/{name}");
            let Some((_, is_address)) = MEMBERS.iter().find(|(known, _)| known == name) else {
                let known = MEMBERS.map(|(name, _)| name).join("`, `");
                return Some(Fault::at(
                    pointer,
                    format!("is not known; there are `{known}`"),
                ));
            };
            let text = match value {
                Value::String(text) => text.trim(),
                Value::Array(_) => return Some(Fault::at(pointer, "must be a text")),
                _ => return None,
            };
            let is_url = text.starts_with("https://") || text.starts_with("http://");
            (*is_address && !text.is_empty() && !is_url)
                .then(|| Fault::at(pointer, "must begin with `https://` or `http://`"))
        };
        let faults: Vec<_> = members.iter().filter_map(fault).collect();
        if faults.is_empty() {
            Ok(())
        } else {
            Err(faults)
        }
    }

    /// Returns a text, as people give it: numbers are one, and an empty one is none.
    fn text(&self, name: &str) -> Option<String> {
        let text = match self.0.get(name)? {
            Value::String(text) => text.trim().to_owned(),
            Value::Number(number) => number.to_string(),
            _ => return None,
        };
        (!text.is_empty()).then_some(text)
    }

    fn is(&self, name: &str) -> bool {
        match self.0.get(name) {
            Some(Value::Bool(is)) => *is,
            Some(Value::String(text)) => text.eq_ignore_ascii_case("true"),
            _ => false,
        }
    }

    /// Returns the channels that can be used, in their order.
    pub fn channels(&self) -> Vec<Channel> {
        let is_usable = |channel: &Channel| {
            let mut needs = channel.needs().iter();
            needs.all(|name| self.text(name).is_some())
        };
        Channel::ALL.into_iter().filter(is_usable).collect()
    }

    /// Returns the address of the platform, for links.
    fn base(&self) -> Option<String> {
        self.text("base_url")
    }
}

/// What has come of a test of a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TestResult {
    /// Which channel.
    pub channel: Channel,
    /// Whether it has what it needs; else it was not tried.
    pub configured: bool,
    /// Whether the other side has taken the notice.
    pub ok: bool,
    /// Why not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

/// Sends notices.
pub struct Sender {
    http: reqwest::Client,
}

impl Sender {
    /// Makes what sends.
    ///
    /// # Errors
    /// Where the machine's certificates cannot be read.
    pub fn new() -> Result<Self, String> {
        Ok(Self {
            http: web::client()?,
        })
    }

    /// Sends a notice over a channel.
    ///
    /// # Errors
    /// Why it was not taken. It names no address and no secret (I10).
    pub async fn send(
        &self,
        channel: Channel,
        notice: &Notice,
        settings: &Notification,
    ) -> Result<(), String> {
        match channel {
            // lettre's own timeout covers only the TCP connect.
            Channel::Email => {
                let sent = timeout(TIMEOUT, email::send(notice, settings)).await;
                sent.unwrap_or_else(|_| {
                    Err(format!(
                        "the mail server did not accept the message within {} s; check `smtp_host`, `smtp_port` and `smtp_ssl`",
                        TIMEOUT.as_secs()
                    ))
                })
            }
            _ => web::send(&self.http, channel, notice, settings).await,
        }
    }

    /// Sends a test over all channels. They start in their order, and a slow one holds up the next for a second at most.
    pub async fn test(&self, now_ms: u64, settings: &Notification) -> Vec<TestResult> {
        let notice = &Notice::test(now_ms);
        let mut previous: Option<oneshot::Receiver<()>> = None;
        let tests = Channel::ALL.map(|channel| {
            // Dropping `release` lets the next channel start.
            let (release, released) = oneshot::channel::<()>();
            let turn = previous.replace(released);
            async move {
                if let Some(turn) = turn {
                    turn.await.unwrap_or_default();
                }
                let mut test = std::pin::pin!(self.test_channel(channel, notice, settings));
                let early = timeout(HEAD_START, &mut test).await;
                drop(release);
                match early {
                    Ok(result) => result,
                    Err(_) => test.await,
                }
            }
        });
        join_all(tests).await
    }

    async fn test_channel(
        &self,
        channel: Channel,
        notice: &Notice,
        settings: &Notification,
    ) -> TestResult {
        let began = Instant::now();
        let configured = settings.channels().contains(&channel);
        let sent = if configured {
            self.send(channel, notice, settings).await
        } else {
            let needs = channel.needs().join("` and `");
            Err(format!("not set up: it needs `{needs}`"))
        };
        TestResult {
            channel,
            configured,
            ok: sent.is_ok(),
            error: sent.err(),
            took_ms: began.elapsed().as_millis() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_channel_is_used_once_it_has_all_that_it_needs() {
        let settings = Notification::new(json!({
            "smtp_host": "mail", "default_email": " ", "telegram_token": "t", "telegram_chat_id": -100,
            "webhook_url": "https://h",
        }));
        assert_eq!(settings.channels(), [Channel::Webhook, Channel::Telegram]);
    }

    #[test]
    fn misspelt_members_and_addresses_are_named() {
        let setting = json!({"slack_webhok": "x", "base_url": "hermod.example", "smtp_password": {"$sealed": "x"}});
        let faults = Notification::check(&setting).unwrap_err();
        let places: Vec<_> = faults.iter().map(|fault| &*fault.pointer).collect();
        assert_eq!(places, ["/slack_webhok", "/base_url"]);
    }
}
