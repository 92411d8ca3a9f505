//! Connector capabilities: what the engine needs to know beyond the
//! [`ConnectorSpec`](crate::ConnectorSpec).

use crate::{ConnectorSpec, GapRemedy, TableEventKind};

/// How a source resumes after an interruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResumeMode {
    /// From any position it has produced, any number of times, like a file, log or topic.
    Anywhere,
    /// The server redelivers unacknowledged messages and does not support seeking, like a queue.
    /// Messages may arrive twice with the same ID.
    Redelivers,
    /// The source cannot resume. Clients resend requests that got no response.
    Never,
}

/// Whether a source's input ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SourceBoundedness {
    /// The source waits for new messages, like a topic.
    #[default]
    Unbounded,
    /// The source reads existing data once and then ends, like a file or a snapshot.
    Bounded,
    /// The source cannot tell, like a pipe.
    Unknown,
}

/// Capabilities of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SourceCapabilities {
    /// How the source resumes after an interruption.
    pub resumes: ResumeMode,
    /// Whether the messages up to the next one with a position form a transaction. If so, a sink
    /// receives them in one batch, up to [`TRANSACTION_BYTES_MAX`].
    pub transactions: bool,
    /// Whether each part of the source's position is a partition with its own order, and thus its
    /// own watermark. Such a source should announce its partitions in a batch without messages, and
    /// name only a message's own partition in the message's position.
    pub partitions: bool,
    /// Whether the input ends. Event-time windows stay open until the end of a bounded source,
    /// because stored data is often not sorted by time.
    pub boundedness: SourceBoundedness,
    /// The remedies that its [`open_after_gap`](crate::SourceConnector::open_after_gap) follows, best first.
    pub gap_remedies: &'static [GapRemedy],
}

/// Maximum size of a transaction that is written as one batch, in bytes. Larger transactions are
/// split.
pub const TRANSACTION_BYTES_MAX: usize = 16 << 20;

impl SourceCapabilities {
    /// Returns the capabilities implied by a spec.
    pub const fn of(spec: &ConnectorSpec) -> Self {
        Self {
            resumes: if spec.rereadable {
                ResumeMode::Anywhere
            } else {
                ResumeMode::Never
            },
            ..Self::unknown()
        }
    }

    /// Returns the default for a source that declares no capabilities: it can be replayed from a
    /// position.
    pub const fn unknown() -> Self {
        Self {
            resumes: ResumeMode::Anywhere,
            transactions: false,
            partitions: false,
            boundedness: SourceBoundedness::Unbounded,
            gap_remedies: &[],
        }
    }

    /// Lets users choose one of these remedies for the source's gaps.
    #[must_use]
    pub const fn with_gap_remedies(mut self, remedies: &'static [GapRemedy]) -> Self {
        self.gap_remedies = remedies;
        self
    }

    /// Treats the parts of the source's position as partitions.
    #[must_use]
    pub const fn with_partitions(mut self) -> Self {
        self.partitions = true;
        self
    }

    /// Sets whether the source reads existing data once and then ends.
    #[must_use]
    pub const fn bounded(mut self, is_bounded: bool) -> Self {
        self.boundedness = if is_bounded {
            SourceBoundedness::Bounded
        } else {
            SourceBoundedness::Unbounded
        };
        self
    }

    /// Sets how the source resumes after an interruption.
    #[must_use]
    pub const fn resumes(mut self, resumes: ResumeMode) -> Self {
        self.resumes = resumes;
        self
    }

    /// Treats the messages up to the next one with a position as a transaction.
    #[must_use]
    pub const fn with_transactions(mut self) -> Self {
        self.transactions = true;
        self
    }
}

/// What determines the order of a sink's messages. Two messages that share it are never reordered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SinkOrdering {
    /// The message key. A message without a key is ordered relative to all others.
    #[default]
    Key,
    /// The message ID. Each message is a separate document.
    Id,
    /// None. The target is unordered.
    Nothing,
}

/// What one request of a sink carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RequestUnit {
    /// One message.
    Message,
    /// One batch.
    Batch,
}

/// Capabilities of a sink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent capabilities")]
pub struct SinkCapabilities {
    /// The table events that the sink supports. It never receives others.
    pub events: &'static [TableEventKind],
    /// What determines the order of the sink's messages.
    pub order: SinkOrdering,
    /// For a sink whose writes are only confirmed by a flush, how much it may buffer before it must
    /// be flushed.
    pub confirms_later: Option<UnflushedLimits>,
    /// Whether the sink appends each message, even if its key already exists. Such a target may
    /// still deduplicate by message ID.
    pub appends: bool,
    /// Whether several writers may be open at once, each handling its own keys. The sequence
    /// numbers in one writer's token then imply nothing about the other writers.
    pub lanes: bool,
    /// Whether the target keeps the earlier versions of its rows, also across a truncate.
    pub keeps_history: bool,
    /// Whether a whole row or a delete leaves no trace of the earlier changes with its key.
    pub replaces_rows: bool,
    /// Whether a row overwrites its earlier version in the target, although a delete may not remove it.
    pub overwrites_rows: bool,
    /// Whether the sink applies the truncate that precedes a snapshot, even if it supports no other.
    pub truncates_before_snapshot: bool,
    /// Whether the sink implements [`Sink::write_blocks`](crate::Sink::write_blocks).
    pub loads_blocks: bool,
    /// Set if the sink's writes are independent requests, and its writers are cheap to open. The
    /// engine then adapts the number of writers to the target, and repeats a failed request with
    /// the same messages.
    pub requests: Option<RequestUnit>,
    /// Whether the sink uses an [`IntentLog`](crate::internal::IntentLog).
    #[doc(hidden)]
    pub logs_intents: bool,
    /// Whether [`is_ordered_by_key`](crate::SinkConnector::is_ordered_by_key) holds for every message.
    #[doc(hidden)]
    pub always_orders_by_key: bool,
}

/// Limits on unflushed data for a sink with deferred confirmation. Written messages count as
/// delivered once [`Sink::flush`](crate::Sink::flush) returns. If the sink fails before that, the
/// engine reopens it and redelivers them all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnflushedLimits {
    /// Maximum total size of the messages, in bytes.
    pub bytes_max: usize,
    /// Maximum age of the oldest message, in milliseconds.
    pub age_max_ms: u64,
}

impl UnflushedLimits {
    /// Creates the limits.
    pub const fn new(bytes_max: usize, age_max_ms: u64) -> Self {
        Self {
            bytes_max,
            age_max_ms,
        }
    }
}

impl SinkCapabilities {
    /// Returns the capabilities of a sink that supports no table events and confirms writes
    /// immediately.
    pub const fn new() -> Self {
        Self {
            events: &[],
            order: SinkOrdering::Key,
            confirms_later: None,
            appends: false,
            lanes: false,
            keeps_history: false,
            replaces_rows: false,
            overwrites_rows: false,
            truncates_before_snapshot: false,
            loads_blocks: false,
            requests: None,
            logs_intents: false,
            always_orders_by_key: false,
        }
    }

    /// Sets the table events that the sink supports.
    #[must_use]
    pub const fn supporting(mut self, events: &'static [TableEventKind]) -> Self {
        self.events = events;
        self
    }

    /// Sets what determines the order of the sink's messages.
    #[must_use]
    pub const fn ordered_by(mut self, order: SinkOrdering) -> Self {
        self.order = order;
        self
    }

    /// Declares that the sink appends each message.
    #[must_use]
    pub const fn appending(mut self) -> Self {
        self.appends = true;
        self
    }

    /// Declares that the target keeps the earlier versions of its rows.
    #[must_use]
    pub const fn with_history(mut self) -> Self {
        self.keeps_history = true;
        self
    }

    /// Declares that a whole row or a delete leaves no trace of the earlier changes with its key.
    #[must_use]
    pub const fn replacing_rows(mut self) -> Self {
        self.replaces_rows = true;
        self
    }

    /// Declares that a row overwrites its earlier version in the target.
    #[must_use]
    pub const fn overwriting_rows(mut self) -> Self {
        self.overwrites_rows = true;
        self
    }

    /// Declares that the sink applies the truncate that precedes a snapshot.
    #[must_use]
    pub const fn truncating_before_snapshot(mut self) -> Self {
        self.truncates_before_snapshot = true;
        self
    }

    /// Declares that the sink implements [`Sink::write_blocks`](crate::Sink::write_blocks).
    #[must_use]
    pub const fn loading_blocks(mut self) -> Self {
        self.loads_blocks = true;
        self
    }

    /// Declares that the sink uses an [`IntentLog`](crate::internal::IntentLog).
    #[doc(hidden)]
    #[must_use]
    pub const fn logging_intents(mut self) -> Self {
        self.logs_intents = true;
        self
    }

    /// Allows several writers to be open at once.
    #[must_use]
    pub const fn with_parallel_lanes(mut self) -> Self {
        self.lanes = true;
        self
    }

    /// Declares that the sink's writes are independent requests, which allows several writers.
    #[must_use]
    pub const fn with_requests(mut self, unit: RequestUnit) -> Self {
        self.requests = Some(unit);
        self.with_parallel_lanes()
    }

    /// Defers the confirmation of writes until the next flush.
    #[must_use]
    pub const fn with_deferred_confirmation(mut self, limit: UnflushedLimits) -> Self {
        self.confirms_later = Some(limit);
        self
    }
}
