//! Log-structured cleaning: what is still alive in the oldest segment is moved forward, so that a stream that lags (dead letters, a
//! dead sink) does not pin everything that came after it.

use std::sync::Arc;

use crate::batch::Batch;
use crate::format::moved::Place;
use crate::read::locate::{Trace, Unreadable, sealed};
use crate::read::{Found, read_there};
use crate::segment::Sealed;
use crate::seq::Extent;
use crate::shared::Shared;
use crate::shared::ledger::{Ledger, Phase};
use crate::ticket::Ticket;
use crate::{Seq, StreamId};

/// Bytes moved at a time: little enough that what others append meanwhile is held up by one short write.
const STEP_BYTES: usize = 256 << 10;
/// Operations moved at a time.
const STEP_RECORDS: usize = 1024;

/// What came of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// Records were moved; there may be more.
    Moved,
    /// The stream that was looked at has nothing in the segment.
    Nothing,
    /// Not now.
    Later,
}

/// Whether moving records pays: at least half of what the sealed segments take is dead, so that for each byte moved at least one
/// becomes free.
pub(crate) fn pays(ledger: &Ledger) -> bool {
    let active = ledger
        .active
        .as_ref()
        .map_or(0, |active| active.header.number);
    let sealed = ledger.live.iter().filter(|(number, _)| **number < active);
    let taken: u64 = sealed.map(|(_, pin)| pin.bytes).sum();
    let streams = ledger.streams.values();
    let alive: u64 = streams.map(|stream| stream.durable.held.bytes).sum();
    alive <= taken / 2
}

/// Moves some of the records that streams have in a segment; `ends` says where each stream ended in it.
pub(crate) fn step(shared: &Arc<Shared>, number: u64, ends: &[(StreamId, Seq)]) -> Step {
    let segment = match sealed(shared, number) {
        // What cannot be read now is not known to be lost: the segment stays.
        Ok(segment) if segment.index.unreadable => return Step::Later,
        Ok(segment) => Some(segment),
        Err(Unreadable::Damaged) => None,
        Err(_) => return Step::Later,
    };
    let mut load = Load {
        number,
        segment,
        batch: Batch::with_capacity(STEP_BYTES),
        marks: Vec::new(),
    };
    // I8: on a full disk there is only the room that is kept for cursors and dead letters. It is lent as long as it is certain to
    // come back: if all that is alive in the segment takes little of it.
    let starved = shared.pool.is_starved();
    let borrows_reserve = starved && load.is_light(shared, ends);
    // Where quota groups hold writers back for it, what is left of the active segment is there for the move.
    if starved && !borrows_reserve && !has_own_room(shared) {
        return Step::Later;
    }
    // The last one is known to need the segment, those before it may.
    for (nth, (stream, end)) in ends.iter().rev().enumerate() {
        match load.add(shared, *stream, *end) {
            Step::Nothing if nth == 0 => return Step::Nothing,
            Step::Later if load.marks.is_empty() => return Step::Later,
            Step::Later => break,
            Step::Moved | Step::Nothing if load.is_full() => break,
            Step::Moved | Step::Nothing => {}
        }
    }
    if borrows_reserve {
        load.batch.reserved();
    }
    load.send(shared)
}

fn has_own_room(shared: &Shared) -> bool {
    let ledger = shared.ledger();
    ledger.default_quota.is_some() && ledger.phase == Phase::Open
}

/// Records of one segment on their way forward.
struct Load {
    number: u64,
    /// `None`: nothing of the segment can be read.
    segment: Option<Arc<Sealed>>,
    batch: Batch,
    marks: Vec<(StreamId, u64)>,
}

impl Load {
    fn is_full(&self) -> bool {
        self.batch.bytes() >= STEP_BYTES || self.batch.steps.len() >= STEP_RECORDS
    }

    /// Whether what streams have in the segment takes at most a quarter of the reserve.
    fn is_light(&self, shared: &Shared, ends: &[(StreamId, Seq)]) -> bool {
        let Some(segment) = &self.segment else {
            return false;
        };
        let ledger = shared.ledger();
        let alive = ends.iter().map(|(stream, _)| {
            let held = ledger.streams.get(stream).map(|known| known.durable.held);
            let first = held.filter(|held| !held.is_empty()).map(|held| held.first);
            let runs = segment
                .index
                .runs(*stream)
                .iter()
                .chain(segment.index.moved(*stream));
            let alive = runs.filter(|run| first.is_some_and(|first| run.until > first));
            alive.map(|run| u64::from(run.bytes)).sum::<u64>()
        });
        alive.sum::<u64>() <= shared.pool.reserve_room() / 4
    }

    /// Adds what a stream has in the segment, as much as there is room for.
    fn add(&mut self, shared: &Shared, stream: StreamId, end: Seq) -> Step {
        let found = {
            let ledger = shared.ledger();
            let Some(known) = ledger.streams.get(&stream) else {
                return Step::Nothing;
            };
            let held = known.durable.held;
            let here = Extent {
                first: held.first,
                next: held.next.min(end),
            };
            let parts = known.durable.moved.divide(here);
            ledger
                .mark(stream)
                .zip(Trace::of(&ledger, stream, None))
                .map(|found| (found, parts))
        };
        let Some(((mark, trace), parts)) = found else {
            return Step::Later;
        };
        // Numbers from the bound on were given again, in later segments.
        let Ok(bound) = trace.bound(shared, self.number) else {
            return Step::Later;
        };
        let mut added = Step::Nothing;
        for (mut records, place) in parts {
            let moved = match place {
                None => false,
                Some(Place::Segment(number)) if number == self.number => true,
                Some(_) => continue,
            };
            if !moved {
                records.next = records.next.min(bound);
            }
            while !records.is_empty() && !self.is_full() {
                let Some(next) = self.carry(shared, stream, records, moved) else {
                    return Step::Later;
                };
                records.first = next;
                added = Step::Moved;
            }
        }
        if added == Step::Moved {
            self.marks.push((stream, mark));
        }
        added
    }

    /// Adds the first of some records; returns the number behind what was added.
    fn carry(
        &mut self,
        shared: &Shared,
        stream: StreamId,
        records: Extent,
        moved: bool,
    ) -> Option<Seq> {
        let found = match &self.segment {
            Some(segment) => read_there(segment, stream, records, moved, STEP_BYTES),
            None => Found::Missing(records.next),
        };
        match found {
            Found::Records(found) => {
                for record in &found {
                    self.batch.carry(stream, record.seq, &record.payload);
                }
                found.last().map(|last| last.seq.next())
            }
            // I6: named now and to whoever reads them; the file stays under its second name.
            Found::Missing(next) => {
                let lost = Extent { next, ..records };
                shared.damaged(self.number, 0);
                tracing::error!(
                    segment = self.number, %stream, from = %lost.first, to = %lost.next,
                    "records are lost to damage in the log"
                );
                self.batch.lose(stream, lost, self.number);
                Some(next)
            }
            Found::Unreadable => {
                // Indexed anew the next time, so that only what is damaged is missed.
                shared.caches.forget(self.number);
                shared.indexes.forget(self.number);
                None
            }
        }
    }

    fn send(self, shared: &Arc<Shared>) -> Step {
        let bytes = self.batch.bytes() as u64;
        let accepted = shared.ledger().append_moved(self.batch, &self.marks);
        let Some(Ok(accepted)) = accepted else {
            return Step::Later;
        };
        if accepted.wake_writer {
            shared.work.notify_one();
        }
        match Ticket::new(Arc::clone(shared), accepted.lsn, None, Vec::new()).wait() {
            Ok(_) => {
                shared.ledger().counts.moved_bytes += bytes;
                Step::Moved
            }
            Err(_) => Step::Later,
        }
    }
}
