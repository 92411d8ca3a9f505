//! Configuration for the `mongodb` source.

use hermod_sdk::{ConfigProblems, ConnectorConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::mongodb::config::MongodbServer;

/// Whether the source takes an initial snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MongodbSnapshot {
    /// Snapshot all existing documents, then stream changes.
    #[default]
    Initial,
    /// Stream only changes from now on.
    Never,
}

/// How the full document for a change is obtained.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MongodbImages {
    /// The document is looked up when the change is read. By then it may have changed again or been
    /// deleted.
    #[default]
    Lookup,
    /// The server records the document before and after each change (pre- and post-images), and
    /// returns both.
    Recorded,
}

/// Configuration for the `mongodb` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct MongodbSourceConfig {
    /// The servers and credentials.
    #[serde(flatten)]
    pub server: MongodbServer,
    /// The collection to read.
    #[schemars(example = &"orders")]
    pub collection: String,
    /// Whether to take an initial snapshot: `initial` reads all existing documents first, and
    /// `never` reads only changes from now on.
    #[serde(default)]
    pub snapshot: MongodbSnapshot,
    /// How the full document for a change is obtained: `lookup` reads the current document, which
    /// may be newer than the change; `recorded` uses its pre- and post-images, which must be
    /// enabled on the collection (`changeStreamPreAndPostImages`).
    #[serde(default)]
    pub images: MongodbImages,
    /// Whether to encode values that have no JSON type as MongoDB Extended JSON, such as
    /// `{"$oid": "…"}`, instead of as strings.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub extended_json: bool,
    /// How often to store the resume token while there are no changes, in milliseconds. This keeps
    /// it from falling off the oplog.
    #[serde(default = "default_heartbeat_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub heartbeat_ms: u64,
}

fn default_heartbeat_ms() -> u64 {
    60_000
}

impl MongodbSourceConfig {
    /// Creates a configuration for a collection with default values for all other options.
    pub fn new(server: MongodbServer, collection: impl Into<String>) -> Self {
        Self {
            server,
            collection: collection.into(),
            snapshot: MongodbSnapshot::default(),
            images: MongodbImages::default(),
            extended_json: false,
            heartbeat_ms: default_heartbeat_ms(),
        }
    }
}

impl ConnectorConfig for MongodbSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.server.check(problems);
        if self.collection.is_empty() || self.collection.contains(['$', '\0']) {
            problems.add("/collection", "is not a valid collection name");
        }
    }

    fn example() -> Value {
        json!({
            "host": "db.example.com",
            "user": "hermod",
            "password": "${env:MONGODB_PASSWORD}",
            "database": "shop",
            "collection": "orders",
        })
    }
}
