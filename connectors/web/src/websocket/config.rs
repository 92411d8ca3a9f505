//! Connection settings shared by the `websocket` source and sink.

use std::time::Duration;

use hermod_connectors_kit::connection::{
    service::{WebAccess, check_url, resolve_url},
    web::default_table,
};
use hermod_sdk::{ConfigProblems, Text};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Headers that the protocol reserves.
const RESERVED_HEADERS: [&str; 9] = [
    "connection",
    "content-length",
    "host",
    "sec-websocket-extensions",
    "sec-websocket-key",
    "sec-websocket-protocol",
    "sec-websocket-version",
    "transfer-encoding",
    "upgrade",
];

/// Server URL, authentication and connection settings.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WebSocketAccess {
    /// The `ws` or `wss` URL. Put credentials in `headers`, `auth` or `parameters` rather than in
    /// the URL.
    #[schemars(example = "wss://stream.example.com/prices")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url", "secret_url"]))]
    pub url: String,
    /// Authentication and connection settings.
    #[serde(flatten)]
    pub web: WebAccess,
    /// The subprotocols to offer, of which the server selects one.
    #[serde(default)]
    #[schemars(inner(length(min = 1)))]
    pub subprotocols: Vec<String>,
    /// The idle time after which Hermod sends a ping, in milliseconds. If the server stays silent
    /// for another such interval, the connection is considered lost.
    #[serde(default = "default_heartbeat_interval_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub heartbeat_interval_ms: u64,
    /// The maximum size of an incoming message, in bytes.
    #[serde(default = "default_max_message_bytes")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-advanced" = true, "x-unit" = "bytes"))]
    pub max_message_bytes: usize,
}

fn default_heartbeat_interval_ms() -> u64 {
    30_000
}

fn default_max_message_bytes() -> usize {
    4 << 20
}

impl WebSocketAccess {
    /// Creates settings for the given URL, with defaults for everything else.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            web: WebAccess::default(),
            subprotocols: Vec::new(),
            heartbeat_interval_ms: default_heartbeat_interval_ms(),
            max_message_bytes: default_max_message_bytes(),
        }
    }

    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        check_url(&self.url, ["ws", "wss"], problems);
        self.web.check(&RESERVED_HEADERS, problems);
        let is_token = |name: &String| {
            let is_token_byte = |byte| {
                matches!(byte, b'!' | b'#'..=b'\'' | b'*' | b'+' | b'-' | b'.' | b'^'..=b'`' | b'|' | b'~')
                    || byte.is_ascii_alphanumeric()
            };
            name.bytes().all(is_token_byte)
        };
        if !self.subprotocols.iter().all(is_token) {
            problems.add(
                "/subprotocols",
                "a subprotocol name must not contain spaces, commas or other separators",
            );
        }
    }

    /// Returns the table name given to incoming messages: the last segment of the URL.
    pub(crate) fn table(&self) -> Text {
        resolve_url(&self.url)
            .map_or_default(|url| default_table(&self.url, &url))
            .into()
    }

    pub(crate) fn heartbeat(&self) -> Duration {
        Duration::from_millis(self.heartbeat_interval_ms)
    }
}
