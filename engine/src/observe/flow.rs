//! The reported state of a sink's flow control and circuit breaker.

pub use hermod_model::operations::QueueDepth;
use serde::Serialize;

/// The state of a sink's circuit breaker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BreakerState {
    /// The sink is written to normally.
    #[default]
    Closed,
    /// The sink is unreachable. Nothing is written, and its messages wait in the buffer.
    Open,
    /// The pause has elapsed. The next write is a small batch that tests whether the sink has
    /// recovered.
    HalfOpen,
}

impl BreakerState {
    /// Returns the name used in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Closed => "closed",
            Self::Open => "open",
            Self::HalfOpen => "half_open",
        }
    }
}

/// A snapshot of a sink's flow control state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SinkFlow {
    /// State of the circuit breaker.
    pub breaker: BreakerState,
    /// Current maximum number of messages per batch, up to the limit in the workflow definition.
    pub batch_messages: usize,
    /// Whether a user has paused the sink.
    pub is_paused: bool,
    /// How many requests may be in flight at present, if the sink is written per key.
    pub requests_max: Option<usize>,
    /// Sequence number of the oldest failing message, which an operator can send to the dead-letter
    /// queue. If a whole batch fails, this is its first message.
    pub blocking_seq: Option<u64>,
    /// How many messages of failing or slow keys wait outside the buffer. They are part of the backlog.
    pub parked: u64,
    /// The key or the ordering rule that holds the sink back, and what to do about it.
    pub bottleneck: Option<String>,
    /// The age of the oldest message that the sink has yet to receive, in milliseconds. It is 0 while the sink keeps up.
    pub lag_ms: u64,
    /// The estimated time until its backlog is gone, in milliseconds, if that is shrinking.
    pub catch_up_ms: Option<u64>,
    /// Where the messages of a `queue` sink are.
    pub queue: Option<QueueDepth>,
}
