//! Maps a stream's records across all segments to their current copies.

use std::collections::BTreeMap;

use crate::format::SegmentHeaderStatus;
use crate::segment::SegmentPreamble;
use crate::segment::index::{IndexRun, SegmentIndex};
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

/// Consecutive records of a stream within one run of one segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamFragment {
    pub(crate) segment: u64,
    pub(crate) run: IndexRun,
    /// The run's records from here on were truncated by a rewind.
    until: Seq,
}

impl StreamFragment {
    /// Estimates the size of `records` records, including headers, from the run's average.
    pub(crate) fn estimated_bytes(&self, records: u64) -> u64 {
        let total = (self.run.until.0 - self.run.first.0).max(1);
        u64::from(self.run.bytes) * records / total
    }
}

/// How far each stream was rewound in a segment, according to the next segment's table, so that it
/// is known even if the segment is damaged or missing. Older records from that point on were
/// truncated and are permanently invalid.
#[derive(Debug, Default)]
pub(crate) struct SegmentTruncations {
    segment: u64,
    truncation_points: Vec<(StreamId, Seq)>,
}

impl SegmentTruncations {
    /// Reads the truncation points from the next segment's header and table.
    pub(crate) fn from_successor(next_preamble: &SegmentPreamble) -> Self {
        let (SegmentHeaderStatus::Valid(header), Some(table)) =
            (&next_preamble.header_status, &next_preamble.table)
        else {
            return Self::default();
        };
        let streams = table.streams.iter();
        Self {
            segment: header.previous,
            truncation_points: streams
                .map(|(id, entry)| (*id, entry.lowest_next))
                .collect(),
        }
    }

    /// Applies the truncations of segment `number`. Call before adding its records.
    pub(crate) fn apply_before(
        &self,
        number: u64,
        fragments: &mut BTreeMap<StreamId, StreamFragmentMap>,
    ) {
        if self.segment == number {
            self.apply(fragments);
        }
    }

    /// Applies the truncations of a missing segment that follows segment `number`. Call after
    /// adding the latter's records.
    pub(crate) fn apply_after(
        &self,
        number: u64,
        fragments: &mut BTreeMap<StreamId, StreamFragmentMap>,
    ) {
        if self.segment > number {
            self.apply(fragments);
        }
    }

    fn apply(&self, fragments: &mut BTreeMap<StreamId, StreamFragmentMap>) {
        for (stream, truncated_at) in &self.truncation_points {
            if let Some(fragments) = fragments.get_mut(stream) {
                fragments.truncate(*truncated_at);
            }
        }
    }
}

/// Merges a segment's records, for all streams or only one, into those of the earlier segments.
pub(crate) fn add_segment(
    fragments: &mut BTreeMap<StreamId, StreamFragmentMap>,
    number: u64,
    index: &SegmentIndex,
    only: Option<StreamId>,
) {
    for (stream, truncated_at) in index.truncations() {
        if let Some(fragments) = fragments.get_mut(&stream) {
            fragments.truncate(truncated_at);
        }
    }
    let streams = index.streams();
    for (stream, runs) in streams.filter(|(stream, _)| only.is_none_or(|only| only == *stream)) {
        let fragments = fragments.entry(stream).or_default();
        runs.for_each(|run| fragments.add(number, *run));
    }
}

/// The fragments of one stream, keyed by their first record.
#[derive(Debug, Default)]
pub(crate) struct StreamFragmentMap(BTreeMap<Seq, StreamFragment>);

impl StreamFragmentMap {
    /// Adds a run that was written after all existing ones.
    fn add(&mut self, segment: u64, run: IndexRun) {
        if run.moved {
            self.replace(segment, run);
        } else {
            self.append(segment, run);
        }
    }

    /// Adds relocated records, which replace exactly their originals.
    fn replace(&mut self, segment: u64, run: IndexRun) {
        let (first, until) = (run.first, run.until);
        let spanning = self.0.range(..until).next_back();
        if let Some(tail) = spanning
            .map(|(_, fragment)| *fragment)
            .filter(|fragment| fragment.until > until)
        {
            self.0.insert(until, tail);
        }
        if let Some((_, previous)) = self.0.range_mut(..first).next_back() {
            previous.until = previous.until.min(first);
        }
        self.0.retain(|key, _| !(first..until).contains(key));
        self.0.insert(
            first,
            StreamFragment {
                segment,
                run,
                until,
            },
        );
    }

    /// Adds appended records, which replace everything from their first sequence number on.
    fn append(&mut self, segment: u64, run: IndexRun) {
        self.0.split_off(&run.first);
        if let Some((_, previous)) = self.0.range_mut(..run.first).next_back() {
            previous.until = previous.until.min(run.first);
        }
        let until = run.until;
        let fragment = StreamFragment {
            segment,
            run,
            until,
        };
        self.0.insert(run.first, fragment);
    }

    /// Drops the records from `to` on.
    fn truncate(&mut self, to: Seq) {
        self.0.split_off(&to);
        if let Some((_, last)) = self.0.iter_mut().next_back() {
            last.until = last.until.min(to);
        }
    }

    /// Returns the ranges within `extent` that are missing.
    pub(crate) fn missing(&self, extent: SeqRange) -> Vec<SeqRange> {
        let (mut missing, mut next) = (Vec::new(), extent.first);
        for (overlap, _) in self.within(extent) {
            missing.push(SeqRange {
                first: next,
                next: overlap.first,
            });
            next = overlap.next;
        }
        missing.push(SeqRange {
            first: next,
            next: extent.next,
        });
        missing.retain(|extent| !extent.is_empty());
        missing
    }

    /// Returns the ranges within `extent` that are present, with their locations. There may be gaps
    /// between them.
    pub(crate) fn within(
        &self,
        extent: SeqRange,
    ) -> impl Iterator<Item = (SeqRange, &StreamFragment)> {
        let overlap = self.0.iter().map(move |(first, fragment)| {
            let extent = SeqRange {
                first: extent.first.max(*first),
                next: extent.next.min(fragment.until),
            };
            (extent, fragment)
        });
        overlap.filter(|(extent, _)| !extent.is_empty())
    }
}
