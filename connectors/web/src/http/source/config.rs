//! Configuration for the `http` source.

use hermod_connectors_kit::{
    connection::{
        service::{WebAccess, check_url},
        web::default_table,
    },
    schedule::CronSchedule,
};
use hermod_sdk::{ConfigProblems, ConnectorConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use super::{continuation, watermark::ChangeWatermark};

/// The HTTP method used to request records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "HttpAsking")]
pub enum HttpSourceMethod {
    /// `GET`.
    #[default]
    #[serde(rename = "GET")]
    Get,
    /// `POST`, with a `body`.
    #[serde(rename = "POST")]
    Post,
}

/// The format of the response body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HttpFormat {
    /// A JSON document that is either a single record or contains an array of records.
    #[default]
    Json,
    /// Newline-delimited JSON, with one record per line.
    Ndjson,
    /// Any content. The body is emitted unchanged as one message. Use `decode` next to `config` to
    /// parse CSV, workbooks and other formats into records.
    Raw,
}

/// The pagination strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "HttpPages")]
pub enum HttpPagination {
    /// The `Link` header contains the URL of the next page, as `rel="next"`.
    Link {},
    /// The response body contains the URL of the next page.
    Next {
        /// For `next`: the dotted path of the next page's URL, such as `paging.next`.
        path: String,
    },
    /// The response body contains a cursor for the next page.
    Cursor {
        /// For `cursor`: the dotted path of the cursor, such as `meta.next_cursor`.
        path: String,
        /// For `cursor`: the query parameter that carries the cursor. A name that starts with `/`
        /// is a JSON pointer into `body`.
        parameter: String,
    },
    /// Pages are requested by number. They shift if records are deleted or changed during a poll,
    /// which takes a second poll to rule out, so prefer a cursor or an offset.
    Number {
        /// For `number`: the query parameter that carries the page number. A name that starts with
        /// `/` is a JSON pointer into `body`.
        parameter: String,
        /// For `number`: the number of the first page.
        #[serde(default = "one")]
        first: u64,
    },
    /// Pages are requested by offset, the number of records to skip.
    Offset {
        /// For `offset`: the query parameter that carries the offset. A name that starts with `/`
        /// is a JSON pointer into `body`.
        parameter: String,
    },
}

fn one() -> u64 {
    1
}

/// The unit of numeric Unix timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HttpTimeUnit {
    /// Seconds.
    Seconds,
    /// Milliseconds.
    Milliseconds,
}

/// The format of the timestamp from which records are requested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "HttpSpelling")]
pub enum HttpTimeFormat {
    /// The same format that the records use.
    #[default]
    Same,
    /// `2026-12-20T10:00:00Z`.
    Rfc3339,
    /// `2026-12-20`.
    Date,
    /// Seconds since the Unix epoch.
    Seconds,
    /// Milliseconds since the Unix epoch.
    Milliseconds,
}

/// Change tracking: how to distinguish new and changed records from those already read.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "HttpChanges")]
pub struct HttpChangeTracking {
    /// Dotted path of a field that increases whenever a record is created or changed, such as a
    /// modification time or a sequence number.
    #[schemars(example = &"updated_at")]
    pub field: String,
    /// The query parameter that limits the response to records since a given time. A name that
    /// starts with `/` is a JSON pointer into `body`. If unset, all records are requested and
    /// Hermod filters out those already read.
    #[serde(default)]
    #[schemars(example = &"updated_since")]
    pub parameter: Option<String>,
    /// Template for the parameter value, if it needs more than the timestamp. `{}` is replaced with
    /// the timestamp.
    #[serde(default)]
    #[schemars(example = "updated_at ge {}", extend("x-advanced" = true))]
    pub template: Option<String>,
    /// The timestamp format in the parameter. `same` uses the format of the records.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub spelling: HttpTimeFormat,
    /// The unit of the field, if it is a numeric Unix timestamp.
    #[serde(default)]
    pub unit: Option<HttpTimeUnit>,
    /// The value that the first poll starts from, in the format the records use. If unset, it
    /// starts with the oldest record.
    #[serde(default)]
    #[schemars(example = "2026-01-01T00:00:00Z")]
    pub start: Option<String>,
    /// Allowed lateness in milliseconds: how long after newer records a record may still appear.
    /// Each poll requests this window again, and each record is still emitted only once.
    #[serde(default = "default_lag_ms")]
    #[schemars(range(max = 604_800_000), extend("x-unit" = "ms"))]
    pub lag_ms: u64,
    /// Whether the service returns records in ascending order of the field. If so, an interrupted
    /// poll resumes where it stopped instead of starting over, which matters for long lists.
    #[serde(default)]
    pub ascending: bool,
}

fn default_lag_ms() -> u64 {
    300_000
}

/// A token with which the service returns only what has changed since it issued the token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct HttpSyncToken {
    /// Dotted path of the token in the last page of a poll.
    #[schemars(length(min = 1), example = &"nextSyncToken")]
    pub path: String,
    /// The query parameter that carries the token in the next poll. A name that starts with `/` is
    /// a JSON pointer into `body`. If unset, the token is the URL to request.
    #[serde(default)]
    #[schemars(example = &"syncToken")]
    pub parameter: Option<String>,
}

impl HttpSyncToken {
    pub(super) fn token_in(&self, document: &Value) -> Option<String> {
        continuation::token(document, &self.path)
    }
}

/// Configuration for the `http` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct HttpSourceConfig {
    /// The `http` or `https` URL to poll. Put credentials in `headers`, `auth` or `parameters`.
    #[schemars(example = "https://api.example.com/v1/orders")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url", "secret_url"]))]
    pub url: String,
    /// The HTTP request method.
    #[serde(default)]
    pub method: HttpSourceMethod,
    /// Authentication and connection settings.
    #[serde(flatten)]
    pub access: WebAccess,
    /// The body of a `POST` request. A string is sent unchanged; any other value is sent as JSON.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub body: Value,
    /// The format of the response body: `json`, `ndjson`, or `raw` to emit the body unchanged as
    /// one message.
    #[serde(default)]
    pub format: HttpFormat,
    /// Dotted path of the array of records in the JSON response. If unset, the whole document is
    /// the array, or a single record.
    #[serde(default)]
    #[schemars(example = "data.orders")]
    pub data_path: Option<String>,
    /// Whether to treat a missing array as empty, for services that omit it when there are no
    /// records.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub data_optional: bool,
    /// Dotted path of the field that uniquely identifies a record. If set, records that the
    /// previous poll returned are skipped.
    #[serde(default)]
    #[schemars(example = &"id")]
    pub id: Option<String>,
    /// Change tracking: how to distinguish new and changed records from those already read.
    #[serde(default)]
    pub changes: Option<HttpChangeTracking>,
    /// The service's own change tracking, instead of `changes`: each poll ends with a token that
    /// the next one starts from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_token: Option<HttpSyncToken>,
    /// The pagination strategy, if the list has more than one page.
    #[serde(default)]
    pub pages: Option<HttpPagination>,
    /// Interval between the end of one poll and the start of the next, in milliseconds.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 10, max = 604_800_000), extend("x-unit" = "ms"))]
    pub poll_interval_ms: u64,
    /// A cron schedule to poll on instead of `poll_interval_ms`: minute, hour, day of month, month
    /// and day of week.
    #[serde(default)]
    #[schemars(example = "*/15 8-18 * * MON-FRI")]
    pub schedule: Option<String>,
    /// The time zone of the schedule, such as `Europe/Berlin`.
    #[serde(default = "default_timezone")]
    pub timezone: String,
    /// The table name to give the records. Defaults to the last path segment of the URL.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub table: Option<String>,
    /// Request timeout in milliseconds, from the start of the request to the end of the response.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub timeout_ms: u64,
    /// Maximum size of a response body after decompression.
    #[serde(default = "default_body_bytes_max")]
    #[schemars(range(min = 1024, max = 268_435_456), extend("x-advanced" = true, "x-unit" = "bytes"))]
    pub body_bytes_max: usize,
    /// Maximum number of pages per poll.
    #[serde(default = "default_pages_max")]
    #[schemars(range(min = 1, max = 10_000_000), extend("x-advanced" = true))]
    pub pages_max: u64,
    /// Timeout for all pages of one poll, in milliseconds.
    #[serde(default = "default_look_timeout_ms")]
    #[schemars(range(min = 1000, max = 604_800_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub look_timeout_ms: u64,
}

fn default_poll_interval_ms() -> u64 {
    60_000
}

fn default_timezone() -> String {
    "UTC".to_owned()
}

fn default_timeout_ms() -> u64 {
    60_000
}

fn default_body_bytes_max() -> usize {
    32 << 20
}

fn default_pages_max() -> u64 {
    10_000
}

fn default_look_timeout_ms() -> u64 {
    21_600_000
}

impl HttpSourceConfig {
    /// Creates a configuration for `url` with default values for all other options.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            method: HttpSourceMethod::default(),
            access: WebAccess::default(),
            body: Value::Null,
            format: HttpFormat::default(),
            data_path: None,
            data_optional: false,
            id: None,
            changes: None,
            sync_token: None,
            pages: None,
            poll_interval_ms: default_poll_interval_ms(),
            schedule: None,
            timezone: default_timezone(),
            table: None,
            timeout_ms: default_timeout_ms(),
            body_bytes_max: default_body_bytes_max(),
            pages_max: default_pages_max(),
            look_timeout_ms: default_look_timeout_ms(),
        }
    }

    /// Returns whether the token for the next page is also the sync token, so that a poll can end
    /// after any page.
    pub(super) fn pages_by_sync_token(&self) -> bool {
        let sync_path = self.sync_token.as_ref().map(|sync| &*sync.path);
        sync_path.is_some() && sync_path == self.pages.as_ref().and_then(HttpPagination::path)
    }

    fn check_sync_token(&self, problems: &mut ConfigProblems) {
        if self.sync_token.is_some() && self.changes.is_some() {
            problems.add("/sync_token", "cannot be combined with `changes`");
        }
        if self.sync_token.is_some() && self.format != HttpFormat::Json {
            let message = "only applies to JSON responses. Set `format: json`";
            problems.add("/sync_token", message);
        }
    }

    fn check_parameters(&self, problems: &mut ConfigProblems) {
        let pages = self.pages.as_ref().and_then(HttpPagination::parameter);
        let changes = (self.changes.as_ref()).and_then(|changes| changes.parameter.as_deref());
        let sync = (self.sync_token.as_ref()).and_then(|sync| sync.parameter.as_deref());
        for (pointer, parameter) in [
            ("/pages/parameter", pages),
            ("/changes/parameter", changes),
            ("/sync_token/parameter", sync),
        ] {
            match parameter {
                Some("") => problems.add(pointer, "must not be empty"),
                Some(name) if name.starts_with('/') && !self.body.is_object() => {
                    problems.add(
                        pointer,
                        "is a JSON pointer into `body`, which is not a JSON object",
                    );
                }
                _ => {}
            }
        }
    }

    /// Returns the table name for the records.
    pub(crate) fn table(&self, url: &Url) -> String {
        self.table
            .clone()
            .unwrap_or_else(|| default_table(&self.url, url))
    }
}

impl HttpPagination {
    /// Returns whether Hermod counts the pages, so that nothing tells it which is the last.
    pub(super) fn is_counted(&self) -> bool {
        matches!(self, Self::Number { .. } | Self::Offset { .. })
    }

    /// Returns the path of the next page's cursor or URL.
    pub(super) fn path(&self) -> Option<&str> {
        match self {
            Self::Next { path } | Self::Cursor { path, .. } => Some(path),
            Self::Link {} | Self::Number { .. } | Self::Offset { .. } => None,
        }
    }

    /// Returns the parameter that selects a page.
    fn parameter(&self) -> Option<&str> {
        match self {
            Self::Link {} | Self::Next { .. } => None,
            Self::Cursor { parameter, .. }
            | Self::Number { parameter, .. }
            | Self::Offset { parameter } => Some(parameter),
        }
    }
}

impl HttpChangeTracking {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.template.is_some() && self.parameter.is_none() {
            problems.add(
                "/changes/template",
                "only applies with `parameter`, whose value it defines",
            );
        }
        if self
            .template
            .as_ref()
            .is_some_and(|text| !text.contains("{}"))
        {
            problems.add(
                "/changes/template",
                "must contain `{}` as the placeholder for the timestamp",
            );
        }
        if let Some(start) = &self.start
            && ChangeWatermark::parse(start, self.unit).is_none()
        {
            problems.add(
                "/changes/start",
                "must be a timestamp such as `2026-01-01T00:00:00Z` or a number",
            );
        }
    }
}

impl ConnectorConfig for HttpSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        check_url(&self.url, ["http", "https"], problems);
        let reserved = ["content-length", "transfer-encoding", "connection"];
        self.access.check(&reserved, problems);
        if !self.body.is_null() && self.method == HttpSourceMethod::Get {
            problems.add(
                "/body",
                "only `POST` requests have a body. Set `method: POST`",
            );
        }
        self.check_parameters(problems);
        self.check_sync_token(problems);
        if self.format != HttpFormat::Json && self.data_path.is_some() {
            problems.add(
                "/data_path",
                "only applies to JSON responses. Set `format: json`",
            );
        }
        if self.format == HttpFormat::Raw {
            for (pointer, is_set) in [
                ("/id", self.id.is_some()),
                ("/changes", self.changes.is_some()),
                (
                    "/pages",
                    matches!(
                        self.pages,
                        Some(HttpPagination::Next { .. } | HttpPagination::Cursor { .. })
                    ),
                ),
            ] {
                if is_set {
                    problems.add(
                        pointer,
                        "requires record fields, which `format: raw` does not have",
                    );
                }
            }
        }
        if let Some(changes) = &self.changes {
            changes.check(problems);
        }
        if let Some(schedule) = &self.schedule
            && let Err(error) = CronSchedule::parse_cron(schedule)
        {
            problems.add("/schedule", error);
        }
        if let Err(error) = CronSchedule::parse_zone(&self.timezone) {
            problems.add("/timezone", error);
        }
    }

    fn example() -> Value {
        json!({
            "url": "https://api.example.com/v1/orders",
            "auth": {"type": "bearer", "token": "${env:SHOP_TOKEN}"},
            "data_path": "data",
            "id": "id",
            "changes": {"field": "updated_at", "parameter": "updated_since"},
            "pages": {"type": "cursor", "path": "next_cursor", "parameter": "cursor"},
        })
    }
}
