//! raft-engine: TiKV's log, with one Raft group per producer.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use anyhow::{Context as _, ensure};
use protobuf::well_known_types::BytesValue;
use raft_engine::{Config, Engine, LogBatch, MessageExt, ReadableSize};

use super::{Peer, Purpose};
use crate::records::RECORD_BYTES;

/// The maximum number of producers in the benchmark.
const PRODUCERS: usize = 256;

/// Size at which obsolete files are recycled. The engine prefills 1.5 times this amount.
const PURGED_FROM: ReadableSize = ReadableSize::mb(512);

/// Trimmed records between purges, equal to half a file.
const PURGED_AFTER: u64 = 64 << 10;

pub(super) fn open(dir: &Path, purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let mut config = Config {
        dir: dir
            .to_str()
            .context("the path is not valid UTF-8")?
            .to_owned(),
        batch_compression_threshold: ReadableSize(0),
        ..Config::default()
    };
    if purpose == Purpose::Recycled {
        config.purge_threshold = PURGED_FROM;
        config.prefill_for_recycle = true;
    }
    let engine = Engine::open(config)?;
    let next = |producer| {
        engine
            .last_index(group(producer))
            .map_or(0, |last| last + 1)
    };
    let next = (0..PRODUCERS).map(|n| next(n).into()).collect();
    Ok(Arc::new(RaftEngine { engine, next }))
}

struct RaftEngine {
    engine: Engine,
    /// The next index of each producer.
    next: Vec<AtomicU64>,
}

/// Entries are protobuf messages that contain their own index.
struct Entries;

impl MessageExt for Entries {
    type Entry = BytesValue;

    fn index(entry: &BytesValue) -> u64 {
        let index = entry.value.first_chunk();
        u64::from_le_bytes(*index.expect("an entry begins with its index"))
    }
}

const fn group(producer: usize) -> u64 {
    producer as u64 + 1
}

impl Peer for RaftEngine {
    fn append(&self, producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()> {
        let next = self.next[producer].load(Ordering::Relaxed);
        let entry = |(index, record): (u64, &&[u8])| {
            let mut entry = BytesValue::new();
            entry.value = [&index.to_le_bytes(), *record].concat();
            entry
        };
        let entries: Vec<_> = (next..).zip(records).map(entry).collect();
        let mut batch = LogBatch::with_capacity(1);
        batch.add_entries::<Entries>(group(producer), &entries)?;
        self.engine.write(&mut batch, durable)?;
        self.next[producer].store(next + records.len() as u64, Ordering::Release);
        Ok(())
    }

    fn consume(&self) -> anyhow::Result<()> {
        for (producer, next) in self.next.iter().enumerate() {
            let next = next.load(Ordering::Acquire);
            if next > 0 {
                self.engine.compact_to(group(producer), next);
            }
        }
        self.engine.purge_expired_files()?;
        Ok(())
    }

    fn next(&self) -> u64 {
        self.next[0].load(Ordering::Acquire)
    }

    fn read(&self, from: u64, most: u64) -> anyhow::Result<u64> {
        let to = self.next().min(from + most);
        if to <= from {
            return Ok(0);
        }
        let mut entries = Vec::new();
        self.engine
            .fetch_entries_to::<Entries>(group(0), from, to, None, &mut entries)?;
        ensure!(
            entries
                .iter()
                .all(|entry| entry.value.len() == 8 + RECORD_BYTES)
        );
        Ok(entries.len() as u64)
    }

    fn trim(&self, to: u64) -> anyhow::Result<()> {
        let trimmed = self.engine.compact_to(group(0), to);
        if (to - trimmed) / PURGED_AFTER != to / PURGED_AFTER {
            self.engine.purge_expired_files()?;
        }
        Ok(())
    }
}
