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
    #[serde(rename = "check")]
    pub(crate) checksum: u32,
}

impl From<(u64, u32)> for StreamFingerprint {
    fn from((offset, checksum): (u64, u32)) -> Self {
        Self { offset, checksum }
    }
}

impl From<StreamFingerprint> for (u64, u32) {
    fn from(fingerprint: StreamFingerprint) -> Self {
        (fingerprint.offset, fingerprint.checksum)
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
    fingerprints: [Option<StreamFingerprint>; 32],
}

impl FingerprintHistory {
    pub(crate) fn from_position(position: Option<&StreamPositionKind>) -> Self {
        let mut history = Self::default();
        if let Some(StreamPositionKind::Behind { last, earlier }) = position {
            for fingerprint in earlier.iter().rev().chain([last]) {
                history.record(*fingerprint);
            }
        }
        history
    }

    pub(crate) fn record(&mut self, fingerprint: StreamFingerprint) {
        let zeros = fingerprint.offset.trailing_zeros() as usize;
        let slot = zeros.min(self.fingerprints.len() - 1);
        self.fingerprints[slot] = Some(fingerprint);
    }

    /// Returns the fingerprints before `offset`, newest first.
    pub(crate) fn before(&self, offset: u64) -> Vec<StreamFingerprint> {
        let fingerprints = self.fingerprints.iter().flatten().copied();
        let mut fingerprints: Vec<StreamFingerprint> = fingerprints
            .filter(|fingerprint| fingerprint.offset < offset)
            .collect();
        fingerprints.sort_unstable_by_key(|fingerprint| std::cmp::Reverse(fingerprint.offset));
        fingerprints
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest_fingerprint_is_within_twice_the_truncated_length() {
        let mut history = FingerprintHistory::default();
        for offset in 0..10_000 {
            let checksum = offset as u32;
            history.record(StreamFingerprint { offset, checksum });
        }
        let fingerprints = history.before(9_999);
        assert!(fingerprints.len() < 16);
        for lost in 1..9_999 {
            let end = 9_999 - lost;
            let nearest = fingerprints
                .iter()
                .find(|fingerprint| fingerprint.offset <= end)
                .unwrap();
            assert!(end - nearest.offset <= 2 * lost, "{lost}: {nearest:?}");
        }
        let last = StreamFingerprint {
            offset: 9_999,
            checksum: 9_999,
        };
        let earlier = fingerprints.clone();
        let restored =
            FingerprintHistory::from_position(Some(&StreamPositionKind::Behind { last, earlier }));
        assert_eq!(restored.before(9_999), fingerprints);
    }
}
