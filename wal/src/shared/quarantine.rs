//! Tracks damage: each location is counted once, and damaged segment files are preserved for
//! inspection (I6).

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;

use crate::lock::lock;

/// Maximum number of damage locations to track (I9). Further damage is still reported to readers
/// but not counted.
const LOCATIONS_MAX: usize = 4096;

/// The damage found since the log was opened, and the affected segments.
#[derive(Debug, Default)]
pub(crate) struct SegmentQuarantine(Mutex<SegmentQuarantineState>);

#[derive(Debug, Default)]
struct SegmentQuarantineState {
    locations: HashSet<(u64, u64)>,
    /// The quarantined segments, each with whether its file already has a quarantine link.
    segments: HashMap<u64, bool>,
}

/// How to preserve a segment's file when it is reclaimed.
pub(crate) enum SegmentQuarantineAction {
    /// The segment is intact and need not be preserved.
    NotDamaged,
    /// The file has a quarantine link, so its segment name can be removed.
    Linked,
    /// The file must be renamed to its quarantine name.
    Rename,
}

impl SegmentQuarantine {
    /// Creates the quarantine from the segments that are already quarantined.
    pub(crate) fn new(quarantined: impl IntoIterator<Item = u64>) -> Self {
        let segments = quarantined
            .into_iter()
            .map(|number| (number, true))
            .collect();
        Self(Mutex::new(SegmentQuarantineState {
            segments,
            ..SegmentQuarantineState::default()
        }))
    }

    pub(crate) fn action(&self, segment: u64) -> SegmentQuarantineAction {
        match lock(&self.0).segments.get(&segment) {
            None => SegmentQuarantineAction::NotDamaged,
            Some(true) => SegmentQuarantineAction::Linked,
            Some(false) => SegmentQuarantineAction::Rename,
        }
    }

    /// Records damage at an offset in a segment. Returns whether it should be counted, and whether
    /// the segment still has to be quarantined.
    pub(crate) fn record(&self, segment: u64, offset: u64) -> (bool, bool) {
        let mut state = lock(&self.0);
        let is_new =
            state.locations.len() < LOCATIONS_MAX && state.locations.insert((segment, offset));
        (is_new, !state.segments.contains_key(&segment))
    }

    /// Marks a segment as quarantined. If it is not `linked`, its file is renamed when it is
    /// reclaimed.
    pub(crate) fn insert(&self, segment: u64, linked: bool) {
        lock(&self.0).segments.insert(segment, linked);
    }
}
