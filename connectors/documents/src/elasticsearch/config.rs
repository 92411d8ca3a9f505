//! Configuration for the `elasticsearch` sink.

use hermod_connectors_kit::{
    connection::{
        access::{TlsSettings, check_transport},
        compression::RequestCompression,
        identity::{IdentitySettings, IdentityTarget},
        proxy::ProxySettings,
    },
    text::interpolation::MessageTextTemplate,
};
use hermod_sdk::{ConfigProblems, ConnectorConfig, OutputFormat, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use super::{change::DocumentMapper, index_name};

/// The bulk action used to write documents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ElasticsearchOperation {
    /// A later message replaces the document with the same ID, and a delete removes it.
    #[default]
    Index,
    /// Documents are only appended. Required for data streams.
    Create,
}

/// Configuration for the `elasticsearch` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ElasticsearchOptions {
    /// The URL of the cluster, such as `https://host:9200`. Separate multiple nodes with commas. If
    /// one does not respond, the next is tried.
    #[schemars(example = "https://search.example.com:9200")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub url: String,
    /// The index, alias or data stream to write to. `{table}`, `{schema}`, `{database}`,
    /// `{operation}` and `{key}` are replaced with the message's values, `{payload.NAME}` with a
    /// payload field, and `{yyyy.MM.dd}` with the date of the message's timestamp (`{yyyy.MM}` and
    /// `{yyyy.MM.dd.HH}` also work).
    #[schemars(example = "logs-{yyyy.MM.dd}")]
    pub index: String,
    /// `index` keeps the latest state of each document: a later message with the same ID replaces
    /// it, and a delete removes it. `create` only appends documents, as data streams require.
    #[serde(default)]
    pub operation: ElasticsearchOperation,
    /// Template for the document ID (`_id`). Supports the placeholders of `index`, plus `{id}` for
    /// the message ID. Defaults to the key for table rows, the payload's `_id` if it has one, and
    /// the message ID otherwise.
    #[serde(default)]
    #[schemars(example = "{payload.customer}")]
    pub id: Option<String>,
    /// Whether the rows of several source tables are meant to share an index under their keys, as
    /// shards do. Otherwise, such tables are marked as diverged.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub merge_tables: bool,
    /// The document contents: `payload` writes the payload, which must be a JSON object, and `json`
    /// writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The payload field that holds the message's timestamp, as a string (`2026-12-20T10:00:00Z`)
    /// or a Unix timestamp. Defaults to the event time from the source, or to the ingest time if
    /// the source provides none.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub time: Option<String>,
    /// The username for basic authentication.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub username: Option<String>,
    /// The password for basic authentication.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// An API key in the encoded form that the cluster issues. Use instead of `username`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub api_key: Option<Secret>,
    /// Short-lived credentials from AWS IAM for Amazon OpenSearch Service, or from another issuer, instead of `username`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// How request bodies are compressed: `none` or `gzip`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub compression: RequestCompression,
    /// Whether to use the message's sequence number as an external document version, so that an
    /// older write never replaces a newer one. If disabled, the last write to arrive wins.
    #[serde(default = "default_versions")]
    #[schemars(extend("x-advanced" = true))]
    pub versions: bool,
    /// Whether `index` must be an alias. A mistyped name is then rejected instead of creating a new
    /// index.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub require_alias: bool,
    /// The ingest pipeline to apply to documents, instead of the index's default pipeline.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub pipeline: Option<String>,
    /// Maximum size of a bulk request, in bytes. If the cluster's limit is lower, the sink detects
    /// this and sends smaller requests.
    #[serde(default = "default_request_bytes_max")]
    #[schemars(range(min = 1024, max = 104_857_600), extend("x-advanced" = true, "x-unit" = "bytes"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub request_bytes_max: usize,
    /// Timeout for a whole request, including reading the response, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// Timeout for establishing a connection, including the TLS handshake, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// Proxy used to reach the cluster. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
}

fn default_versions() -> bool {
    true
}

/// Elastic recommends bulk requests of 5 to 15 MB.
fn default_request_bytes_max() -> usize {
    10 << 20
}

fn default_timeout_ms() -> u64 {
    60_000
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl ElasticsearchOptions {
    /// Creates options for a URL and an index, with defaults for everything else.
    pub fn new(url: impl Into<String>, index: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            index: index.into(),
            operation: ElasticsearchOperation::default(),
            id: None,
            merge_tables: false,
            format: OutputFormat::default(),
            time: None,
            username: None,
            password: None,
            api_key: None,
            identity: None,
            compression: RequestCompression::None,
            versions: true,
            require_alias: false,
            pipeline: None,
            request_bytes_max: default_request_bytes_max(),
            timeout_ms: default_timeout_ms(),
            connect_timeout_ms: default_connect_timeout_ms(),
            tls: None,
            proxy: None,
        }
    }

    /// Returns the URLs of the cluster's nodes.
    pub(super) fn urls(&self) -> Result<Vec<Url>, String> {
        let parts = self.url.split(',').map(str::trim);
        let urls = parts.filter(|part| !part.is_empty()).map(parse_node_url);
        let urls: Vec<Url> = urls.collect::<Result<_, _>>()?;
        if urls.is_empty() {
            return Err("must contain at least one URL".to_owned());
        }
        Ok(urls)
    }

    pub(super) fn mapper(&self) -> Result<DocumentMapper, String> {
        DocumentMapper::from_options(self)
    }
}

fn parse_node_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text);
    // I10: the value may contain a password, so the error does not quote it.
    let url = url.map_err(|_| "is not a valid URL. Use `https://host:9200`".to_owned())?;
    if !matches!(url.scheme(), "http" | "https") {
        let scheme = url.scheme();
        return Err(format!("scheme `{scheme}` is not `http` or `https`"));
    }
    // I10: URLs appear in errors and logs, so they must not contain credentials.
    if !url.username().is_empty() || url.password().is_some() {
        let message = "must not contain credentials. Use `username` and `password` instead";
        return Err(message.to_owned());
    }
    Ok(url)
}

impl ConnectorConfig for ElasticsearchOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Err(message) = self.urls() {
            problems.add("/url", message);
        }
        if let Err(message) = index_name::parse(&self.index) {
            problems.add("/index", message);
        }
        match self
            .id
            .as_deref()
            .map(MessageTextTemplate::parse)
            .transpose()
        {
            Ok(Some(id)) if id.has_time() => {
                let message = "must not contain a date placeholder, because a later message for the same \
                     entity would create another document";
                problems.add("/id", message);
            }
            Ok(Some(id)) if id.fixed().is_some() => {
                let message = "is the same for all messages. Use `{key}` or `{payload.NAME}`";
                problems.add("/id", message);
            }
            Ok(Some(id)) if self.operation == ElasticsearchOperation::Create && !id.has_id() => {
                let message = "must contain `{id}` with `operation: create`, because a second message with \
                 the same document ID is treated as a duplicate";
                problems.add("/id", message);
            }
            Ok(_) => {}
            Err(message) => problems.add("/id", message),
        }
        if self.api_key.is_some() && self.username.is_some() {
            problems.add(
                "/api_key",
                "conflicts with `username`. Set only one of them",
            );
        }
        if self.password.is_some() && self.username.is_none() {
            problems.add("/password", "requires `username`");
        }
        if let Some(identity) = &self.identity {
            let alternatives = [
                ("username", self.username.is_some()),
                ("api_key", self.api_key.is_some()),
            ];
            identity.check(IdentityTarget::Search, &alternatives, problems);
        }
        if self.compression == RequestCompression::Zstd {
            problems.add(
                "/compression",
                "must be `none` or `gzip`, which is all that the cluster accepts",
            );
        }
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    fn example() -> Value {
        json!({
            "url": "https://search.example.com:9200",
            "index": "{table}",
            "api_key": "${env:SEARCH_KEY}",
        })
    }
}
