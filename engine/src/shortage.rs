//! What has no room for messages, as people read it, and when it has again (I8).

use std::fmt;

use hermod_wal::{AppendError, Log, State};

use crate::buffer::Buffer;

/// What has no room for new messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// The disk, or the quota of the node's whole data log.
    Log,
    /// The workflow's quota, in bytes.
    Quota {
        used: u64,
        limit: u64,
        /// Otherwise dead letters or operator state take most of it.
        is_mostly_backlog: bool,
    },
    /// The buffer in memory.
    Ring,
    /// The disk is there, and slower than what comes.
    Pace,
}

impl Shortage {
    pub(crate) fn of(error: &AppendError, log: &Log) -> Self {
        match error {
            AppendError::StreamFull { stream, max } => {
                let used = log.quota_usage(*stream).map_or(0, |usage| usage.used_bytes);
                Self::Quota {
                    used,
                    limit: *max,
                    is_mostly_backlog: log.stream_bytes(*stream).unwrap_or(0) > used / 2,
                }
            }
            AppendError::Busy => Self::Pace,
            _ => Self::Log,
        }
    }

    /// Returns whether there is room again. A buffer that had none when it began at `first` has some once it begins
    /// later: what it would still take of small messages says nothing to those who were refused.
    pub(crate) fn is_over(self, buffer: &Buffer, first: u64) -> bool {
        match (self, buffer) {
            (Self::Log, Buffer::File(file)) => !matches!(file.log().state(), State::Full { .. }),
            (Self::Quota { used, limit, .. }, Buffer::File(file)) => {
                let now = file.log().quota_usage(file.stream_id());
                now.is_none_or(|now| {
                    // A default quota follows the free disk space, which always moves a little.
                    let is_raised = now.limit_bytes.saturating_sub(limit) > limit / 16;
                    now.used_bytes < now.limit_bytes && (now.used_bytes < used || is_raised)
                })
            }
            (Self::Ring, _) => {
                let (begin, end) = buffer.bounds();
                begin > first || begin == end
            }
            _ => true,
        }
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log => f.write_str(
                "the disk or `data_quota` is full; make room, raise the quota, or mend the sinks for which most waits",
            ),
            Self::Quota {
                limit,
                is_mostly_backlog,
                ..
            } => {
                let advice = if *is_mostly_backlog {
                    "most of it is backlog: fix the sink that is behind"
                } else {
                    "dead letters and operator state count against it: replay or discard dead letters, oldest first"
                };
                write!(
                    f,
                    "the workflow has reached its quota of {} MiB in the data log; {advice}, or raise `buffer.bytes`",
                    limit >> 20
                )
            }
            Self::Ring => f.write_str(
                "the buffer in memory is full; its sinks are slower than what comes, or away",
            ),
            Self::Pace => f.write_str("the disk is slower than what comes"),
        }
    }
}
