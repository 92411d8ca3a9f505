//! Configuration for the `http` sink.

use std::{collections::BTreeMap, path::PathBuf};

use hermod_connectors_kit::connection::{
    access::{AuthSettings, TlsSettings, check_transport},
    compression::RequestCompression,
    identity::IdentitySettings,
    proxy::ProxySettings,
    service::{WebAccess, check_auth, check_headers, check_url},
};
use hermod_sdk::{ConfigProblems, ConnectorConfig, OutputFormat, Secret};
use reqwest::header::HeaderValue;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Headers that the sink sets itself.
const RESERVED_HEADERS: [&str; 4] = [
    "content-length",
    "transfer-encoding",
    "connection",
    "idempotency-key",
];

/// How messages are grouped into requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HttpMode {
    /// One request per message.
    #[default]
    Single,
    /// One request per batch, with one line per message.
    Ndjson,
    /// One request per batch, as a JSON array with one element per message.
    JsonArray,
}

/// The HTTP request method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HttpMethod {
    /// `POST`.
    #[default]
    #[serde(rename = "POST")]
    Post,
    /// `PUT`.
    #[serde(rename = "PUT")]
    Put,
}

/// Configuration for the `http` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpSinkConfig {
    /// The `http` or `https` URL to send to. Put credentials in `headers`.
    #[schemars(url, example = "https://example.com/ingest")]
    pub url: String,
    /// The HTTP request method.
    #[serde(default)]
    pub method: HttpMethod,
    /// Headers to add to every request, as an object or a string of the form
    /// `NAME:VALUE,NAME:VALUE`. Values are treated as secrets; `${env:NAME}` and `${file:PATH}` are
    /// resolved when the sink is opened.
    #[serde(default)]
    pub headers: BTreeMap<String, Secret>,
    /// How messages are grouped into requests: `single` sends one request per message; `ndjson` and
    /// `json_array` send one per batch.
    #[serde(default)]
    pub mode: HttpMode,
    /// How each message is encoded: `payload` sends the payload unchanged, and `json` sends the
    /// whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The content type of requests. Defaults to `application/x-ndjson` for `ndjson` and
    /// `application/json` otherwise. With `single` and `format: payload`, a `content_type` in the
    /// message metadata takes precedence over the default.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub content_type: Option<String>,
    /// JSON pointer to the array of results in a batch response (for example `/items`), with one
    /// element per message, in order. An element's status is the number in its `status` field, or
    /// in the `status` of its only field: `{"index": {"status": 201}}`. If unset, common layouts
    /// are detected: an array with one result per message, at the top level or in a field, and an
    /// `errors` array.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub items: Option<String>,
    /// Request timeout in milliseconds, from the start of the request to the end of the response.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub timeout_ms: u64,
    /// Connection timeout in milliseconds, including the TLS handshake.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub connect_timeout_ms: u64,
    /// PEM file of the CA certificates used to verify the server, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub tls_ca_file: Option<PathBuf>,
}

/// Configuration for the `http` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct HttpOptions {
    /// What to send, and where.
    #[serde(flatten)]
    pub requests: HttpSinkConfig,
    /// How to authenticate with the service.
    #[serde(default)]
    pub auth: Option<AuthSettings>,
    /// Short-lived credentials from OAuth 2.0, AWS IAM, Google Cloud or Microsoft Entra ID, instead of `auth`.
    #[serde(default)]
    pub identity: Option<IdentitySettings>,
    /// How request bodies are compressed. The service must support that `Content-Encoding`.
    #[serde(default)]
    pub compression: RequestCompression,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub proxy: Option<ProxySettings>,
}

impl From<HttpSinkConfig> for HttpOptions {
    fn from(requests: HttpSinkConfig) -> Self {
        Self {
            requests,
            auth: None,
            identity: None,
            compression: RequestCompression::None,
            tls: None,
            proxy: None,
        }
    }
}

impl HttpOptions {
    /// Returns the authentication, TLS and proxy settings.
    pub(crate) fn access(&self) -> WebAccess {
        let mut access = WebAccess::default();
        access.headers.clone_from(&self.requests.headers);
        access.auth.clone_from(&self.auth);
        access.identity.clone_from(&self.identity);
        access.tls.clone_from(&self.tls);
        access.proxy.clone_from(&self.proxy);
        access.connect_timeout_ms = self.requests.connect_timeout_ms;
        if let Some(ca_file) = &self.requests.tls_ca_file {
            access.tls.get_or_insert_default().ca_file = Some(ca_file.clone());
        }
        access
    }
}

fn default_timeout_ms() -> u64 {
    30_000
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl ConnectorConfig for HttpSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        check_url(&self.url, ["http", "https"], problems);
        check_headers(&self.headers, &RESERVED_HEADERS, problems);
        for name in self.headers.keys() {
            if name.eq_ignore_ascii_case("content-type") {
                problems.add(format!("/headers/{name}"), "set `content_type` instead");
            }
        }
        if let Some(text) = &self.content_type
            && HeaderValue::from_str(text).is_err()
        {
            problems.add("/content_type", "is not a valid header value");
        }
        if let Some(pointer) = &self.items {
            if !pointer.is_empty() && !pointer.starts_with('/') {
                let message = format!("`{pointer}` is not a JSON pointer, such as `/items`");
                problems.add("/items", message);
            }
            if self.mode == HttpMode::Single {
                let message = "only batch responses have an array of results; set `mode` to `ndjson` or \
                 `json_array`, or remove `items`";
                problems.add("/items", message);
            }
        }
    }

    fn example() -> Value {
        json!({
            "url": "https://example.com/ingest",
            "headers": {"Authorization": "${env:INGEST_TOKEN}"},
            "mode": "ndjson",
        })
    }
}

impl ConnectorConfig for HttpOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.requests.check(problems);
        check_auth(self.auth.as_ref(), &self.requests.headers, problems);
        self.access().check_identity(problems);
        let mut names = self.requests.headers.keys();
        if self.compression != RequestCompression::None
            && names.any(|name| name.eq_ignore_ascii_case("content-encoding"))
        {
            problems.add(
                "/compression",
                "conflicts with the `Content-Encoding` header in `headers`; set only one of them",
            );
        }
        let ca = self.requests.tls_ca_file.as_ref().map(|_| "tls_ca_file");
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), ca, problems);
    }

    fn example() -> Value {
        HttpSinkConfig::example()
    }
}
