//! Dead-letter states, stored as two bits each, 8,192 to a 2 KiB register.

use std::ops::Range;

use bytes::Bytes;
use hermod_wal::{Batch, Log};

use super::{
    DeadLetterState,
    kept::{KeptIndex, KeptLayout},
};
use crate::storage::keys;

/// Dead letters per register.
pub(super) const MARKS_PER_CHUNK: u64 = 8192;
const CHUNK_BYTES: usize = (MARKS_PER_CHUNK / 4) as usize;

/// Reads the marks of nearby dead letters, caching the current register.
pub(super) struct MarkReader<'a> {
    log: &'a Log,
    workflow: &'a str,
    chunk: Option<(u64, Option<Bytes>)>,
}

impl<'a> MarkReader<'a> {
    pub(super) fn new(log: &'a Log, workflow: &'a str) -> Self {
        Self {
            log,
            workflow,
            chunk: None,
        }
    }

    /// Returns the state of a dead letter.
    pub(super) fn state(&mut self, seq: u64) -> DeadLetterState {
        let chunk_index = seq / MARKS_PER_CHUNK;
        if self
            .chunk
            .as_ref()
            .is_none_or(|(cached, _)| *cached != chunk_index)
        {
            let register = self.log.register(&keys::marks(self.workflow, chunk_index));
            self.chunk = Some((chunk_index, register));
        }
        let bytes = self.chunk.as_ref().and_then(|(_, bytes)| bytes.as_ref());
        bytes.map_or(DeadLetterState::Open, |bytes| get(bytes, seq))
    }
}

pub(super) fn count_open(log: &Log, workflow: &str, first: u64, next: u64) -> u64 {
    let mut open = 0;
    let mut seq = first;
    while seq < next {
        let end = ((seq / MARKS_PER_CHUNK + 1) * MARKS_PER_CHUNK).min(next);
        match log.register(&keys::marks(workflow, seq / MARKS_PER_CHUNK)) {
            None => open += end - seq,
            Some(chunk) => {
                open += (seq..end)
                    .filter(|seq| get(&chunk, *seq) == DeadLetterState::Open)
                    .count() as u64;
            }
        }
        seq = end;
    }
    open
}

/// Adds the marks to a batch and returns the lowest sequence number in `bounds` that is still open.
///
/// Registers of fully trimmed chunks are removed in the same batch, unless they have kept dead
/// letters.
pub(super) fn put(
    log: &Log,
    workflow: &str,
    seqs: &[u64],
    new_state: DeadLetterState,
    bounds: Range<u64>,
    batch: &mut Batch,
) -> u64 {
    let mut chunks: std::collections::BTreeMap<u64, Vec<u8>> = std::collections::BTreeMap::new();
    for seq in seqs {
        let chunk = seq / MARKS_PER_CHUNK;
        let bytes = chunks
            .entry(chunk)
            .or_insert_with(|| load(log, workflow, chunk));
        set(bytes, *seq, new_state);
    }
    let mut reader = MarkReader::new(log, workflow);
    let mut state = |seq: u64| match chunks.get(&(seq / MARKS_PER_CHUNK)) {
        Some(bytes) => get(bytes, seq),
        None => reader.state(seq),
    };
    let first_open = bounds
        .clone()
        .find(|seq| state(*seq) == DeadLetterState::Open)
        .unwrap_or(bounds.end);

    let kept = KeptIndex::read(log, workflow);
    if let Some(first) = kept.layout.first_open.filter(|first| seqs.contains(first)) {
        let layout = KeptLayout {
            first_open: kept
                .numbers(first)
                .find(|seq| state(*seq) == DeadLetterState::Open),
            ..kept.layout
        };
        layout.put(workflow, batch);
    }

    for (chunk, bytes) in &chunks {
        if *chunk >= first_open / MARKS_PER_CHUNK || kept.has_chunk(*chunk) {
            batch.set(&keys::marks(workflow, *chunk), bytes);
        }
    }
    for chunk in bounds.start / MARKS_PER_CHUNK..first_open / MARKS_PER_CHUNK {
        if !kept.has_chunk(chunk) {
            batch.unset(&keys::marks(workflow, chunk));
        }
    }
    first_open
}

fn load(log: &Log, workflow: &str, chunk: u64) -> Vec<u8> {
    let mut bytes = log
        .register(&keys::marks(workflow, chunk))
        .map_or_else(Vec::new, |bytes| bytes.to_vec());
    bytes.resize(CHUNK_BYTES, 0);
    bytes
}

fn bit_position(seq: u64) -> (usize, u32) {
    let index = seq % MARKS_PER_CHUNK;
    ((index / 4) as usize, (index % 4) as u32 * 2)
}

fn get(bytes: &[u8], seq: u64) -> DeadLetterState {
    let (byte, shift) = bit_position(seq);
    match bytes.get(byte).map_or(0, |byte| byte >> shift & 3) {
        0 => DeadLetterState::Open,
        1 => DeadLetterState::Replayed,
        _ => DeadLetterState::Discarded,
    }
}

fn set(bytes: &mut [u8], seq: u64, new_state: DeadLetterState) {
    let (byte, shift) = bit_position(seq);
    let bits = match new_state {
        DeadLetterState::Open => 0,
        DeadLetterState::Replayed => 1,
        DeadLetterState::Discarded => 2,
    };
    if let Some(byte) = bytes.get_mut(byte) {
        *byte = *byte & !(3 << shift) | bits << shift;
    }
}
