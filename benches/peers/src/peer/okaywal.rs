//! okaywal: zero-filled segments that are recycled after their records are checkpointed.

use std::{io, path::Path, sync::Arc};

use anyhow::ensure;
use okaywal::{Configuration, Entry, EntryId, LogManager, LogVoid, SegmentReader, WriteAheadLog};

use super::{Peer, Purpose};
use crate::records::RECORD_BYTES;

const SEGMENT_BYTES: u32 = 64 << 20;
const RECYCLED_AFTER: u64 = 48 << 20;

pub(super) fn open(dir: &Path, purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let settings = Configuration::default_for(dir).preallocate_bytes(SEGMENT_BYTES);
    let log = match purpose {
        Purpose::Recycled => settings
            .checkpoint_after_bytes(RECYCLED_AFTER)
            .open(LogVoid)?,
        // Use a single growing segment, because a full one would be recycled.
        Purpose::Kept => settings.checkpoint_after_bytes(u64::MAX).open(Reads)?,
    };
    Ok(Arc::new(Okaywal(log)))
}

struct Okaywal(WriteAheadLog);

impl Peer for Okaywal {
    fn append(&self, _producer: usize, records: &[&[u8]], _durable: bool) -> anyhow::Result<()> {
        let mut entry = self.0.begin_entry()?;
        for record in records {
            entry.write_chunk(record)?;
        }
        entry.commit()?;
        Ok(())
    }
}

/// Reads and verifies every record.
#[derive(Debug)]
struct Reads;

impl LogManager for Reads {
    fn recover(&mut self, entry: &mut Entry<'_>) -> io::Result<()> {
        let records = entry.read_all_chunks()?.unwrap_or_default();
        let whole = || {
            ensure!(records.iter().all(|record| record.len() == RECORD_BYTES));
            Ok(())
        };
        whole().map_err(io::Error::other)
    }

    fn checkpoint_to(
        &mut self,
        _last: EntryId,
        _entries: &mut SegmentReader,
        _log: &WriteAheadLog,
    ) -> io::Result<()> {
        Ok(())
    }
}
