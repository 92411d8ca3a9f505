//! Configuration of the `webhook` source.

use std::collections::BTreeMap;

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, PushProtocol, Secret, internal::stored_header::is_credential,
};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de::IgnoredAny};
use serde_json::{Value, json};

use super::provider::WebhookProvider;
use crate::push;

/// Configuration of the `webhook` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WebhookConfig {
    /// Path of the endpoint under `/api/webhooks/`.
    #[schemars(length(min = 1, max = 200), example = &"orders")]
    pub path: String,
    /// The shared secret. Each request must carry a signature made with it, such as the HMAC-SHA256
    /// of the raw body in `X-Hub-Signature-256: sha256=HEX`. For senders that do not sign, see
    /// `authentication`. If unset, requests are not authenticated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Secret>,
    /// Maximum size of a request body, both before and after decompression. Larger requests are
    /// rejected with status 413. With a `provider`, the default is what that service may send.
    #[serde(default = "push::default_body_bytes_max")]
    #[schemars(range(min = 1, max = 26_214_400), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub body_bytes_max: usize,
    /// Header that carries the message ID. Retries with the same value get the same ID, so that
    /// sinks can deduplicate them. If the header is absent, a UUIDv7 is generated.
    #[serde(default = "push::default_id_header")]
    #[schemars(extend("x-advanced" = true))]
    pub id_header: String,
    /// Dotted path of the JSON body field to use as the ordering key. A message without this field
    /// has no key, and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Header to use as the ordering key. Cannot be combined with `key_field`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_header: Option<String>,
}

impl WebhookConfig {
    /// Returns the path without the prefix and slashes that users often paste along with it.
    pub(super) fn clean_path(&self) -> &str {
        PushProtocol::Webhook.clean_path(&self.path)
    }
}

impl ConnectorConfig for WebhookConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        push::check_path(self.clean_path(), problems);
        if self.secret.as_ref().is_some_and(Secret::is_empty) {
            problems.add(
                "/secret",
                "must not be empty. Omit it to accept unsigned requests",
            );
        }
        push::check_header("/id_header", Some(&self.id_header), problems);
        push::check_header("/key_header", self.key_header.as_ref(), problems);
        if self.key_field.is_some() && self.key_header.is_some() {
            problems.add(
                "/key_header",
                "cannot be combined with `key_field`. Set only one of them",
            );
        }
    }

    fn example() -> Value {
        json!({"path": "orders", "secret": "${env:ORDERS_SECRET}", "key_field": "customer.id"})
    }
}

/// Configuration of the `webhook` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct WebhookOptions {
    // It must come before `endpoint`, which consumes the key.
    #[serde(flatten, skip_serializing)]
    #[schemars(skip)]
    body_limit: BodyLimitOrigin,
    /// The path, the secret and the limits.
    #[serde(flatten)]
    pub endpoint: WebhookConfig,
    /// The service that sends the requests. It determines the signature scheme, and where the event
    /// name and the idempotency key come from. If unset, `authentication` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<WebhookProvider>,
    /// What proves that a sender knows `secret`, if there is no `provider`: `signature` accepts only
    /// signatures, and `signature_or_token` also the secret itself. Defaults to `signature` since
    /// edition 2, and to `signature_or_token` in edition 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-edition" = {
        "since": 2,
        "default": "signature",
        "with": "secret",
        "without": "provider",
        "effect": "a request that carries the secret itself instead of a signature is refused"
    }))]
    pub authentication: Option<WebhookAuthentication>,
    /// Whether each event in a provider's batch becomes a message that looks like a single event.
    /// If not, CloudEvents and Event Grid events arrive as arrays of one, and a batch from Meta or
    /// Twilio as one message. Defaults to `true` since edition 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = {
        "since": 2,
        "default": true,
        "with": "provider",
        "among": ["cloudevents", "event_grid", "meta", "twilio"],
        "effect": "each event of a batch is a message of its own, and is not wrapped in an array"
    }))]
    pub unwrap_batches: Option<bool>,
    /// Further headers to store in the message's metadata, as `header_NAME`. A trailing `*` matches
    /// any suffix. Headers that carry credentials are never stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = ["X-Tenant", "X-Acme-*"])]
    pub include_headers: Vec<String>,
    /// Whether a `key_header` that reveals `secret` gives the key `***`. Defaults to `true` since
    /// edition 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = {
        "since": 3,
        "default": true,
        "with": "key_header",
        "effect": "a `key_header` that reveals the secret gives the key `***`"
    }))]
    pub mask_key: Option<bool>,
    /// The verify token for Meta's subscription handshake. Defaults to `secret`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub verify_token: Option<Secret>,
    /// The URL that Twilio calls, without its query string. Twilio signs it, so set this if a proxy
    /// changes the host or the path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub public_url: Option<String>,
}

impl WebhookOptions {
    /// Returns the configured size limit, or else the provider's.
    pub(super) fn body_bytes_max(&self) -> usize {
        let configured = self.endpoint.body_bytes_max;
        // A program may have changed the field after it was deserialized.
        let is_default = self.body_limit == BodyLimitOrigin::Default
            && configured == push::default_body_bytes_max();
        let provider = self.provider.filter(|_| is_default);
        provider.map_or(configured, WebhookProvider::body_bytes_max)
    }
}

/// Whether the user set `body_bytes_max`, which the released [`WebhookConfig`] cannot express.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BodyLimitOrigin {
    Default,
    Configured,
}

impl<'de> Deserialize<'de> for BodyLimitOrigin {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let keys = BTreeMap::<String, IgnoredAny>::deserialize(deserializer)?;
        Ok(if keys.contains_key("body_bytes_max") {
            Self::Configured
        } else {
            Self::Default
        })
    }
}

/// How senders prove that they know a webhook's secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WebhookAuthentication {
    /// A signature of the request, in any supported scheme.
    Signature,
    /// A signature, or the secret itself in a header or the query.
    SignatureOrToken,
}

impl From<WebhookConfig> for WebhookOptions {
    fn from(endpoint: WebhookConfig) -> Self {
        Self {
            body_limit: BodyLimitOrigin::Configured,
            endpoint,
            provider: None,
            authentication: None,
            unwrap_batches: None,
            mask_key: None,
            include_headers: Vec::new(),
            verify_token: None,
            public_url: None,
        }
    }
}

impl ConnectorConfig for WebhookOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.endpoint.check(problems);
        if self.authentication.is_some() && self.provider.is_some() {
            problems.add(
                "/authentication",
                "cannot be combined with `provider`, which determines it",
            );
        }
        if self.authentication.is_some() && self.endpoint.secret.is_none() {
            problems.add("/authentication", "requires `secret`");
        }
        if self.unwrap_batches.is_some() && self.provider.is_none() {
            problems.add("/unwrap_batches", "requires `provider`");
        }

        for (index, pattern) in self.include_headers.iter().enumerate() {
            let pointer = format!("/include_headers/{index}");
            push::check_header(&pointer, Some(pattern), problems);
            if !pattern.ends_with('*') && is_credential(&pattern.to_ascii_lowercase()) {
                problems.add(pointer, "may carry a credential, so it cannot be stored");
            }
        }
        if self.verify_token.as_ref().is_some_and(Secret::is_empty) {
            problems.add("/verify_token", "must not be empty");
        }
        let is_plain_url = |text: &String| {
            url::Url::parse(text).is_ok_and(|url| url.has_host() && url.query().is_none())
        };
        if !self.public_url.iter().all(is_plain_url) {
            problems.add("/public_url", "must be a URL without a query string");
        }
    }

    fn example() -> Value {
        WebhookConfig::example()
    }
}
