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
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::Error as _};
use serde_json::{Value, json};

use super::route_config::{
    HttpRoute, check_forwarded, check_header, check_routes, check_signing, example_url,
};

/// Headers that the sink sets itself.
const RESERVED_HEADERS: [&str; 3] = ["content-length", "transfer-encoding", "connection"];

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
    /// The `http` or `https` URL to send to. Its path and query may have placeholders such as
    /// `{payload.id}`. A URL with a token belongs in `${env:NAME}` or `${file:PATH}`.
    #[schemars(example = "https://example.com/ingest")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url", "secret_url", "template"]))]
    pub url: String,
    /// The HTTP request method.
    #[serde(default)]
    pub method: HttpMethod,
    /// Headers to add to every request, as an object or a string of the form
    /// `NAME:VALUE,NAME:VALUE`. Values are treated as secrets; `${env:NAME}` and `${file:PATH}` are
    /// resolved when the sink is opened. A value that is written out may have placeholders.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "template"]))]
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
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// Connection timeout in milliseconds, including the TLS handshake.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
    /// PEM file of the CA certificates used to verify the server, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "tls_file"]))]
    pub tls_ca_file: Option<PathBuf>,
}

/// Configuration for the `http` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self")]
#[schemars(rename = "HttpOptions", extend("additionalProperties" = false), transform = describe_method)]
#[non_exhaustive]
pub struct HttpOptions {
    /// What to send, and where.
    #[serde(flatten)]
    pub requests: HttpSinkConfig,
    /// A method that `requests.method` cannot name, or a placeholder. It takes precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub method: Option<String>,
    /// A path and query to append to `url`, with placeholders such as `/{table}/{payload.id}`. Use
    /// it when `url` is a secret or comes from a named connection.
    #[serde(default)]
    #[schemars(extend("x-role" = ["destination", "template", "url_path"]))]
    pub path: Option<String>,
    /// Another request for updates.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub on_update: Option<HttpRoute>,
    /// Another request for deletes, so that the service keeps a copy of a table. Without it, a
    /// delete is sent as the whole message in JSON.
    #[serde(default)]
    pub on_delete: Option<HttpRoute>,
    /// Lets several tables share the URLs of their rows. Their keys must not overlap.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub merge_tables: bool,
    /// The headers that a message arrived with and that are passed on. A trailing `*` matches any
    /// ending, as in `X-GitHub-*`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub forward_headers: Vec<String>,
    /// Signs each request as Standard Webhooks specifies. The secret is `whsec_` and a key in base64.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub signing_secret: Option<Secret>,
    /// The secret that is being replaced. While it is set, requests carry both signatures.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true, "x-role" = ["connection", "operational"]))]
    pub previous_signing_secret: Option<Secret>,
    /// How to authenticate with the service.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub auth: Option<AuthSettings>,
    /// Short-lived credentials from OAuth 2.0, AWS IAM, Google Cloud or Microsoft Entra ID, instead of `auth`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// How request bodies are compressed. The service must support that `Content-Encoding`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub compression: RequestCompression,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
}

/// Describes `method` as the text that it is here. The released [`HttpMethod`] cannot be extended.
fn describe_method(schema: &mut schemars::Schema) {
    if let Some(method) = schema.pointer_mut("/properties/method") {
        *method = json!({
            "description": "The request's method: `POST`, `PUT`, `PATCH`, `DELETE` or `GET`, or a \
                            placeholder such as `{metadata.method}`.",
            "type": "string",
            "oneOf": [{"const": "POST"}, {"const": "PUT"}, {"not": {"enum": ["POST", "PUT"]}}],
            "default": "POST",
            "x-role": ["template"],
        });
    }
}

/// Keeps the methods that [`HttpMethod`] can name in `requests`, where programs expect them.
impl<'de> Deserialize<'de> for HttpOptions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut options = Self::deserialize(deserializer)?;
        for (name, method) in [("POST", HttpMethod::Post), ("PUT", HttpMethod::Put)] {
            let taken = options
                .method
                .take_if(|text| text.trim().eq_ignore_ascii_case(name));
            if taken.is_some() {
                options.requests.method = method;
            }
        }
        Ok(options)
    }
}

/// Writes `method` once, although two fields hold it.
impl Serialize for HttpOptions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serde_json::value::Serializer)
            .map_err(S::Error::custom)?
            .serialize(serializer)
    }
}

impl From<HttpSinkConfig> for HttpOptions {
    fn from(requests: HttpSinkConfig) -> Self {
        Self {
            requests,
            method: None,
            path: None,
            on_update: None,
            on_delete: None,
            merge_tables: false,
            forward_headers: Vec::new(),
            signing_secret: None,
            previous_signing_secret: None,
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
        check_url(
            &example_url(&self.url, problems),
            ["http", "https"],
            problems,
        );

        check_headers(&self.headers, &RESERVED_HEADERS, problems);
        for (name, value) in &self.headers {
            check_header(name, value, problems);
            if name.eq_ignore_ascii_case("content-type") && self.content_type.is_some() {
                problems.add(
                    format!("/headers/{name}"),
                    "conflicts with `content_type`. Set only one of them",
                );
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
                let message = "only batch responses have an array of results. Set `mode` to `ndjson` or \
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
        check_routes(self, problems);
        check_forwarded(&self.forward_headers, problems);
        check_signing(self, problems);

        check_auth(self.auth.as_ref(), &self.requests.headers, problems);
        self.access().check_identity(problems);
        let mut names = self.requests.headers.keys();
        if self.compression != RequestCompression::None
            && names.any(|name| name.eq_ignore_ascii_case("content-encoding"))
        {
            problems.add(
                "/compression",
                "conflicts with the `Content-Encoding` header in `headers`. Set only one of them",
            );
        }
        let ca = self.requests.tls_ca_file.as_ref().map(|_| "tls_ca_file");
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), ca, problems);
    }

    fn example() -> Value {
        HttpSinkConfig::example()
    }
}
