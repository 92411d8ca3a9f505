//! Brings a log into its steady state, in which segment files are recycled.
//!
//! A new log creates its first files while it is being written. A node is past that phase after its
//! first few hundred megabytes.

use std::{
    collections::VecDeque,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use hermod_wal::{AppendTicket, Batch, Log, StreamId};

use crate::records::RECORD_BYTES;

/// Per-record overhead of an operation in a batch.
pub(crate) const OPERATION_BYTES: usize = 24;

/// Number of records that a warm-up writes: four segments of the default size.
pub(crate) const RECORDS: usize = (256 << 20) / RECORD_BYTES;

/// In-flight batches of 64 records for workloads without their own limit: 8 MiB, half of what the
/// log accepts.
pub(crate) const MAX_BATCHES_IN_FLIGHT: usize = (8 << 20) / (64 * RECORD_BYTES);

/// Number of records after which a caught-up consumer trims: 16 MiB.
pub(crate) const RECORDS_PER_TRIM: usize = (16 << 20) / RECORD_BYTES;

/// Records per warm-up step and the step's minimum duration, giving 50 MiB/s. Above 64 MiB/s the
/// log has no time to zero-fill files in advance and only allocates them. Groups of 256 KiB or more
/// are then slightly slower for the lifetime of those files.
const STEP: (usize, Duration) = (256, Duration::from_millis(5));

/// Brings a log into its steady state by filling its segment pool at the rate of a busy node and
/// then trimming it.
pub(crate) fn warm_up(log: &Log, stream: StreamId, records: &[Vec<u8>]) -> anyhow::Result<()> {
    let (count, step_duration) = STEP;
    // Fill half of a new log's first file, which triggers creation of the next one.
    fill(log, stream, records, 2 * count)?;
    thread::sleep(Duration::from_secs(1));
    for _ in 0..RECORDS / count {
        let deadline = Instant::now() + step_duration;
        fill(log, stream, records, count)?;
        thread::sleep(deadline.saturating_duration_since(Instant::now()));
    }
    trim_all(log, stream)
}

/// Appends `count` records in batches of 64 and waits until all are durable.
pub(crate) fn fill(
    log: &Log,
    stream: StreamId,
    records: &[Vec<u8>],
    count: usize,
) -> anyhow::Result<()> {
    let mut tickets = VecDeque::new();
    for batch_index in 0..count / 64 {
        wait_for_capacity(&mut tickets, MAX_BATCHES_IN_FLIGHT)?;
        tickets.push_back(log.append(batch(stream, records, batch_index))?);
    }
    tickets.into_iter().try_for_each(wait)
}

/// Trims all records, as a consumer would, so that their files are recycled.
pub(crate) fn trim_all(log: &Log, stream: StreamId) -> anyhow::Result<()> {
    let bounds = log.bounds(stream).context("the stream does not exist")?;
    let mut batch = Batch::new();
    batch.trim(stream, bounds.next);
    wait(log.append(batch)?)?;
    // Let background recycling finish outside the measurement.
    thread::sleep(Duration::from_millis(100));
    Ok(())
}

/// Returns the batch at the given index, with 64 records.
pub(crate) fn batch(stream: StreamId, records: &[Vec<u8>], batch_index: usize) -> Batch {
    batch_of(stream, records, 64, batch_index)
}

/// Returns the batch at the given index, with `count` records.
pub(crate) fn batch_of(
    stream: StreamId,
    records: &[Vec<u8>],
    count: usize,
    batch_index: usize,
) -> Batch {
    let mut batch = Batch::with_capacity(count * (RECORD_BYTES + OPERATION_BYTES));
    for n in batch_index * count..(batch_index + 1) * count {
        batch.append(stream, &records[n % records.len()]);
    }
    batch
}

/// Limits in-flight batches. At the limit, waits for the oldest ticket and removes any others that
/// have completed.
pub(crate) fn wait_for_capacity(
    tickets: &mut VecDeque<AppendTicket>,
    max_in_flight: usize,
) -> anyhow::Result<()> {
    if tickets.len() < max_in_flight {
        return Ok(());
    }
    if let Some(oldest) = tickets.pop_front() {
        wait(oldest)?;
    }
    while tickets
        .front()
        .is_some_and(|ticket| ticket.outcome().is_some())
    {
        // Check the outcome too, because a failed batch must not count.
        tickets.pop_front().map_or(Ok(()), wait)?;
    }
    Ok(())
}

/// Blocks until a batch is durable.
pub(crate) fn wait(ticket: AppendTicket) -> anyhow::Result<()> {
    ticket.wait()?;
    Ok(())
}
