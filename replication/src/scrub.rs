//! Verifies a replica's sealed segments in the background, and repairs the damaged ones while the
//! other replicas still have intact copies (I6).

use std::{cmp::Reverse, collections::BTreeMap, convert::Infallible, time::Duration};

use tokio::time::{Instant, sleep};

use crate::{repair, replica::Replica, sync::lock};

/// Bounds of the pause between two segments.
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// Maximum delay before a segment that is still damaged is tried again.
const RETRY_DELAY: Duration = Duration::from_mins(1);

struct SegmentScrub {
    due_at: Instant,
    is_damaged: bool,
}

/// Verifies each sealed segment once per `interval`.
pub(crate) async fn run(replica: &Replica, interval: Duration) -> Infallible {
    let mut segments: BTreeMap<u64, SegmentScrub> = BTreeMap::new();
    loop {
        let state = replica.files.checkpoints().borrow().clone();
        segments.retain(|segment, _| state.is_sealed(*segment));
        let now = Instant::now();
        let due = segments.iter_mut().filter(|(_, scrub)| scrub.due_at <= now);
        // Newest first, because verifying a segment needs the header of the next.
        let next = due.min_by_key(|(segment, scrub)| (scrub.due_at, Reverse(**segment)));
        if let Some((&segment, scrub)) = next {
            let outcome = repair::repair(replica, &state, segment).await;
            scrub.is_damaged = !matches!(outcome, Ok(true));
            let delay = if outcome.is_err() {
                interval.min(RETRY_DELAY)
            } else {
                interval
            };
            scrub.due_at = now + delay;
            lock(&replica.repairs).scrubbed_segments += 1;
        }
        let damaged = segments.values().filter(|scrub| scrub.is_damaged).count();
        lock(&replica.repairs).damaged_segments = damaged as u64;
        // A segment that is removed before the next round is never read.
        for segment in state.segments.keys().rev().skip(1) {
            segments.entry(*segment).or_insert(SegmentScrub {
                due_at: now,
                is_damaged: false,
            });
        }
        let pause = interval / (segments.len() as u32 + 1);
        sleep(pause.clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
}
