//! HTTP-based notification channels.

use hermod_connection::web::{LimitedBody, SecretRedactor};
use hermod_sdk::cause_of_request;
use reqwest::{Client, RequestBuilder, redirect::Policy};
use rustls::ClientConfig;
use rustls_platform_verifier::BuilderVerifierExt;
use serde_json::{Value, json};

use super::{
    NotificationChannel, NotificationSettings, TIMEOUT,
    escape::{escape_discord, escape_slack, truncate},
};
use crate::AlertNotification;

/// Base URL of the Telegram Bot API. Source: <https://core.telegram.org/bots/api#making-requests>
const TELEGRAM_API_URL: &str = "https://api.telegram.org";

/// Message length limits of the services, in characters. Sources:
/// <https://discord.com/developers/docs/resources/webhook#execute-webhook>,
/// <https://core.telegram.org/bots/api#sendmessage>
const DISCORD_MAX_CHARS: usize = 1_900;
const TELEGRAM_MAX_CHARS: usize = 4_000;

/// Maximum number of response body characters quoted in an error.
const MAX_RESPONSE_CHARS: usize = 200;

/// Maximum number of response bytes to read (I9).
const MAX_RESPONSE_BYTES: usize = 16 << 10;

/// Builds an HTTP client that uses the system certificate store and does not follow redirects.
///
/// # Errors
/// Fails if the system certificate store cannot be read.
pub fn client() -> Result<Client, String> {
    let tls = ClientConfig::builder_with_provider(hermod_tls::provider())
        .with_safe_default_protocol_versions()
        .and_then(BuilderVerifierExt::with_platform_verifier)
        .map_err(|error| format!("cannot load the system certificate store: {error}"))?
        .with_no_client_auth();
    let client = Client::builder()
        .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
        .timeout(TIMEOUT)
        // The URL may contain a secret, which a redirect could leak to another host.
        .redirect(Policy::none())
        .tls_backend_preconfigured(tls);
    client.build().map_err(|error| error.to_string())
}

pub(super) async fn send(
    http: &Client,
    channel: NotificationChannel,
    notification: &AlertNotification,
    settings: &NotificationSettings,
) -> Result<(), String> {
    let setting = |name: &str| settings.string(name).ok_or(format!("`{name}` is missing"));
    let base_url = settings.base_url();
    let text = format!(
        "{}\n{}",
        notification.title(),
        notification.body(base_url.as_deref())
    );
    let text = if notification.lines.len() == 1 {
        notification.body(base_url.as_deref())
    } else {
        text
    };
    let (url, body) = match channel {
        NotificationChannel::Slack => (
            setting("slack_webhook")?,
            json!({"text": escape_slack(&text)}),
        ),
        NotificationChannel::Discord => {
            let content = truncate(escape_discord(&text), DISCORD_MAX_CHARS);
            // Disable mentions, regardless of the content.
            let body = json!({"content": content, "allowed_mentions": {"parse": []}});
            (setting("discord_webhook")?, body)
        }
        NotificationChannel::Telegram => {
            let api_url = settings.string("telegram_api_url");
            let api_url = api_url
                .as_deref()
                .unwrap_or(TELEGRAM_API_URL)
                .trim_end_matches('/');
            let url = format!("{api_url}/bot{}/sendMessage", setting("telegram_token")?);
            let body = json!({
                "chat_id": setting("telegram_chat_id")?, "text": truncate(text, TELEGRAM_MAX_CHARS),
                "link_preview_options": {"is_disabled": true},
            });
            (url, body)
        }
        NotificationChannel::Email | NotificationChannel::Webhook => (
            setting("webhook_url")?,
            webhook_payload(notification, base_url),
        ),
    };
    let request = http.post(url).header("content-type", "application/json");
    let mut secrets = SecretRedactor::default();
    secrets.add_header_value(&settings.string("telegram_token").unwrap_or_default());
    send_request(request.body(body.to_string()), secrets).await
}

/// Builds the JSON payload for the generic webhook channel.
fn webhook_payload(notification: &AlertNotification, base_url: Option<String>) -> Value {
    let base_url = base_url.unwrap_or_default();
    let base_url = base_url.trim_end_matches('/');
    let lines = notification.lines.iter().map(|line| {
        json!({"what": line.what, "alert": line.alert, "text": line.text, "url": format!("{base_url}{}", line.path)})
    });
    json!({
        "version": 1, "at_ms": notification.at_ms, "title": notification.title(), "left_out": notification.left_out,
        "alerts": lines.collect::<Vec<_>>(),
    })
}

async fn send_request(request: RequestBuilder, mut secrets: SecretRedactor) -> Result<(), String> {
    // I10: the URL may be a secret.
    let describe_error = |error: reqwest::Error| cause_of_request(&error.without_url());
    let (http, request) = request.build_split();
    let request = request.map_err(describe_error)?;
    secrets.add_url(request.url());
    secrets.add_headers(request.headers());

    let mut response = http.execute(request).await.map_err(describe_error)?;
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }

    let bytes = LimitedBody::read(&mut response, MAX_RESPONSE_BYTES)
        .await
        .map_or_default(|body| body.bytes);
    let body = secrets.quote(&String::from_utf8_lossy(&bytes), MAX_RESPONSE_CHARS);
    Err(format!("the server responded with {status}: {body}"))
}
