//! Verifies webhook signatures in the formats of common providers.
//!
//! All use HMAC-SHA256 over the raw body. Some prepend a timestamp, so that a captured request
//! cannot be replayed after a few minutes.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, STANDARD_NO_PAD},
};
use hmac::{Hmac, KeyInit, Mac};
use http::HeaderMap;
use sha2::Sha256;

use super::form::FIELDS_MAX;

/// Headers that carry a hex or base64 signature of the body alone: those of GitHub, the Go version
/// of Hermod, Shopify's webhooks and Events, `WooCommerce` and Typeform.
pub(super) const BODY_SIGNATURE_HEADERS: [&str; 6] = [
    "x-hub-signature-256",
    "x-webhook-signature",
    "x-shopify-hmac-sha256",
    "shopify-hmac-sha256",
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
    #[error("signature is missing. Send `X-Hub-Signature-256: sha256=HEX`")]
    Missing,
    #[error("`{0}` is missing, which this provider authenticates with")]
    MissingHeader(&'static str),
    #[error("token does not match the secret")]
    WrongToken,
    #[error(
        "signature does not match the request. Check the auth token or shared key, and set `public_url` to the URL that Twilio calls"
    )]
    TwilioMismatch,
    #[error("the signature algorithm is neither `HMAC_SHA1` nor `HMAC_SHA256`")]
    UnknownAlgorithm,
    #[error("cannot verify the signature of a form with more than {FIELDS_MAX} fields")]
    TooManyFields,
    #[error("signature does not match the body")]
    Mismatch,
    #[error("the signed timestamp is more than 5 minutes from this node's time. Check both clocks")]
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
    /// Keyed as Standard Webhooks specifies, if the secret is base64.
    standard: Option<Hmac<Sha256>>,
    /// Whether the secret has the prefix of those that senders generate at random.
    pub(super) has_generated_secret: bool,
}

impl WebhookSignatureVerifier {
    pub(super) fn new(secret: &str) -> Self {
        // The libraries of Standard Webhooks require neither the prefix nor the padding.
        let unprefixed = secret.strip_prefix(STANDARD_SECRET_PREFIX);
        let standard_key = STANDARD_NO_PAD
            .decode(unprefixed.unwrap_or(secret).trim_end_matches('='))
            .ok()
            .filter(|key| !key.is_empty());
        Self {
            mac: keyed(secret.as_bytes()),
            standard: standard_key.as_deref().map(keyed),
            has_generated_secret: unprefixed.is_some(),
        }
    }

    /// Starts to check a request's signatures. `only` restricts the headers that count.
    pub(super) fn begin<'a>(
        &self,
        only: Option<&[&str]>,
        headers: &'a HeaderMap,
    ) -> SignatureCheck<'a> {
        let counts = |name: &str| only.is_none_or(|only| only.contains(&name));
        let header = |name: &str| {
            headers
                .get(name)
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default()
        };
        let mut check = SignatureCheck::default();

        let of_body = BODY_SIGNATURE_HEADERS
            .into_iter()
            .filter(|name| counts(name))
            .flat_map(|name| headers.get_all(name))
            .map(|value| value.to_str().unwrap_or_default());
        check.add(&self.mac, &[], None, of_body);

        if counts(STRIPE) {
            let values = |prefix| {
                header(STRIPE)
                    .split(',')
                    .filter_map(move |part| part.trim().strip_prefix(prefix))
            };
            let timestamp = values("t=").next().unwrap_or_default();
            check.add(&self.mac, &[timestamp, "."], Some(timestamp), values("v1="));
        }

        if counts(SLACK[1]) {
            let timestamp = header(SLACK[0]);
            let signatures = versioned(header(SLACK[1]), "v0=");
            check.add(
                &self.mac,
                &["v0:", timestamp, ":"],
                Some(timestamp),
                signatures,
            );
        }

        for [id, timestamp, name] in STANDARD_WEBHOOKS {
            if !counts(name) {
                continue;
            }
            let timestamp = header(timestamp);
            let prefix = [header(id), ".", timestamp, "."];
            // A secret that a sender uses verbatim may look like base64 by chance.
            for mac in self.standard.iter().chain([&self.mac]) {
                check.add(
                    mac,
                    &prefix,
                    Some(timestamp),
                    versioned(header(name), "v1,"),
                );
            }
        }
        check
    }

    /// Returns the response to a `webhook-challenge`. It is signed with a derived key, so it cannot
    /// serve as the signature of a request.
    pub(super) fn answer_challenge(&self, challenge: &[u8]) -> String {
        let mac = self.standard.as_ref().unwrap_or(&self.mac).clone();
        let key = mac.chain_update("wev-v1").finalize().into_bytes();
        let signature = keyed(&key).chain_update(challenge).finalize().into_bytes();
        format!("v1,{}", STANDARD.encode(signature))
    }
}

/// The verification of one request, to which its body is fed.
#[derive(Default)]
pub(super) struct SignatureCheck<'a> {
    schemes: Vec<SchemeCheck<'a>>,
}

/// The signatures of one scheme. They share one HMAC, however many a request has (I9).
struct SchemeCheck<'a> {
    mac: Hmac<Sha256>,
    /// The timestamp, if the scheme signs one.
    timestamp: Option<&'a str>,
    digests: Vec<[u8; 32]>,
}

impl<'a> SignatureCheck<'a> {
    pub(super) fn update(&mut self, body_part: &[u8]) {
        for scheme in &mut self.schemes {
            scheme.mac.update(body_part);
        }
    }

    /// Succeeds if one of the signatures matches the body and is recent.
    pub(super) fn finish(self, now: SystemTime) -> Result<(), WebhookSignatureError> {
        let mut error = WebhookSignatureError::Missing;
        for scheme in self.schemes {
            // Constant-time comparison.
            let is_valid = scheme
                .digests
                .iter()
                .any(|digest| scheme.mac.clone().verify_slice(digest).is_ok());
            let failure = match scheme.timestamp {
                _ if !is_valid => WebhookSignatureError::Mismatch,
                Some(timestamp) if !is_recent(timestamp, now) => WebhookSignatureError::Stale,
                _ => return Ok(()),
            };
            error = error.max(failure);
        }
        Err(error)
    }

    /// Adds a scheme that signs `prefix` and then the body, if the request has signatures in it.
    fn add(
        &mut self,
        mac: &Hmac<Sha256>,
        prefix: &[&str],
        timestamp: Option<&'a str>,
        signatures: impl Iterator<Item = &'a str>,
    ) {
        let mut signatures = signatures.peekable();
        if signatures.peek().is_some() {
            self.schemes.push(SchemeCheck {
                mac: prefix.iter().fold(mac.clone(), Mac::chain_update),
                timestamp,
                digests: signatures.filter_map(parse_digest).collect(),
            });
        }
    }
}

fn keyed(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC takes a key of any length")
}

/// Returns the signatures in a header, of which there are several while a secret is rotated. Those
/// of another version are empty, and match nothing.
fn versioned<'a>(header: &'a str, version: &'a str) -> impl Iterator<Item = &'a str> {
    header
        .split_ascii_whitespace()
        .map(move |signature| signature.strip_prefix(version).unwrap_or_default())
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
    for (byte, pair) in digest.iter_mut().zip(hex.as_chunks::<2>().0) {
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
        let headers = pairs.collect();
        let mut check = WebhookSignatureVerifier::new(secret).begin(None, &headers);
        check.update(BODY);
        check.finish(now)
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
    fn standard_webhooks_secret_needs_neither_prefix_nor_padding() {
        let is_accepted = |secret: &str, key: &str| {
            let digest = STANDARD.encode(sign(key.as_bytes(), "m.1000."));
            let pairs = [
                ("webhook-id", "m".to_owned()),
                ("webhook-timestamp", "1000".to_owned()),
                ("webhook-signature", format!("v1,{digest}")),
            ];
            verify(secret, &pairs, 1000).is_ok()
        };
        for secret in ["whsec_a2V5cw==", "whsec_a2V5cw", "a2V5cw==", "a2V5cw"] {
            assert!(is_accepted(secret, "keys"), "{secret}");
            assert!(is_accepted(secret, secret), "{secret}");
            assert!(!is_accepted(secret, "other"), "{secret}");
        }
        assert!(!is_accepted("whsec_", ""));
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
