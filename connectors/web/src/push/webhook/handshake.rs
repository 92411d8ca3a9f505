//! Recognizes the requests with which senders verify an endpoint before they send events.

use hermod_sdk::{PushReply, PushRequest};
use http::{HeaderValue, Method, header::ALLOW};
use serde_json::{Value, json};
use url::form_urlencoded;

/// A verification request, with the reply that it expects.
pub(super) enum WebhookHandshake {
    /// Must be authenticated like an event.
    Authenticated(PushReply),
    /// Must carry the verify token.
    WithToken(String, PushReply),
    /// Carries no credentials.
    Open(PushReply),
}

impl WebhookHandshake {
    pub(super) fn recognize(request: &PushRequest<'_>, body: &[u8]) -> Option<Self> {
        match *request.method {
            Method::POST => slack(request, body)
                .or_else(|| event_grid(request, body))
                .map(Self::Authenticated),
            Method::GET => meta(request),
            Method::OPTIONS => cloud_events(request).map(Self::Open),
            _ => None,
        }
    }
}

/// Source: docs.slack.dev, "url_verification".
fn slack(request: &PushRequest<'_>, body: &[u8]) -> Option<PushReply> {
    request.headers.get("x-slack-signature")?;
    // Slack checks the certificate of a slash command's URL with such a request.
    if form_urlencoded::parse(body).any(|(name, value)| name == "ssl_check" && value == "1")
        && !body.trim_ascii_start().starts_with(b"{")
    {
        return Some(PushReply::default());
    }
    memchr::memmem::find(body, b"url_verification")?;
    let document: Value = serde_json::from_slice(body).ok()?;
    let challenge = document["challenge"]
        .as_str()
        .filter(|_| document["type"] == "url_verification")?;
    Some(PushReply::new(
        "application/json",
        json!({"challenge": challenge}).to_string(),
    ))
}

/// Source: learn.microsoft.com, "Endpoint validation with Event Grid event schema".
fn event_grid(request: &PushRequest<'_>, body: &[u8]) -> Option<PushReply> {
    request
        .headers
        .get("aeg-event-type")
        .filter(|kind| *kind == "SubscriptionValidation")?;
    let document: Value = serde_json::from_slice(body).ok()?;
    let code = document[0]["data"]["validationCode"].as_str()?;
    Some(PushReply::new(
        "application/json",
        json!({"validationResponse": code}).to_string(),
    ))
}

/// Source: developers.facebook.com, "Webhooks: Getting Started", verification requests.
fn meta(request: &PushRequest<'_>) -> Option<WebhookHandshake> {
    let parameter = |wanted: &str| {
        let mut pairs = form_urlencoded::parse(request.query.as_bytes());
        pairs
            .find(|(name, _)| name == wanted)
            .map(|(_, value)| value.into_owned())
    };
    parameter("hub.mode").filter(|mode| mode == "subscribe")?;
    let reply = PushReply::new("text/plain; charset=utf-8", parameter("hub.challenge")?);
    Some(WebhookHandshake::WithToken(
        parameter("hub.verify_token").unwrap_or_default(),
        reply,
    ))
}

/// Source: CloudEvents, "HTTP 1.1 Web Hooks for Event Delivery", section 4.
fn cloud_events(request: &PushRequest<'_>) -> Option<PushReply> {
    let origin = request.headers.get("webhook-request-origin")?;
    let mut reply = PushReply::default();
    reply
        .headers
        .insert("webhook-allowed-origin", origin.clone());
    reply
        .headers
        .insert("webhook-allowed-rate", HeaderValue::from_static("*"));
    reply
        .headers
        .insert(ALLOW, HeaderValue::from_static("POST, HEAD, OPTIONS"));
    Some(reply)
}
