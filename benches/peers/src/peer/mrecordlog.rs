//! mrecordlog: Quickwit's log. It also keeps all records in memory.

use std::{
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use mrecordlog::{MultiRecordLog, SyncPolicy};
use tokio::runtime::{Builder, Runtime};

use super::{Peer, Purpose};

const QUEUE: &str = "bench";

pub(super) fn open(dir: &Path, _purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let runtime = Builder::new_current_thread().build()?;
    let never = SyncPolicy::OnDelay(Duration::from_hours(24));
    let log = runtime.block_on(async {
        let mut log = MultiRecordLog::open_with_prefs(dir, never).await?;
        if !log.queue_exists(QUEUE) {
            log.create_queue(QUEUE).await?;
        }
        anyhow::Ok(log)
    })?;
    Ok(Arc::new(Mrecordlog(Mutex::new((runtime, log)))))
}

struct Mrecordlog(Mutex<(Runtime, MultiRecordLog)>);

impl Peer for Mrecordlog {
    /// In this release, `sync` only flushes to the OS, so this peer runs only the workloads that do
    /// not acknowledge records as durable.
    fn append(&self, _producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()> {
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (runtime, log) = &mut *held;
        runtime.block_on(async {
            log.append_records(QUEUE, None, records.iter().copied())
                .await?;
            if durable {
                log.sync().await?;
            }
            Ok(())
        })
    }
}
