//! Tracks which of the messages that a sink has read are settled, and moves its cursor (I3).

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use hermod_sdk::{Message, Position, SinkRecord};

use crate::{
    buffer::progress::{DeliveryProgress, ProgressMark},
    delivery::reload::{EMPTY_DIGEST, add_to_digest, payload_hash},
    storage::{
        parked::SplitPart,
        settled::{RecordId, SettledChange, SettledRanges},
        source_position,
    },
};

/// I9: its size depends only on the number of unsettled messages, however far apart they are.
pub(super) struct DeliveryWindow {
    sink: usize,
    progress: Arc<DeliveryProgress>,
    unsettled: BTreeMap<u64, UnsettledMessage>,
    /// All lower sequence numbers have been read.
    end: u64,
    /// The source positions from the last unsettled message on.
    position_at_end: Option<Position>,
    /// While this is set, messages that the steps drop behind an unsettled one do not count as
    /// settled yet. A fix that is applied to the backlog of a paused sink then reaches them too.
    defers_gaps: bool,
    deferred_gaps: Vec<Range<u64>>,
    /// Set for a queue: the changes that its journal does not have yet.
    changes: Option<Vec<SettledChange>>,
    /// I4: what must not be repeated, because compaction has dropped later messages of its keys.
    finished: SettledRanges,
}

struct UnsettledMessage {
    records: usize,
    /// Set if the steps have made several records of it.
    split: Option<Box<SplitMessage>>,
    ingest_time_ms: i64,
    /// The source positions from the previous unsettled message up to this one.
    position_before: Option<Position>,
}

pub(super) struct SplitMessage {
    pub(super) digest: u64,
    /// Each record, settled or not.
    pub(super) parts: Vec<SplitPart>,
    /// How often its input has been parked.
    pub(super) parked_copies: usize,
}

/// A record that no earlier run has settled.
pub(super) struct UnsettledRecord {
    pub(super) id: RecordId,
    pub(super) key: u64,
    pub(super) message: Message,
    /// How many records the steps have made of its message.
    pub(super) parts: usize,
}

impl SplitMessage {
    fn new(records: &[SinkRecord], keys: impl Iterator<Item = u64>) -> Self {
        let mut digest = EMPTY_DIGEST;
        let mut parts = Vec::with_capacity(records.len());
        for (SinkRecord { message, .. }, key) in records.iter().zip(keys) {
            let payload = payload_hash(message);
            digest = add_to_digest(digest, message, payload);
            parts.push(SplitPart { key, payload });
        }
        Self {
            digest,
            parts,
            parked_copies: 0,
        }
    }
}

impl UnsettledMessage {
    fn digest(&self) -> u64 {
        self.split.as_ref().map_or(0, |split| split.digest)
    }
}

impl DeliveryWindow {
    pub(super) fn new(sink: usize, progress: Arc<DeliveryProgress>) -> Self {
        Self {
            sink,
            end: progress.cursors()[sink],
            progress,
            unsettled: BTreeMap::new(),
            position_at_end: None,
            defers_gaps: false,
            deferred_gaps: Vec::new(),
            changes: None,
            finished: SettledRanges::default(),
        }
    }

    /// Starts to collect changes for a queue's journal, given what it had finished of the kept messages.
    pub(super) fn begin_journal(&mut self, finished: SettledRanges) {
        self.changes = Some(Vec::new());
        self.finished = finished;
    }

    /// Returns what was settled since the last call.
    pub(super) fn take_changes(&mut self) -> Vec<SettledChange> {
        self.changes.as_mut().map_or_default(std::mem::take)
    }

    pub(super) fn has_changes(&self) -> bool {
        (self.changes.as_ref()).is_some_and(|changes| !changes.is_empty())
    }

    fn change(&mut self, change: SettledChange) {
        if let Some(changes) = &mut self.changes {
            match (changes.last_mut(), &change) {
                (Some(SettledChange::Range(last)), SettledChange::Range(next))
                    if last.end == next.start =>
                {
                    last.end = next.end;
                }
                _ => changes.push(change.clone()),
            }
        }
        self.progress
            .with_settled(self.sink, |settled| settled.apply(change));
    }

    /// Returns each unsettled message, with the keys of its records if it has several.
    pub(super) fn messages(&self) -> impl Iterator<Item = (u64, Option<&[SplitPart]>)> {
        self.unsettled.iter().map(|(seq, message)| {
            let parts = message.split.as_ref().map(|split| &split.parts[..]);
            (*seq, parts)
        })
    }

    pub(super) fn cursor(&self) -> u64 {
        self.unsettled
            .first_key_value()
            .map_or(self.end, |(seq, _)| *seq)
    }

    /// Returns whether a message after the cursor is settled.
    pub(super) fn is_overtaken(&self) -> bool {
        self.progress
            .with_settled(self.sink, |settled| settled.reaches(self.cursor()))
    }

    pub(super) fn split_mut(&mut self, seq: u64) -> Option<&mut SplitMessage> {
        self.unsettled.get_mut(&seq)?.split.as_deref_mut()
    }

    pub(super) fn defer_gaps(&mut self, defers_gaps: bool) {
        self.defers_gaps = defers_gaps;
    }

    /// Identifies the records of an unsettled message.
    pub(super) fn digest(&self, seq: u64) -> Option<u64> {
        self.unsettled.get(&seq).map(UnsettledMessage::digest)
    }

    /// Returns the ingest time of the oldest message that is unsettled or parked.
    pub(super) fn oldest_ms(&self) -> Option<i64> {
        let oldest = self
            .unsettled
            .values()
            .next()
            .map(|message| message.ingest_time_ms);
        oldest
            .into_iter()
            .chain(self.progress.oldest_parked_ms(self.sink))
            .min()
    }

    /// Adds the records of the messages up to a mark. Returns those that no earlier run has settled.
    pub(super) fn extend(
        &mut self,
        mut records: Vec<SinkRecord>,
        until: &ProgressMark,
        key_of: impl Fn(RecordId, &Message) -> u64,
    ) -> Vec<UnsettledRecord> {
        let mut ids = Vec::with_capacity(records.len());
        for parts in records.chunk_by_mut(|a, b| a.seq == b.seq) {
            self.add_message(parts, &key_of, &mut ids);
        }

        self.add_gap(self.end..until.next);
        self.end = self.end.max(until.next);
        if let Some(position) = &until.position {
            source_position::merge(&mut self.position_at_end, position);
        }
        self.advance();

        ids.into_iter()
            .zip(records)
            .filter_map(|(found, SinkRecord { message, .. })| {
                found.map(|(id, key, parts)| UnsettledRecord {
                    id,
                    key,
                    message,
                    parts,
                })
            })
            .collect()
    }

    /// Adds messages that were not routed to this sink.
    fn add_gap(&mut self, gap: Range<u64>) {
        if gap.is_empty() {
            return;
        }

        match self.deferred_gaps.last_mut() {
            Some(last) if last.end == gap.start => last.end = gap.end,
            _ => self.deferred_gaps.push(gap),
        }
        if !self.defers_gaps || self.unsettled.is_empty() {
            self.settle_gaps();
        }
    }

    fn settle_gaps(&mut self) {
        for gap in self.deferred_gaps.drain(..) {
            // A journal needs no gaps, because the steps find them again.
            self.progress
                .with_settled(self.sink, |settled| settled.insert(gap));
        }
    }

    /// Adds to `found` the ID, the key and the number of parts for each record that is unsettled.
    fn add_message(
        &mut self,
        parts: &mut [SinkRecord],
        key_of: impl Fn(RecordId, &Message) -> u64,
        found: &mut Vec<Option<(RecordId, u64, usize)>>,
    ) {
        let seq = parts[0].seq;
        let count = parts.len();
        let first = found.len();
        for (part, record) in parts.iter_mut().enumerate() {
            record.message.payload.freeze();
            let id = RecordId { seq, part };
            found.push(Some((id, key_of(id, &record.message), count)));
        }
        let keys = found[first..].iter().flatten().map(|(_, key, _)| *key);
        let split = (count > 1).then(|| Box::new(SplitMessage::new(parts, keys)));

        self.add_gap(self.end..seq);
        let digest = split.as_ref().map_or(0, |split| split.digest);
        if (self.progress).with_settled(self.sink, |settled| settled.has_other_parts(seq, digest)) {
            // I4: all of its records are written, so the later messages of their keys must follow again.
            self.change(SettledChange::Forget(seq));
        }
        self.recall_finished(seq, digest);
        self.progress.with_settled(self.sink, |settled| {
            for (part, record) in found[first..].iter_mut().enumerate() {
                record.take_if(|_| settled.contains(seq) || settled.contains_part(seq, part));
            }
        });
        self.end = seq + 1;

        let records = found[first..].iter().flatten().count();
        if records > 0 {
            let message = UnsettledMessage {
                records,
                split,
                ingest_time_ms: parts[0].message.ingest_time_ms,
                position_before: self.position_at_end.take(),
            };
            self.unsettled.insert(seq, message);
        }
        for position in parts
            .iter_mut()
            .filter_map(|record| record.message.position.take())
        {
            source_position::merge(&mut self.position_at_end, &position);
        }
    }

    fn recall_finished(&mut self, seq: u64, digest: u64) {
        if self.finished.contains(seq) {
            self.change(SettledChange::Range(seq..seq + 1));
        } else if !self.finished.has_other_parts(seq, digest) {
            for change in self.finished.part_changes(seq).collect::<Vec<_>>() {
                self.change(change);
            }
        }
    }

    /// Marks records as confirmed, durably dead-lettered, parked or deliberately skipped.
    pub(super) fn settle(&mut self, ids: &[RecordId]) {
        for &id in ids {
            let seq = id.seq;
            let message = self
                .unsettled
                .get_mut(&seq)
                .expect("a record is settled only once");
            message.records -= 1;
            if message.records > 0 {
                let digest = message.digest();
                self.change(SettledChange::Part { id, digest });
                continue;
            }

            let mut position = message.position_before.take();
            self.unsettled.remove(&seq);
            self.change(SettledChange::Range(seq..seq + 1));

            let following = self.position_from(seq);
            if let Some(later) = following.take() {
                source_position::merge(&mut position, &later);
            }
            *following = position;
        }
        if !ids.is_empty() {
            self.settle_gaps();
            self.advance();
        }
    }

    /// Returns the positions that precede the first unsettled message from `seq` on.
    fn position_from(&mut self, seq: u64) -> &mut Option<Position> {
        match self.unsettled.range_mut(seq..).next() {
            Some((_, message)) => &mut message.position_before,
            None => &mut self.position_at_end,
        }
    }

    /// I3: the cursor stops at the oldest unsettled message. This also prompts a checkpoint.
    fn advance(&mut self) {
        let next = self.cursor();
        let position = self.position_from(next).take();
        self.progress
            .advance(self.sink, ProgressMark { next, position });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a run that reads two records of message 0, and one of message 2.
    fn read(
        progress: &Arc<DeliveryProgress>,
        payload: &'static str,
    ) -> (DeliveryWindow, Vec<RecordId>) {
        let records = [0, 0, 2].map(|seq| SinkRecord {
            seq,
            message: Message::new("m", payload),
        });
        let mut window = DeliveryWindow::new(0, progress.clone());
        let unsettled = window.extend(records.into(), &ProgressMark::at(4), |id, _| id.seq);
        (
            window,
            unsettled.into_iter().map(|record| record.id).collect(),
        )
    }

    #[test]
    fn i4_partly_settled_message_resumes_only_with_the_same_records() {
        let progress = Arc::new(DeliveryProgress::new(&[0], None));
        let (mut window, ids) = read(&progress, "a");
        window.settle(&[ids[0], ids[2]]);
        assert_eq!(progress.low().next, 0);
        assert_eq!(read(&progress, "a").1, [ids[1]]);

        let (mut window, repeated) = read(&progress, "b");
        assert_eq!(repeated, ids);
        window.settle(&ids);
        assert_eq!(progress.low().next, 4);
    }
}
