//! Divides disk space among the quota groups of all logs that share it (I13).
//!
//! The logs may be written by different processes, so they do not negotiate. Each one derives its
//! limits from the free space and from the size of its neighbors' files. Every limit is a fraction
//! of what the others have left, so the sum stays bounded for any number of groups.

/// The space that a log can use, at the time of a measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SpaceBudget {
    /// The log's files plus the free space, minus what it needs to keep writing.
    pub(crate) usable_bytes: u64,
    /// What other logs store in the same space. All of it is assumed to be live.
    pub(crate) neighbor_bytes: u64,
}

impl SpaceBudget {
    /// Returns the default limit of a group, given what the log's other streams hold and what the
    /// group has trimmed recently.
    pub(crate) fn limit(self, other_bytes: u64, drained_bytes: u64) -> u64 {
        let total = self.total_bytes();
        let taken = other_bytes.saturating_add(self.neighbor_bytes);

        // Compaction is cheap while live records take less than half of the space. The first
        // backlog gets most of that half, and each later one gets half of the rest.
        let first_share = (total / 5 * 2).saturating_sub(taken);
        let later_share = (total / 2).saturating_sub(taken) / 2;

        // The third quarter is for records that are passing through, so a group earns its part by
        // trimming. Only half of that counts, or moving records between its own streams would
        // earn it the space for them. The last quarter is left for compaction.
        let transit = (self.usable_bytes / 4 * 3).saturating_sub(other_bytes);
        let transit_share = transit / 128 + (drained_bytes / 2).min(transit / 8);

        first_share.max(later_share).max(transit_share)
    }

    /// Returns how much a group may keep, as opposed to add, however much the others hold.
    pub(crate) fn protected_bytes(self) -> u64 {
        self.usable_bytes / 20
    }

    /// Returns whether sealed segments of this size leave so little space that compaction should
    /// start early. Neighbors need more of it, because they may all compact at once.
    pub(crate) fn is_short_of_space(self, sealed_bytes: u64) -> bool {
        let wanted_bytes = match self.neighbor_bytes {
            0 => self.total_bytes() / 4,
            _ => self.total_bytes() / 5 * 2,
        };
        self.usable_bytes.saturating_sub(sealed_bytes) <= wanted_bytes
    }

    /// Returns the space that this log and its neighbors can use together.
    fn total_bytes(self) -> u64 {
        self.usable_bytes.saturating_add(self.neighbor_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOTAL: u64 = 1 << 40;

    fn budget(logs: &[u64], log: usize) -> SpaceBudget {
        let neighbor_bytes = logs.iter().sum::<u64>() - logs[log];
        SpaceBudget {
            usable_bytes: TOTAL - neighbor_bytes,
            neighbor_bytes,
        }
    }

    #[test]
    fn i13_any_number_of_backlogs_leaves_space_for_a_group_that_drains() {
        for (log_count, stuck_count) in [(1, 2), (1, 1000), (7, 2), (7, 30), (7, 200)] {
            let mut logs = vec![0; log_count];
            for stuck in 0..stuck_count {
                let log = stuck % log_count;
                logs[log] += budget(&logs, log).limit(logs[log], 0);
            }

            assert!(logs.iter().sum::<u64>() < TOTAL / 8 * 7, "{logs:?}");
            for log in 0..log_count {
                let limit = budget(&logs, log).limit(logs[log], TOTAL);
                assert!(limit > 1 << 20, "{stuck_count} in {logs:?}: {limit}");
            }
        }
    }
}
