//! Twilio's signature: an HMAC of the URL and the sorted form fields.
//!
//! Source: twilio.com/docs/usage/security, "Validating requests are coming from Twilio", and
//! `RequestValidator` in twilio-python.

use std::cmp::Ordering;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::PushRequest;
use http::HeaderMap;
use percent_encoding::percent_decode;
use ring::{digest, hmac};
use url::{Position, Url, form_urlencoded};

use super::{
    form,
    signature::{WebhookSignatureError, parse_digest},
};

/// The query parameter that covers a body other than a form.
pub(super) const BODY_HASH_PARAMETER: &str = "bodySHA256";

/// Maximum length of a DNS name with a port. Each spelling of the URL repeats it (I9).
const HOST_BYTES_MAX: usize = 260;

/// How much of a form is decoded at a time.
const CHUNK_BYTES: usize = 4 << 10;

pub(super) struct TwilioVerifier {
    sha1: hmac::Key,
    sha256: hmac::Key,
}

impl TwilioVerifier {
    pub(super) fn new(secret: &str) -> Self {
        Self {
            sha1: hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes()),
            sha256: hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
        }
    }

    pub(super) fn verify(
        &self,
        public_url: Option<&str>,
        request: &PushRequest<'_>,
        body: &[u8],
    ) -> Result<(), WebhookSignatureError> {
        let header = request
            .headers
            .get("x-twilio-signature")
            .ok_or(WebhookSignatureError::Missing)?;
        let key = self.key_for(request.headers)?;
        let fields = signed_fields(request.query, body)?;

        let mut candidates = Vec::new();
        for url in public_url.map_or_else(|| likely_urls(request), with_and_without_port) {
            let mut mac = hmac::Context::with_key(key);
            mac.update(url.as_bytes());
            if !request.query.is_empty() {
                mac.update(b"?");
                mac.update(request.query.as_bytes());
            }
            candidates.push(mac);
        }

        // I9: the request is not authenticated yet, so the form is never copied as a whole.
        let mut text = fields.into_iter().flatten().flat_map(decoded).peekable();
        while text.peek().is_some() {
            let chunk: Vec<u8> = text.by_ref().take(CHUNK_BYTES).collect();
            for mac in &mut candidates {
                mac.update(&chunk);
            }
        }

        // Comparing the HMACs of two signatures takes constant time.
        let received = hmac::sign(key, &BASE64_STANDARD.decode(header).unwrap_or_default());
        candidates
            .into_iter()
            .any(|mac| hmac::verify(key, mac.sign().as_ref(), received.as_ref()).is_ok())
            .then_some(())
            .ok_or(WebhookSignatureError::TwilioMismatch)
    }

    /// A request that is signed with a shared key instead of the auth token names its algorithm.
    fn key_for(&self, headers: &HeaderMap) -> Result<&hmac::Key, WebhookSignatureError> {
        let algorithm = headers
            .get("x-twilio-webhooks-signature-settings")
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
            .split(',')
            .filter_map(|setting| setting.split_once('='))
            .find(|(name, _)| name.trim() == "algorithm")
            .map_or("", |(_, value)| value.trim());
        match &*algorithm.to_ascii_uppercase() {
            "" | "HMAC_SHA1" => Ok(&self.sha1),
            "HMAC_SHA256" => Ok(&self.sha256),
            _ => Err(WebhookSignatureError::UnknownAlgorithm),
        }
    }
}

/// The name and the value of a form's field, both still encoded.
type EncodedField<'a> = [&'a [u8]; 2];

/// Returns the distinct fields of a form in the order in which they are signed, or none if the query
/// has the hash of the body.
fn signed_fields<'a>(
    query: &str,
    body: &'a [u8],
) -> Result<Vec<EncodedField<'a>>, WebhookSignatureError> {
    let mut parameters = form_urlencoded::parse(query.as_bytes());
    if let Some((_, hash)) = parameters.find(|(name, _)| name == BODY_HASH_PARAMETER) {
        let actual = digest::digest(&digest::SHA256, body);
        return match parse_digest(&hash) {
            Some(hash) if hash == actual.as_ref() => Ok(Vec::new()),
            _ => Err(WebhookSignatureError::Mismatch),
        };
    }

    let mut fields: Vec<EncodedField<'a>> = form::encoded_fields(body)
        .ok_or(WebhookSignatureError::TooManyFields)?
        .into_iter()
        .map(|field| match memchr::memchr(b'=', field) {
            Some(equals) => [&field[..equals], &field[equals + 1..]],
            None => [field, &[]],
        })
        .collect();
    fields.sort_unstable_by(compare);
    fields.dedup_by(|left, right| compare(left, right).is_eq());
    Ok(fields)
}

fn compare(left: &EncodedField<'_>, right: &EncodedField<'_>) -> Ordering {
    let part = |index: usize| decoded(left[index]).cmp(decoded(right[index]));
    part(0).then_with(|| part(1))
}

/// Decodes a name or a value lazily, so that a comparison reads only up to the first difference.
fn decoded(mut text: &[u8]) -> impl Iterator<Item = u8> {
    std::iter::from_fn(move || {
        let (byte, length) = match text {
            [] => return None,
            [b'+', ..] => (b' ', 1),
            [b'%', high, low, ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => {
                (percent_decode(text).next()?, 3)
            }
            [byte, ..] => (*byte, 1),
        };
        text = &text[length..];
        Some(byte)
    })
}

/// Returns the spellings of a URL that Twilio may sign.
fn with_and_without_port(url: &str) -> Vec<String> {
    let mut urls = vec![url.to_owned()];
    if let Ok(parsed) = Url::parse(url)
        && let Some(port) = parsed.port_or_known_default()
    {
        let (origin, path) = (
            &parsed[..Position::AfterHost],
            &parsed[Position::BeforePath..],
        );
        urls.extend([format!("{origin}{path}"), format!("{origin}:{port}{path}")]);
    }
    urls
}

/// Returns the URLs that the sender may have called. A proxy may have ended TLS, and Twilio signs
/// some requests with the port and others without it.
fn likely_urls(request: &PushRequest<'_>) -> Vec<String> {
    let hosts = ["x-forwarded-host", "host"].into_iter();
    let hosts =
        hosts.filter_map(|name| request.headers.get(name)?.to_str().ok()?.split(',').next());
    let mut urls = Vec::new();
    for host in hosts
        .map(str::trim)
        .filter(|host| host.len() <= HOST_BYTES_MAX)
    {
        let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
        for (scheme, port) in [("https", 443), ("http", 80)] {
            for authority in [host, name, &format!("{name}:{port}")] {
                urls.push(format!(
                    "{scheme}://{authority}/api/webhooks/{}",
                    request.path
                ));
            }
        }
    }
    urls
}
