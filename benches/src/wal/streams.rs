//! Many async producers, as on a node. Each appends its next record once the previous one is
//! durable.

use std::{
    thread,
    time::{Duration, Instant},
};

use hermod_wal::{Batch, Log, LogOptions, StreamId};
use tempfile::TempDir;
use tokio::{runtime::Runtime, task::JoinSet};

use crate::{
    records::RECORD_BYTES,
    steady::{self, OPERATION_BYTES},
};

/// Number of records after which a producer trims its stream, like a caught-up consumer.
const RECORDS_PER_TRIM: usize = 64;

/// A log with one stream per producer.
pub(super) struct MultiStreamLog {
    log: Log,
    stream_ids: Vec<StreamId>,
    records: &'static [Vec<u8>],
    runtime: Runtime,
    _dir: TempDir,
}

impl MultiStreamLog {
    /// Opens a log and brings it into its steady state.
    pub(super) fn warmed_up(
        dir: TempDir,
        records: &'static [Vec<u8>],
        count: usize,
    ) -> anyhow::Result<Self> {
        let log = Log::open(LogOptions::new(dir.path().join("log")))?;
        let stream_ids: Result<Vec<_>, _> = (0..count)
            .map(|n| log.stream(&format!("bench-{n}")))
            .collect();
        let stream_ids = stream_ids?;
        steady::warm_up(&log, stream_ids[0], records)?;
        Ok(Self {
            log,
            stream_ids,
            records,
            runtime: Runtime::new()?,
            _dir: dir,
        })
    }

    /// Runs one producer per stream, all appending to the first `stream_count` streams. Returns
    /// records per second.
    pub(super) fn produce(&self, stream_count: usize, window: Duration) -> anyhow::Result<f64> {
        self.trim_all()?;
        let started = Instant::now();
        let total = self.runtime.block_on(async {
            let mut producers = JoinSet::new();
            for producer in 0..self.stream_ids.len() {
                let (log, records) = (self.log.clone(), self.records);
                let stream = self.stream_ids[producer % stream_count];
                producers.spawn(async move {
                    let mut count = 0;
                    while started.elapsed() < window {
                        let mut batch = Batch::with_capacity(RECORD_BYTES + OPERATION_BYTES);
                        batch.append(stream, &records[(producer + count) % records.len()]);
                        if count % RECORDS_PER_TRIM == RECORDS_PER_TRIM - 1
                            && let Some(bounds) = log.bounds(stream)
                        {
                            batch.trim(stream, bounds.durable);
                        }
                        log.append(batch)?.await?;
                        count += 1;
                    }
                    anyhow::Ok(count)
                });
            }
            let mut total = 0;
            while let Some(result) = producers.join_next().await {
                total += result??;
            }
            anyhow::Ok(total)
        })?;
        Ok(total as f64 / started.elapsed().as_secs_f64())
    }

    /// Trims all streams so that their files are recycled.
    fn trim_all(&self) -> anyhow::Result<()> {
        let mut batch = Batch::new();
        for info in self.log.streams() {
            batch.trim(info.id, info.next);
        }
        steady::wait(self.log.append(batch)?)?;
        // Let background recycling finish outside the measurement.
        thread::sleep(Duration::from_millis(100));
        Ok(())
    }
}
