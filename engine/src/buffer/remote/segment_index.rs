//! Index of segment start offsets in a remote buffer.
//!
//! Entries are ordered by segment, so an unknown start can be found by binary search.

use std::{collections::BTreeMap, ops::Range};

use hermod_sdk::{ConnectorError, RemoteLogReader};

use super::entry::RemoteBufferEntry;
use crate::primitives::mutex::Mutex;

/// Known start offsets, by segment.
#[derive(Debug, Default)]
pub(super) struct RemoteSegmentIndex(Mutex<BTreeMap<u64, u64>>);

impl RemoteSegmentIndex {
    /// Records the start of a segment: it has no entry before `number`, and no earlier segment has
    /// an entry from there on.
    pub(super) fn record(&self, segment: u64, number: u64) {
        self.0.lock().insert(segment, number);
    }

    /// Removes all segments before `before`.
    pub(super) fn remove_before(&self, before: u64) {
        let mut starts = self.0.lock();
        *starts = starts.split_off(&before);
    }

    /// Returns the first indexed segment at or after `from`, and its start.
    pub(super) fn first_from(&self, from: u64) -> Option<(u64, u64)> {
        let starts = self.0.lock();
        let (segment, start) = starts.range(from..).next()?;
        Some((*segment, *start))
    }

    /// Returns the range from the start of `segment` to the start of the next indexed segment,
    /// which must exist.
    pub(super) async fn find(
        &self,
        reader: &mut dyn RemoteLogReader,
        segment: u64,
    ) -> Result<Range<u64>, ConnectorError> {
        let (start, mut low, end) = {
            let starts = self.0.lock();
            let low = starts.range(..segment).next_back();
            let end = starts.range(segment + 1..).next();
            (
                starts.get(&segment).copied(),
                low.map_or(0, |(_, start)| *start),
                end.map_or(u64::MAX, |(_, start)| *start),
            )
        };
        if let Some(start) = start {
            return Ok(start..end);
        }
        let mut start = end;
        while low < start {
            let middle = low + (start - low) / 2;
            match reader.read(middle..start, 1).await?.first() {
                Some((number, entry)) if RemoteBufferEntry::read(entry)?.segment() < segment => {
                    low = number + 1;
                }
                _ => start = middle,
            }
        }
        self.record(segment, start);
        Ok(start..end)
    }
}
