//! Counts open dead letters by cause, one range of sequence numbers at a time. A counted range is
//! not read again until one of its dead letters is closed.

use std::{
    collections::{BTreeMap, HashMap, btree_map::Entry},
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use hermod_api::platform::{
    self, DeadLetterOriginView, PlatformError, extended::ExtendedDeadLetterGroup,
};
use hermod_engine::{DeadLetter, DeadLetterQueue, DeadLetterState};

use super::{
    cause::{NodeCauseGroups, api_origin, keep_largest, merge_group, normalize_reason},
    scanner::{CHUNK, DeadLetterScanner},
};

/// Sequence numbers per range; this many can be read in a few milliseconds.
const RANGE_LEN: u64 = 8192;

/// Maximum number of distinct causes (I9).
const CAUSES_MAX: usize = 1000;

/// Ranges with more causes than this are not cached (I9).
const CACHED_CAUSES_MAX: usize = 16;

/// The open dead letters in one range, grouped by cause.
#[derive(Debug, Default)]
pub(super) struct RangeCount {
    pub(super) groups: Vec<ExtendedDeadLetterGroup>,
    /// Whether the groups cover every open dead letter in the range.
    pub(super) complete: bool,
    /// Failure time of the last dead letter in the range. Detects a recreated workflow, which
    /// reuses sequence numbers.
    last_ms: Option<i64>,
}

impl RangeCount {
    fn open_count(&self) -> u64 {
        self.groups.iter().map(|group| group.count).sum()
    }
}

/// Counts by workflow and by exclusive range end.
type CountsByWorkflow = HashMap<String, BTreeMap<u64, Arc<RangeCount>>>;

/// Cache of per-range counts. Clones share the cache.
#[derive(Clone, Default)]
pub(super) struct CauseCountCache(Arc<Mutex<CountsByWorkflow>>);

/// Returns the ranges that hold retained dead letters, in order.
pub(super) fn ranges(dead_letters: &DeadLetterQueue) -> impl Iterator<Item = Range<u64>> + use<> {
    let (first, next) = dead_letters.bounds();
    (first / RANGE_LEN..next.div_ceil(RANGE_LEN))
        .map(move |number| first.max(number * RANGE_LEN)..next.min((number + 1) * RANGE_LEN))
}

impl CauseCountCache {
    /// Groups a workflow's open dead letters by cause. The result is marked incomplete if the
    /// deadline passes first. Blocks on disk I/O.
    pub(super) fn causes(
        &self,
        workflow: &str,
        dead_letters: &DeadLetterQueue,
        deadline: Instant,
    ) -> Result<NodeCauseGroups, PlatformError> {
        let mut by_cause = GroupsByCause::default();
        let mut complete = true;
        let mut total = 0;
        for range in ranges(dead_letters) {
            // Like the groups, the total leaves out dead letters that arrive during the scan.
            total += dead_letters.count_between(range.start, range.end);

            let count = self.count(workflow, dead_letters, range, deadline)?;
            complete &= count.complete;
            for group in &count.groups {
                complete &= by_cause.add(group.clone());
            }
        }
        let mut groups = by_cause.0.into_values().collect();
        complete &= keep_largest(&mut groups);
        Ok(NodeCauseGroups {
            groups,
            total,
            complete,
        })
    }

    /// Counts the dead letters in a range, or returns the cached count.
    pub(super) fn count(
        &self,
        workflow: &str,
        dead_letters: &DeadLetterQueue,
        range: Range<u64>,
        deadline: Instant,
    ) -> Result<Arc<RangeCount>, PlatformError> {
        let end = range.end;
        let open = dead_letters.count_between(range.start, end);
        if open == 0 {
            return Ok(Arc::new(RangeCount {
                complete: true,
                ..RangeCount::default()
            }));
        }
        let last = dead_letters.list_failures(end - 1, 1).unwrap_or_default();
        let last_ms = last.first().map(|dead_letter| dead_letter.time_ms);
        let cached = self
            .lock()
            .get(workflow)
            .and_then(|cache| cache.get(&end).cloned());
        // Dead letters are never reopened, so an equal count means an equal set.
        if let Some(cached) =
            cached.filter(|cached| (cached.open_count(), cached.last_ms) == (open, last_ms))
        {
            return Ok(cached);
        }
        let count = Arc::new(RangeCount {
            last_ms,
            ..count_range(dead_letters, range, deadline)?
        });
        let is_full = end.is_multiple_of(RANGE_LEN);
        if is_full && count.complete && count.groups.len() <= CACHED_CAUSES_MAX {
            let first = dead_letters.bounds().0;
            let mut cache = self.lock();
            let workflow_counts = cache.entry(workflow.to_owned()).or_default();
            workflow_counts.retain(|end, _| *end > first);
            workflow_counts.insert(end, count.clone());
        }
        Ok(count)
    }

    /// Evicts all workflows except these.
    pub(super) fn retain(&self, workflows: &[String]) {
        self.lock().retain(|id, _| workflows.contains(id));
    }

    fn lock(&self) -> MutexGuard<'_, CountsByWorkflow> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn count_range(
    dead_letters: &DeadLetterQueue,
    range: Range<u64>,
    deadline: Instant,
) -> Result<RangeCount, PlatformError> {
    let mut scanner =
        DeadLetterScanner::range(dead_letters, range.start, range.end).without_messages();
    let mut by_cause = GroupsByCause::default();
    let mut complete = true;
    loop {
        if Instant::now() > deadline {
            complete = false;
            break;
        }
        let mut chunk = scanner.read(CHUNK)?;
        if chunk.is_empty() {
            break;
        }
        chunk.retain(|dead_letter| dead_letter.state == DeadLetterState::Open);
        for run in chunk.chunk_by(have_same_cause) {
            complete &= build_group(run).is_none_or(|group| by_cause.add(group));
        }
    }
    Ok(RangeCount {
        groups: by_cause.0.into_values().collect(),
        complete: complete && scanner.damaged.is_empty(),
        last_ms: None,
    })
}

fn have_same_cause(a: &DeadLetter, b: &DeadLetter) -> bool {
    (&a.origin, &a.kind, &a.sinks) == (&b.origin, &b.kind, &b.sinks)
        && (a.reason == b.reason || normalize_reason(&a.reason) == normalize_reason(&b.reason))
}

/// Builds a group from dead letters that share a cause and the same sinks.
fn build_group(dead_letters: &[DeadLetter]) -> Option<ExtendedDeadLetterGroup> {
    let unsigned = |ms: i64| u64::try_from(ms).unwrap_or(0);
    let latest = dead_letters
        .iter()
        .max_by_key(|dead_letter| dead_letter.time_ms)?;
    let mut group = ExtendedDeadLetterGroup::from(platform::DeadLetterGroup {
        origin: api_origin(&latest.origin, &latest.kind),
        kind: latest.kind.to_string(),
        reason: normalize_reason(&latest.reason),
        example: latest.reason.clone(),
        sinks: latest.sinks.iter().map(ToString::to_string).collect(),
        count: dead_letters.len() as u64,
        first_ms: unsigned(dead_letters.iter().map(DeadLetter::first_ms).min()?),
        last_ms: unsigned(latest.time_ms),
        ..platform::DeadLetterGroup::default()
    });
    let replayed = dead_letters
        .iter()
        .filter(|dead_letter| dead_letter.replay_of.is_some());
    group.more.again = replayed.count() as u64;
    Some(group)
}

/// Groups keyed by origin, kind and reason.
#[derive(Default)]
struct GroupsByCause(BTreeMap<(DeadLetterOriginView, String, String), ExtendedDeadLetterGroup>);

impl GroupsByCause {
    /// Adds a group. Returns `false` if its cause is new and the limit has been reached.
    fn add(&mut self, group: ExtendedDeadLetterGroup) -> bool {
        let has_capacity = self.0.len() < CAUSES_MAX;
        let key = (
            group.origin.clone(),
            group.kind.clone(),
            group.reason.clone(),
        );
        match self.0.entry(key) {
            Entry::Occupied(existing) => merge_group(existing.into_mut(), group),
            Entry::Vacant(entry) if has_capacity => {
                entry.insert(group);
            }
            Entry::Vacant(_) => return false,
        }
        true
    }
}
