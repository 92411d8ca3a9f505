//! Bounded caches of opened segments and table data, for reading old segments.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use crate::lock::lock;
use crate::segment::SealedSegment;
use crate::{Seq, StreamId};

/// Maximum total index size of the cached open segments.
const SEALED_BYTES_MAX: usize = 16 << 20;
/// Maximum number of cached open segments, each of which holds a file descriptor.
const SEALED_MAX: usize = 32;
const FLOORS_BYTES_MAX: usize = 8 << 20;
const FLOORS_MAX: usize = 1024;

/// Each stream's lowest `next` in a segment, taken from the next segment's table and sorted by
/// stream ID.
pub(crate) type StreamFloors = Vec<(StreamId, Seq)>;

/// An LRU cache keyed by segment number.
#[derive(Debug)]
pub(crate) struct SegmentLruCache<T> {
    values: HashMap<u64, (Arc<T>, usize, u64)>,
    clock: u64,
    bytes: usize,
    bytes_max: usize,
    count_max: usize,
}

impl<T> SegmentLruCache<T> {
    fn new(bytes_max: usize, count_max: usize) -> Self {
        Self {
            values: HashMap::new(),
            clock: 0,
            bytes: 0,
            bytes_max,
            count_max,
        }
    }

    pub(crate) fn get(&mut self, number: u64) -> Option<Arc<T>> {
        self.clock += 1;
        let (value, _, last_used) = self.values.get_mut(&number)?;
        *last_used = self.clock;
        Some(Arc::clone(value))
    }

    pub(crate) fn insert(&mut self, number: u64, value: Arc<T>, bytes: usize) {
        self.remove(number);
        self.clock += 1;
        self.bytes += bytes;
        self.values.insert(number, (value, bytes, self.clock));
        while self.values.len() > 1
            && (self.bytes > self.bytes_max || self.values.len() > self.count_max)
        {
            let oldest = self
                .values
                .iter()
                .min_by_key(|(_, (_, _, last_used))| *last_used);
            let Some((oldest, _)) = oldest else { return };
            let oldest = *oldest;
            self.remove(oldest);
        }
    }

    pub(crate) fn remove(&mut self, number: u64) {
        if let Some((_, bytes, _)) = self.values.remove(&number) {
            self.bytes -= bytes;
        }
    }
}

/// The read caches of a log.
#[derive(Debug)]
pub(crate) struct LogReadCaches {
    sealed: Mutex<SegmentLruCache<SealedSegment>>,
    floors: Mutex<SegmentLruCache<StreamFloors>>,
}

impl Default for LogReadCaches {
    fn default() -> Self {
        Self {
            sealed: Mutex::new(SegmentLruCache::new(SEALED_BYTES_MAX, SEALED_MAX)),
            floors: Mutex::new(SegmentLruCache::new(FLOORS_BYTES_MAX, FLOORS_MAX)),
        }
    }
}

impl LogReadCaches {
    pub(crate) fn sealed(&self, number: u64) -> Option<Arc<SealedSegment>> {
        lock(&self.sealed).get(number)
    }

    pub(crate) fn insert_sealed(&self, sealed: &Arc<SealedSegment>) {
        let bytes = sealed.index.memory_bytes();
        lock(&self.sealed).insert(sealed.header.number, Arc::clone(sealed), bytes);
    }

    pub(crate) fn floors(&self, number: u64) -> Option<Arc<StreamFloors>> {
        lock(&self.floors).get(number)
    }

    pub(crate) fn insert_floors(&self, number: u64, floors: &Arc<StreamFloors>) {
        let bytes = floors.len() * size_of::<(StreamId, Seq)>() + 64;
        lock(&self.floors).insert(number, Arc::clone(floors), bytes);
    }

    /// Evicts a segment from both caches.
    pub(crate) fn evict(&self, number: u64) {
        lock(&self.sealed).remove(number);
        lock(&self.floors).remove(number);
    }
}
