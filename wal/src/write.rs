//! The writer: the one thread that writes segments. While one sync is in flight the next group gathers.
//!
//! Measured with 256 records in flight from one thread, and no faster: gathering a group while its producer still appends,
//! handing a large group to the disk in pieces and clearing the tail in memory meanwhile, a core of its own.

mod ahead;
mod failure;
mod roll;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use crate::batch::Batch;
use crate::format::PAGE;
use crate::format::frame::{FRAME_BYTES, Kind, pack_frame, seal};
use crate::format::pack::Packer;
use crate::options::{Compression, Options, SyncPolicy};
use crate::room::settle;
use crate::segment::Active;
use crate::segment::index::FramePlace;
use crate::shared::Shared;
use crate::shared::ledger::{GroupLimits, Phase, Taken};
use crate::signal::wake_all;
use crate::write::ahead::Ahead;
use crate::{AppendError, Seq};

/// Kept free at the end of a segment: for marks.
pub(crate) const MARK_BYTES: usize = PAGE as usize;
/// Once the log was idle for so long, a mark says that the last group is durable.
const IDLE: Duration = Duration::from_millis(100);

/// After a group the writer looks for the next one for so long, giving way to others: whoever was told often comes back at once, and
/// waking a thread takes about as long.
const AWAKE: Duration = Duration::from_micros(60);

/// How often the writer gives way before a group.
const YIELDS: u32 = 2;
/// A group that does not fit is cut in two only if more than this part of the segment would be left empty.
const WASTE: usize = 32;

/// The thread that writes segments.
#[derive(Debug)]
pub(crate) struct Writer {
    shared: Arc<Shared>,
    active: Active,
    /// `active` is not written again: its file failed (I7), or the next segment has begun.
    poisoned: bool,
    policy: SyncPolicy,
    group_bytes_max: usize,
    next_frame: u64,
    /// All frames below were synced.
    synced_frame: u64,
    last_sync: Instant,
    /// A mark stands behind the last group.
    marked: bool,
    /// Writes that failed since the last that succeeded.
    failures: u32,
    /// Until then it looks for the next batch without going to sleep.
    awake_until: Instant,
    /// How many waited for the last group.
    last_told: usize,
    group: Vec<Taken>,
    places: Vec<FramePlace>,
    /// The frames of the group; those up to `sealed` have their numbers and checks.
    buffer: Vec<u8>,
    sealed: usize,
    checks: Vec<u8>,
    /// Packs frames, if that is wanted.
    packer: Option<Packer>,
    ahead: Ahead,
}

enum Task {
    Group,
    Sync,
    Mark,
    Close,
    Stop,
}

/// Why no new segment was begun.
enum NoSegment {
    NoRoom,
    Failed(io::Error),
}

impl Writer {
    pub(crate) fn new(
        shared: Arc<Shared>,
        active: Active,
        next_frame: u64,
        options: &Options,
    ) -> Self {
        Self {
            shared,
            active,
            poisoned: false,
            policy: options.sync,
            group_bytes_max: options.group_bytes_max,
            next_frame,
            synced_frame: next_frame,
            last_sync: Instant::now(),
            marked: true,
            failures: 0,
            awake_until: Instant::now(),
            last_told: 0,
            group: Vec::new(),
            places: Vec::new(),
            buffer: Vec::new(),
            sealed: 0,
            checks: Vec::new(),
            packer: (options.compression == Compression::Lz4).then(Packer::default),
            ahead: Ahead::default(),
        }
    }

    /// Writes until the log is closed or poisoned.
    pub(crate) fn run(mut self) {
        // I13: after a panic nobody may go on waiting for a write that will never happen.
        if catch_unwind(AssertUnwindSafe(|| self.write_until_closed())).is_err() {
            self.poison_log(&std::io::Error::other("the writer thread panicked"));
        }
    }

    fn write_until_closed(&mut self) {
        loop {
            match self.wait() {
                Task::Group => self.write_next(),
                Task::Sync => self.sync_late(),
                Task::Mark => self.mark(false),
                Task::Close => {
                    self.mark(true);
                    let signals = self.shared.end(Phase::Closed, AppendError::Closed);
                    wake_all(signals);
                    return;
                }
                Task::Stop => return,
            }
        }
    }

    fn wait(&mut self) -> Task {
        let shared = Arc::clone(&self.shared);
        let mut ledger = shared.ledger();
        let idle_since = Instant::now();
        loop {
            if ledger.phase == Phase::Poisoned {
                return Task::Stop;
            }
            let is_closing = ledger.phase == Phase::Closing;
            let awake = self.awake_until > Instant::now();
            if ledger.next_pending().is_none() {
                if is_closing {
                    return Task::Close;
                }
            } else if !awake || is_closing || shared.is_waited_for() {
                return Task::Group;
            }
            if awake {
                // What nobody waits for, such as a trim, may share the sync of what comes in a moment.
                drop(ledger);
                thread::yield_now();
                ledger = shared.ledger();
                continue;
            }
            let due = match self.policy {
                SyncPolicy::Interval(interval) if self.is_unsynced() => {
                    Some((self.last_sync + interval, Task::Sync))
                }
                SyncPolicy::Always if !self.marked => Some((idle_since + IDLE, Task::Mark)),
                _ => None,
            };
            ledger.writer_sleeps = true;
            let poisoned = std::sync::PoisonError::into_inner;
            ledger = match due {
                None => shared.work.wait(ledger).unwrap_or_else(poisoned),
                Some((at, task)) => {
                    let left = at.saturating_duration_since(Instant::now());
                    if left == Duration::ZERO {
                        ledger.writer_sleeps = false;
                        return task;
                    }
                    let waited = shared.work.wait_timeout(ledger, left);
                    waited.unwrap_or_else(std::sync::PoisonError::into_inner).0
                }
            };
            ledger.writer_sleeps = false;
        }
    }

    /// Writes the next group, into a new segment if it does not fit in this one.
    fn write_next(&mut self) {
        if let SyncPolicy::Interval(interval) = self.policy
            && self.is_unsynced()
            && self.last_sync.elapsed() >= interval
        {
            self.sync_late();
        }
        if self.policy != SyncPolicy::Always
            && !self.poisoned
            && let Err(error) = self.ahead.written(&self.active.file, self.active.end)
        {
            self.group.clear();
            self.fail_group(&error);
        }
        self.group.clear();
        self.buffer.clear();
        self.sealed = 0;
        // One large batch does not keep its room for ever.
        self.buffer.shrink_to(2 * self.group_bytes_max);
        self.places.clear();
        let room = if self.poisoned { 0 } else { self.room() };
        let (need, reserved) = {
            let mut ledger = self.shared.ledger();
            // Half a group now would make two syncs of one, and of all that follow: what came back late shares no sync.
            let whole = ledger.pending_bytes().min(self.group_bytes_max);
            if room >= whole || room > self.active.header.capacity as usize / WASTE {
                ledger.take_group(self.limits(room), &mut self.buffer, &mut self.group);
            }
            let next = ledger.next_pending();
            next.map_or((0, true), |parcel| (parcel.bytes.len(), parcel.reserved))
        };
        if !self.group.is_empty() {
            let before = self.begin_page();
            self.gather(room);
            self.write_group(before);
        } else if need > 0 {
            match self.roll(need, reserved) {
                Ok(()) => {}
                Err(NoSegment::NoRoom) => self.become_full(reserved),
                Err(NoSegment::Failed(error)) => self.poison_log(&error),
            }
        }
    }

    /// Puts the frames of the group in the buffer, and of whatever was appended meanwhile. Where several were told together
    /// by the last group they come back together: gives way a few times so that they share the sync. A lone producer is not
    /// waited for: what it appends during this sync goes with the next.
    fn gather(&mut self, room: usize) {
        let mut yields = if self.last_told > 1 { YIELDS } else { 0 };
        let mut from = 0;
        loop {
            self.seal_from(from);
            from = self.group.len();
            let limits = self.limits(room);
            let mut ledger = self.shared.ledger();
            ledger.take_group(limits, &mut self.buffer, &mut self.group);
            drop(ledger);
            if self.group.len() > from {
                continue;
            }
            if yields == 0 || from >= self.last_told {
                return;
            }
            yields -= 1;
            thread::yield_now();
        }
    }

    fn limits(&self, room: usize) -> GroupLimits {
        GroupLimits {
            bytes_max: self.group_bytes_max,
            room,
            // A frame that is packed ends elsewhere than it did.
            copies: self.packer.is_none(),
        }
    }

    fn room(&self) -> usize {
        let room = self.active.header.capacity - self.active.next_page();
        (room as usize).saturating_sub(MARK_BYTES)
    }

    /// I1: a page with frames that were confirmed is not written again, for a disk may lose a page that it is writing when
    /// its power fails. Returns where the segment ended.
    fn begin_page(&mut self) -> u32 {
        let next = self.active.next_page();
        std::mem::replace(&mut self.active.end, next)
    }

    /// Writes and syncs the group that was taken, then wakes who waits for it.
    fn write_group(&mut self, before: u32) {
        let end = self.active.end + self.buffer.len() as u32;
        let frames = self.group.len() as u64;
        let sync = self.policy == SyncPolicy::Always;
        if let Err(error) = self.write_buffer(sync) {
            self.active.end = before;
            self.fail_group(&error);
            return;
        }
        self.active.end = end;
        self.next_frame += frames;
        if sync {
            self.note_sync();
        }
        self.marked = false;
        self.failures = 0;
        let (published, starved) = {
            let mut ledger = self.shared.ledger();
            // I1: only now, behind the sync, is any of it visible as durable.
            let published = ledger.publish(&self.group, &self.places, end);
            ledger.counts.syncs += u64::from(sync);
            (published, ledger.known_room.is_some())
        };
        self.last_told = self.shared.announce(published.decided);
        wake_all(published.signals);
        self.awake_until = Instant::now() + AWAKE;
        // Nobody waits for what follows.
        self.group.clear();
        let evicted = self.shared.ledger().evict();
        drop(evicted);
        if starved {
            settle(&self.shared);
        }
        if self.shared.ledger().trimmed {
            self.shared.pool.kick();
        }
        if self.active.end > self.active.header.capacity / 4 {
            self.shared.pool.go_ahead();
        }
    }

    /// Puts frames behind each other, with their numbers and checks.
    fn seal_from(&mut self, from: usize) {
        let seed = self.active.header.seed();
        for (at, taken) in self.group.iter().enumerate().skip(from) {
            let start = self.sealed;
            if let Some(frame) = &taken.frame {
                self.buffer.extend_from_slice(frame);
            }
            let numbers = (self.next_frame + at as u64, self.synced_frame);
            let appends = taken.steps.iter().filter(|step| step.kind == Kind::Append);
            let mut seqs = appends.flat_map(|step| step.seq.0..step.next().0);
            let frame = &mut self.buffer[start..start + taken.bytes];
            seal(seed, frame, numbers, &mut self.checks, |_| {
                Seq(seqs.next().unwrap_or_default())
            });
            self.sealed = start + taken.bytes;
            let is_packed = match &mut self.packer {
                Some(packer) => pack_frame(seed, &mut self.buffer, start, packer),
                None => false,
            };
            if is_packed {
                self.sealed = self.buffer.len();
            }
            self.places.push(FramePlace {
                at: self.active.end + start as u32,
                end: self.active.end + self.sealed as u32,
                packed_from: is_packed.then_some(taken.bytes as u32),
            });
        }
    }

    /// Writes the buffer at the end of the segment, and zeros behind it.
    fn write_buffer(&mut self, sync: bool) -> io::Result<()> {
        let frames = self.buffer.len();
        let end = self.active.end + frames as u32;
        let padded = self.active.padded_end(end, frames);
        self.buffer.resize(frames + (padded - end) as usize, 0);
        let (file, at) = (&self.active.file, u64::from(self.active.end));
        if sync {
            // I1: before anybody is told.
            file.write_and_sync(&self.buffer, at)
        } else {
            file.write_at(&self.buffer, at)
        }
    }

    /// Whether a sync would make something durable. A file that failed is not synced again (I7).
    fn is_unsynced(&self) -> bool {
        !self.poisoned && self.synced_frame < self.next_frame
    }

    fn note_sync(&mut self) {
        self.synced_frame = self.next_frame;
        self.last_sync = Instant::now();
    }

    /// Syncs the segment being written.
    fn sync(&mut self) -> io::Result<()> {
        self.ahead.finish()?;
        self.active.file.sync_data()
    }

    /// Syncs what was written without a sync.
    fn sync_late(&mut self) {
        match self.sync() {
            Ok(()) => {
                self.note_sync();
                self.shared.ledger().counts.syncs += 1;
            }
            Err(error) => {
                self.group.clear();
                self.fail_group(&error);
            }
        }
    }

    /// Writes a frame without a batch of anybody: that all before it is durable, or that the log is closed.
    fn mark(&mut self, close: bool) {
        self.marked = true;
        if self.poisoned || self.active.next_page() == self.active.header.capacity {
            return;
        }
        let before = self.begin_page();
        self.buffer.clear();
        self.buffer.extend_from_slice(&Batch::mark(close).buffer);
        let seed = self.active.header.seed();
        let numbers = (self.next_frame, self.synced_frame);
        seal(seed, &mut self.buffer, numbers, &mut self.checks, |_| {
            Seq::ZERO
        });
        debug_assert!(self.buffer.len() >= FRAME_BYTES);
        let end = self.active.end + self.buffer.len() as u32;
        let written = self.ahead.finish().and_then(|()| self.write_buffer(close));
        match written {
            Ok(()) => {
                self.active.end = end;
                self.next_frame += 1;
                if close {
                    self.note_sync();
                }
                if let Some(active) = &mut self.shared.ledger().active {
                    active.end = end;
                }
            }
            Err(error) => {
                self.active.end = before;
                self.fail_group(&error);
            }
        }
    }
}
