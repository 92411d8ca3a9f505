//! Checks that a request was made with a secret: by AWS Signature Version 4, or as a bearer token.

use hyper::{HeaderMap, http::request::Parts};
use jiff::{SignedDuration, Timestamp, civil::DateTime, tz::Offset};
use ring::{
    digest::{SHA256, digest},
    hmac::{self, HMAC_SHA256, Key, Tag},
};

use super::error::SqsError;
use crate::access::{constant_time_eq, hex_encode};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const SKEW_MAX: SignedDuration = SignedDuration::from_mins(15);

/// Without them, a captured request could be sent again with another action or time.
const REQUIRED_HEADERS: [&str; 3] = ["host", "x-amz-date", "x-amz-target"];

pub(super) enum SqsCredentials {
    Bearer(String),
    Signature {
        /// The date, region, service and terminator, separated by slashes.
        scope: String,
        signed_text: String,
        signature: String,
    },
}

impl SqsCredentials {
    pub(super) fn parse(head: &Parts, body: &[u8]) -> Result<Self, SqsError> {
        let authorization = head
            .headers
            .get("authorization")
            .and_then(|value| str::from_utf8(value.as_bytes()).ok());
        let (scheme, value) = authorization
            .and_then(|text| text.split_once(' '))
            .ok_or(SqsError::InvalidSecurity)?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Ok(Self::Bearer(value.trim().to_owned()));
        }

        let time = canonical_header(&head.headers, "x-amz-date");
        let signed_at = DateTime::strptime("%Y%m%dT%H%M%SZ", &time)
            .and_then(|time| Offset::UTC.to_timestamp(time))
            .map_err(|_| SqsError::InvalidSecurity)?;
        if Timestamp::now().duration_since(signed_at).abs() > SKEW_MAX {
            return Err(SqsError::RequestExpired);
        }

        Self::parse_signature(value, &time, head, body)
            .filter(|_| scheme == ALGORITHM)
            .ok_or(SqsError::InvalidSecurity)
    }

    fn parse_signature(fields: &str, time: &str, head: &Parts, body: &[u8]) -> Option<Self> {
        let field = |name: &str| {
            fields
                .split(',')
                .find_map(|field| field.trim().strip_prefix(name))
        };
        let credential = field("Credential=")?;
        let (scope_start, _) = credential.rmatch_indices('/').nth(3)?;
        let scope = &credential[scope_start + 1..];

        let header_list = field("SignedHeaders=")?;
        let names: Vec<&str> = header_list.split(';').collect();
        let is_complete = REQUIRED_HEADERS
            .iter()
            .all(|name| names.contains(name) || !head.headers.contains_key(*name));
        if !is_complete || !names.is_sorted_by(|a, b| a < b) || scope.get(..8) != time.get(..8) {
            return None;
        }

        let headers: Vec<String> = names
            .iter()
            .map(|name| format!("{name}:{}\n", canonical_header(&head.headers, name)))
            .collect();
        let request = [
            head.method.as_str(),
            head.uri.path(),
            head.uri.query().unwrap_or_default(),
            &headers.concat(),
            header_list,
            &sha256(body),
        ]
        .join("\n");

        Some(Self::Signature {
            scope: scope.to_owned(),
            signed_text: [ALGORITHM, time, scope, &sha256(request.as_bytes())].join("\n"),
            signature: field("Signature=")?.to_owned(),
        })
    }

    /// Returns whether the request was made with one of these secrets.
    pub(super) fn prove_any(&self, secrets: &[String]) -> bool {
        secrets.iter().any(|secret| self.prove(secret))
    }

    fn prove(&self, secret: &str) -> bool {
        match self {
            _ if secret.is_empty() => false,
            Self::Bearer(token) => constant_time_eq(token, secret),
            Self::Signature {
                scope,
                signed_text,
                signature,
            } => {
                let expected = scope
                    .split('/')
                    .chain([signed_text.as_str()])
                    .fold(format!("AWS4{secret}").into_bytes(), |key, text| {
                        sign(&key, text).as_ref().to_vec()
                    });
                constant_time_eq(signature, &hex_encode(&expected))
            }
        }
    }
}

fn canonical_header(headers: &HeaderMap, name: &str) -> String {
    let values: Vec<String> = headers
        .get_all(name)
        .iter()
        .map(|value| {
            String::from_utf8_lossy(value.as_bytes())
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        })
        .collect();
    values.join(",")
}

fn sha256(bytes: &[u8]) -> String {
    hex_encode(digest(&SHA256, bytes).as_ref())
}

fn sign(key: &[u8], text: &str) -> Tag {
    hmac::sign(&Key::new(HMAC_SHA256, key), text.as_bytes())
}
