//! Source position for a RabbitMQ stream.

use hermod_sdk::TypedPosition;
use serde::{Deserialize, Serialize};

/// A position in a RabbitMQ stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RabbitmqStreamPosition(pub(crate) StreamPositionKind);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StreamPositionKind {
    /// After a message.
    Behind {
        last: StreamFingerprint,
        /// A sample of the messages read before it, newest first.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        earlier: Vec<StreamFingerprint>,
    },
    /// Before the first message published at or after this time, in seconds since the Unix epoch.
    Since(u64),
}

/// Identifies a message, to detect a different one at the same offset after the stream was
/// recreated or truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u32)", into = "(u64, u32)")]
pub(crate) struct StreamFingerprint {
    pub(crate) offset: u64,
    /// Checksum of the body.
    pub(crate) check: u32,
}

impl From<(u64, u32)> for StreamFingerprint {
    fn from((offset, check): (u64, u32)) -> Self {
        Self { offset, check }
    }
}

impl From<StreamFingerprint> for (u64, u32) {
    fn from(mark: StreamFingerprint) -> Self {
        (mark.offset, mark.check)
    }
}

impl TypedPosition for RabbitmqStreamPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (
                StreamPositionKind::Behind { last, .. },
                StreamPositionKind::Behind { last: other, .. },
            ) => last.offset >= other.offset,
            (StreamPositionKind::Since(time), StreamPositionKind::Since(other)) => time >= other,
            (StreamPositionKind::Behind { .. }, StreamPositionKind::Since(_)) => true,
            (StreamPositionKind::Since(_), StreamPositionKind::Behind { .. }) => false,
        }
    }
}

/// Fingerprints of messages already read, spaced exponentially. If the broker truncates the stream,
/// one of them precedes the truncation point by not much more than the number of messages lost.
#[derive(Clone, Debug, Default)]
pub(crate) struct FingerprintHistory {
    /// One slot for each count of trailing zero bits in the offset.
    marks: [Option<StreamFingerprint>; 32],
}

impl FingerprintHistory {
    pub(crate) fn from_position(position: Option<&StreamPositionKind>) -> Self {
        let mut history = Self::default();
        if let Some(StreamPositionKind::Behind { last, earlier }) = position {
            for mark in earlier.iter().rev().chain([last]) {
                history.record(*mark);
            }
        }
        history
    }

    pub(crate) fn record(&mut self, mark: StreamFingerprint) {
        let zeros = mark.offset.trailing_zeros() as usize;
        let slot = zeros.min(self.marks.len() - 1);
        self.marks[slot] = Some(mark);
    }

    /// Returns the fingerprints before `offset`, newest first.
    pub(crate) fn before(&self, offset: u64) -> Vec<StreamFingerprint> {
        let marks = self.marks.iter().flatten().copied();
        let mut marks: Vec<StreamFingerprint> = marks.filter(|mark| mark.offset < offset).collect();
        marks.sort_unstable_by_key(|mark| std::cmp::Reverse(mark.offset));
        marks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest_fingerprint_is_within_twice_the_truncated_length() {
        let mut trail = FingerprintHistory::default();
        for offset in 0..10_000 {
            let check = offset as u32;
            trail.record(StreamFingerprint { offset, check });
        }
        let marks = trail.before(9_999);
        assert!(marks.len() < 16);
        for lost in 1..9_999 {
            let end = 9_999 - lost;
            let found = marks.iter().find(|mark| mark.offset <= end).unwrap();
            assert!(end - found.offset <= 2 * lost, "{lost}: {found:?}");
        }
        let last = StreamFingerprint {
            offset: 9_999,
            check: 9_999,
        };
        let earlier = marks.clone();
        let restored =
            FingerprintHistory::from_position(Some(&StreamPositionKind::Behind { last, earlier }));
        assert_eq!(restored.before(9_999), marks);
    }
}
