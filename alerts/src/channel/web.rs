//! Channels that are asked over HTTP.

use std::sync::Arc;

use hermod_sdk::cause_of_request;
use reqwest::{Client, RequestBuilder, redirect::Policy};
use rustls::{ClientConfig, crypto::ring};
use rustls_platform_verifier::BuilderVerifierExt;
use serde_json::{Value, json};

use super::{
    Channel, Notification, TIMEOUT,
    text::{cut, for_discord, for_slack},
};
use crate::Notice;

/// Where bots of Telegram are asked. Source: <https://core.telegram.org/bots/api#making-requests>
const TELEGRAM: &str = "https://api.telegram.org";

/// Characters that the services take. Sources: <https://discord.com/developers/docs/resources/webhook#execute-webhook>,
/// <https://core.telegram.org/bots/api#sendmessage>
const DISCORD_MAX: usize = 1_900;
const TELEGRAM_MAX: usize = 4_000;

/// Characters of an answer that are repeated.
const ANSWER_MAX: usize = 200;

/// Makes a client for services on the web that trusts what the machine trusts, and follows no redirect.
///
/// # Errors
/// Where the machine's certificates cannot be read.
pub fn client() -> Result<Client, String> {
    let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(BuilderVerifierExt::with_platform_verifier)
        .map_err(|error| format!("the machine's certificate store cannot be used: {error}"))?
        .with_no_client_auth();
    let client = Client::builder()
        .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
        .timeout(TIMEOUT)
        // An address with a secret in it is not told to another host.
        .redirect(Policy::none())
        .tls_backend_preconfigured(tls);
    client.build().map_err(|error| error.to_string())
}

pub(super) async fn send(
    http: &Client,
    channel: Channel,
    notice: &Notice,
    settings: &Notification,
) -> Result<(), String> {
    let setting = |name: &str| settings.text(name).ok_or(format!("`{name}` is missing"));
    let base = settings.base();
    let text = format!("{}\n{}", notice.title(), notice.body(base.as_deref()));
    let text = if notice.lines.len() == 1 {
        notice.body(base.as_deref())
    } else {
        text
    };
    let (url, body) = match channel {
        Channel::Slack => (setting("slack_webhook")?, json!({"text": for_slack(&text)})),
        Channel::Discord => {
            let content = cut(for_discord(&text), DISCORD_MAX);
            // Nobody is called, whatever the text says.
            let body = json!({"content": content, "allowed_mentions": {"parse": []}});
            (setting("discord_webhook")?, body)
        }
        Channel::Telegram => {
            let api = settings.text("telegram_api_url");
            let api = api.as_deref().unwrap_or(TELEGRAM).trim_end_matches('/');
            let url = format!("{api}/bot{}/sendMessage", setting("telegram_token")?);
            let body = json!({
                "chat_id": setting("telegram_chat_id")?, "text": cut(text, TELEGRAM_MAX),
                "link_preview_options": {"is_disabled": true},
            });
            (url, body)
        }
        Channel::Email | Channel::Webhook => (setting("webhook_url")?, plain(notice, base)),
    };
    let request = http.post(url).header("content-type", "application/json");
    answered(request.body(body.to_string())).await
}

/// The notice for programs.
fn plain(notice: &Notice, base: Option<String>) -> Value {
    let base = base.unwrap_or_default();
    let base = base.trim_end_matches('/');
    let lines = notice.lines.iter().map(|line| {
        json!({"what": line.what, "alert": line.alert, "text": line.text, "url": format!("{base}{}", line.path)})
    });
    json!({
        "version": 1, "at_ms": notice.at_ms, "title": notice.title(), "left_out": notice.left_out,
        "alerts": lines.collect::<Vec<_>>(),
    })
}

async fn answered(request: RequestBuilder) -> Result<(), String> {
    // I10: the address may be a secret.
    let failed = |error: reqwest::Error| cause_of_request(&error.without_url());
    let mut response = request.send().await.map_err(failed)?;
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    // I9: only the start of the body is read.
    let mut answer = Vec::new();
    while answer.len() < 4 * ANSWER_MAX
        && let Ok(Some(chunk)) = response.chunk().await
    {
        answer.extend_from_slice(&chunk);
    }
    let answer = String::from_utf8_lossy(&answer);
    let answer = cut(answer.replace(['\n', '\r'], " "), ANSWER_MAX);
    Err(format!("it answers {status}: {answer}"))
}
