//! Configuration for the `lookup` step.

use std::collections::BTreeMap;

use hermod_sdk::{ConfigProblems, ConnectorConfig, LookupQuery, internal::Placeholder};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::placeholders::number_placeholders;

/// How to handle a message whose key is not found, if the `miss` branch is not connected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OnMiss")]
pub(super) enum LookupMissPolicy {
    /// Write `null`.
    #[default]
    Null,
    /// Pass the message through unchanged.
    Keep,
    /// Write the value of `default`.
    Default,
    /// Fail the message.
    Error,
}

/// Configuration for the `lookup` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct LookupStepConfig {
    /// ID of the source to query, of type `sql_query`, `http` or `file`. It is defined with the
    /// workflow's other sources, but no messages are read from it.
    #[schemars(length(min = 1))]
    pub(super) source: String,
    /// Paths of the message fields that form the lookup key. Values must be strings, numbers or
    /// booleans. A missing or `null` value counts as a miss. Required unless the request of an `http`
    /// lookup has placeholders such as `{payload.email}`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub(super) keys: Vec<String>,
    /// The columns, fields or parameters in the source to match against `keys`, in the same order.
    /// Defaults to the last segment of each path.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by: Vec<String>,
    /// For `sql_query`: a SELECT statement to use instead of the source's table. Use `$1`, `$2`, …
    /// for the key values, regardless of the database. The first row is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    query: Option<String>,
    /// For `http`: the path and query to append to the source's URL. Use `{1}`, `{2}`, … for the
    /// key values, or placeholders such as `{payload.email}`. If unset, key values that the request
    /// does not use are sent as query parameters named by `by`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-syntax" = Placeholder::SYNTAX))]
    path: Option<String>,
    /// For `http`: the request's method. Defaults to `POST` with a `body`, and otherwise to the
    /// source's method.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    method: Option<String>,
    /// For `http`: further headers, with the placeholders of `path`. They are not secret, so put
    /// credentials in the source's `headers`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-advanced" = true, "x-syntax" = Placeholder::SYNTAX))]
    headers: BTreeMap<String, String>,
    /// For `http`: the JSON body to send, with the placeholders of `path`. A string that is only a
    /// placeholder becomes the value, with its type.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    #[schemars(extend("x-syntax" = Placeholder::SYNTAX))]
    body: Value,
    /// Path of the field to write the result to.
    #[schemars(length(min = 1), extend("format" = "field"))]
    pub(super) to: String,
    /// The fields of the result to write. If unset, all fields are written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) take: Vec<String>,
    /// A single field of the result whose value is written directly, instead of an object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<String>,
    /// How to handle a message whose key is not found: write `null` or the `default` value, pass it
    /// through unchanged (`keep`), or fail it (`error`). If an edge labeled `miss` is connected,
    /// the unchanged message takes that edge instead.
    #[serde(default)]
    pub(super) on_miss: LookupMissPolicy,
    /// The value to write with `on_miss: default`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub(super) default: Value,
    /// The most keys to look up per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000_000))]
    pub(super) rate_limit: Option<u64>,
    /// The maximum number of cached results.
    #[serde(default = "default_cache_entries")]
    #[schemars(range(min = 1, max = 1_000_000), extend("x-advanced" = true))]
    pub(super) cache_entries: usize,
    /// How long a found result is cached. A change in the source may go unnoticed for this long.
    #[serde(default = "default_ttl")]
    #[schemars(range(max = 604_800_000), extend("x-unit" = "ms"))]
    pub(super) ttl: u64,
    /// How long a miss is cached.
    #[serde(default = "default_miss_ttl")]
    #[schemars(range(max = 604_800_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub(super) miss_ttl: u64,
}

fn default_cache_entries() -> usize {
    10_000
}

fn default_ttl() -> u64 {
    300_000
}

fn default_miss_ttl() -> u64 {
    10_000
}

impl LookupStepConfig {
    /// Parses the configuration stored in a graph.
    pub(super) fn from_stored(config: &Map<String, Value>) -> Option<Self> {
        let schema = hermod_sdk::schema_of::<Self>();
        hermod_sdk::validate(&schema, &Value::Object(config.clone())).ok()
    }

    /// Returns the query, and the placeholders whose values follow those of `keys`.
    pub(super) fn to_query(&self) -> (LookupQuery, Vec<Placeholder>) {
        let last_segment = |path: &String| {
            let names = path.rsplit(['.', '/']);
            names.into_iter().next().unwrap_or_default().to_owned()
        };
        let by = if self.by.is_empty() {
            self.keys.iter().map(last_segment).collect()
        } else {
            self.by.clone()
        };
        let mut query = LookupQuery::by(by);
        query.query.clone_from(&self.query);
        query.path.clone_from(&self.path);
        query.method.clone_from(&self.method);
        query.headers.clone_from(&self.headers);
        query.body = (!self.body.is_null()).then(|| self.body.clone());

        let placeholders = number_placeholders(&mut query);
        (query, placeholders)
    }
}

impl ConnectorConfig for LookupStepConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.keys.is_empty() && self.to_query().1.is_empty() {
            problems.add(
                "/keys",
                "is missing. List the fields of the message that form the lookup key",
            );
        }
        if !self.by.is_empty() && self.by.len() != self.keys.len() {
            let (names, keys) = (self.by.len(), self.keys.len());
            let message =
                format!("has {names} entries, but `keys` has {keys}. Provide one name per key");
            problems.add("/by", message);
        }
        if !self.take.is_empty() && self.value.is_some() {
            problems.add(
                "/value",
                "cannot be combined with `take`. Set only one of them",
            );
        }
        match (self.on_miss, &self.default) {
            (LookupMissPolicy::Default, Value::Null) => {
                problems.add("/default", "is missing; `on_miss: default` requires it");
            }
            (LookupMissPolicy::Default, _) | (_, Value::Null) => {}
            _ => problems.add("/default", "applies only with `on_miss: default`"),
        }
    }

    fn example() -> Value {
        json!({"source": "customers", "keys": ["customer_id"], "by": ["id"], "take": ["name", "country"], "to": "customer"})
    }
}
