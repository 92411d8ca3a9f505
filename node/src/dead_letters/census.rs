//! Open dead letters counted by their cause, a stretch of numbers at a time. What was counted is not read again until one of its
//! letters is closed.

use std::{
    collections::{BTreeMap, HashMap, btree_map::Entry},
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use hermod_api::platform::{self, Error, LetterOrigin, extended::LetterGroup};
use hermod_engine::{DeadLetter, DeadLetters, Fate};

use super::{
    cause::{Causes, add, alike, cut, origin_of},
    walk::{CHUNK, Walk},
};

/// Numbers in a stretch: so many are read in a few milliseconds.
const STRETCH: u64 = 8192;

/// Most causes that are told apart (I9).
const CAUSES_MAX: usize = 1000;

/// A stretch with more causes is not remembered (I9).
const REMEMBERED_CAUSES_MAX: usize = 16;

/// The open dead letters of a stretch.
#[derive(Debug, Default)]
pub(super) struct Count {
    pub(super) groups: Vec<LetterGroup>,
    /// Whether each of them is in a group.
    pub(super) complete: bool,
    /// When the last one of the stretch failed: a workflow that is made anew uses the same numbers.
    last_ms: Option<i64>,
}

impl Count {
    fn open(&self) -> u64 {
        self.groups.iter().map(|group| group.count).sum()
    }
}

/// By workflow, and by the number before which a stretch ends.
type Counts = HashMap<String, BTreeMap<u64, Arc<Count>>>;

/// What was counted. A clone is the same.
#[derive(Clone, Default)]
pub(super) struct Census(Arc<Mutex<Counts>>);

/// Returns the stretches that dead letters are kept of, in order.
pub(super) fn stretches(letters: &DeadLetters) -> impl Iterator<Item = Range<u64>> + use<> {
    let (first, next) = letters.bounds();
    (first / STRETCH..next.div_ceil(STRETCH))
        .map(move |number| first.max(number * STRETCH)..next.min((number + 1) * STRETCH))
}

impl Census {
    /// Looks at the open dead letters of a workflow; what is not read by the deadline is said to be missing. It reads the disk.
    pub(super) fn causes(
        &self,
        workflow: &str,
        letters: &DeadLetters,
        deadline: Instant,
    ) -> Result<Causes, Error> {
        let mut all = Groups::default();
        let mut complete = true;
        for stretch in stretches(letters) {
            let count = self.count(workflow, letters, stretch, deadline)?;
            complete &= count.complete;
            for group in &count.groups {
                complete &= all.add(group.clone());
            }
        }
        let mut groups = all.0.into_values().collect();
        complete &= cut(&mut groups);
        Ok(Causes {
            groups,
            total: letters.count(),
            complete,
        })
    }

    /// Counts those of a stretch, unless that was done.
    pub(super) fn count(
        &self,
        workflow: &str,
        letters: &DeadLetters,
        stretch: Range<u64>,
        deadline: Instant,
    ) -> Result<Arc<Count>, Error> {
        let end = stretch.end;
        let open = letters.count_between(stretch.start, end);
        if open == 0 {
            return Ok(Arc::new(Count {
                complete: true,
                ..Count::default()
            }));
        }
        let last = letters.list_failures(end - 1, 1).unwrap_or_default();
        let last_ms = last.first().map(|letter| letter.time_ms);
        let known = self
            .lock()
            .get(workflow)
            .and_then(|all| all.get(&end).cloned());
        // None is ever opened again, so as many are the same.
        if let Some(known) = known.filter(|known| (known.open(), known.last_ms) == (open, last_ms))
        {
            return Ok(known);
        }
        let count = Arc::new(Count {
            last_ms,
            ..read(letters, stretch, deadline)?
        });
        let is_full = end.is_multiple_of(STRETCH);
        if is_full && count.complete && count.groups.len() <= REMEMBERED_CAUSES_MAX {
            let first = letters.bounds().0;
            let mut all = self.lock();
            let own = all.entry(workflow.to_owned()).or_default();
            own.retain(|end, _| *end > first);
            own.insert(end, count.clone());
        }
        Ok(count)
    }

    /// Forgets all workflows but these.
    pub(super) fn keep_only(&self, workflows: &[String]) {
        self.lock().retain(|id, _| workflows.contains(id));
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(letters: &DeadLetters, stretch: Range<u64>, deadline: Instant) -> Result<Count, Error> {
    let mut walk = Walk::until(letters, stretch.start, stretch.end).without_messages();
    let mut all = Groups::default();
    let mut complete = true;
    loop {
        if Instant::now() > deadline {
            complete = false;
            break;
        }
        let mut found = walk.read(CHUNK)?;
        if found.is_empty() {
            break;
        }
        found.retain(|letter| letter.state == Fate::Open);
        for run in found.chunk_by(have_one_cause) {
            complete &= group_of(run).is_none_or(|group| all.add(group));
        }
    }
    Ok(Count {
        groups: all.0.into_values().collect(),
        complete: complete && walk.damaged.is_empty(),
        last_ms: None,
    })
}

fn have_one_cause(one: &DeadLetter, other: &DeadLetter) -> bool {
    (&one.origin, &one.kind, &one.sinks) == (&other.origin, &other.kind, &other.sinks)
        && (one.reason == other.reason || alike(&one.reason) == alike(&other.reason))
}

/// Makes the group of dead letters that have one cause and the same sinks.
fn group_of(letters: &[DeadLetter]) -> Option<LetterGroup> {
    let unsigned = |ms: i64| u64::try_from(ms).unwrap_or(0);
    let latest = letters.iter().max_by_key(|letter| letter.time_ms)?;
    let mut group = LetterGroup::from(platform::LetterGroup {
        origin: origin_of(&latest.origin),
        kind: latest.kind.to_string(),
        reason: alike(&latest.reason),
        example: latest.reason.clone(),
        sinks: latest.sinks.iter().map(ToString::to_string).collect(),
        count: letters.len() as u64,
        first_ms: unsigned(letters.iter().map(DeadLetter::first_ms).min()?),
        last_ms: unsigned(latest.time_ms),
        ..platform::LetterGroup::default()
    });
    let again = letters.iter().filter(|letter| letter.replay_of.is_some());
    group.more.again = again.count() as u64;
    Some(group)
}

/// Groups by origin, kind and reason.
#[derive(Default)]
struct Groups(BTreeMap<(LetterOrigin, String, String), LetterGroup>);

impl Groups {
    /// Counts a group in; returns whether there was room for its cause.
    fn add(&mut self, group: LetterGroup) -> bool {
        let has_room = self.0.len() < CAUSES_MAX;
        let key = (
            group.origin.clone(),
            group.kind.clone(),
            group.reason.clone(),
        );
        match self.0.entry(key) {
            Entry::Occupied(known) => add(known.into_mut(), group),
            Entry::Vacant(place) if has_room => {
                place.insert(group);
            }
            Entry::Vacant(_) => return false,
        }
        true
    }
}
