//! What each known sender signs, and where it puts the event name and the delivery ID.

use http::HeaderMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

/// Maximum number of events in one request, which is also Event Grid's.
pub(super) const BATCH_EVENTS_MAX: usize = 5_000;

/// A service that sends webhooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WebhookProvider {
    /// GitHub.
    Github,
    /// GitLab.
    Gitlab,
    /// Stripe.
    Stripe,
    /// Shopify.
    Shopify,
    /// Slack.
    Slack,
    /// Twilio.
    Twilio,
    /// Meta: Facebook, Instagram and WhatsApp.
    Meta,
    /// The Telegram Bot API.
    Telegram,
    /// Senders that follow the Standard Webhooks specification, such as Svix.
    StandardWebhooks,
    /// Azure Event Grid, with its own event schema.
    EventGrid,
    /// Senders of CloudEvents.
    Cloudevents,
}

/// How a sender proves that it knows the secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WebhookScheme {
    /// An HMAC-SHA256 signature in one of these headers.
    Signature(&'static [&'static str]),
    Twilio,
    /// The secret itself.
    Token,
}

/// Where a value is in a request.
#[derive(Clone, Copy)]
pub(super) enum RequestField {
    Header(&'static str),
    /// A JSON pointer into the body.
    Body(&'static str),
}

pub(super) struct ProviderProfile {
    pub(super) scheme: WebhookScheme,
    /// The candidates for the event name, best first.
    pub(super) event: &'static [RequestField],
    /// The candidates for the ID that stays the same when a delivery is retried.
    pub(super) id: &'static [RequestField],
    /// The candidates for the origin within which the ID is unique, if it is not so globally.
    pub(super) id_scope: &'static [RequestField],
}

impl WebhookProvider {
    /// Returns the events of a request that has several.
    pub(super) fn batched_events<'a>(
        self,
        headers: &HeaderMap,
        body: &'a [u8],
    ) -> Option<Vec<&'a RawValue>> {
        // In binary mode, an array is the data of one event.
        let is_binary = headers.contains_key("ce-id");
        if is_binary || !matches!(self, Self::EventGrid | Self::Cloudevents) {
            return None;
        }

        let events: Vec<&RawValue> = serde_json::from_slice(body).ok()?;
        (events.len() > 1).then_some(events)
    }

    pub(super) fn profile(self) -> ProviderProfile {
        use RequestField::{Body, Header};
        use WebhookScheme::{Signature, Token, Twilio};
        let (scheme, event, id): (_, &[_], &[_]) = match self {
            Self::Github => (
                Signature(&["x-hub-signature-256"]),
                &[Header("x-github-event")],
                &[Header("x-github-delivery")],
            ),
            // GitLab sends `Idempotency-Key`, which is the default.
            Self::Gitlab => (Token, &[Header("x-gitlab-event")], &[]),
            Self::Stripe => (
                Signature(&["stripe-signature"]),
                &[Body("/type")],
                &[Body("/id")],
            ),
            Self::Shopify => (
                Signature(&["x-shopify-hmac-sha256"]),
                &[Header("x-shopify-topic")],
                &[Header("x-shopify-webhook-id")],
            ),
            Self::Slack => (
                Signature(&["x-slack-signature"]),
                &[Body("/event/type"), Body("/type"), Body("/command")],
                &[Body("/event_id")],
            ),
            Self::Twilio => (
                Twilio,
                &[
                    Body("/MessageStatus"),
                    Body("/SmsStatus"),
                    Body("/CallStatus"),
                    Body("/EventType"),
                ],
                &[Header("i-twilio-idempotency-token")],
            ),
            Self::Meta => (Signature(&["x-hub-signature-256"]), &[Body("/object")], &[]),
            Self::Telegram => (Token, &[], &[Body("/update_id")]),
            Self::StandardWebhooks => (
                Signature(&["webhook-signature", "svix-signature"]),
                &[Body("/type")],
                &[Header("webhook-id"), Header("svix-id")],
            ),
            Self::EventGrid => (
                Token,
                &[Body("/0/eventType"), Body("/0/type"), Body("/type")],
                &[Body("/0/id"), Body("/id")],
            ),
            Self::Cloudevents => (
                Token,
                &[Header("ce-type"), Body("/type"), Body("/0/type")],
                &[Header("ce-id"), Body("/id"), Body("/0/id")],
            ),
        };
        let id_scope: &[_] = match self {
            Self::EventGrid | Self::Cloudevents => {
                &[Header("ce-source"), Body("/source"), Body("/0/source")]
            }
            _ => &[],
        };
        ProviderProfile {
            scheme,
            event,
            id,
            id_scope,
        }
    }
}

/// Returns the first of `fields` that the request has.
pub(super) fn first_value(
    fields: &[RequestField],
    headers: &HeaderMap,
    body: &Value,
) -> Option<String> {
    let values = fields.iter().filter_map(|field| match field {
        RequestField::Header(name) => Some(headers.get(*name)?.to_str().ok()?.trim().to_owned()),
        RequestField::Body(pointer) => match body.pointer(pointer)? {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        },
    });
    values.into_iter().find(|value| !value.is_empty())
}
