//! Workload implementations for Hermod's WAL.

use std::{
    collections::VecDeque,
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{anyhow, ensure};
use hermod_wal::{Batch, Log, LogOptions, LogReadLimit, Seq, StreamId, SyncPolicy};
use tempfile::TempDir;

use super::cold;
use crate::{
    drive::{measure_latencies, median_us, megabytes_per_second, run_concurrently},
    records::RECORD_BYTES,
    steady::{self, MAX_BATCHES_IN_FLIGHT, OPERATION_BYTES, wait, wait_for_capacity},
};

/// The log under test, with a single stream.
pub(super) struct BenchLog {
    log: Log,
    stream: StreamId,
    dir: TempDir,
}

/// A closed log whose files are still on disk.
pub(super) struct ClosedBenchLog {
    dir: TempDir,
}

impl BenchLog {
    /// Opens a log in `dir` with the default options.
    pub(super) fn fresh(dir: TempDir) -> anyhow::Result<Self> {
        Self::open(dir, |_| {})
    }

    /// Opens a log and warms it up, so that it writes to recycled segments.
    pub(super) fn warmed_up(dir: TempDir, records: &[Vec<u8>]) -> anyhow::Result<Self> {
        Self::fresh(dir)?.warm_up(records)
    }

    /// Opens and warms up a log that does not sync each group and has spare files for at least 256
    /// MiB.
    pub(super) fn warmed_up_unsynced(dir: TempDir, records: &[Vec<u8>]) -> anyhow::Result<Self> {
        Self::fresh_unsynced(dir)?.warm_up(records)
    }

    /// Opens a log in `dir` that syncs only whole segments and therefore fills faster.
    pub(super) fn fresh_unsynced(dir: TempDir) -> anyhow::Result<Self> {
        Self::open(dir, unsynced)
    }

    fn open(dir: TempDir, configure: impl FnOnce(&mut LogOptions)) -> anyhow::Result<Self> {
        let mut options = LogOptions::new(log_path(&dir));
        configure(&mut options);
        let log = Log::open(options)?;
        let stream = log.stream("bench")?;
        Ok(Self { log, stream, dir })
    }

    fn warm_up(self, records: &[Vec<u8>]) -> anyhow::Result<Self> {
        steady::warm_up(&self.log, self.stream, records)?;
        Ok(self)
    }

    pub(super) fn close(self) -> anyhow::Result<()> {
        Ok(self.log.close()?)
    }

    pub(super) fn close_and_keep(self) -> anyhow::Result<ClosedBenchLog> {
        self.log.close()?;
        Ok(ClosedBenchLog { dir: self.dir })
    }

    /// Writes the records for the `w4` and `open` workloads.
    pub(super) fn fill(&self, records: &[Vec<u8>], count: usize) -> anyhow::Result<()> {
        steady::fill(&self.log, self.stream, records, count)
    }

    fn trim_all(&self) -> anyhow::Result<()> {
        steady::trim_all(&self.log, self.stream)
    }

    /// Runs `w1` and `group`: batches of `count` records, each awaited.
    pub(super) fn groups(
        &self,
        records: &[Vec<u8>],
        count: usize,
        window: Duration,
    ) -> anyhow::Result<f64> {
        self.trim_all()?;
        let latencies = measure_latencies(window, |batch_index| {
            let mut batch = steady::batch_of(self.stream, records, count, batch_index);
            self.trim_if_due(&mut batch, batch_index * count, count);
            self.log.append(batch)?.wait()?;
            Ok(())
        })?;
        Ok(median_us(latencies))
    }

    /// Runs `untrimmed`: batches of 64, each awaited, written to new files only. First writes some
    /// records to use up the files that a new log has prepared. Returns records per second.
    pub(super) fn untrimmed(
        dir: TempDir,
        records: &[Vec<u8>],
        prefill_count: usize,
        window: Duration,
    ) -> anyhow::Result<f64> {
        let subject = Self::fresh(dir)?;
        steady::fill(&subject.log, subject.stream, records, prefill_count)?;
        let started = Instant::now();
        let latencies = measure_latencies(window, |batch_index| {
            let batch = steady::batch(subject.stream, records, batch_index);
            subject.log.append(batch)?.wait()?;
            Ok(())
        })?;
        let rate = (latencies.len() * 64) as f64 / started.elapsed().as_secs_f64();
        subject.close()?;
        Ok(rate)
    }

    /// Runs `w2`: concurrent producers that each wait for their record.
    pub(super) fn blocking(
        &self,
        records: &[Vec<u8>],
        producers: usize,
        window: Duration,
    ) -> anyhow::Result<f64> {
        self.trim_all()?;
        run_concurrently(producers, window, |thread, call| {
            let record = &records[(thread + call) % records.len()];
            self.log.append(self.single_record_batch(record))?.wait()?;
            Ok(())
        })
    }

    /// Runs `w2p`: one producer that keeps `max_in_flight` records in flight.
    pub(super) fn pipelined(
        &self,
        records: &[Vec<u8>],
        max_in_flight: usize,
        window: Duration,
    ) -> anyhow::Result<f64> {
        self.trim_all()?;
        let failed_before = self.log.stats().failed_batches;
        let started = Instant::now();
        // `end` is the LSN after the last batch. The log's internal batches also consume LSNs.
        let (mut appended, mut end) = (0, 0_u64);
        while started.elapsed() < window {
            let durable = self.log.watermark().get();
            // Waiting for the first new batch also waits for all earlier ones.
            let mut first_ticket = None;
            while end.saturating_sub(durable) < max_in_flight as u64 {
                let mut batch = self.single_record_batch(&records[appended % records.len()]);
                self.trim_if_due(&mut batch, appended, 1);
                let ticket = self.log.append(batch)?;
                end = ticket.lsn().get() + 1;
                first_ticket.get_or_insert(ticket);
                appended += 1;
            }
            first_ticket.map_or(Ok(()), wait)?;
        }
        // An empty batch becomes durable only after all earlier batches.
        wait(self.log.append(Batch::new())?)?;
        ensure!(self.log.stats().failed_batches == failed_before);
        Ok(appended as f64 / started.elapsed().as_secs_f64())
    }

    /// Runs `w3`: bulk writes with one sync at the end.
    pub(super) fn bulk(
        self,
        records: &[Vec<u8>],
        batch_count: usize,
    ) -> anyhow::Result<(Self, f64)> {
        self.trim_all()?;
        let started = Instant::now();
        let mut tickets = VecDeque::new();
        for batch_index in 0..batch_count {
            wait_for_capacity(&mut tickets, MAX_BATCHES_IN_FLIGHT)?;
            tickets.push_back(
                self.log
                    .append(steady::batch(self.stream, records, batch_index))?,
            );
        }
        tickets.into_iter().try_for_each(wait)?;
        // With `SyncPolicy::Os`, closing the log is what syncs it.
        self.log.close()?;
        let elapsed = started.elapsed();
        Ok((
            Self::open(self.dir, unsynced)?,
            megabytes_per_second(batch_count * 64, elapsed),
        ))
    }

    /// Runs `w5`. Returns the records per second that were made durable, read and trimmed.
    pub(super) fn with_consumer(
        &self,
        records: &[Vec<u8>],
        window: Duration,
    ) -> anyhow::Result<f64> {
        self.trim_all()?;
        let from = self
            .log
            .bounds(self.stream)
            .map_or(Seq::ZERO, |bounds| bounds.next);
        let (started, producer_done) = (Instant::now(), AtomicBool::new(false));
        let count = thread::scope(|scope| {
            let consumer = scope.spawn(|| self.read_and_trim(from, &producer_done));
            let appended = measure_latencies(window, |batch_index| {
                self.log
                    .append(steady::batch(self.stream, records, batch_index))?
                    .wait()?;
                Ok(())
            });
            producer_done.store(true, Ordering::Release);
            let count = consumer
                .join()
                .map_err(|_| anyhow!("the consumer panicked"))??;
            ensure!(
                count == appended?.len() * 64,
                "the consumer read an unexpected number of records: {count}"
            );
            anyhow::Ok(count)
        })?;
        Ok(count as f64 / started.elapsed().as_secs_f64())
    }

    fn read_and_trim(&self, from: Seq, producer_finished: &AtomicBool) -> anyhow::Result<usize> {
        let mut reader = self.log.reader(self.stream, from);
        let (mut count, mut last_trim) = (0, None);
        loop {
            let producer_done = producer_finished.load(Ordering::Acquire);
            let records = reader.read(LogReadLimit {
                records: 512,
                bytes: 1 << 20,
            })?;
            if records.is_empty() {
                if producer_done {
                    return last_trim.map_or(Ok(count), |ticket| wait(ticket).map(|()| count));
                }
                let arrival = self.log.arrival(self.stream, reader.position());
                arrival.wait_timeout(Duration::from_millis(10))?;
                continue;
            }
            ensure!(
                records
                    .iter()
                    .all(|record| record.payload.len() == RECORD_BYTES)
            );
            count += records.len();
            let mut batch = Batch::with_capacity(OPERATION_BYTES);
            batch.trim(self.stream, reader.position());
            last_trim = Some(self.log.append(batch)?);
        }
    }

    /// Adds a trim of the durable records, like a caught-up consumer, whenever `count` more records
    /// cross a 16 MiB boundary.
    fn trim_if_due(&self, batch: &mut Batch, appended: usize, count: usize) {
        let trim_period = |records| records / steady::RECORDS_PER_TRIM;
        if trim_period(appended) < trim_period(appended + count)
            && let Some(bounds) = self.log.bounds(self.stream)
        {
            batch.trim(self.stream, bounds.durable);
        }
    }

    fn single_record_batch(&self, record: &[u8]) -> Batch {
        let mut batch = Batch::with_capacity(RECORD_BYTES + OPERATION_BYTES);
        batch.append(self.stream, record);
        batch
    }
}

impl ClosedBenchLog {
    /// Returns the log directory.
    pub(super) fn log_dir(&self) -> PathBuf {
        log_path(&self.dir)
    }

    /// Runs `open`: returns the milliseconds until the log accepts records, with a cold page cache.
    pub(super) fn open(self) -> anyhow::Result<(Self, f64)> {
        cold::evict_from_cache(self.dir.path())?;
        let started = Instant::now();
        let subject = BenchLog::fresh(self.dir)?;
        let elapsed = started.elapsed();
        Ok((subject.close_and_keep()?, elapsed.as_secs_f64() * 1e3))
    }

    /// Runs `w4`: reads and verifies all records.
    pub(super) fn scan(self, count: usize) -> anyhow::Result<(Self, f64)> {
        let subject = BenchLog::fresh(self.dir)?;
        let started = Instant::now();
        let mut reader = subject.log.reader(subject.stream, Seq::ZERO);
        let mut scanned = 0;
        while scanned < count {
            let records = reader.read(LogReadLimit {
                records: 4096,
                bytes: 1 << 20,
            })?;
            ensure!(
                !records.is_empty(),
                "the log has {scanned} of {count} records"
            );
            scanned += records.len();
        }
        let rate = megabytes_per_second(count, started.elapsed());
        drop(reader);
        Ok((subject.close_and_keep()?, rate))
    }
}

fn log_path(dir: &TempDir) -> PathBuf {
    dir.path().join("log")
}

fn unsynced(options: &mut LogOptions) {
    options.sync = SyncPolicy::Os;
    options.spare_segments = 6;
}
