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
    /// The format of a message's body.
    pub format: OutputFormat,
    /// How long a received message stays hidden, unless its consumer chooses another time.
    pub visibility_timeout: Duration,
    /// After how many failed attempts a message becomes a dead letter.
    pub max_receives: Option<u32>,
}
