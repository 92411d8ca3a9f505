//! Decides whether compaction is worth its writes.

use crate::shared::state::LogMemoryState;

/// The log's use of space at one point in time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SpaceUsage {
    active_segment: u64,
    sealed_bytes: u64,
    live_bytes: u64,
    is_short_of_space: bool,
}

impl SpaceUsage {
    pub(super) fn of(state: &LogMemoryState) -> Self {
        let active = state.active.as_ref();
        let active_segment = active.map_or(0, |active| active.header.number);
        let sealed = state.live.range(..active_segment);
        let streams = state.streams.values();
        let sealed_bytes = sealed.map(|(_, segment)| segment.bytes).sum();
        Self {
            active_segment,
            sealed_bytes,
            live_bytes: streams.map(|stream| stream.durable.contents.bytes).sum(),
            is_short_of_space: state
                .default_quota
                .is_some_and(|quota| quota.budget.is_short_of_space(sealed_bytes)),
        }
    }

    /// Returns whether there is enough garbage to compact the log when space is short.
    pub(super) fn has_some_garbage(self) -> bool {
        self.live_bytes <= self.sealed_bytes / 4 * 3
    }

    fn is_worth_compacting(self) -> bool {
        self.live_bytes <= self.sealed_bytes / 2
            || (self.is_short_of_space && self.has_some_garbage())
    }
}

/// Allows compaction while at least half of the sealed segments' space is garbage, so that each
/// byte moved frees at least one. When space is short, a quarter is enough.
///
/// Records that are large for their segments leave gaps, which look like garbage but survive every
/// move. So a pass over the whole log that frees nothing is not repeated until the log changes.
#[derive(Debug, Default)]
pub(super) struct CompactionPolicy {
    /// The usage and the appended bytes when the current uninterrupted pass began.
    pass_start: Option<(SpaceUsage, u64)>,
    /// The usage after a pass that freed nothing.
    futile_at: Option<SpaceUsage>,
}

impl CompactionPolicy {
    /// Returns whether to move records out of the `oldest` segment. `appended_bytes` is the total
    /// that has been written, other than by compaction.
    pub(super) fn allows(&mut self, oldest: u64, usage: SpaceUsage, appended_bytes: u64) -> bool {
        if !usage.is_worth_compacting() || self.futile_at == Some(usage) {
            return false;
        }

        let (start, appended_before) = *self.pass_start.get_or_insert((usage, appended_bytes));
        if oldest > start.active_segment {
            // Writers can leave more garbage during a pass than it frees.
            let has_new_garbage = appended_bytes.saturating_sub(appended_before) > usage.live_bytes;
            if usage.sealed_bytes >= start.sealed_bytes
                && usage.live_bytes == start.live_bytes
                && !has_new_garbage
            {
                self.futile_at = Some(usage);
                return false;
            }
            self.pass_start = Some((usage, appended_bytes));
        }
        true
    }

    /// Ends the current pass, because compaction has nothing to do for now.
    pub(super) fn pause(&mut self) {
        self.pass_start = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage(active_segment: u64, sealed_bytes: u64, live_bytes: u64) -> SpaceUsage {
        SpaceUsage {
            active_segment,
            sealed_bytes,
            live_bytes,
            is_short_of_space: false,
        }
    }

    #[test]
    fn a_pass_that_frees_nothing_is_repeated_only_after_the_log_changes() {
        let mut policy = CompactionPolicy::default();
        assert!(!policy.allows(1, usage(3, 200, 101), 0));
        for oldest in 1..=3 {
            assert!(policy.allows(oldest, usage(oldest + 2, 200, 90), 0));
        }
        for _ in 0..2 {
            assert!(!policy.allows(4, usage(6, 200, 90), 0));
            policy.pause();
        }
        assert!(policy.allows(4, usage(7, 300, 90), 100));
    }

    #[test]
    fn i8_garbage_that_arrives_during_a_pass_is_cleaned() {
        let mut policy = CompactionPolicy::default();
        assert!(policy.allows(1, usage(3, 200, 90), 0));
        assert!(policy.allows(4, usage(26, 2200, 90), 2000));
    }
}
