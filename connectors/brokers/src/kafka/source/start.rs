//! Chooses the offset at which a partition starts.

use super::config::KafkaStart;

/// The offsets known for a partition when it is assigned.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KnownPartitionOffsets {
    /// The offset stored in our log.
    pub(crate) stored: Option<i64>,
    /// The offset that this process had reached before the partition was revoked.
    pub(crate) read: Option<i64>,
    /// The group's committed offset.
    pub(crate) committed: Option<i64>,
    /// Whether we made that commit.
    pub(crate) is_committed_by_us: bool,
    /// Whether the group has read any part of the topic before.
    pub(crate) has_read_topic: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PartitionStart {
    At(i64),
    Oldest,
    Newest,
}

impl KnownPartitionOffsets {
    /// Our own position takes precedence, because it is stored in the log with the data. The
    /// group's offset wins only if another member has owned the partition since.
    pub(crate) fn resolve(self, start: KafkaStart) -> PartitionStart {
        let local = self.read.max(self.stored);
        match (local, self.committed) {
            (Some(local), Some(committed)) if !self.is_committed_by_us => {
                PartitionStart::At(local.max(committed))
            }
            (Some(offset), _) | (None, Some(offset)) => PartitionStart::At(offset),
            // A partition that was added later is read from the beginning, regardless of where the
            // topic was started.
            (None, None) if self.has_read_topic => PartitionStart::Oldest,
            (None, None) => match start {
                KafkaStart::Oldest => PartitionStart::Oldest,
                KafkaStart::New => PartitionStart::Newest,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_position_wins_unless_another_member_advanced() {
        let offsets = KnownPartitionOffsets {
            stored: Some(5),
            committed: Some(9),
            ..KnownPartitionOffsets::default()
        };
        assert_eq!(offsets.resolve(KafkaStart::New), PartitionStart::At(9));
        let ours = KnownPartitionOffsets {
            is_committed_by_us: true,
            ..offsets
        };
        assert_eq!(ours.resolve(KafkaStart::New), PartitionStart::At(5));
        let behind = KnownPartitionOffsets {
            committed: Some(2),
            ..offsets
        };
        assert_eq!(behind.resolve(KafkaStart::New), PartitionStart::At(5));
    }

    #[test]
    fn added_partition_is_read_from_beginning() {
        let mut offsets = KnownPartitionOffsets::default();
        assert_eq!(offsets.resolve(KafkaStart::New), PartitionStart::Newest);
        assert_eq!(offsets.resolve(KafkaStart::Oldest), PartitionStart::Oldest);
        offsets.has_read_topic = true;
        assert_eq!(offsets.resolve(KafkaStart::New), PartitionStart::Oldest);
    }
}
