//! Looks into the messages that a workflow's buffer holds, the newest first, and sends some of them once more.

use hermod_sdk::Text;
use hermod_wal::{Batch, Log, ReadLimit, Seq, StreamId, Visibility};
use memchr::memmem::Finder;

use crate::{
    clock,
    dead_letter::Place,
    engine::Workflow,
    envelope::{self, Envelope, Form, Replay, Target},
    epoch,
    glimpse::Glimpse,
    log::{DataLog, LogError},
    seek,
    shapes::Shapes,
    stranded::stream_of,
};

/// Records that are read at once.
const CHUNK: u64 = 256;

/// Bytes that are searched for one answer (I9): whoever wants more asks again from there.
const SEARCHED_BYTES: usize = 64 << 20;

/// Bytes of each message that are shown; where something is looked for it may stand further behind.
const SHOWN_BYTES: usize = 4 << 10;

/// Which messages are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Only lower numbers.
    pub before: Option<u64>,
    /// Only those that came in at this time or later, in milliseconds since 1970.
    pub from_ms: Option<i64>,
    /// Only those that came in earlier than this.
    pub until_ms: Option<i64>,
    /// Only those in whose id, key or payload this stands.
    pub contains: Option<String>,
    /// So many at most.
    pub limit: usize,
    /// Whether more than the beginning of each is to be shown.
    pub is_whole: bool,
}

/// A message of a buffer.
#[derive(Clone, Debug)]
pub struct Buffered {
    /// Its number, as the sinks' cursors count.
    pub seq: u64,
    /// How it came.
    pub message: Glimpse,
}

/// What was found.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// The messages, the newest first.
    pub messages: Vec<Buffered>,
    /// Below which number to go on; absent where there is nothing more.
    pub next: Option<u64>,
    /// The lowest number that the times allow.
    pub first: u64,
    /// When the oldest message came in that the buffer still has, in milliseconds since 1970.
    pub oldest_ms: Option<i64>,
    /// The epoch whose numbers these are.
    pub epoch: u64,
}

/// Looks into the buffer of a workflow that is this node's, whether it runs or not; `None` where it has none in the log.
pub fn browse(log: &Log, workflow: &str, wanted: &Wanted) -> Option<Found> {
    let (name, stream) = stream_of(log, workflow)?;
    let bounds = log.bounds(stream)?;
    let (first, end) = (bounds.first.0, bounds.durable.0);
    let place = |at_ms| seek::first_at(log, stream, (first, end), at_ms);
    let low = wanted.from_ms.map_or(first, place);
    let high = wanted.until_ms.map_or(end, place);
    let mut high = wanted.before.map_or(high, |before| before.min(high));
    let search = Search {
        log,
        stream,
        shapes: Shapes::new(log.clone(), name.into()),
        finder: wanted.contains.as_deref().map(Finder::new),
        is_whole: wanted.is_whole,
    };
    let mut found = Found {
        first: low,
        epoch: epoch::latest(log, workflow),
        oldest_ms: (first < end)
            .then(|| seek::time_at(log, stream, first))
            .flatten(),
        ..Found::default()
    };
    let mut searched = 0;
    while high > low && found.messages.len() < wanted.limit && searched < SEARCHED_BYTES {
        let from = high.saturating_sub(CHUNK).max(low);
        let mut some = search.read((from, high), &mut searched);
        some.reverse();
        let room = wanted.limit - found.messages.len();
        high = match some.get(room.saturating_sub(1)) {
            Some(last) if some.len() > room => last.seq,
            _ => from,
        };
        some.truncate(room);
        found.messages.extend(some);
    }
    found.next = (high > low).then_some(high);
    Some(found)
}

struct Search<'a> {
    log: &'a Log,
    stream: StreamId,
    shapes: Shapes,
    finder: Option<Finder<'a>>,
    is_whole: bool,
}

impl Search<'_> {
    /// Reads the messages of some numbers that fit, in their order. What is damaged is passed: the workflow has named it.
    fn read(&self, (from, until): (u64, u64), searched: &mut usize) -> Vec<Buffered> {
        let mut found = Vec::new();
        let mut next = from;
        while next < until {
            let limit = ReadLimit {
                records: (until - next) as usize,
                bytes: 8 << 20,
            };
            let records = self
                .log
                .read(self.stream, Seq(next), limit, Visibility::Durable);
            let Ok(records) = records else {
                next += 1;
                continue;
            };
            let Some(last) = records.last() else { break };
            next = last.seq.0 + 1;
            for record in &records {
                *searched += record.payload.len();
                let is_wanted = self.holds(&record.payload);
                let decoded = is_wanted
                    .then(|| envelope::decode(&record.payload, &|id| self.shapes.find(id)).ok());
                if let Some(Envelope { message, .. }) = decoded.flatten() {
                    found.push(Buffered {
                        seq: record.seq.0,
                        message: Glimpse::of(&message, self.shown_bytes()),
                    });
                }
            }
        }
        found
    }

    fn shown_bytes(&self) -> usize {
        if self.is_whole || self.finder.is_some() {
            Glimpse::BYTES_MAX
        } else {
            SHOWN_BYTES
        }
    }

    /// Whether what is looked for stands anywhere in a record: id, key and payload stand there as they are.
    fn holds(&self, record: &[u8]) -> bool {
        let finder = self.finder.as_ref();
        finder.is_none_or(|finder| finder.find(record).is_some())
    }
}

/// Which messages are to be sent once more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Again {
    /// The first number, and the one behind the last.
    pub seqs: (u64, u64),
    /// Only those in which this stands.
    pub contains: Option<String>,
    /// For these sinks.
    pub sinks: Vec<Text>,
}

/// Says whether a text stands in a message.
type Holds = fn(&Glimpse, &str) -> bool;

impl Workflow {
    /// Puts messages that the buffer still has into it once more, as they came, and returns how many, and from which number on to go on; each
    /// call takes some thousand at most. `None` where the workflow keeps none in the log.
    ///
    /// `holds` has the last word on whether a text stands in a message: a record has more in it than people are shown.
    ///
    /// # Errors
    /// What the log says; nothing was put in then.
    pub async fn send_again(
        &self,
        log: &Log,
        again: &Again,
        holds: Holds,
    ) -> Result<Option<(u64, Option<u64>)>, LogError> {
        let Some(place) = Place::in_use(log, self.id()) else {
            return Ok(None);
        };
        let (reader, wanted) = (log.clone(), again.clone());
        let (name, stream) = (place.name().clone(), place.stream());
        let read = tokio::task::spawn_blocking(move || {
            read_again(&reader, (name, stream), &wanted, holds)
        });
        let (replays, next) = read.await.unwrap_or_default();
        if !replays.is_empty() {
            let data = DataLog::new(log.clone());
            let enqueued = data.enqueue(|| {
                let mut batch = Batch::new();
                for (message, replay) in &replays {
                    batch.append_with(stream, |out| {
                        envelope::encode(message, Some(replay), Form::Whole, out);
                    });
                }
                place.record(log, &[], &mut batch);
                batch
            });
            let ticket = enqueued.await?;
            let first = ticket.first(stream).map_or(0, |first| first.0);
            ticket.await?;
            let mut batch = Batch::new();
            place.record_end(log, first + replays.len() as u64, &mut batch);
            if !batch.is_empty() {
                // Nobody has to wait for it: until it is there, the buffer counts as one with replays.
                drop(log.append(batch));
            }
        }
        Ok(Some((replays.len() as u64, next)))
    }
}

/// Messages that are put back at once, and their bytes.
const AGAIN: (usize, usize) = (1_000, 4 << 20);

type Replays = Vec<(hermod_sdk::Message, Replay)>;

/// Reads messages with what says where they go.
fn read_again(
    log: &Log,
    (name, stream): (Text, StreamId),
    again: &Again,
    holds: Holds,
) -> (Replays, Option<u64>) {
    let shapes = Shapes::new(log.clone(), name);
    let finder = again.contains.as_deref().map(Finder::new);
    let now_ms = clock::now_ms();
    let (mut next, until) = again.seqs;
    let first = log.bounds(stream).map_or(next, |bounds| bounds.first.0);
    next = next.max(first);
    let mut replays: Replays = Vec::new();
    let (mut bytes, mut searched) = (0, 0);
    while next < until && replays.len() < AGAIN.0 && bytes < AGAIN.1 && searched < SEARCHED_BYTES {
        let limit = ReadLimit {
            records: ((until - next) as usize).min(AGAIN.0 - replays.len()),
            bytes: AGAIN.1,
        };
        let Ok(records) = log.read(stream, Seq(next), limit, Visibility::Durable) else {
            next += 1;
            continue;
        };
        let Some(last) = records.last() else { break };
        next = last.seq.0 + 1;
        for record in &records {
            searched += record.payload.len();
            let fits = finder
                .as_ref()
                .is_none_or(|finder| finder.find(&record.payload).is_some());
            if !fits {
                continue;
            }
            let find = |id| shapes.find(id);
            let Ok(Envelope {
                mut message,
                replay,
            }) = envelope::decode(&record.payload, &find)
            else {
                continue;
            };
            let is_held = |text| holds(&Glimpse::of(&message, Glimpse::BYTES_MAX), text);
            if !again.contains.as_deref().is_none_or(is_held) {
                continue;
            }
            bytes += record.payload.len();
            // It must not move the source, and it comes now.
            message.position = None;
            message.ingest_time_ms = now_ms;
            let sinks = again.sinks.clone();
            let target = match replay.map(|replay| replay.target) {
                Some(Target::Sinks(_)) => Target::Sinks(sinks),
                Some(Target::Graph(_)) => Target::Graph(sinks),
                Some(Target::Decoder(_)) | None => Target::Decoder(sinks),
            };
            replays.push((message, Replay { target, of: None }));
        }
    }
    let more = next < until
        && log
            .bounds(stream)
            .is_some_and(|bounds| next < bounds.durable.0);
    (replays, more.then_some(next))
}
