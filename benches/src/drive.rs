//! Load drivers shared by Hermod, the raw device baseline and the compared libraries.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::anyhow;

use crate::{
    group_commit::{CommitTarget, GroupCommitter},
    records::RECORD_BYTES,
};

/// Calls `operation` repeatedly until `window` has elapsed and returns the latency of each call.
pub(crate) fn measure_latencies(
    window: Duration,
    mut operation: impl FnMut(usize) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Duration>> {
    let (started, mut latencies) = (Instant::now(), Vec::new());
    loop {
        let call_started = Instant::now();
        if call_started - started >= window {
            return Ok(latencies);
        }
        operation(latencies.len())?;
        latencies.push(call_started.elapsed());
    }
}

/// Calls `operation` from concurrent threads until `window` has elapsed, passing the thread index
/// and the call index. Returns calls per second.
pub(crate) fn run_concurrently(
    threads: usize,
    window: Duration,
    operation: impl Fn(usize, usize) -> anyhow::Result<()> + Sync,
) -> anyhow::Result<f64> {
    let (started, operation) = (Instant::now(), &operation);
    let run_thread = |thread: usize| {
        let mut count = 0;
        while started.elapsed() < window {
            operation(thread, count)?;
            count += 1;
        }
        anyhow::Ok(count)
    };
    let total: usize = thread::scope(|scope| {
        let handles: Vec<_> = (0..threads)
            .map(|thread| scope.spawn(move || run_thread(thread)))
            .collect();
        handles.into_iter().try_fold(0, |total, thread| {
            let result = thread.join().map_err(|_| anyhow!("a producer panicked"))?;
            anyhow::Ok(total + result?)
        })
    })?;
    Ok(total as f64 / started.elapsed().as_secs_f64())
}

/// Runs the blocking workload (`w2` in the WAL benchmark) through group commit: each thread waits
/// until its record is durable. Returns records per second.
pub(crate) fn run_blocking<C: CommitTarget>(
    target: C,
    records: &[Vec<u8>],
    producers: usize,
    window: Duration,
) -> anyhow::Result<(C, f64)> {
    let group_committer = GroupCommitter::start(target);
    let submitter = group_committer.submitter();
    let rate = run_concurrently(producers, window, |thread, call| {
        submitter.wait(submitter.append(&records[(thread + call) % records.len()]));
        Ok(())
    })?;
    Ok((group_committer.finish()?, rate))
}

/// Runs the pipelined workload (`w2p` in the WAL benchmark) through group commit: one thread keeps
/// `max_in_flight` records in flight. Returns records per second.
pub(crate) fn run_pipelined<C: CommitTarget>(
    target: C,
    records: &[Vec<u8>],
    max_in_flight: u64,
    window: Duration,
) -> anyhow::Result<(C, f64)> {
    let group_committer = GroupCommitter::start(target);
    let submitter = group_committer.submitter();
    let started = Instant::now();
    let (mut appended, mut durable) = (0, 0);
    while started.elapsed() < window {
        while appended - durable < max_in_flight {
            appended = submitter.append(&records[appended as usize % records.len()]);
        }
        durable = submitter.wait(durable + 1);
    }
    submitter.wait(appended);
    let rate = appended as f64 / started.elapsed().as_secs_f64();
    Ok((group_committer.finish()?, rate))
}

/// Returns the payload throughput in megabytes (10^6 bytes) per second.
pub(crate) fn megabytes_per_second(records: usize, elapsed: Duration) -> f64 {
    (records * RECORD_BYTES) as f64 / 1e6 / elapsed.as_secs_f64()
}

/// Returns the median in microseconds.
pub(crate) fn median_us(mut latencies: Vec<Duration>) -> f64 {
    latencies.sort_unstable();
    let middle = latencies
        .get(latencies.len().saturating_sub(1) / 2)
        .copied();
    middle.unwrap_or_default().as_nanos() as f64 / 1e3
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn counts_calls_from_all_threads() {
        let calls = AtomicUsize::new(0);
        let window = Duration::from_millis(20);
        let started = Instant::now();
        let rate = run_concurrently(3, window, |_, _| {
            calls.fetch_add(1, Ordering::Relaxed);
            thread::sleep(Duration::from_millis(1));
            Ok(())
        });
        // The time measured here includes the interval that the rate covers, so this is a lower
        // bound.
        let lower_bound = calls.into_inner() as f64 / started.elapsed().as_secs_f64();
        assert!(rate.unwrap() >= lower_bound);
    }

    #[test]
    fn stops_on_first_error() {
        let window = Duration::from_hours(1);
        assert!(run_concurrently(2, window, |_, _| anyhow::bail!("no")).is_err());
    }

    #[test]
    fn median_is_in_microseconds() {
        let latencies = [30, 10, 20].map(Duration::from_micros).to_vec();
        assert!((median_us(latencies) - 20.0).abs() < f64::EPSILON);
    }
}
