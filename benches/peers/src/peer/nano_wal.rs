//! nano-wal: growing files that are deleted by age.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use nano_wal::{Wal, WalOptions, WriteEntry};

use super::{Peer, Purpose};

/// A batch is one writev call, which accepts 1,024 buffers; each record needs five.
const BATCH_RECORDS: usize = 200;

pub(super) fn open(dir: &Path, _purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let day = Duration::from_hours(24);
    let options = WalOptions {
        retention: day,
        segment_duration: day,
    };
    let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    Ok(Arc::new(NanoWal {
        log: Wal::new(dir, "bench", options)?,
        time_ms: since_epoch.as_millis() as i64,
    }))
}

struct NanoWal {
    log: Wal,
    /// Selects the file. All records share one timestamp so that a single sync covers them all.
    time_ms: i64,
}

impl Peer for NanoWal {
    fn append(&self, _producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()> {
        let mut batches = records.chunks(BATCH_RECORDS).peekable();
        while let Some(batch) = batches.next() {
            let entry = |&content| WriteEntry {
                header: None,
                content,
            };
            let entries: Vec<_> = batch.iter().map(entry).collect();
            let is_last = batches.peek().is_none();
            self.log
                .append_batch(&entries, self.time_ms, durable && is_last)?;
        }
        Ok(())
    }
}
