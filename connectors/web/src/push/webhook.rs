//! The `webhook` source: ingests the body of each `POST /api/webhooks/PATH` as one message.

mod signature;

use std::time::SystemTime;

use bytes::Bytes;
use hermod_connectors_kit::{
    connection::{content_encoding::decompress, rotating::RotatingSecret},
    text::key::ordering_key,
};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, Message, MessageMetadata, Payload, PushConnector,
    PushProtocol, PushRejection, PushRejectionKind, PushRequest, PushSource, Secret,
    SinkDurability, Text,
};
use http::{HeaderMap, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::signature::{WebhookSignatureError, WebhookSignatureVerifier};
use crate::push::{self, PushBody};

/// Configuration of the `webhook` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WebhookConfig {
    /// Path of the endpoint under `/api/webhooks/`.
    #[schemars(length(min = 1, max = 200), example = &"orders")]
    pub path: String,
    /// Signing secret. Each request must carry the HMAC-SHA256 of its raw body, in hex or base64,
    /// in `X-Hub-Signature-256` (`sha256=HEX`) or `X-Webhook-Signature`. The signature schemes of
    /// Stripe, Shopify, Slack and others are also accepted. If unset, requests are not
    /// authenticated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Secret>,
    /// Maximum size of a request body, both before and after decompression. Larger requests are
    /// rejected with status 413.
    #[serde(default = "push::default_body_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub body_bytes_max: usize,
    /// Header that carries the message ID. Retries with the same value get the same ID, so that
    /// sinks can deduplicate them. If the header is absent, a UUIDv7 is generated.
    #[serde(default = "push::default_id_header")]
    #[schemars(extend("x-advanced" = true))]
    pub id_header: String,
    /// Dotted path of the JSON body field to use as the ordering key. A message without this field
    /// has no key, and is ordered relative to the whole stream.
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
    fn clean_path(&self) -> &str {
        PushProtocol::Webhook.clean_path(&self.path)
    }
}

impl ConnectorConfig for WebhookConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        push::check_path(self.clean_path(), problems);
        if self.secret.as_ref().is_some_and(Secret::is_empty) {
            problems.add(
                "/secret",
                "must not be empty; omit it to accept unsigned requests",
            );
        }
        push::check_header("/id_header", Some(&self.id_header), problems);
        push::check_header("/key_header", self.key_header.as_ref(), problems);
        if self.key_field.is_some() && self.key_header.is_some() {
            problems.add(
                "/key_header",
                "cannot be combined with `key_field`; set only one of them",
            );
        }
    }

    fn example() -> Value {
        json!({"path": "orders", "secret": "${env:ORDERS_SECRET}", "key_field": "customer.id"})
    }
}

/// An open webhook endpoint. It authenticates and parses requests; the engine appends the messages
/// and responds.
///
/// The payload is the decompressed body, converted to UTF-8 if it is JSON. `table` is set to the
/// path, and the content type and query string are stored in the `content_type` and `query`
/// metadata.
pub struct WebhookSource {
    config: WebhookConfig,
    table: Text,
    verifier: Option<RotatingSecret<WebhookSignatureVerifier>>,
}

impl WebhookSource {
    fn authenticate(&self, headers: &HeaderMap, body: &Bytes) -> Result<(), PushRejection> {
        let Some(verifier) = &self.verifier else {
            return Ok(());
        };
        let now = SystemTime::now();
        let result = verifier.verify(|verifier| match verifier.verify(headers, body, now) {
            // A proxy may have compressed the body after the sender signed it.
            Err(WebhookSignatureError::Mismatch) => {
                let decompressed = decompress(headers, body.clone(), self.config.body_bytes_max);
                let decompressed = decompressed
                    .ok()
                    .filter(|decompressed| decompressed != body);
                decompressed.map_or(Err(WebhookSignatureError::Mismatch), |decompressed| {
                    verifier.verify(headers, &decompressed, now)
                })
            }
            other => other,
        });
        result.map_err(|error| {
            PushRejection::new(PushRejectionKind::Unauthenticated, error.to_string())
        })
    }

    fn key(&self, headers: &HeaderMap, payload: &mut Payload) -> Option<Bytes> {
        if let Some(name) = &self.config.key_header {
            let value = headers.get(name)?;
            return Some(Bytes::copy_from_slice(value.as_bytes()));
        }
        ordering_key(payload, self.config.key_field.as_ref()?)
    }
}

impl PushSource for WebhookSource {
    fn path(&self) -> &str {
        &self.table
    }

    fn body_bytes_max(&self) -> usize {
        self.config.body_bytes_max
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        if request.method != Method::POST {
            return Err(PushRejection::new(
                PushRejectionKind::Malformed,
                "only `POST` is supported",
            ));
        }
        if body.len() > self.config.body_bytes_max {
            let limit = self.config.body_bytes_max;
            let message = format!("body exceeds the limit of {limit} bytes");
            return Err(PushRejection::new(PushRejectionKind::TooLarge, message));
        }
        self.authenticate(request.headers, &body)?;
        let id = push::message_id(request.headers, &self.config.id_header)?;
        let body = PushBody::decode(request.headers, body, self.config.body_bytes_max)?;
        let mut payload = Payload::from(body.bytes);
        let key = self.key(request.headers, &mut payload);
        let mut message = Message::new(id, payload).with_table(self.table.clone());
        message.key = key;
        if let Some(content_type) = &body.content_type {
            let content_type = &**content_type;
            message
                .metadata
                .set(MessageMetadata::CONTENT_TYPE, content_type);
        }
        if !request.query.is_empty() {
            message.metadata.set("query", request.query);
        }
        Ok(vec![message])
    }
}

impl PushConnector for WebhookSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "webhook",
        title: "Webhook",
        summary: "Receives each HTTP POST request as one message, and responds once it is stored.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const PROTOCOL: PushProtocol = PushProtocol::Webhook;
    type Config = WebhookConfig;

    fn open(config: Self::Config) -> Result<Self, ConnectorError> {
        let name = format!("secret of the webhook `{}`", config.clean_path());
        let open = |secret| RotatingSecret::open(secret, &name, WebhookSignatureVerifier::new);
        let verifier = config.secret.as_ref().map(open).transpose()?;
        Ok(Self {
            table: Text::from(config.clean_path()),
            config,
            verifier,
        })
    }

    fn warning(config: &Self::Config) -> Option<String> {
        config.secret.is_none().then(|| {
            let path = config.clean_path();
            format!("webhook `{path}` has no `secret`: anyone who can reach it can send messages")
        })
    }
}

#[cfg(test)]
mod tests;
