//! A part of a sink's work: messages that are written together, and what the cursor may pass with them.

use hermod_sdk::{Batch, Message, Position, Record, Text, Token};

use crate::{pass::Together, progress::Mark, source_position};

/// What the cursor may pass once everything before it is settled.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Boundary {
    pub(super) next: u64,
    pub(super) position: Option<Position>,
}

pub(super) struct Part {
    records: Vec<Record>,
    // How often the sink refused each record.
    refusals: Vec<u32>,
    boundary: Boundary,
    together: Together,
    /// Whether it was cut out of a batch that keeps crashing the process.
    is_isolated: bool,
}

/// A record with how often the sink refused it.
pub(super) struct Attempt {
    pub(super) record: Record,
    pub(super) refusals: u32,
}

impl Part {
    pub(super) fn new(records: Vec<Record>, boundary: Boundary) -> Self {
        let refusals = vec![0; records.len()];
        Self {
            records,
            refusals,
            boundary,
            together: Together::default(),
            is_isolated: false,
        }
    }

    /// Keeps whole what belongs together when a sink is tried with a part.
    pub(super) fn keeping(self, together: Together) -> Self {
        Self { together, ..self }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.records
            .iter()
            .map(|record| record.message.size())
            .sum()
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.records
    }

    pub(super) fn has_transactions(&self) -> bool {
        !self.together.is_empty()
    }

    pub(super) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Cuts the part into one for each sequence number, the last one first.
    pub(super) fn into_isolated(mut self) -> Vec<Self> {
        self.is_isolated = true;
        let (mut whole, mut isolated) = (vec![self], Vec::new());
        while let Some(part) = whole.pop() {
            if part.divisible() {
                let (first, second) = part.halves();
                whole.extend([first, second]);
            } else {
                isolated.push(part);
            }
        }
        isolated
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = &Message> {
        self.records.iter().map(|record| &record.message)
    }

    pub(super) fn mark(&self) -> Mark {
        Mark {
            next: self.boundary.next,
            position: self.boundary.position.clone(),
        }
    }

    /// Moves the records into a batch; [`Part::take_back`] returns them.
    pub(super) fn lend(&mut self, stream: &Text, epoch: u64) -> Batch {
        let first = self.records.first().map_or(0, |record| record.seq);
        let token = Token {
            stream: stream.clone(),
            epoch,
            first,
            // What was cut within one number stands for that number.
            last: self.boundary.next.saturating_sub(1).max(first),
            position: self.boundary.position.clone(),
        };
        Batch {
            records: std::mem::take(&mut self.records),
            token,
        }
    }

    pub(super) fn take_back(&mut self, batch: Batch) {
        self.records = batch.records;
    }

    /// Returns when the oldest record was taken in, in milliseconds since 1970.
    pub(super) fn oldest_ms(&self) -> Option<i64> {
        self.records
            .iter()
            .map(|record| record.message.ingest_time_ms)
            .min()
    }

    pub(super) fn clear(&mut self) {
        self.records.clear();
        self.refusals.clear();
    }

    /// Takes out what has a lower number, and returns how many that were.
    pub(super) fn pass_below(&mut self, seq: u64) -> usize {
        let passed = self.records.partition_point(|record| record.seq < seq);
        self.records.drain(..passed);
        self.refusals.drain(..passed);
        passed
    }

    /// Takes everything out; [`Part::put`] puts back what must be written again.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = Attempt> + use<> {
        let records = std::mem::take(&mut self.records);
        let refusals = std::mem::take(&mut self.refusals);
        records
            .into_iter()
            .zip(refusals)
            .map(|(record, refusals)| Attempt { record, refusals })
    }

    pub(super) fn put(&mut self, attempt: Attempt) {
        self.records.push(attempt.record);
        self.refusals.push(attempt.refusals);
    }

    /// Returns whether the part can be halved: messages of one number stay together.
    pub(super) fn divisible(&self) -> bool {
        self.records.first().map(|record| record.seq)
            != self.records.last().map(|record| record.seq)
    }

    /// Halves the part.
    pub(super) fn halves(self) -> (Self, Self) {
        let at = split(&self.records, self.records.len() / 2);
        self.cut(at)
    }

    /// Cuts off what may be written first, about so many messages, where there are more; nothing is cut that belongs together.
    pub(super) fn begin_with(self, messages: usize) -> (Self, Option<Self>) {
        if self.records.len() <= messages || !self.divisible() {
            return (self, None);
        }
        let mut at = split(&self.records, messages);
        if !self.together.is_empty() {
            let ends = |at: &usize| {
                !is_within(&self.records, *at) && !self.together.spans(self.records[*at].seq)
            };
            match (at..self.records.len()).find(ends) {
                Some(end) => at = end,
                None => return (self, None),
            }
        }
        let (first, rest) = self.cut(at);
        (first, Some(rest))
    }

    /// Cuts the part in two; the first one's cursor ends at its own last message.
    fn cut(mut self, at: usize) -> (Self, Self) {
        let second = Self {
            records: self.records.split_off(at),
            refusals: self.refusals.split_off(at),
            boundary: self.boundary,
            together: self.together.clone(),
            is_isolated: self.is_isolated,
        };
        let boundary = boundary_after(&self.records);
        (
            Self {
                records: self.records,
                refusals: self.refusals,
                boundary,
                together: self.together,
                is_isolated: self.is_isolated,
            },
            second,
        )
    }
}

/// Returns the boundary that ends with the last of these records.
pub(super) fn boundary_after(records: &[Record]) -> Boundary {
    Boundary {
        next: records.last().map_or(0, |record| record.seq + 1),
        position: source_position::behind(
            records
                .iter()
                .filter_map(|record| record.message.position.as_ref()),
        ),
    }
}

/// Returns the boundary between records that are written and the rest. Where a message was cut in two, it stands before that message:
/// the cursor passes it with the last of its parts (I3).
pub(super) fn boundary_between(records: &[Record], rest: &[Record]) -> Boundary {
    let (Some(last), Some(next)) = (records.last(), rest.first()) else {
        return boundary_after(records);
    };
    if last.seq != next.seq {
        return boundary_after(records);
    }
    let whole = records.partition_point(|record| record.seq < next.seq);
    Boundary {
        next: next.seq,
        ..boundary_after(&records[..whole])
    }
}

/// Returns whether a place is in the middle of what a graph made of one message.
pub(super) fn is_within(records: &[Record], at: usize) -> bool {
    at > 0 && at < records.len() && records[at - 1].seq == records[at].seq
}

/// Moves a place to cut so that messages of one number, which a graph made of one, stay together: a
/// sink that skips repeats by number would take the second half of them for repeats.
pub(super) fn split(records: &[Record], wanted: usize) -> usize {
    let mut at = wanted.max(1);
    while is_within(records, at) {
        at += 1;
    }
    if at >= records.len() {
        at = wanted;
        while at > 1 && is_within(records, at) {
            at -= 1;
        }
    }
    at
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    fn records(seqs: &[u64]) -> Vec<Record> {
        let record = |seq: &u64| Record {
            seq: *seq,
            message: Message::new(seq.to_string(), ""),
        };
        seqs.iter().map(record).collect()
    }

    #[test]
    fn what_belongs_together_is_not_cut_off_to_try_a_sink() {
        let end = || Boundary {
            next: 10,
            position: None,
        };
        let lengths = |part: Part| {
            let (first, rest) = part.begin_with(2);
            (first.len(), rest.map(|rest| rest.len()))
        };
        let part = || Part::new(records(&[1, 2, 3, 4, 5]), end());
        let together = |last: u64| {
            let mut together = Together::default();
            (1..=last).for_each(|seq| together.note(seq, seq == last));
            together
        };
        assert_eq!(lengths(part()), (2, Some(3)));
        assert_eq!(lengths(part().keeping(together(5))), (5, None));
        assert_eq!(lengths(part().keeping(together(4))), (4, Some(1)));
        let one = Part::new(records(&[1, 1, 1]), end());
        assert_eq!(lengths(one), (3, None));
        let few = Part::new(records(&[1, 2]), end());
        assert_eq!(lengths(few), (2, None));
    }

    #[test]
    fn halves_keep_messages_of_one_number_together() {
        let end = Boundary {
            next: 10,
            position: None,
        };
        let (first, second) = Part::new(records(&[1, 2, 2, 2, 3]), end.clone()).halves();
        let seqs = |part: &Part| part.records.iter().map(|r| r.seq).collect::<Vec<_>>();
        assert_eq!((seqs(&first), seqs(&second)), (vec![1, 2, 2, 2], vec![3]));
        assert_eq!((first.mark().next, second.mark().next), (3, 10));
        let (first, second) = Part::new(records(&[1, 2, 2]), end.clone()).halves();
        assert_eq!((seqs(&first), seqs(&second)), (vec![1], vec![2, 2]));
        assert!(!Part::new(records(&[2, 2]), end).divisible());
    }
}
