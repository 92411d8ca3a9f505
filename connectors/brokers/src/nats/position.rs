//! The source position in a JetStream stream.

use async_nats::jetstream::stream::Info;
use hermod_sdk::{ConnectorError, TypedPosition};
use serde::{Deserialize, Serialize};

/// Hint for users who can tolerate the missing messages.
const ON_LOSS_HINT: &str = "accept the gap, or set the source's `on_loss` to `continue`, to resume from the oldest available message";

/// A position in a JetStream stream, after the message with the given sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NatsStreamPosition {
    /// Creation time of the stream, in milliseconds since the Unix epoch. A recreated stream
    /// restarts its sequence numbers.
    pub created_ms: i64,
    /// Sequence of the last message that was read or filtered out.
    pub sequence: u64,
}

impl TypedPosition for NatsStreamPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        (self.created_ms, self.sequence) >= (other.created_ms, other.sequence)
    }
}

impl NatsStreamPosition {
    pub(crate) fn new(info: &Info, sequence: u64) -> Self {
        let created = info.created.unix_timestamp_nanos() / 1_000_000;
        Self {
            created_ms: created as i64,
            sequence,
        }
    }

    /// Checks that the stream still has every message after this position.
    pub(crate) fn check(&self, info: &Info) -> Result<(), ConnectorError> {
        let (name, current) = (&info.config.name, Self::new(info, 0));
        if current.created_ms != self.created_ms {
            return Err(ConnectorError::gap(format!(
                "stream `{name}` was recreated at {}; the original, which was read up to \
                 sequence {}, no longer exists",
                info.created, self.sequence
            ))
            .with_remedy(ON_LOSS_HINT));
        }
        // Work queues delete consumed messages, and some streams keep only the latest messages per
        // subject. Gaps in those are not data loss.
        let state = &info.state;
        if state.last_sequence < self.sequence {
            return Err(ConnectorError::gap(format!(
                "stream `{name}` ends at sequence {} but was read up to {}: the server has lost \
                 its most recent messages",
                state.last_sequence, self.sequence
            ))
            .with_remedy(ON_LOSS_HINT));
        }
        let first_sequence = state.first_sequence;
        if first_sequence > self.sequence + 1 && removes_oldest_only(info) {
            return Err(ConnectorError::gap(format!(
                "messages {} to {} of stream `{name}` are no longer available: it retains {}",
                self.sequence + 1,
                first_sequence - 1,
                describe_retention(info)
            ))
            .with_remedy(ON_LOSS_HINT));
        }
        Ok(())
    }
}

/// Returns whether messages are removed only by the stream's age and size limits.
pub(crate) fn removes_oldest_only(info: &Info) -> bool {
    use async_nats::jetstream::stream::RetentionPolicy::Limits;

    info.config.retention == Limits && info.config.max_messages_per_subject <= 0
}

/// Describes a stream's retention limits.
pub(crate) fn describe_retention(info: &Info) -> String {
    let config = &info.config;
    let mut limits = Vec::new();
    if !config.max_age.is_zero() {
        limits.push(format!("messages for {:?}", config.max_age));
    }
    if config.max_messages > 0 {
        limits.push(format!("the last {} messages", config.max_messages));
    }
    if config.max_bytes > 0 {
        limits.push(format!("the last {} bytes", config.max_bytes));
    }
    if limits.is_empty() {
        return "all messages until they are deleted".to_owned();
    }
    limits.join(", ")
}
