//! Workload implementations for the raw file reference.

use std::time::{Duration, Instant};

use anyhow::ensure;

use crate::{
    drive::{measure_latencies, median_us, megabytes_per_second},
    raw::PreallocatedFile,
    records::frame_group,
};

/// Runs `w1` and `group`: groups of `count` records, each committed by the producer itself. Returns
/// the median latency in microseconds.
pub(super) fn groups(
    records: &[Vec<u8>],
    count: usize,
    window: Duration,
    mut commit: impl FnMut(&[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<f64> {
    let mut frames = Vec::new();
    let latencies = measure_latencies(window, |group_index| {
        frame_group(&mut frames, records, count, group_index);
        commit(&frames)
    })?;
    Ok(median_us(latencies))
}

/// Runs `w3`: 64 records per call, with one sync at the end.
pub(super) fn bulk(
    raw: &mut PreallocatedFile,
    records: &[Vec<u8>],
    batch_count: usize,
) -> anyhow::Result<f64> {
    let started = Instant::now();
    let mut frames = Vec::new();
    for batch_index in 0..batch_count {
        frame_group(&mut frames, records, 64, batch_index);
        raw.write(&frames)?;
    }
    raw.sync()?;
    Ok(megabytes_per_second(batch_count * 64, started.elapsed()))
}

/// Runs `w5`: batches of 64, each synced.
pub(super) fn batches(
    raw: &mut PreallocatedFile,
    records: &[Vec<u8>],
    window: Duration,
) -> anyhow::Result<f64> {
    let started = Instant::now();
    let mut frames = Vec::new();
    let latencies = measure_latencies(window, |batch_index| {
        frame_group(&mut frames, records, 64, batch_index);
        raw.write(&frames)?;
        Ok(raw.sync()?)
    })?;
    Ok((latencies.len() * 64) as f64 / started.elapsed().as_secs_f64())
}

/// Writes the records for the `w4` workload.
pub(super) fn fill(
    raw: &mut PreallocatedFile,
    records: &[Vec<u8>],
    count: usize,
) -> anyhow::Result<()> {
    let mut frames = Vec::new();
    for batch_index in 0..count / 64 {
        frame_group(&mut frames, records, 64, batch_index);
        raw.write(&frames)?;
    }
    Ok(raw.sync()?)
}

/// Runs `w4`: reads and verifies all records.
pub(super) fn scan(raw: &PreallocatedFile, count: usize) -> anyhow::Result<f64> {
    let started = Instant::now();
    let scanned = raw.scan()?;
    ensure!(
        scanned == count as u64,
        "the reference has {scanned} of {count} records"
    );
    Ok(megabytes_per_second(count, started.elapsed()))
}
