//! A ring buffer of a stream's recent events, which subscribers resume from.

use std::{
    collections::{HashMap, VecDeque},
    hash::{BuildHasher as _, RandomState},
};

use super::{BroadcastEvent, EventId, ReceivedEvents};

/// Maximum bytes of events returned per read. A larger event is returned on its own.
const READ_BYTES_MAX: usize = 64 << 10;

/// Memory overhead of an event, in addition to its text.
const OVERHEAD_BYTES: usize = 128;

/// A bounded buffer of a stream's most recent events (I9).
#[derive(Debug)]
pub(super) struct EventRing {
    messages_max: usize,
    bytes_max: usize,
    events: VecDeque<BroadcastEvent>,
    bytes: usize,
    /// Index of the oldest event.
    first_index: u64,
    /// Index of each event, by ID.
    indexes: HashMap<EventId, u64>,
    /// The position immediately before the oldest event, under every ID that a subscriber may have
    /// for it. Never empty.
    predecessors: Vec<EventId>,
}

impl EventRing {
    /// Creates an empty ring with no knowledge of earlier events.
    pub(super) fn new(messages_max: usize, bytes_max: usize) -> Self {
        // Random, so that it cannot be confused with the start of an earlier ring.
        let start = RandomState::new().hash_one(0);
        Self {
            messages_max,
            bytes_max,
            events: VecDeque::new(),
            bytes: 0,
            first_index: 0,
            indexes: HashMap::new(),
            predecessors: vec![EventId::before(start, 0)],
        }
    }

    /// Changes the retention limits.
    pub(super) fn set_limits(&mut self, messages_max: usize, bytes_max: usize) {
        (self.messages_max, self.bytes_max) = (messages_max, bytes_max);
        self.evict();
    }

    /// Records where the first batch starts, so that a subscriber resuming from the preceding
    /// record sees no gap.
    pub(super) fn mark_start(&mut self, buffer: u64, first: u64) {
        let is_fresh =
            self.first_index == 0 && self.events.is_empty() && self.predecessors.len() == 1;
        if let Some(last) = first.checked_sub(1).filter(|_| is_fresh) {
            self.predecessors.push(EventId::before(buffer, last));
        }
    }

    /// Adds an event, unless it is already present.
    pub(super) fn push(&mut self, event: BroadcastEvent) {
        if self.indexes.contains_key(&event.id) {
            return;
        }
        self.indexes.insert(event.id, self.end());
        self.bytes += size(&event);
        self.events.push_back(event);
        self.evict();
    }

    fn evict(&mut self) {
        while self.events.len() > self.messages_max
            || (self.bytes > self.bytes_max && self.events.len() > 1)
        {
            let Some(oldest) = self.events.pop_front() else {
                break;
            };
            self.bytes -= size(&oldest);
            self.indexes.remove(&oldest.id);
            self.first_index += 1;
            self.predecessors = vec![oldest.id];
        }
    }

    fn end(&self) -> u64 {
        self.first_index + self.events.len() as u64
    }

    /// Returns the index of the event that follows `id`, or `None` if there may be a gap.
    fn index_after(&self, id: &EventId) -> Option<u64> {
        let index = self.indexes.get(id).map(|index| index + 1);
        let is_before = || {
            self.predecessors
                .iter()
                .any(|predecessor| predecessor.has_same_position(id))
        };
        index.or_else(|| is_before().then_some(self.first_index))
    }

    /// Returns the events after an ID, or the starting position for a new subscriber.
    pub(super) fn read(&self, after: Option<&str>) -> ReceivedEvents {
        let last = self.events.back().map(|event| event.id);
        let Some(after) = after else {
            return ReceivedEvents {
                gap: None,
                events: Vec::new(),
                place: last.unwrap_or(self.predecessors[0]),
            };
        };
        let resume_from = after.parse().ok();
        let resume_from = resume_from.and_then(|id| Some((id, self.index_after(&id)?)));
        let (position, index) = resume_from.unwrap_or((self.predecessors[0], self.first_index));
        let mut bytes = 0;
        let fits = |event: &&BroadcastEvent| {
            let is_first = bytes == 0;
            bytes += event.text.len().max(1);
            is_first || bytes <= READ_BYTES_MAX
        };
        let offset = (index - self.first_index) as usize;
        let events: Vec<_> = self
            .events
            .range(offset..)
            .take_while(fits)
            .cloned()
            .collect();
        ReceivedEvents {
            gap: resume_from.is_none().then_some(position),
            place: events.last().map_or(position, |event| event.id),
            events,
        }
    }
}

fn size(event: &BroadcastEvent) -> usize {
    event.text.len() + OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Message, SinkRecord};

    fn id(buffer: &str, seq: u64) -> EventId {
        let message = Message::new(format!("m{seq}"), "");
        EventId::new(buffer, &SinkRecord { seq, message })
    }

    fn event(buffer: &str, seq: u64) -> BroadcastEvent {
        BroadcastEvent::new(id(buffer, seq), format!("{seq}"))
    }

    fn ring(seqs: std::ops::Range<u64>) -> EventRing {
        let mut ring = EventRing::new(3, 1 << 20);
        ring.mark_start(crate::fingerprint(b"a"), seqs.start);
        seqs.for_each(|seq| ring.push(event("a", seq)));
        ring
    }

    /// Reads after an event. Returns whether there is a gap, and the events.
    fn read_after(ring: &EventRing, after: &EventId) -> (bool, Vec<String>) {
        let found = ring.read(Some(&after.to_string()));
        let text = |event: &BroadcastEvent| String::from_utf8(event.text.to_vec()).unwrap();
        (found.gap.is_some(), found.events.iter().map(text).collect())
    }

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn subscriber_resumes_after_last_event_and_sees_gaps() {
        let ring = ring(5..10);
        assert_eq!(read_after(&ring, &id("a", 8)), (false, texts(&["9"])));
        assert_eq!(read_after(&ring, &id("a", 9)), (false, vec![]));
        // The most recently evicted event: there is no gap after it.
        let rest = texts(&["7", "8", "9"]);
        assert_eq!(read_after(&ring, &id("a", 6)), (false, rest.clone()));
        assert_eq!(read_after(&ring, &id("a", 5)), (true, rest.clone()));
        assert_eq!(read_after(&ring, &id("b", 8)), (true, rest));
        let found = ring.read(Some("17"));
        assert_eq!(found.gap, Some(id("a", 6)));
        // A subscriber that was notified of the gap resumes from there and is not notified again.
        assert!(!read_after(&ring, &id("a", 6)).0);
    }

    #[test]
    fn new_subscriber_receives_only_new_events() {
        for (mut ring, next) in [(ring(0..0), 0), (ring(0..2), 2)] {
            let found = ring.read(None);
            assert!(found.events.is_empty() && found.gap.is_none());
            assert_eq!(read_after(&ring, &found.place), (false, vec![]));
            ring.push(event("a", next));
            assert_eq!(
                read_after(&ring, &found.place),
                (false, texts(&[&next.to_string()]))
            );
        }
    }

    #[test]
    fn no_gap_after_restart_if_first_batch_follows_last_event() {
        let fresh = ring(0..0);
        assert_eq!(
            read_after(&fresh, &id("a", 4)),
            (true, vec![]),
            "a gap is possible"
        );
        let next = ring(5..7);
        assert_eq!(read_after(&next, &id("a", 4)), (false, texts(&["5", "6"])));
        assert!(read_after(&next, &id("a", 3)).0);
        assert!(
            read_after(&next, &fresh.read(None).place).0,
            "from another ring"
        );
    }

    #[test]
    fn redelivered_events_are_published_once() {
        let mut ring = ring(0..3);
        (0..3).for_each(|seq| ring.push(event("a", seq)));
        assert_eq!(read_after(&ring, &id("a", 0)), (false, texts(&["1", "2"])));
        // A different message with the same sequence number, as after restoring the log from a
        // backup.
        let other = SinkRecord {
            seq: 2,
            message: Message::new("other", ""),
        };
        ring.push(BroadcastEvent::new(EventId::new("a", &other), "other"));
        assert_eq!(read_after(&ring, &id("a", 2)), (false, texts(&["other"])));
    }

    #[test]
    fn i9_ring_respects_byte_limit_and_reads_in_chunks() {
        let mut ring = EventRing::new(1000, 200 << 10);
        for seq in 0..20 {
            ring.push(BroadcastEvent::new(id("a", seq), vec![b'x'; 30 << 10]));
        }
        assert_eq!(ring.events.len(), 6);
        assert!(ring.bytes <= 200 << 10 && ring.indexes.len() == 6);
        let found = ring.read(Some(&id("a", 13).to_string()));
        assert_eq!((found.events.len(), found.place), (2, id("a", 15)));
        ring.set_limits(1, 1);
        assert_eq!(ring.events.len(), 1);
    }

    #[test]
    fn event_ids_round_trip_and_reject_other_strings() {
        let event_id = id("a", 7);
        assert_eq!(event_id.to_string().parse(), Ok(event_id));
        let canonical = event_id.to_string();
        for text in [
            "",
            "7",
            "1-2-3",
            &format!("{canonical}-1"),
            &canonical.to_uppercase(),
        ] {
            let is_canonical = text == canonical;
            assert_eq!(text.parse::<EventId>().is_ok(), is_canonical, "{text}");
        }
    }
}
