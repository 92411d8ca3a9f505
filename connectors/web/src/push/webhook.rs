//! The `webhook` source: ingests the body of each `POST /api/webhooks/PATH` as one message.

mod auth;
mod config;
mod form;
mod handshake;
mod headers;
mod provider;
mod signature;
mod twilio;

use std::borrow::Cow;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use hermod_connectors_kit::{connection::rotating::RotatingSecret, text::key::ordering_key};
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    Message, MessageMetadata, Payload, PushConnector, PushProtocol, PushRejection,
    PushRejectionKind, PushReply, PushRequest, PushSource, SinkDurability, Text,
};
use http::{HeaderMap, Method};
use ring::digest;

use crate::push::{self, PushBody};
use auth::{TokenMatcher, WebhookAuthenticator, token_in_parameter};
use handshake::WebhookHandshake;

pub use config::{WebhookAuthentication, WebhookConfig, WebhookOptions};
pub use provider::WebhookProvider;

/// An open webhook endpoint. It authenticates and parses requests; the engine appends the messages
/// and responds.
///
/// The payload is the decompressed body, converted to UTF-8 if it is JSON. `table` is set to the
/// path. The metadata holds the content type, the query string, the event name and selected headers.
pub struct WebhookEndpoint {
    options: WebhookOptions,
    table: Text,
    authenticator: Option<RotatingSecret<WebhookAuthenticator>>,
    verify_token: Option<RotatingSecret<TokenMatcher>>,
}

fn unauthenticated(message: impl Into<String>) -> PushRejection {
    PushRejection::new(PushRejectionKind::Unauthenticated, message)
}

impl WebhookEndpoint {
    fn authenticate(&self, request: &PushRequest<'_>, body: &Bytes) -> Result<(), PushRejection> {
        let Some(secret) = &self.authenticator else {
            return Ok(());
        };
        let result =
            secret.verify(|authenticator| authenticator.verify(&self.options, request, body));
        result.map_err(|error| unauthenticated(error.to_string()))
    }

    fn is_secret(&self, value: &[u8]) -> bool {
        let secret = self.authenticator.as_ref();
        secret.is_some_and(|secret| secret.current().token.matches(value))
    }

    fn key(&self, headers: &HeaderMap, payload: &mut Payload) -> Option<Bytes> {
        let config = &self.options.endpoint;
        if let Some(name) = &config.key_header {
            let value = headers.get(name)?;
            return Some(Bytes::copy_from_slice(value.as_bytes()));
        }
        ordering_key(payload, config.key_field.as_ref()?)
    }

    /// Returns the query string without the parameter that carries the secret (I10).
    fn public_query<'a>(&self, query: &'a str) -> Cow<'a, str> {
        if !query.contains("token=") {
            return query.into();
        }
        let pairs = query
            .split('&')
            .filter(|pair| !self.is_secret_parameter(pair));
        pairs.collect::<Vec<_>>().join("&").into()
    }

    fn is_secret_parameter(&self, pair: &str) -> bool {
        token_in_parameter(pair).is_some_and(|token| self.is_secret(&token))
    }

    /// Returns whether a header is the secret, or a URL with it, which proxies add (I10).
    fn reveals_secret(&self, value: &[u8]) -> bool {
        let text = String::from_utf8_lossy(value);
        self.is_secret(value)
            || text
                .split(['?', '&'])
                .any(|pair| self.is_secret_parameter(pair))
    }

    /// Makes one message of each event in a request. A sender may retry an event in another batch,
    /// so no event can lend its ID or name to the others.
    fn split_events(
        &self,
        provider: WebhookProvider,
        headers: &HeaderMap,
        request: Message,
    ) -> Result<Vec<Message>, PushRejection> {
        let body = request.payload.bytes();
        let Some(events) = provider.batched_events(headers, &body) else {
            return Ok(vec![request]);
        };
        if events.len() > provider::BATCH_EVENTS_MAX {
            let message = format!(
                "batch exceeds the limit of {} events",
                provider::BATCH_EVENTS_MAX
            );
            return Err(PushRejection::new(PushRejectionKind::TooLarge, message));
        }

        let mut messages = Vec::with_capacity(events.len());
        for (index, event) in events.into_iter().enumerate() {
            let mut message = request.clone();
            if !request.id.is_empty() {
                message.id = format!("{}/{index}", request.id).into();
            }
            // It stays an array, as the content type says and as a single event arrives.
            message.payload = format!("[{event}]").into();
            message.key = self.key(headers, &mut message.payload);
            messages.push(message);
        }
        Ok(messages)
    }

    /// Sets the event name and the message ID from where the provider puts them.
    fn apply_provider(
        &self,
        provider: WebhookProvider,
        headers: &HeaderMap,
        message: &mut Message,
    ) {
        let profile = provider.profile();
        let body = serde_json::from_slice(&message.payload.bytes()).unwrap_or_default();
        if let Some(event) = provider::first_value(profile.event, headers, &body) {
            message.metadata.set(headers::EVENT, event);
        }
        let has_own_id =
            !message.id.is_empty() && self.options.endpoint.id_header != push::default_id_header();
        let Some(id) = provider::first_value(profile.id, headers, &body).filter(|_| !has_own_id)
        else {
            return;
        };
        let id = match provider::first_value(profile.id_scope, headers, &body) {
            Some(scope) => format!("{scope}#{id}"),
            None => id,
        };
        let is_usable =
            id.len() <= push::ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic());
        message.id = if is_usable {
            id.into()
        } else {
            BASE64_URL_SAFE_NO_PAD
                .encode(digest::digest(&digest::SHA256, id.as_bytes()))
                .into()
        };
    }
}

impl PushSource for WebhookEndpoint {
    fn path(&self) -> &str {
        &self.table
    }

    fn body_bytes_max(&self) -> usize {
        self.options.endpoint.body_bytes_max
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
        let limit = self.body_bytes_max();
        if body.len() > limit {
            let message = format!("body exceeds the limit of {limit} bytes");
            return Err(PushRejection::new(PushRejectionKind::TooLarge, message));
        }
        self.authenticate(request, &body)?;
        let id = push::message_id(request.headers, &self.options.endpoint.id_header)?;
        let mut body = PushBody::decode(request.headers, body, limit)?;
        if self.options.provider.is_some()
            && let Some(document) = form::to_json(body.content_type.as_deref(), &body.bytes)
        {
            body.bytes = document.into();
            body.content_type = Some("application/json".into());
        }
        let mut payload = Payload::from(body.bytes);
        let key = self.key(request.headers, &mut payload);
        let mut message = Message::new(id, payload).with_table(self.table.clone());
        message.key = key;
        if let Some(content_type) = &body.content_type {
            message
                .metadata
                .set(MessageMetadata::CONTENT_TYPE, &**content_type);
        }
        let query = self.public_query(request.query);
        if !query.is_empty() {
            message.metadata.set("query", &*query);
        }
        headers::copy(
            request.headers,
            &self.options.include_headers,
            |value| self.reveals_secret(value),
            &mut message,
        );
        let Some(provider) = self.options.provider else {
            return Ok(vec![message]);
        };

        let mut messages = self.split_events(provider, request.headers, message)?;
        for message in &mut messages {
            self.apply_provider(provider, request.headers, message);
        }
        Ok(messages)
    }

    fn handshake(
        &self,
        request: &PushRequest<'_>,
        body: &Bytes,
    ) -> Result<Option<PushReply>, PushRejection> {
        Ok(match WebhookHandshake::recognize(request, body) {
            None => None,
            Some(WebhookHandshake::Open(reply)) => Some(reply),
            Some(WebhookHandshake::Authenticated(reply)) => {
                self.authenticate(request, body)?;
                Some(reply)
            }
            Some(WebhookHandshake::WithToken(token, reply)) => {
                if let Some(expected) = &self.verify_token {
                    let matched = expected.verify(|expected| {
                        expected.matches(token.as_bytes()).then_some(()).ok_or(())
                    });
                    matched.map_err(|()| {
                        unauthenticated("`hub.verify_token` does not match `verify_token`")
                    })?;
                }
                Some(reply)
            }
        })
    }

    fn acknowledgment(&self) -> Option<PushReply> {
        match self.options.provider? {
            // Twilio logs an error for anything but TwiML.
            WebhookProvider::Twilio => Some(PushReply::new("text/xml", "<Response/>")),
            // Slack shows the body of the response to a slash command to its user.
            WebhookProvider::Slack => Some(PushReply::default()),
            _ => None,
        }
    }
}

impl PushConnector for WebhookEndpoint {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "webhook",
        title: "Webhook",
        summary: "Receives HTTP POST requests as messages, and responds once they are stored.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };

    const PROTOCOL: PushProtocol = PushProtocol::Webhook;

    type Config = WebhookOptions;

    fn open(mut options: Self::Config) -> Result<Self, ConnectorError> {
        options
            .include_headers
            .iter_mut()
            .for_each(|name| name.make_ascii_lowercase());
        let config = &options.endpoint;
        let name = format!("secret of the webhook `{}`", config.clean_path());
        let open = |secret| RotatingSecret::open(secret, &name, WebhookAuthenticator::new);
        let open_token =
            |secret| RotatingSecret::open(secret, &name, |text| Ok(TokenMatcher::new(text)));
        let verify_token = options.verify_token.as_ref().or(config.secret.as_ref());
        Ok(Self {
            table: Text::from(config.clean_path()),
            authenticator: config.secret.as_ref().map(open).transpose()?,
            verify_token: verify_token.map(open_token).transpose()?,
            options,
        })
    }

    fn warning(options: &Self::Config) -> Option<String> {
        options.endpoint.secret.is_none().then(|| {
            let path = options.endpoint.clean_path();
            format!("webhook `{path}` has no `secret`: anyone who can reach it can send messages")
        })
    }
}

#[cfg(test)]
mod sender_tests;
#[cfg(test)]
mod tests;
