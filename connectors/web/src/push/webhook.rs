//! The `webhook` source: ingests the body of each `POST /api/webhooks/PATH` as one message, or
//! as one message per event if it knows the sender.

mod auth;
mod batch;
mod config;
mod content;
mod events;
mod form;
mod handshake;
mod headers;
mod identity;
mod meta;
mod provider;
mod signature;
mod twilio;

use std::borrow::Cow;

use bytes::Bytes;
use hermod_connectors_kit::connection::rotating::RotatingSecret;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    Message, MessageMetadata, PushConnector, PushProtocol, PushRejection, PushRejectionKind,
    PushReply, PushRequest, PushSource, SinkDurability, Text, internal::stored_header::MASKED_KEY,
};
use http::{HeaderMap, Method};

use crate::push::{
    self, PushBody,
    key::field_key,
    verified::{RequestVerifier, VerifiedBody},
};
use auth::{TokenMatcher, WebhookAuthenticator, token_in_parameter, tokens_in_header};
use events::ProviderRequest;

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

impl RequestVerifier for WebhookEndpoint {
    fn verify(&self, request: &PushRequest<'_>, body: &Bytes) -> Result<(), PushRejection> {
        let Some(secret) = &self.authenticator else {
            return Ok(());
        };
        let result =
            secret.verify(|authenticator| authenticator.verify(&self.options, request, body));
        result.map_err(|error| unauthenticated(error.to_string()))
    }
}

impl WebhookEndpoint {
    fn verified(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<VerifiedBody, PushRejection> {
        VerifiedBody::verify(self, request, body, self.body_bytes_max())
    }

    fn is_secret(&self, value: &[u8]) -> bool {
        let secret = self.authenticator.as_ref();
        secret.is_some_and(|secret| secret.current().token.matches(value))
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

    /// Returns whether a header presents the secret, or is a URL with it, which proxies add (I10).
    fn reveals_secret(&self, value: &[u8]) -> bool {
        let text = String::from_utf8_lossy(value);
        let tokens = tokens_in_header(value);
        tokens.iter().any(|token| self.is_secret(token))
            || text
                .split(['?', '&'])
                .any(|pair| self.is_secret_parameter(pair))
    }

    /// Returns a header's first value, unless that is masked (I10).
    fn header_key(&self, headers: &HeaderMap, name: &str) -> Option<Bytes> {
        let mut values = headers.get_all(name).iter();
        let is_masked = self.options.mask_key == Some(true)
            && values.any(|value| self.reveals_secret(value.as_bytes()));
        if is_masked {
            return Some(MASKED_KEY.into());
        }
        Some(Bytes::copy_from_slice(headers.get(name)?.as_bytes()))
    }

    /// Decodes the body. A provider's form becomes JSON, and so does the query of a `GET`.
    fn decode_body<'a>(
        &self,
        request: &PushRequest<'a>,
        query: &str,
        body: VerifiedBody,
    ) -> Result<PushBody<'a>, PushRejection> {
        let mut body = PushBody::decode(request.headers, body, self.body_bytes_max())?;
        let document = if request.method == Method::GET {
            form::fields_to_json(query.as_bytes())
        } else if self.options.provider.is_some() {
            form::to_json(&body)
        } else {
            None
        };

        if let Some(document) = document {
            body.replace_with_json(document);
        }
        Ok(body)
    }
}

impl PushSource for WebhookEndpoint {
    fn path(&self) -> &str {
        &self.table
    }

    fn body_bytes_max(&self) -> usize {
        self.options.body_bytes_max()
    }

    fn accepts_get(&self, request: &PushRequest<'_>) -> bool {
        self.options.provider == Some(WebhookProvider::Twilio)
            && request.headers.contains_key("x-twilio-signature")
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        let is_get = request.method == Method::GET && self.accepts_get(request);
        if request.method != Method::POST && !is_get {
            return Err(push::malformed("only `POST` is supported"));
        }

        let body = self.verified(request, body)?;
        let id = push::message_id(request.headers, &self.options.endpoint.id_header)?;
        let query = self.public_query(request.query);
        let body = self.decode_body(request, &query, body)?;

        let mut message = Message::new(id, body.bytes().clone()).with_table(self.table.clone());
        if let Some(content_type) = body.content_type() {
            message
                .metadata
                .set(MessageMetadata::CONTENT_TYPE, content_type);
        }
        if !query.is_empty() {
            message.metadata.set("query", &*query);
        }
        headers::copy(
            request.headers,
            &self.options.include_headers,
            |value| self.reveals_secret(value),
            &mut message,
        );
        let config = &self.options.endpoint;
        if let Some(name) = &config.key_header {
            message.key = self.header_key(request.headers, name);
        }

        let mut messages = match self.options.provider {
            None => vec![message],
            Some(provider) => ProviderRequest {
                provider,
                unwraps_batches: self.options.unwrap_batches == Some(true),
                has_own_id: !message.id.is_empty()
                    && self.options.endpoint.id_header != push::default_id_header(),
                headers: request.headers,
                query: &identity::stable_query(provider, &query),
                body: &body,
            }
            .into_events(message)?,
        };
        if let Some(path) = &config.key_field {
            for message in &mut messages {
                message.key = field_key(&mut message.payload, path);
            }
        }
        Ok(messages)
    }

    fn handshake(
        &self,
        request: &PushRequest<'_>,
        body: &Bytes,
    ) -> Result<Option<PushReply>, PushRejection> {
        handshake::answer(self, request, body)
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
        let open = |secret| {
            RotatingSecret::open(secret, &name, |text| Ok(WebhookAuthenticator::new(text)))
        };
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
mod event_tests;
#[cfg(test)]
mod sender_tests;
#[cfg(test)]
mod tests;
