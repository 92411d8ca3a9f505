//! Twilio's signature: HMAC-SHA1 of the URL and the sorted form fields.
//!
//! Source: twilio.com/docs/usage/security, "Validating requests are coming from Twilio", and
//! `RequestValidator` in twilio-python.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::PushRequest;
use ring::{digest, hmac};
use url::{Position, Url, form_urlencoded};

use super::signature::{WebhookSignatureError, parse_digest};

pub(super) struct TwilioVerifier(hmac::Key);

impl TwilioVerifier {
    pub(super) fn new(secret: &str) -> Self {
        Self(hmac::Key::new(
            hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            secret.as_bytes(),
        ))
    }

    pub(super) fn verify(
        &self,
        public_url: Option<&str>,
        request: &PushRequest<'_>,
        body: &[u8],
    ) -> Result<(), WebhookSignatureError> {
        let signature = request
            .headers
            .get("x-twilio-signature")
            .ok_or(WebhookSignatureError::Missing)?;
        let signature = BASE64_STANDARD.decode(signature).unwrap_or_default();
        let mut query = form_urlencoded::parse(request.query.as_bytes());
        let mut fields = Vec::new();
        // Other bodies than forms are covered by their hash in the URL.
        if let Some((_, hash)) = query.find(|(name, _)| name == "bodySHA256") {
            if parse_digest(&hash)
                .is_none_or(|hash| hash != digest::digest(&digest::SHA256, body).as_ref())
            {
                return Err(WebhookSignatureError::Mismatch);
            }
        } else {
            fields.extend(form_urlencoded::parse(body));
            fields.sort();
            fields.dedup();
        }
        let is_signed = |url: String| {
            let mut text = url;
            if !request.query.is_empty() {
                text.extend(["?", request.query]);
            }
            text.extend(fields.iter().flat_map(|(name, value)| [&**name, &**value]));
            hmac::verify(&self.0, text.as_bytes(), &signature).is_ok()
        };
        let urls = public_url.map_or_else(|| likely_urls(request), with_and_without_port);
        urls.into_iter()
            .any(is_signed)
            .then_some(())
            .ok_or(WebhookSignatureError::TwilioMismatch)
    }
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
    for host in hosts.map(str::trim) {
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
