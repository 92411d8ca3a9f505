//! The log's in-memory state: streams, registers, the tail, and batches that are appended but not
//! yet durable.

mod append;
mod outcome;
mod tail;

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::format::contents::LogStreamContents;
use crate::format::table::{SegmentTable, StreamTableEntry};
use crate::segment::index::SegmentIndex;
use crate::segment::{ActiveSegment, SegmentPin};
use crate::seq::StreamIdMap;
use crate::shared::erasure::SealRequest;
use crate::shared::quota::{DefaultGroupQuota, QuotaGroup};
use crate::signal::LogWakeSignal;
use crate::{Seq, StreamId};

pub(crate) use outcome::{DequeuedBatch, WriteGroupLimits};
pub(crate) use tail::{LogTail, TailBatch, TailSlice};

/// The log's lifecycle phase, which determines whether it accepts batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogPhase {
    Open,
    Full,
    Poisoned,
    Closing,
    Closed,
}

/// Size limits of the in-memory state, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogSizeLimits {
    pub(crate) batch: usize,
    /// The largest batch that may use the reserve.
    pub(crate) reserved_batch: usize,
    pub(crate) pending: usize,
    pub(crate) tail: usize,
    pub(crate) table: usize,
}

/// Counters since the log was opened.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogCounters {
    pub(crate) groups: u64,
    pub(crate) syncs: u64,
    pub(crate) batches: u64,
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    pub(crate) failed_batches: u64,
    pub(crate) damage: u64,
    pub(crate) poisoned_files: u64,
    pub(crate) moved_bytes: u64,
}

/// The in-memory state of a stream.
#[derive(Debug)]
pub(crate) struct LogStreamState {
    /// The stream's name and durable contents.
    pub(crate) durable: StreamTableEntry,
    /// The stream's contents including all appended batches.
    pub(crate) appended: LogStreamContents,
    /// Whether the stream exists in the appended state. `declared` is the same for the durable
    /// state.
    pub(crate) exists: bool,
    pub(crate) declared: bool,
    /// Maximum size of the stream's records.
    pub(crate) quota_bytes: Option<u64>,
    /// The quota shared with other streams.
    pub(crate) quota_group: Option<Arc<QuotaGroup>>,
    /// Bytes trimmed recently. They raise the default limit of the quota group.
    pub(crate) drained_bytes: u64,
    /// One more than the LSN of the last batch that rewound or restarted the stream.
    pub(crate) rewound_by: u64,
    pub(crate) arrivals: Vec<ArrivalWaiter>,
    runs: tail::TailRuns,
}

/// A waiter for a durable record past a given sequence number.
#[derive(Debug)]
pub(crate) struct ArrivalWaiter {
    pub(crate) id: u64,
    pub(crate) beyond: Seq,
    pub(crate) signal: LogWakeSignal,
}

#[derive(Debug, Default)]
struct RegisterValues {
    appended: Option<Bytes>,
    durable: Option<Bytes>,
}

/// The log's in-memory state, guarded by a single mutex.
#[derive(Debug)]
pub(crate) struct LogMemoryState {
    pub(crate) phase: LogPhase,
    pub(crate) limits: LogSizeLimits,
    pub(crate) streams: StreamIdMap<LogStreamState>,
    names: HashMap<Arc<str>, StreamId>,
    registers: BTreeMap<Arc<str>, RegisterValues>,
    next_id: u32,
    table_bytes: usize,
    tail: LogTail,
    scratch: Vec<append::StagedStream>,
    /// All existing segments, including the active one.
    pub(crate) live: BTreeMap<u64, Arc<SegmentPin>>,
    /// The active segment. Its `end` is the end of its durable data.
    pub(crate) active: Option<ActiveSegment>,
    /// Index of the active segment's durable records.
    pub(crate) index: SegmentIndex,
    /// The remaining space when no more can be allocated. Set while the disk is full.
    pub(crate) remaining_capacity: Option<u64>,
    /// Set once a quota group exists.
    pub(crate) default_quota: Option<DefaultGroupQuota>,
    /// Bytes that ordinary batches may take before they must wait for the capacity thread, which
    /// may need the remaining space for compaction.
    pub(crate) write_credit: u64,
    pub(crate) capacity_waiters: Vec<(u64, LogWakeSignal)>,
    pub(crate) next_waiter: u64,
    pub(crate) counts: LogCounters,
    /// Whether the writer is asleep and must be woken for new batches.
    pub(crate) writer_is_idle: bool,
    /// Whether a durable trim or removal has happened since the capacity thread last checked.
    pub(crate) trimmed: bool,
    /// Whether records may have been dropped since the last erasure began.
    pub(crate) needs_erasure: bool,
    pub(crate) seal_request: Option<SealRequest>,
}

impl LogStreamState {
    fn new(entry: StreamTableEntry, declared: bool) -> Self {
        Self {
            appended: entry.contents,
            durable: entry,
            exists: true,
            declared,
            quota_bytes: None,
            quota_group: None,
            drained_bytes: 0,
            rewound_by: 0,
            arrivals: Vec::new(),
            runs: tail::TailRuns::new(),
        }
    }
}

impl LogMemoryState {
    pub(crate) fn new(table: &SegmentTable, limits: LogSizeLimits) -> Self {
        let mut streams = StreamIdMap::default();
        let mut names = HashMap::new();
        for (id, entry) in &table.streams {
            streams.insert(*id, LogStreamState::new(entry.clone(), true));
            names.insert(Arc::clone(&entry.name), *id);
        }
        let registers = table.registers.iter().map(|(name, value)| {
            let register = RegisterValues {
                appended: Some(value.clone()),
                durable: Some(value.clone()),
            };
            (Arc::clone(name), register)
        });
        Self {
            phase: LogPhase::Open,
            limits,
            streams,
            names,
            registers: registers.collect(),
            next_id: table.next_id.max(1),
            table_bytes: table.bytes(),
            tail: LogTail::default(),
            scratch: Vec::new(),
            live: BTreeMap::new(),
            active: None,
            index: SegmentIndex::default(),
            remaining_capacity: None,
            default_quota: None,
            write_credit: u64::MAX,
            capacity_waiters: Vec::new(),
            next_waiter: 0,
            counts: LogCounters::default(),
            writer_is_idle: false,
            trimmed: true,
            needs_erasure: true,
            seal_request: None,
        }
    }

    pub(crate) fn find(&self, name: &str) -> Option<StreamId> {
        self.names.get(name).copied()
    }

    /// Returns the stream if it exists in the appended state.
    pub(crate) fn stream(&self, id: StreamId) -> Option<&LogStreamState> {
        self.streams.get(&id).filter(|stream| stream.exists)
    }

    pub(crate) fn register(&self, name: &str) -> Option<Bytes> {
        self.registers.get(name)?.appended.clone()
    }

    pub(crate) fn registers(&self, prefix: &str) -> Vec<(String, Bytes)> {
        self.registers
            .range::<str, _>((Bound::Included(prefix), Bound::Unbounded))
            .take_while(|(name, _)| name.starts_with(prefix))
            .filter_map(|(name, value)| Some((name.to_string(), value.appended.clone()?)))
            .collect()
    }

    pub(crate) fn pending_bytes(&self) -> usize {
        self.tail.pending_bytes
    }

    pub(crate) fn tail(&mut self) -> &mut LogTail {
        &mut self.tail
    }

    pub(crate) fn waiter_id(&mut self) -> u64 {
        self.next_waiter += 1;
        self.next_waiter
    }

    /// Returns the durable table, for a segment that starts now.
    pub(crate) fn durable_table(&self) -> SegmentTable {
        let streams = self.streams.iter().filter(|(_, stream)| stream.declared);
        let streams = streams.map(|(id, stream)| (*id, stream.durable.clone()));
        let registers = self
            .registers
            .iter()
            .filter_map(|(name, register)| Some((Arc::clone(name), register.durable.clone()?)));
        SegmentTable {
            next_id: self.next_id,
            streams: streams.collect(),
            registers: registers.collect(),
        }
    }

    /// Makes a segment the active one and returns the previous segment's index.
    pub(crate) fn begin_segment(&mut self, active: ActiveSegment) -> SegmentIndex {
        for stream in self.streams.values_mut() {
            stream.durable.lowest_next = stream.durable.contents.next;
        }
        self.live
            .insert(active.header.number, Arc::clone(&active.pin));
        self.active = Some(active);
        std::mem::take(&mut self.index)
    }

    /// Returns whether backpressure has ended, so that capacity waiters should be woken.
    pub(crate) fn has_capacity(&self) -> bool {
        self.phase != LogPhase::Full
            && self.write_credit > 0
            && self.tail.pending_bytes <= self.limits.pending / 2
    }

    /// Returns whether there may be segments to reclaim, or writers have run out of credit.
    pub(crate) fn needs_capacity_thread(&self) -> bool {
        self.trimmed || self.write_credit == 0
    }

    pub(crate) fn take_capacity_waiters(&mut self) -> Vec<LogWakeSignal> {
        std::mem::take(&mut self.capacity_waiters)
            .into_iter()
            .map(|(_, signal)| signal)
            .collect()
    }

    /// Removes and returns all waiters for records or capacity.
    pub(crate) fn take_waiters(&mut self) -> Vec<LogWakeSignal> {
        let mut signals = self.take_capacity_waiters();
        for stream in self.streams.values_mut() {
            signals.extend(stream.arrivals.drain(..).map(|waiter| waiter.signal));
        }
        signals
    }
}
