//! The known senders: how each authenticates, and how much it sends.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// Such a signature, or the secret itself.
    SignatureOrToken(&'static [&'static str]),
    Twilio,
    /// The secret itself.
    Token,
}

impl WebhookProvider {
    pub(super) fn scheme(self) -> WebhookScheme {
        use WebhookScheme::{Signature, SignatureOrToken, Token, Twilio};
        match self {
            Self::Github | Self::Meta => Signature(&["x-hub-signature-256"]),
            Self::Stripe => Signature(&["stripe-signature"]),
            Self::Shopify => Signature(&["x-shopify-hmac-sha256", "shopify-hmac-sha256"]),
            Self::Slack => Signature(&["x-slack-signature"]),
            Self::StandardWebhooks => Signature(&["webhook-signature", "svix-signature"]),
            Self::Twilio => Twilio,
            // A webhook has a signing token, a secret token, or both.
            Self::Gitlab => SignatureOrToken(&["webhook-signature"]),
            Self::Telegram | Self::EventGrid | Self::Cloudevents => Token,
        }
    }

    /// Returns the default of `body_bytes_max`.
    pub(super) fn body_bytes_max(self) -> usize {
        match self {
            // Source: docs.github.com, "Payload cap", and docs.gitlab.com, "GitLab.com settings".
            Self::Github | Self::Gitlab => 25 << 20,
            // Source: developers.facebook.com, WhatsApp's "Webhooks", payload size.
            Self::Meta => 3 << 20,
            // It takes events of 1 MB, and then adds fields of its own.
            Self::EventGrid => 2 << 20,
            // These state no limit.
            Self::Stripe
            | Self::Shopify
            | Self::Slack
            | Self::Twilio
            | Self::Telegram
            | Self::StandardWebhooks
            | Self::Cloudevents => 8 << 20,
        }
    }
}
