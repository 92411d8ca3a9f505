//! The settings of a sink whose messages are pulled by consumers.

use std::time::Duration;

use crate::{OutputFormat, Secret};

/// The engine hands such a sink's messages to consumers, and writes them to the sink once they are deleted.
#[derive(Clone, Debug)]
pub struct QueueSettings {
    /// The name under which every node serves the queue.
    pub name: String,
    /// What consumers authenticate with.
    pub secret: Secret,
    /// What they may use too, while that is being replaced.
    pub previous_secret: Option<Secret>,
    /// The format of a message's body.
    pub format: OutputFormat,
    /// How long a received message stays hidden, unless its consumer chooses another time.
    pub visibility_timeout: Duration,
    /// After how many failed attempts a message becomes a dead letter.
    pub max_receives: Option<u32>,
    /// The most messages of one key in a response.
    pub messages_per_key: usize,
    /// The age at which a message is dropped.
    pub max_age: Option<Duration>,
    /// The size of the backlog beyond which its oldest messages are dropped.
    pub max_backlog_bytes: Option<u64>,
    /// Whether a consumer may drop all messages.
    pub allows_purge: bool,
}
