//! Authenticates a request by its signature or token.

use std::time::SystemTime;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_connectors_kit::connection::content_encoding::visit_decompressed;
use hermod_sdk::PushRequest;
use http::header::{AUTHORIZATION, CONTENT_ENCODING};
use percent_encoding::percent_decode_str;
use ring::hmac;

use super::{
    WebhookAuthentication, WebhookOptions,
    provider::{WebhookProvider, WebhookScheme},
    signature::{WebhookSignatureError, WebhookSignatureVerifier},
    twilio::TwilioVerifier,
};

/// Headers in which senders put the secret itself, besides `Authorization`.
const TOKEN_HEADERS: [&str; 5] = [
    "x-gitlab-token",
    "x-telegram-bot-api-secret-token",
    "x-api-key",
    "x-webhook-token",
    "x-webhook-secret",
];

/// Returns the tokens that a header such as `Authorization` may present.
pub(super) fn tokens_in_header(value: &[u8]) -> Vec<Vec<u8>> {
    let mut tokens: Vec<Vec<u8>> = vec![value.to_vec()];
    let text = str::from_utf8(value).unwrap_or_default();
    let Some((scheme, rest)) = text.split_once(' ') else {
        return tokens;
    };

    if !scheme.eq_ignore_ascii_case("basic") {
        tokens.push(rest.trim().into());
    } else if let Ok(pair) = BASE64_STANDARD.decode(rest.trim()) {
        // The secret is the password, or `USER:PASSWORD`.
        let password = pair.splitn(2, |byte| *byte == b':').nth(1);
        tokens.extend(password.map(<[u8]>::to_vec));
        tokens.push(pair);
    }
    tokens
}

/// Returns the token in a `NAME=VALUE` pair of the query, which senders use if they cannot set headers.
pub(super) fn token_in_parameter(pair: &str) -> Option<Vec<u8>> {
    let token = pair
        .strip_prefix("access_")
        .unwrap_or(pair)
        .strip_prefix("token=")?;
    Some(percent_decode_str(token).collect())
}

/// Recognizes a secret in constant time, without storing it.
pub(super) struct TokenMatcher {
    key: hmac::Key,
    tag: hmac::Tag,
}

impl TokenMatcher {
    pub(super) fn new(secret: &str) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"hermod webhook token");
        Self {
            tag: hmac::sign(&key, secret.as_bytes()),
            key,
        }
    }

    pub(super) fn matches(&self, token: &[u8]) -> bool {
        hmac::verify(&self.key, token, self.tag.as_ref()).is_ok()
    }
}

/// Verifies requests with one secret.
pub(super) struct WebhookAuthenticator {
    pub(super) signatures: WebhookSignatureVerifier,
    twilio: TwilioVerifier,
    pub(super) token: TokenMatcher,
}

impl WebhookAuthenticator {
    pub(super) fn new(secret: &str) -> Self {
        Self {
            signatures: WebhookSignatureVerifier::new(secret),
            twilio: TwilioVerifier::new(secret),
            token: TokenMatcher::new(secret),
        }
    }

    /// Accepts a request that passes its provider's scheme or, without a provider, any scheme that
    /// `authentication` allows.
    pub(super) fn verify(
        &self,
        options: &WebhookOptions,
        request: &PushRequest<'_>,
        body: &Bytes,
    ) -> Result<(), WebhookSignatureError> {
        let signature = |only| self.verify_signature(only, request, body, options.body_bytes_max());
        let twilio = || {
            self.twilio
                .verify(options.public_url.as_deref(), request, body)
        };
        match options.provider.map(WebhookProvider::scheme) {
            Some(WebhookScheme::Signature(headers)) => {
                signature(Some(headers)).map_err(|error| error.expecting(headers[0]))
            }
            Some(WebhookScheme::SignatureOrToken(headers)) => self
                .verify_token(request)
                .or_else(|first| signature(Some(headers)).map_err(|error| error.max(first)))
                .map_err(|error| error.expecting(headers[0])),
            Some(WebhookScheme::Twilio) => {
                twilio().map_err(|error| error.expecting("x-twilio-signature"))
            }
            Some(WebhookScheme::Token) => self
                .verify_token(request)
                .map_err(|error| error.expecting("authorization")),
            None if options.authentication == Some(WebhookAuthentication::Signature) => {
                signature(None).or_else(|first| twilio().map_err(|error| error.max(first)))
            }
            None => signature(None)
                .or_else(|first| twilio().map_err(|error| error.max(first)))
                .or_else(|first| self.verify_token(request).map_err(|error| error.max(first))),
        }
    }

    fn verify_signature(
        &self,
        only: Option<&[&str]>,
        request: &PushRequest<'_>,
        body: &Bytes,
        limit: usize,
    ) -> Result<(), WebhookSignatureError> {
        let mut check = self.signatures.begin(only, request.headers);
        check.update(body);
        let result = check.finish(SystemTime::now());
        if result != Err(WebhookSignatureError::Mismatch)
            || !request.headers.contains_key(CONTENT_ENCODING)
        {
            return result;
        }

        // A proxy may have compressed the body after the sender signed it. I9: the decompressed
        // bytes are not kept, since a tiny request can expand to the whole limit.
        let mut check = self.signatures.begin(only, request.headers);
        visit_decompressed(request.headers, body.clone(), limit, |part| {
            check.update(part);
        })
        .map_err(|_| WebhookSignatureError::Mismatch)?;
        check.finish(SystemTime::now())
    }

    fn verify_token(&self, request: &PushRequest<'_>) -> Result<(), WebhookSignatureError> {
        let headers = TOKEN_HEADERS
            .iter()
            .flat_map(|name| request.headers.get_all(*name));
        let mut tokens: Vec<Vec<u8>> = headers.map(|value| value.as_bytes().to_vec()).collect();
        for value in request.headers.get_all(AUTHORIZATION) {
            tokens.extend(tokens_in_header(value.as_bytes()));
        }
        tokens.extend(request.query.split('&').filter_map(token_in_parameter));
        if tokens.iter().any(|token| self.token.matches(token)) {
            Ok(())
        } else if tokens.is_empty() {
            Err(WebhookSignatureError::Missing)
        } else {
            Err(WebhookSignatureError::WrongToken)
        }
    }
}
