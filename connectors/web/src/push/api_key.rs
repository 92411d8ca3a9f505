//! The API key of a push source. It is compared in constant time and never stored.

use bytes::Bytes;
use hermod_connectors_kit::connection::rotating::RotatingSecret;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, PushRejection, PushRejectionKind, PushRequest,
    Secret,
};
use hmac::{Hmac, KeyInit, Mac};
use http::{HeaderMap, header::AUTHORIZATION};
use sha2::Sha256;

use super::verified::RequestVerifier;

/// Header that carries the key, as in the Go version of Hermod. `Authorization: Bearer KEY` is also
/// accepted.
const HEADER: &str = "x-api-key";

/// The fixed message signed with each key. Keys are compared by the resulting HMACs.
const HMAC_INPUT: &[u8] = b"hermod api key";

/// The key that requests must present.
pub(crate) struct ApiKey {
    /// HMAC under the correct key. It does not reveal the key, and is compared in constant time.
    expected: RotatingSecret<[u8; 32]>,
}

impl ApiKey {
    /// Validates a configured key without resolving it.
    pub(crate) fn check_configured(key: Option<&Secret>, problems: &mut ConfigProblems) {
        if key.is_some_and(Secret::is_empty) {
            problems.add(
                "/api_key",
                "must not be empty. Omit it to accept requests without a key",
            );
        }
    }

    /// Resolves a key.
    ///
    /// # Errors
    /// Returns a [`ConnectorError`] if the key cannot be resolved or is empty.
    pub(crate) fn open(key: &Secret, path: &str) -> Result<Self, ConnectorError> {
        Self::open_with_name(key, &format!("`api_key` of the source at `{path}`"))
    }

    /// Resolves a key, using `name` to describe it in errors.
    ///
    /// # Errors
    /// Same as [`open`](Self::open).
    pub(crate) fn open_with_name(key: &Secret, name: &str) -> Result<Self, ConnectorError> {
        let expected = RotatingSecret::open(key, name, signature)?;
        Ok(Self { expected })
    }

    /// Rejects a request that does not present the key.
    ///
    /// # Errors
    /// Returns a [`PushRejection`] that explains how to send it.
    pub(crate) fn check(&self, headers: &HeaderMap) -> Result<(), PushRejection> {
        let mut is_present = false;
        let header_keys = headers
            .get_all(HEADER)
            .iter()
            .map(http::HeaderValue::as_bytes);
        let bearers = headers.get_all(AUTHORIZATION).iter().filter_map(bearer);
        for key in header_keys.chain(bearers) {
            is_present = true;
            if self.matches(key) {
                return Ok(());
            }
        }
        let message = if is_present {
            "API key is invalid"
        } else {
            "API key is missing. Send `X-API-Key: KEY` or `Authorization: Bearer KEY`"
        };
        Err(PushRejection::new(
            PushRejectionKind::Unauthenticated,
            message,
        ))
    }

    /// Returns whether `key` is the expected key.
    pub(crate) fn matches(&self, key: &[u8]) -> bool {
        Hmac::<Sha256>::new_from_slice(key).is_ok_and(|mac| {
            let mac = mac.chain_update(HMAC_INPUT);
            self.expected
                .verify(|expected| mac.clone().verify_slice(expected))
                .is_ok()
        })
    }
}

/// A source without a key accepts every request.
impl RequestVerifier for Option<ApiKey> {
    fn verify(&self, request: &PushRequest<'_>, _: &Bytes) -> Result<(), PushRejection> {
        self.as_ref()
            .map_or(Ok(()), |key| key.check(request.headers))
    }
}

fn signature(key: &str) -> Result<[u8; 32], ConnectorError> {
    let hmac_error = |error| {
        ConnectorError::new(ErrorKind::Internal, "cannot initialize HMAC with the key")
            .with_source(error)
    };
    let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).map_err(hmac_error)?;
    Ok(mac.chain_update(HMAC_INPUT).finalize().into_bytes().into())
}

/// Extracts the token from `Bearer TOKEN`. The scheme is case-insensitive.
fn bearer(value: &http::HeaderValue) -> Option<&[u8]> {
    let (scheme, token) = value.as_bytes().split_at_checked("bearer ".len())?;
    scheme
        .eq_ignore_ascii_case(b"bearer ")
        .then(|| token.trim_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_headers(pairs: &[(&'static str, &'static str)]) -> Result<(), PushRejection> {
        let key = ApiKey::open(&Secret::new("hunter2"), "orders").unwrap();
        let mut headers = HeaderMap::new();
        for &(name, value) in pairs {
            headers.append(name, value.parse().unwrap());
        }
        key.check(&headers)
    }

    #[test]
    fn accepts_only_correct_key_in_either_header() {
        for pairs in [
            &[("x-api-key", "hunter2")][..],
            &[("authorization", "Bearer hunter2")],
            &[("authorization", "bearer  hunter2 ")],
            &[("x-api-key", "wrong"), ("x-api-key", "hunter2")],
            &[
                ("authorization", "Basic aHVudGVyMg=="),
                ("x-api-key", "hunter2"),
            ],
        ] {
            assert_eq!(check_headers(pairs), Ok(()), "{pairs:?}");
        }
        for pairs in [
            &[][..],
            &[("x-api-key", "")],
            &[("x-api-key", "hunter")],
            &[("x-api-key", "hunter22")],
            &[("x-api-key", "HUNTER2")],
            &[("authorization", "hunter2")],
            &[("authorization", "Bearer")],
            &[("authorization", "Bearer ")],
            &[("authorization", "Basic hunter2")],
        ] {
            let rejection = check_headers(pairs).unwrap_err();
            assert_eq!(
                rejection.kind,
                PushRejectionKind::Unauthenticated,
                "{pairs:?}"
            );
            // I10
            assert!(!rejection.message.contains("hunter"), "{rejection}");
        }
    }

    #[test]
    fn rejects_empty_key() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let reference = Secret::new(format!("${{file:{}}}", file.path().display()));
        let error = ApiKey::open(&reference, "orders").err().unwrap();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    }
}
