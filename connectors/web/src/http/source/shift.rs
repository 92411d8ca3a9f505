//! Holds the watermark back while a poll may have skipped records.
//!
//! Pages that are counted from the start of the list shift when an earlier record is deleted or
//! moves to the end. A record then slides onto a page that was already read. So such a poll counts
//! only once the next one has found every record that it read before a page boundary still in its
//! place. That next poll also delivers whatever was skipped.
//!
//! An opaque token may hide a count too. If a record shows up twice in such a list, it has moved,
//! and the list is read once more. If that finds a skipped record, the tokens count from then on.

use std::{collections::HashSet, time::Duration};

use super::{history::RECORDS_MAX, watermark::ChangeWatermark};

/// Number of unconfirmed polls after which the watermark advances anyway, with a warning.
const UNCONFIRMED_POLLS_MAX: u32 = 4;

/// Compares consecutive polls.
#[derive(Default)]
pub(super) struct ShiftGuard {
    unconfirmed: Option<UnconfirmedPolls>,
    /// Whether the watermark last advanced without a confirmation.
    has_given_up: bool,
    /// Whether a poll has found a record that the previous one had skipped.
    has_found_skip: bool,
    poll: PollEvidence,
}

struct UnconfirmedPolls {
    count: u32,
    /// The watermark that the first of them would justify.
    first_watermark: ChangeWatermark,
    latest_watermark: ChangeWatermark,
    /// The records that confirm the latest, unless it showed signs of a shift itself.
    witnesses: Option<HashSet<u64>>,
}

/// What the current poll has seen.
#[derive(Default)]
struct PollEvidence {
    /// The records since the last first page.
    in_list: HashSet<u64>,
    /// Those among them that no page boundary has followed yet.
    after_boundary: Vec<u64>,
    /// The records that were read before a boundary between counted pages.
    before_boundary: HashSet<u64>,
    /// The previous poll's witnesses that were not found yet.
    missing: HashSet<u64>,
    doubt: PollDoubt,
    has_repeats: bool,
    is_too_long: bool,
}

/// Why a poll may have skipped records.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum PollDoubt {
    #[default]
    None,
    CountedPages,
    /// A page reported a failure.
    IncompletePage,
}

impl ShiftGuard {
    pub(super) fn start_poll(&mut self) {
        let unconfirmed = self.unconfirmed.as_ref();
        let witnesses = unconfirmed.and_then(|polls| polls.witnesses.clone());
        self.poll = PollEvidence {
            missing: witnesses.unwrap_or_default(),
            ..PollEvidence::default()
        };
    }

    /// Notes that the poll continues with a new first page.
    pub(super) fn start_list(&mut self) {
        self.poll.in_list.clear();
        self.poll.after_boundary.clear();
    }

    /// Notes a record by its `identity` and by the `place` that it keeps while it does not move.
    /// Returns whether an earlier page of the list had it too.
    pub(super) fn observe(&mut self, identity: u64, place: u64) -> bool {
        let poll = &mut self.poll;
        // I9: a list that is too long to compare cannot be confirmed.
        if poll.in_list.len().max(poll.after_boundary.len()) >= RECORDS_MAX
            || poll.before_boundary.len() >= RECORDS_MAX
        {
            poll.is_too_long = true;
            poll.in_list.clear();
            poll.after_boundary.clear();
            poll.before_boundary.clear();
        }

        poll.missing.remove(&place);
        poll.after_boundary.push(place);
        let is_repeat = !poll.in_list.insert(identity);
        poll.has_repeats |= is_repeat;
        is_repeat
    }

    /// Notes a record that no earlier poll has read. It may have appeared up to `lag` late.
    pub(super) fn note_new_record(&mut self, value: i128, lag: Duration) {
        let unconfirmed = self.unconfirmed.as_ref();
        self.has_found_skip |=
            unconfirmed.is_some_and(|polls| value < polls.latest_watermark.minus_lag(lag));
    }

    pub(super) fn has_found_skip(&self) -> bool {
        self.has_found_skip
    }

    pub(super) fn awaits_confirmation(&self) -> bool {
        self.unconfirmed.is_some()
    }

    /// Returns whether a record has moved in a list whose pages were trusted, so that the progress
    /// saved during this poll may have passed a skipped record.
    pub(super) fn doubts_saved_progress(&self) -> bool {
        self.is_holding() && self.poll.doubt == PollDoubt::None
    }

    /// Notes that the next page is requested by its number.
    pub(super) fn cross_counted_boundary(&mut self) {
        let poll = &mut self.poll;
        poll.doubt = poll.doubt.max(PollDoubt::CountedPages);
        poll.before_boundary.extend(poll.after_boundary.drain(..));
    }

    /// Notes that the earlier page tokens only looked like counts.
    pub(super) fn trust_boundaries(&mut self) {
        if self.poll.doubt == PollDoubt::CountedPages {
            self.poll.doubt = PollDoubt::None;
        }
    }

    pub(super) fn note_incomplete_page(&mut self) {
        self.poll.doubt = PollDoubt::IncompletePage;
    }

    /// Returns whether the current poll must be confirmed before it moves the watermark.
    pub(super) fn is_holding(&self) -> bool {
        (self.poll.doubt != PollDoubt::None || self.poll.has_repeats) && !self.poll.is_too_long
    }

    /// Ends a poll that justifies `watermark` unless it has skipped records. Returns the watermark
    /// to advance to.
    pub(super) fn finish_poll(&mut self, watermark: ChangeWatermark) -> Option<ChangeWatermark> {
        let is_holding = self.is_holding();
        let poll = std::mem::take(&mut self.poll);
        let earlier = self.unconfirmed.take();
        if !is_holding {
            self.has_given_up = poll.doubt != PollDoubt::None;
            return Some(watermark);
        }

        let (count, first_watermark) = match earlier {
            None => (1, watermark.clone()),
            Some(earlier)
                if poll.doubt == PollDoubt::None
                    || earlier.witnesses.is_some() && poll.missing.is_empty() =>
            {
                self.has_given_up = false;
                return Some(earlier.latest_watermark);
            }
            Some(earlier) => (earlier.count + 1, earlier.first_watermark),
        };
        if count >= UNCONFIRMED_POLLS_MAX {
            self.has_given_up = true;
            return Some(first_watermark);
        }

        let is_clean = poll.doubt == PollDoubt::CountedPages && !poll.has_repeats;
        self.unconfirmed = Some(UnconfirmedPolls {
            count,
            first_watermark,
            latest_watermark: watermark,
            witnesses: is_clean.then_some(poll.before_boundary),
        });
        None
    }

    pub(super) fn warning(&self) -> Option<String> {
        self.has_given_up.then(|| {
            "the source cannot promise that it has skipped no record: the pages are numbered, and \
             the list keeps changing or is too long to compare. Use `cursor` or `offset` pages, or \
             have the service sort by `changes.field` and set `changes.ascending`"
                .to_owned()
        })
    }
}
