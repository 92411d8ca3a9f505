//! HTTP building blocks shared by connectors: the client, its headers, and size-limited response
//! bodies.

mod redaction;

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hermod_sdk::{
    ConnectorError, ErrorCause, ErrorKind, PushRejectionKind, Secret, cause_of_request,
};
use reqwest::{
    Client, Response,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use rustls::ClientConfig;
use url::Url;

use super::{content_encoding::decompress, proxy::ProxySelector, resolver::PolicyResolver};

pub(crate) use redaction::IssuedSecrets;
pub use redaction::SecretRedactor;

/// Headers sent with every request, and the secrets they contain.
#[derive(Default)]
pub struct SensitiveHeaders {
    /// All headers, including those with credentials.
    pub all: HeaderMap,
    /// Redacts the credentials in the headers from error messages.
    pub credentials: SecretRedactor,
}

impl SensitiveHeaders {
    /// Adds a header whose value is treated as a secret.
    pub fn add(&mut self, name: HeaderName, text: &str) -> Result<(), ConnectorError> {
        let mut value =
            HeaderValue::from_str(text).map_err(|_| invalid_header_error(name.as_str()))?;
        value.set_sensitive(true);
        self.all.insert(name, value);
        self.credentials.add_header_value(text);
        Ok(())
    }
}

pub(crate) fn invalid_header_error(name: &str) -> ConnectorError {
    let message = format!("header `{name}` has a value that is not valid in HTTP");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}

/// Transport settings for an HTTP client.
pub struct HttpClientOptions {
    /// TLS configuration of the client.
    pub tls: ClientConfig,
    /// Selects the proxy for each host.
    pub proxy: Option<ProxySelector>,
    /// Timeout for a whole request, or `None` for streaming responses.
    pub timeout: Option<Duration>,
    /// Timeout for establishing a connection.
    pub connect_timeout: Duration,
}

impl HttpClientOptions {
    /// Builds the client for `url`. It does not follow redirects and uses only the configured
    /// proxy.
    pub fn client(mut self, url: &Url, headers: HeaderMap) -> Result<Client, ConnectorError> {
        self.tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let mut builder = Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .default_headers(headers)
            .connect_timeout(self.connect_timeout)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .dns_resolver(PolicyResolver)
            .tls_backend_preconfigured(self.tls);
        if let Some(timeout) = self.timeout {
            builder = builder.timeout(timeout);
        }
        let build_error = |error: reqwest::Error| {
            ConnectorError::new(ErrorKind::Internal, "cannot create the HTTP client")
                .with_source(error.without_url())
        };
        if let Some(proxy) = self.proxy
            && let Some(proxy) = proxy.for_http_client(url).map_err(build_error)?
        {
            builder = builder.proxy(proxy);
        }
        builder.build().map_err(build_error)
    }
}

/// A response body, read up to a size limit.
pub struct LimitedBody {
    /// The bytes that were read.
    pub bytes: Bytes,
    /// Whether the body exceeded the limit.
    pub truncated: bool,
}

impl LimitedBody {
    /// Reads at most `bytes_max` bytes, so that an endless response cannot exhaust memory (I9).
    pub async fn read(response: &mut Response, bytes_max: usize) -> Result<Self, reqwest::Error> {
        let mut buffer = BytesMut::new();
        let mut truncated = false;
        while !truncated && let Some(chunk) = response.chunk().await? {
            let remaining = bytes_max - buffer.len();
            truncated = chunk.len() > remaining;
            buffer.extend_from_slice(&chunk[..chunk.len().min(remaining)]);
        }
        let buffer = buffer.freeze();
        // Some proxies compress responses without being asked to, and the body may hold the error
        // details.
        let decompressed = decompress(response.headers(), buffer.clone(), bytes_max);
        truncated |= decompressed
            .as_ref()
            .is_err_and(|rejection| rejection.kind == PushRejectionKind::TooLarge);
        Ok(Self {
            bytes: decompressed.unwrap_or(buffer),
            truncated,
        })
    }
}

/// Describes why a request failed. Omits the URL, whose query may contain secrets (I10).
pub fn describe_request_error(error: reqwest::Error) -> String {
    cause_of_request(&error.without_url())
}

/// Like [`describe_request_error`], but as an error that keeps its cause. It is meant to be another
/// error's source.
pub fn request_source(error: reqwest::Error) -> ConnectorError {
    let cause = crate::handshake::network_cause(&error)
        .or_else(|| error.is_timeout().then_some(ErrorCause::TimedOut));
    ConnectorError::new(ErrorKind::Unavailable, describe_request_error(error)).with_cause(cause)
}

/// Formats a URL's scheme, host and port. The rest is left out because it may hold a token (I10).
pub fn display_url(url: &Url) -> String {
    let port = url
        .port()
        .map_or_else(String::new, |port| format!(":{port}"));
    let host = url.host_str().unwrap_or_default();
    format!("{}://{host}{port}", url.scheme())
}

/// Returns the last path segment of a URL as a resource name, or the host if the path is empty.
pub fn resource_name(url: &Url) -> String {
    let mut parts = url.path().rsplit('/');
    let last = parts.find(|part| !part.is_empty());
    last.or(url.host_str()).unwrap_or_default().to_owned()
}

/// Returns the default table name for what is read from `url`, whose option is `configured`. The
/// path of a secret URL must not become a name (I10).
pub fn default_table(configured: &str, url: &Url) -> String {
    match Secret::new(configured).literal() {
        Some(_) => resource_name(url),
        None => url.host_str().unwrap_or_default().to_owned(),
    }
}
