//! Verifies webhook signatures in the formats of common providers.
//!
//! All use HMAC-SHA256 over the raw body. Some prepend a timestamp, so that a captured request
//! cannot be replayed after a few minutes.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::{ConnectorError, ErrorKind};
use hmac::{Hmac, KeyInit, Mac};
use http::HeaderMap;
use sha2::Sha256;

/// Headers that carry a hex or base64 signature of the body alone: those of GitHub, the Go version
/// of Hermod, Shopify, `WooCommerce` and Typeform.
pub(super) const BODY_SIGNATURE_HEADERS: [&str; 5] = [
    "x-hub-signature-256",
    "x-webhook-signature",
    "x-shopify-hmac-sha256",
    "x-wc-webhook-signature",
    "typeform-signature",
];
/// Source: docs.stripe.com, "Verify webhook signatures manually".
const STRIPE: &str = "stripe-signature";
/// Source: docs.slack.dev, "Verifying requests from Slack".
const SLACK: [&str; 2] = ["x-slack-request-timestamp", "x-slack-signature"];
/// Source: the Standard Webhooks specification. Svix uses the same scheme with its own, older
/// header names.
const STANDARD_WEBHOOKS: [[&str; 3]; 2] = [
    ["webhook-id", "webhook-timestamp", "webhook-signature"],
    ["svix-id", "svix-timestamp", "svix-signature"],
];
/// Prefix of a Standard Webhooks secret. The rest is the base64-encoded key.
const STANDARD_SECRET_PREFIX: &str = "whsec_";

/// Maximum difference between a signed timestamp and the local clock, as recommended by all
/// providers that sign one.
const TIMESTAMP_TOLERANCE: Duration = Duration::from_mins(5);

/// The reason a request failed signature verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum WebhookSignatureError {
    #[error("signature is missing; send `X-Hub-Signature-256: sha256=HEX`")]
    Missing,
    #[error("`{0}` is missing, which this provider authenticates with")]
    MissingHeader(&'static str),
    #[error("token does not match the secret")]
    WrongToken,
    #[error(
        "signature does not match the request; check the auth token, and set `public_url` to the URL that Twilio calls"
    )]
    TwilioMismatch,
    #[error("signature does not match the body")]
    Mismatch,
    #[error("the signed timestamp is more than 5 minutes from this node's time; check both clocks")]
    Stale,
}

impl WebhookSignatureError {
    /// Names the header that was expected, if nothing was found.
    pub(super) fn expecting(self, header: &'static str) -> Self {
        if self == Self::Missing {
            Self::MissingHeader(header)
        } else {
            self
        }
    }
}

/// Verifies signatures with one secret. The keyed HMAC states are cloned for each request, and the
/// secret itself is not stored.
pub(super) struct WebhookSignatureVerifier {
    mac: Hmac<Sha256>,
    /// Keyed as Standard Webhooks specifies, if the secret has that format.
    standard: Option<Hmac<Sha256>>,
}

/// A signature found in a request.
struct RequestSignature {
    header: &'static str,
    /// The signed text that precedes the body.
    prefix: String,
    /// The timestamp, if the scheme signs one.
    timestamp: Option<String>,
    digest: Option<[u8; 32]>,
    is_standard: bool,
}

impl WebhookSignatureVerifier {
    pub(super) fn new(secret: &str) -> Result<Self, ConnectorError> {
        let keyed = |key: &[u8]| {
            Hmac::new_from_slice(key).map_err(|error| {
                ConnectorError::new(ErrorKind::Internal, "cannot initialize HMAC with the key")
                    .with_source(error)
            })
        };
        let standard = secret.strip_prefix(STANDARD_SECRET_PREFIX);
        let standard = standard.and_then(|text| STANDARD.decode(text).ok());
        Ok(Self {
            mac: keyed(secret.as_bytes())?,
            standard: standard.as_deref().map(keyed).transpose()?,
        })
    }

    /// Checks that one of the request's signatures matches the body and the secret. `only` restricts
    /// the headers that count.
    pub(super) fn verify_in(
        &self,
        only: Option<&[&str]>,
        headers: &HeaderMap,
        body: &[u8],
        now: SystemTime,
    ) -> Result<(), WebhookSignatureError> {
        let mut error = WebhookSignatureError::Missing;
        let signatures = extract_signatures(headers).into_iter();
        for signature in
            signatures.filter(|signature| only.is_none_or(|only| only.contains(&signature.header)))
        {
            let mac = match &self.standard {
                Some(standard) if signature.is_standard => standard,
                _ => &self.mac,
            };
            let mac = mac
                .clone()
                .chain_update(&signature.prefix)
                .chain_update(body);
            // Constant-time comparison.
            let is_valid = signature
                .digest
                .is_some_and(|digest| mac.verify_slice(&digest).is_ok());
            let failure = match &signature.timestamp {
                _ if !is_valid => WebhookSignatureError::Mismatch,
                Some(timestamp) if !is_recent(timestamp, now) => WebhookSignatureError::Stale,
                _ => return Ok(()),
            };
            error = error.max(failure);
        }
        Err(error)
    }
}

/// Extracts all signatures from a request's headers.
fn extract_signatures(headers: &HeaderMap) -> Vec<RequestSignature> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    let values = |name: &'static str| {
        headers
            .get_all(name)
            .into_iter()
            .map(move |value| (name, value))
    };
    let body_only = BODY_SIGNATURE_HEADERS
        .into_iter()
        .flat_map(values)
        .map(|(header, value)| RequestSignature {
            header,
            prefix: String::new(),
            timestamp: None,
            digest: value.to_str().ok().and_then(parse_digest),
            is_standard: false,
        });
    let mut signatures: Vec<_> = body_only.collect();
    if let Some(value) = header(STRIPE) {
        let parts = value
            .split(',')
            .filter_map(|part| part.trim().split_once('='));
        let timestamp = parts.clone().find(|(name, _)| *name == "t");
        let timestamp = timestamp.map_or("", |(_, timestamp)| timestamp);
        let encoded = parts.filter(|(name, _)| *name == "v1");
        signatures.extend(encoded.map(|(_, encoded)| {
            RequestSignature::timestamped(STRIPE, timestamp, format!("{timestamp}."), encoded)
        }));
    }
    if let Some(encoded) = header(SLACK[1]) {
        let timestamp = header(SLACK[0]).unwrap_or_default();
        let encoded = encoded.trim().strip_prefix("v0=").unwrap_or_default();
        signatures.push(RequestSignature::timestamped(
            SLACK[1],
            timestamp,
            format!("v0:{timestamp}:"),
            encoded,
        ));
    }
    for [id, timestamp, name] in STANDARD_WEBHOOKS {
        let (id, timestamp) = (
            header(id).unwrap_or_default(),
            header(timestamp).unwrap_or_default(),
        );
        // There are several during secret rotation.
        for encoded in header(name).unwrap_or_default().split_ascii_whitespace() {
            let encoded = encoded.strip_prefix("v1,").unwrap_or_default();
            signatures.push(RequestSignature {
                is_standard: true,
                ..RequestSignature::timestamped(
                    name,
                    timestamp,
                    format!("{id}.{timestamp}."),
                    encoded,
                )
            });
        }
    }
    signatures
}

impl RequestSignature {
    fn timestamped(header: &'static str, time: &str, prefix: String, encoded: &str) -> Self {
        Self {
            header,
            prefix,
            timestamp: Some(time.to_owned()),
            digest: parse_digest(encoded),
            is_standard: false,
        }
    }
}

/// Returns whether a Unix timestamp, in seconds, is within the tolerance of `now`.
fn is_recent(time: &str, now: SystemTime) -> bool {
    let Ok(seconds) = time.trim().parse() else {
        return false;
    };
    let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    now.abs_diff(Duration::from_secs(seconds)) <= TIMESTAMP_TOLERANCE
}

/// Parses a 32-byte digest in hex or base64, with an optional `sha256=` prefix.
pub(super) fn parse_digest(text: &str) -> Option<[u8; 32]> {
    let text = text.trim();
    let text = text.strip_prefix("sha256=").unwrap_or(text);
    let hex = text.as_bytes();
    if hex.len() != 64 {
        return STANDARD.decode(text).ok()?.try_into().ok();
    }
    let mut digest = [0; 32];
    for (byte, pair) in digest.iter_mut().zip(hex.chunks_exact(2)) {
        let digit = |index: usize| char::from(pair[index]).to_digit(16);
        *byte = (digit(0)? * 16 + digit(1)?) as u8;
    }
    Some(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &[u8] = br#"{"a":1}"#;

    fn sign(key: &[u8], prefix: &str) -> Vec<u8> {
        let mac = Hmac::<Sha256>::new_from_slice(key).unwrap();
        let mac = mac.chain_update(prefix).chain_update(BODY);
        mac.finalize().into_bytes().to_vec()
    }

    fn hex(bytes: &[u8]) -> String {
        let digit = |nibble: u8| char::from_digit(nibble.into(), 16);
        let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
        digits.filter_map(digit).collect()
    }

    fn verify(
        secret: &str,
        pairs: &[(&'static str, String)],
        now: u64,
    ) -> Result<(), WebhookSignatureError> {
        let pairs = pairs.iter().map(|(name, value)| {
            let name = http::HeaderName::from_static(name);
            (name, value.parse().unwrap())
        });
        let now = UNIX_EPOCH + Duration::from_secs(now);
        WebhookSignatureVerifier::new(secret)
            .unwrap()
            .verify_in(None, &pairs.collect(), BODY, now)
    }

    #[test]
    fn verifies_each_providers_scheme() {
        let key = b"hunter2";
        let base64 = |prefix| STANDARD.encode(sign(key, prefix));
        let hex = |prefix| hex(&sign(key, prefix));
        let text = str::to_owned;
        for pairs in [
            vec![("x-shopify-hmac-sha256", base64(""))],
            vec![("typeform-signature", format!("sha256={}", base64("")))],
            vec![(
                "stripe-signature",
                format!("t=1000,v1={},v1={},v0=00", "0".repeat(64), hex("1000.")),
            )],
            vec![
                ("x-slack-request-timestamp", text("1000")),
                ("x-slack-signature", format!("v0={}", hex("v0:1000:"))),
            ],
            vec![
                ("webhook-id", text("msg_1")),
                ("webhook-timestamp", text("1000")),
                (
                    "webhook-signature",
                    format!("v1a,AAAA v1,{}", base64("msg_1.1000.")),
                ),
            ],
        ] {
            let has_timestamp = !pairs
                .iter()
                .any(|(name, _)| BODY_SIGNATURE_HEADERS.contains(name));
            assert_eq!(verify("hunter2", &pairs, 1300), Ok(()), "{pairs:?}");
            assert_eq!(
                verify("other", &pairs, 1300),
                Err(WebhookSignatureError::Mismatch)
            );
            let expired = if has_timestamp {
                Err(WebhookSignatureError::Stale)
            } else {
                Ok(())
            };
            assert_eq!(verify("hunter2", &pairs, 1301), expired, "{pairs:?}");
        }
    }

    #[test]
    fn standard_webhooks_secret_is_base64_decoded() {
        let secret = format!("whsec_{}", STANDARD.encode("twenty-four bytes of key"));
        let digest = STANDARD.encode(sign(b"twenty-four bytes of key", "m.1000."));
        let pairs = [
            ("svix-id", "m".to_owned()),
            ("svix-timestamp", "1000".to_owned()),
            ("svix-signature", format!("v1,{digest}")),
        ];
        assert_eq!(verify(&secret, &pairs, 1000), Ok(()));
        // Stripe's secrets have the same prefix, but are used as the key verbatim.
        let digest = hex(&sign(secret.as_bytes(), "1000."));
        let stripe = [("stripe-signature", format!("t=1000,v1={digest}"))];
        assert_eq!(verify(&secret, &stripe, 1000), Ok(()));
    }

    #[test]
    fn rejects_signature_without_timestamp() {
        let digest = hex(&sign(b"hunter2", "."));
        let pairs = [("stripe-signature", format!("v1={digest}"))];
        assert_eq!(
            verify("hunter2", &pairs, 1000),
            Err(WebhookSignatureError::Stale)
        );
        assert_eq!(
            verify("hunter2", &[], 1000),
            Err(WebhookSignatureError::Missing)
        );
    }
}
