//! Describes which resource is out of capacity, and detects when it has recovered (I8).

use std::fmt;

use hermod_wal::{AppendError, Log, LogWriteState, StreamId};

use super::WorkflowBuffer;
use crate::storage::{kept, parked};

/// The resource that has no capacity for new messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CapacityShortage {
    /// The disk, or the quota of the node's entire write-ahead log.
    Log,
    /// The workflow's quota, in bytes.
    Quota {
        used: u64,
        limit: u64,
        /// Whether backlog, rather than dead letters or operator state, uses most of the quota.
        is_mostly_backlog: bool,
    },
    /// The in-memory buffer.
    Ring,
    /// The disk has space but cannot keep up with the input.
    Throughput,
}

impl CapacityShortage {
    pub(crate) fn from_append_error(error: &AppendError, log: &Log) -> Self {
        match error {
            AppendError::StreamFull { stream, max } => {
                let used = log.quota_usage(*stream).map_or(0, |usage| usage.used_bytes);
                Self::Quota {
                    used,
                    limit: *max,
                    is_mostly_backlog: has_backlog_above(log, *stream, used / 2),
                }
            }
            AppendError::Busy => Self::Throughput,
            _ => Self::Log,
        }
    }

    /// Returns whether capacity is available again. A full ring whose first sequence number was
    /// `first` must have been trimmed since: space for a few small messages is of no use to
    /// rejected senders.
    pub(crate) fn is_resolved(self, buffer: &WorkflowBuffer, first: u64) -> bool {
        match (self, buffer) {
            (Self::Log, WorkflowBuffer::File(file)) => {
                !matches!(file.log().state(), LogWriteState::Full { .. })
            }
            (Self::Quota { used, limit, .. }, WorkflowBuffer::File(file)) => {
                let usage = file.log().quota_usage(file.stream_id());
                usage.is_none_or(|usage| {
                    // A default quota follows the free disk space, which always fluctuates a
                    // little.
                    let is_raised = usage.limit_bytes.saturating_sub(limit) > limit / 16;
                    // An empty buffer may accept a batch even above a default quota.
                    let is_empty = file.log().stream_bytes(file.stream_id()) == Some(0);
                    (is_empty || usage.used_bytes < usage.limit_bytes)
                        && (usage.used_bytes < used || is_raised)
                })
            }
            (Self::Ring, _) => {
                let (start, end) = buffer.bounds();
                start > first || start == end
            }
            _ => true,
        }
    }
}

/// Returns whether a buffer with its parked and kept messages exceeds a size.
fn has_backlog_above(log: &Log, buffer: StreamId, bytes: u64) -> bool {
    let Some(rest) = bytes.checked_sub(log.stream_bytes(buffer).unwrap_or(0)) else {
        return true;
    };

    let streams = log.streams();
    let parked = streams
        .iter()
        .filter(|stream| stream.id == buffer)
        .flat_map(|stream| [parked::streams, kept::streams].map(|find| find(log, &stream.name)))
        .flatten();
    parked.map(|stream| stream.bytes).sum::<u64>() > rest
}

impl fmt::Display for CapacityShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log => f.write_str(
                "the disk or `data_quota` is full. Free up disk space, raise the quota, or fix \
                 the sinks with the largest backlog",
            ),
            Self::Quota {
                limit,
                is_mostly_backlog,
                ..
            } => {
                let hint = if *is_mostly_backlog {
                    "Most of it is backlog: fix the sink that is behind"
                } else {
                    "Dead letters and operator state count against it: replay or discard dead letters"
                };
                write!(
                    f,
                    "the workflow has reached its {} MiB quota in the write-ahead log. {hint}, \
                     or raise `buffer.bytes`. Without it, the quota shrinks as the backlogs of \
                     other workflows grow",
                    limit.div_ceil(1 << 20)
                )
            }
            Self::Ring => f.write_str(
                "the in-memory buffer is full; its sinks are unreachable or cannot keep up",
            ),
            Self::Throughput => f.write_str("the disk cannot keep up with incoming messages"),
        }
    }
}
