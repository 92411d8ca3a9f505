//! HTTP transport for the `object_store` crate.
//!
//! The crate builds and signs requests; this module sends them with the same HTTP client as all
//! other connectors. It also preserves what the crate would discard from responses: the reason a
//! request was rejected, and the object names in a listing that the crate cannot represent.

use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
};

use async_trait::async_trait;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::BytesMut;
use futures_util::StreamExt as _;
use hermod_connectors_kit::connection::web::SecretRedactor;
use http::{
    HeaderValue, Method, StatusCode,
    header::{ACCEPT_ENCODING, RANGE},
};
use http_body_util::BodyExt as _;
use md5::{Digest as _, Md5};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpResponseBody, HttpService,
    },
    path::Path,
};
use reqwest::Client;

/// Maximum number of bytes read from an error response (I9).
const ERROR_BODY_BYTES_MAX: usize = 64 << 10;
/// Maximum number of invalid object names that are recorded.
const INVALID_NAMES_MAX: usize = 100;

/// An error response from an object storage service.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{status} {code} {message}")]
pub(super) struct ObjectStoreErrorResponse {
    pub(super) status: StatusCode,
    /// The service's error code; empty if the response has none.
    pub(super) code: String,
    pub(super) message: String,
    /// The bucket's region, if it differs from the one requested.
    pub(super) region: Option<String>,
}

/// Object names found in listings that `object_store` cannot represent as paths.
#[derive(Clone, Debug, Default)]
pub(super) struct InvalidObjectNames(Arc<Mutex<Vec<String>>>);

impl InvalidObjectNames {
    fn add(&self, names: Vec<String>) {
        let mut recorded = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for name in names {
            if recorded.len() < INVALID_NAMES_MAX && !recorded.contains(&name) {
                recorded.push(name);
            }
        }
    }

    /// Returns the names recorded so far.
    pub(super) fn names(&self) -> Vec<String> {
        let recorded = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recorded.clone()
    }
}

/// Creates the HTTP clients that `object_store` uses.
pub(super) struct ObjectStoreClientFactory {
    /// Client for the storage service.
    pub(super) client: Client,
    /// Whether uploads carry `Content-MD5`.
    pub(super) sends_md5: bool,
    pub(super) invalid_names: InvalidObjectNames,
}

impl fmt::Debug for ObjectStoreClientFactory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ObjectStoreClientFactory")
    }
}

impl HttpConnector for ObjectStoreClientFactory {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(ObjectStoreTransport {
            sends_md5: self.sends_md5,
            client: self.client.clone(),
            invalid_names: self.invalid_names.clone(),
        }))
    }
}

#[derive(Debug)]
struct ObjectStoreTransport {
    sends_md5: bool,
    client: Client,
    invalid_names: InvalidObjectNames,
}

#[async_trait]
impl HttpService for ObjectStoreTransport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.add_unsigned_headers(&mut request).await?;
        let query = request.uri().query().unwrap_or_default();
        let is_listing = query.contains("list-type=2") || query.contains("comp=list");
        let secrets = secrets_of(&request);
        let response = self.client.call(request).await?;
        let status = response.status();
        if status.is_success() {
            return if is_listing {
                self.filter_listing(response).await
            } else {
                Ok(response)
            };
        }
        let region = response.headers().get("x-amz-bucket-region");
        let region = region
            .and_then(|region| region.to_str().ok())
            .map(str::to_owned);
        let (parts, body) = response.into_parts();
        let text = secrets.redact(read_error_body(body).await);
        let error_response = ObjectStoreErrorResponse::parse(status, &text, region);
        // The meaning of these statuses depends on the request, so `object_store` interprets them.
        let is_handled_by_library = match status {
            StatusCode::NOT_FOUND => {
                let is_about_key = error_response.code.to_ascii_lowercase().starts_with("kms");
                !error_response.is_missing_bucket() && !is_about_key
            }
            StatusCode::NOT_MODIFIED | StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED => {
                true
            }
            _ => false,
        };
        if is_handled_by_library {
            return Ok(HttpResponse::from_parts(parts, text.into()));
        }
        let is_transient = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED
            || matches!(
                status,
                StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT
            );
        let kind = if is_transient {
            // `object_store` retries this kind, as it would have retried the original status.
            HttpErrorKind::Request
        } else {
            HttpErrorKind::Unknown
        };
        Err(HttpError::new(kind, error_response))
    }
}

impl ObjectStoreTransport {
    async fn add_unsigned_headers(&self, request: &mut HttpRequest) -> Result<(), HttpError> {
        // Otherwise Google Cloud Storage and R2 decompress an object that is stored with
        // `Content-Encoding: gzip`, and ignore the range.
        if request.headers().contains_key(RANGE) {
            request
                .headers_mut()
                .insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }
        // Object Lock requires a checksum, and this is the one that all S3-compatible services know.
        if self.sends_md5 && request.method() == Method::PUT {
            let body = request.body().clone().collect().await?.to_bytes();
            let digest = tokio::task::spawn_blocking(move || Md5::digest(body)).await;
            let digest = digest.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
            if let Ok(value) = BASE64_STANDARD.encode(digest).try_into() {
                request.headers_mut().insert("content-md5", value);
            }
        }
        Ok(())
    }

    async fn filter_listing(&self, response: HttpResponse) -> Result<HttpResponse, HttpError> {
        let (parts, body) = response.into_parts();
        let bytes = body.bytes().await?;
        let Ok(text) = std::str::from_utf8(&bytes) else {
            return Ok(HttpResponse::from_parts(parts, bytes.into()));
        };
        let (text, invalid_names) = remove_invalid_names(text);
        self.invalid_names.add(invalid_names);
        Ok(HttpResponse::from_parts(parts, text.into()))
    }
}

/// Returns the tokens and signatures of a request, which an error response may echo (I10).
fn secrets_of(request: &HttpRequest) -> SecretRedactor {
    let mut secrets = SecretRedactor::default();
    for name in ["authorization", "x-amz-security-token"] {
        let value = request
            .headers()
            .get(name)
            .and_then(|value| value.to_str().ok());
        // What precedes the last word names the scheme, the region and the signed headers.
        if let Some(word) = value.and_then(|value| value.split_whitespace().last()) {
            secrets.add(word.trim_start_matches("Signature=").to_owned());
        }
    }

    let query = request.uri().query().unwrap_or_default();
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        if name == "sig" {
            secrets.add(value.into_owned());
        }
    }
    secrets
}

async fn read_error_body(body: HttpResponseBody) -> String {
    let mut buffer = BytesMut::new();
    let mut chunks = body.bytes_stream();
    while buffer.len() < ERROR_BODY_BYTES_MAX
        && let Some(Ok(chunk)) = chunks.next().await
    {
        buffer.extend_from_slice(&chunk);
    }
    String::from_utf8_lossy(&buffer).into_owned()
}

impl ObjectStoreErrorResponse {
    fn parse(status: StatusCode, text: &str, region: Option<String>) -> Self {
        let field = |name| element_text(text, name).map(unescape_xml);
        Self {
            status,
            code: field("Code").unwrap_or_default(),
            message: field("Message").unwrap_or_default(),
            region: field("Region").or(region),
        }
    }

    /// Returns whether the bucket itself is missing, rather than an object in it.
    pub(super) fn is_missing_bucket(&self) -> bool {
        matches!(&*self.code, "NoSuchBucket" | "ContainerNotFound")
    }
}

/// XML elements of listing entries, each paired with the child element that holds its name: first
/// for S3 and Google Cloud Storage, then for Azure.
const LISTING_ELEMENTS: [(&str, &str); 4] = [
    ("Contents", "Key"),
    ("CommonPrefixes", "Prefix"),
    ("Blob", "Name"),
    ("BlobPrefix", "Name"),
];

/// Removes the entries whose names `object_store` cannot represent from a listing, and returns
/// those names. A single such name would fail the whole listing. Directory markers (objects whose
/// names end in `/`) are removed too, but not returned.
fn remove_invalid_names(text: &str) -> (String, Vec<String>) {
    let (mut filtered, mut invalid_names) = (String::with_capacity(text.len()), Vec::new());
    let mut rest = text;
    while let Some(start) = rest.find('<') {
        let entry = LISTING_ELEMENTS.iter().find_map(|&(entry, name)| {
            let inner = rest[start + 1..].strip_prefix(entry)?.strip_prefix('>')?;
            let length = inner.find(&format!("</{entry}>"))?;
            Some((entry, element_text(&inner[..length], name)?, length))
        });
        let Some((entry, name, length)) = entry else {
            filtered.push_str(&rest[..=start]);
            rest = &rest[start + 1..];
            continue;
        };
        let end = start + 2 * entry.len() + "<></>".len() + length;
        let name = unescape_xml(name);
        let is_directory =
            name.ends_with('/') && entry.ends_with("Prefix") || entry == "CommonPrefixes";
        let normalized = if is_directory {
            name.trim_end_matches('/')
        } else {
            &name
        };
        if Path::parse(&name).is_ok_and(|path| path.as_ref() == normalized) {
            filtered.push_str(&rest[..end]);
        } else {
            filtered.push_str(&rest[..start]);
            if is_directory || !name.ends_with('/') {
                invalid_names.push(name);
            }
        }
        rest = &rest[end..];
    }
    filtered.push_str(rest);
    (filtered, invalid_names)
}

/// Returns the text of the first element that has the given name and no attributes.
fn element_text<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, inner) = text.split_once(&format!("<{name}>"))?;
    Some(inner.split_once(&format!("</{name}>"))?.0)
}

fn unescape_xml(text: &str) -> String {
    let pairs = [
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&quot;", "\""),
        ("&apos;", "'"),
        ("&#39;", "'"),
        ("&amp;", "&"),
    ];
    pairs
        .iter()
        .fold(text.to_owned(), |text, (escaped, character)| {
            text.replace(escaped, character)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_invalid_names_from_listing() {
        let entry = |key: &str| format!("<Contents><Key>{key}</Key><Size>2</Size></Contents>");
        let names = [
            "/lead",
            "in/",
            "in//b.json",
            "in/a.json",
            "in/c d%2F&amp;&lt;é.json",
            "in/../x",
        ];
        let entries_xml = names.map(entry).concat();
        let listing = |entries: &str| {
            format!(
                "<?xml version=\"1.0\"?>\n<ListBucketResult><Name>b</Name>{entries}<KeyCount>6</KeyCount></ListBucketResult>"
            )
        };
        let (filtered, invalid_names) = remove_invalid_names(&listing(&entries_xml));
        assert_eq!(filtered, listing(&(entry(names[3]) + &entry(names[4]))));
        assert_eq!(invalid_names, ["/lead", "in//b.json", "in/../x"]);
    }

    #[test]
    fn distinguishes_prefixes_from_directory_markers() {
        let text = "<R><CommonPrefixes><Prefix>a/b/</Prefix></CommonPrefixes><CommonPrefixes><Prefix>a//</Prefix></CommonPrefixes>\
                    <BlobPrefix><Name>c/</Name></BlobPrefix><Blob><Name>c/</Name></Blob></R>";
        let (filtered, invalid_names) = remove_invalid_names(text);
        assert_eq!(
            filtered,
            "<R><CommonPrefixes><Prefix>a/b/</Prefix></CommonPrefixes><BlobPrefix><Name>c/</Name></BlobPrefix></R>"
        );
        assert_eq!(invalid_names, ["a//"]);
    }
}
