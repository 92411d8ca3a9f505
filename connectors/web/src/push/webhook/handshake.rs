//! Answers the requests with which senders verify an endpoint before they send events.

use bytes::Bytes;
use hermod_sdk::{PushRejection, PushReply, PushRequest};
use http::{HeaderValue, Method, header::ALLOW};
use serde_json::json;
use url::form_urlencoded;

use super::{WebhookEndpoint, WebhookProvider, unauthenticated};
use crate::push::{raw_json::RawJson, verified::VerifiedBody};

/// Maximum size of Slack's certificate check, which is read without authentication (I9). It holds a
/// flag and a token.
const SSL_CHECK_BYTES_MAX: usize = 1 << 10;

/// Returns the reply to a handshake, or `None` for any other request.
pub(super) fn answer(
    endpoint: &WebhookEndpoint,
    request: &PushRequest<'_>,
    body: &Bytes,
) -> Result<Option<PushReply>, PushRejection> {
    match *request.method {
        Method::POST => answer_post(endpoint, request, body),
        Method::GET => meta(endpoint, request),
        Method::OPTIONS => Ok(cloud_events(request)),
        _ => Ok(None),
    }
}

fn answer_post(
    endpoint: &WebhookEndpoint,
    request: &PushRequest<'_>,
    body: &Bytes,
) -> Result<Option<PushReply>, PushRejection> {
    let headers = request.headers;
    let verify = || endpoint.verified(request, body.clone());

    if let Some(challenge) = headers
        .get("webhook-challenge")
        .filter(|value| !value.is_empty())
    {
        return standard_webhooks(endpoint, challenge, verify);
    }
    if endpoint.options.provider == Some(WebhookProvider::Slack) && is_ssl_check(body) {
        return Ok(Some(PushReply::default()));
    }
    if headers.contains_key("x-slack-signature") {
        return Ok(slack(verify()?));
    }
    if headers
        .get("aeg-event-type")
        .is_some_and(|kind| kind == "SubscriptionValidation")
    {
        return Ok(event_grid(verify()?));
    }
    Ok(None)
}

/// Source: Standard Webhooks, the extension "Webhook endpoint verification".
fn standard_webhooks(
    endpoint: &WebhookEndpoint,
    challenge: &HeaderValue,
    verify: impl FnOnce() -> Result<VerifiedBody, PushRejection>,
) -> Result<Option<PushReply>, PushRejection> {
    let is_provider = endpoint.options.provider == Some(WebhookProvider::StandardWebhooks);
    let Some(secret) = &endpoint.authenticator else {
        return Ok(is_provider.then(PushReply::default));
    };

    // Verifying also reloads a rotated secret. The extension wants a reply even if it fails, but a
    // reply lets its receiver test guesses, so a stranger gets none for a handpicked secret (I10).
    let verified = verify();
    let authenticator = secret.current();
    if !is_provider && !authenticator.signatures.has_generated_secret {
        verified?;
    }

    let response = authenticator
        .signatures
        .answer_challenge(challenge.as_bytes());
    let response = HeaderValue::try_from(response).expect("base64 is valid in a header");
    let mut reply = PushReply::default();
    reply.headers.insert("webhook-challenge-response", response);
    Ok(Some(reply))
}

/// Slack checks the certificate of a slash command's URL with such a request, which it need not sign.
///
/// Source: the `ssl_check` handling of Bolt for JavaScript and for Python.
fn is_ssl_check(body: &[u8]) -> bool {
    body.len() <= SSL_CHECK_BYTES_MAX
        && !matches!(body.trim_ascii_start().first(), Some(b'{' | b'['))
        && form_urlencoded::parse(body).any(|(name, value)| name == "ssl_check" && value == "1")
}

/// Source: docs.slack.dev, "url_verification".
fn slack(body: VerifiedBody) -> Option<PushReply> {
    let body = body.into_bytes();
    if is_ssl_check(&body) {
        return Some(PushReply::default());
    }

    memchr::memmem::find(&body, b"url_verification")?;
    let document = RawJson::new(&body);
    if document.get("type")?.to_scalar()? != "url_verification" {
        return None;
    }
    let reply = json!({"challenge": document.get("challenge")?.to_scalar()?});
    Some(PushReply::new("application/json", reply.to_string()))
}

/// Source: learn.microsoft.com, "Endpoint validation with Event Grid event schema".
fn event_grid(body: VerifiedBody) -> Option<PushReply> {
    let body = body.into_bytes();
    let code = RawJson::new(&body).at("/0/data/validationCode")?;
    let reply = json!({"validationResponse": code.to_scalar()?});
    Some(PushReply::new("application/json", reply.to_string()))
}

/// Source: developers.facebook.com, "Webhooks: Getting Started", verification requests.
fn meta(
    endpoint: &WebhookEndpoint,
    request: &PushRequest<'_>,
) -> Result<Option<PushReply>, PushRejection> {
    let parameter = |wanted: &str| {
        form_urlencoded::parse(request.query.as_bytes())
            .find(|(name, _)| name == wanted)
            .map(|(_, value)| value.into_owned())
    };
    let is_subscription = parameter("hub.mode").is_some_and(|mode| mode == "subscribe");
    let Some(challenge) = parameter("hub.challenge").filter(|_| is_subscription) else {
        return Ok(None);
    };

    if let Some(expected) = &endpoint.verify_token {
        let token = parameter("hub.verify_token").unwrap_or_default();
        expected
            .verify(|expected| expected.matches(token.as_bytes()).then_some(()).ok_or(()))
            .map_err(|()| unauthenticated("`hub.verify_token` does not match `verify_token`"))?;
    }
    Ok(Some(PushReply::new("text/plain; charset=utf-8", challenge)))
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
