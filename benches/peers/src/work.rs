//! Workloads that run against any peer.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use anyhow::{anyhow, bail, ensure};

use crate::{
    drive::{
        measure_latencies, median_us, megabytes_per_second, run_blocking, run_concurrently,
        run_pipelined,
    },
    group_commit::CommitTarget,
    peer::{self, Entry, Peer, Purpose, glommio},
    records::{RECORD_BYTES, records},
};

/// Records per append call, unless the workload specifies otherwise.
const CALL: usize = 64;

/// Records per consumer read.
const READ: u64 = 512;

/// Records needed to reach a steady state: at least two files for peers that recycle files.
const WARM: usize = (128 << 20) / RECORD_BYTES;

/// Runs with a window below this many seconds are smoke tests and use a shorter warm-up.
const QUICK: f64 = 0.5;

/// Calls between syncs while building a backlog, because unsynced data can use up memory.
const SYNCED_CALLS: usize = 256;

/// Takes one measurement.
pub(crate) type Measure = Box<dyn FnMut() -> anyhow::Result<f64>>;

/// Prepares a peer for a workload. `extent` is in seconds or MiB, depending on the workload.
pub(crate) fn prepare(
    name: &str,
    workload: &str,
    dir: &Path,
    extent: f64,
) -> anyhow::Result<Measure> {
    let window = Duration::try_from_secs_f64(extent)?;
    let group = glommio::WORKLOADS
        .iter()
        .find(|(known, _)| *known == workload);
    if let ("glommio", Some((_, bytes))) = (name, group) {
        return Ok(Box::new(glommio::prepare(dir, *bytes, window)?));
    }
    let entry = peer::find(name, workload)?;
    let count = extent as usize * ((1 << 20) / RECORD_BYTES);
    if matches!(workload, "w4" | "open") {
        return backlog(entry, workload, dir.to_owned(), count);
    }
    let records = records();
    let purpose = if workload == "untrimmed" {
        Purpose::Kept
    } else {
        Purpose::Recycled
    };
    let peer = (entry.open)(dir, purpose)?;
    let tidy = move |peer: &dyn Peer| {
        if purpose == Purpose::Recycled {
            peer.consume()?;
        }
        // Keep background work from affecting the next measurement.
        thread::sleep(Duration::from_millis(100));
        anyhow::Ok(())
    };
    if purpose == Purpose::Recycled {
        fill(
            &*peer,
            &records,
            if extent < QUICK { WARM / 4 } else { WARM },
        )?;
        tidy(&*peer)?;
    }
    let workload = workload.to_owned();
    Ok(Box::new(move || {
        let grouped = Batches(peer.clone());
        let figure = match workload.as_str() {
            "w1" => awaited(&*peer, &records, window),
            "w2-64" if entry.groups => together(&*peer, &records, 64, window),
            "w2-256" if entry.groups => together(&*peer, &records, 256, window),
            "w2-64" => Ok(run_blocking(grouped, &records, 64, window)?.1),
            "w2-256" => Ok(run_blocking(grouped, &records, 256, window)?.1),
            "w2p-256" => Ok(run_pipelined(grouped, &records, 256, window)?.1),
            "w3-64" => bulk(&*peer, &records, count),
            "w5-64" => consumed(&*peer, &records, window),
            "untrimmed" => batches(&*peer, &records, window),
            unknown => bail!("unknown workload `{unknown}`"),
        }?;
        tidy(&*peer)?;
        Ok(figure)
    }))
}

/// Adds the benchmark's group commit to a peer that has none.
struct Batches(Arc<dyn Peer>);

impl CommitTarget for Batches {
    fn append_to_group(group: &mut Vec<u8>, record: &[u8]) {
        group.extend_from_slice(record);
    }

    fn commit(&mut self, group: &[u8]) -> anyhow::Result<()> {
        let records: Vec<_> = group.chunks_exact(RECORD_BYTES).collect();
        self.0.append(0, &records, true)
    }
}

/// Returns the records for one append call.
fn call(records: &[Vec<u8>], call: usize) -> Vec<&[u8]> {
    let of_call = call * CALL..(call + 1) * CALL;
    of_call
        .map(|n| records[n % records.len()].as_slice())
        .collect()
}

/// Runs `w1`.
fn awaited(peer: &dyn Peer, records: &[Vec<u8>], window: Duration) -> anyhow::Result<f64> {
    let latencies = measure_latencies(window, |n| {
        peer.append(0, &[&records[n % records.len()]], true)
    })?;
    Ok(median_us(latencies))
}

/// Runs `w2` for a peer that has its own group commit.
fn together(
    peer: &dyn Peer,
    records: &[Vec<u8>],
    producers: usize,
    window: Duration,
) -> anyhow::Result<f64> {
    run_concurrently(producers, window, |thread, call| {
        peer.append(thread, &[&records[(thread + call) % records.len()]], true)
    })
}

/// Runs `w3`.
fn bulk(peer: &dyn Peer, records: &[Vec<u8>], count: usize) -> anyhow::Result<f64> {
    let (started, calls) = (Instant::now(), count / CALL);
    for n in 0..calls {
        peer.append(0, &call(records, n), n + 1 == calls)?;
    }
    Ok(megabytes_per_second(calls * CALL, started.elapsed()))
}

/// Runs `untrimmed`, which is `w5` without the consumer.
fn batches(peer: &dyn Peer, records: &[Vec<u8>], window: Duration) -> anyhow::Result<f64> {
    let started = Instant::now();
    let awaited = measure_latencies(window, |n| peer.append(0, &call(records, n), true))?;
    Ok((awaited.len() * CALL) as f64 / started.elapsed().as_secs_f64())
}

/// Runs `w5`.
fn consumed(peer: &dyn Peer, records: &[Vec<u8>], window: Duration) -> anyhow::Result<f64> {
    let (started, from) = (Instant::now(), peer.next());
    let (arrived, arrivals) = mpsc::channel();
    let count = thread::scope(|scope| {
        let consumer = scope.spawn(move || {
            let mut at = from;
            // The channel closes when the producer finishes, after all records have arrived.
            while arrivals.recv().is_ok() {
                while let read @ 1.. = peer.read(at, READ)? {
                    at += read;
                    peer.trim(at)?;
                }
            }
            anyhow::Ok(at - from)
        });
        let appended = measure_latencies(window, |n| {
            peer.append(0, &call(records, n), true)?;
            Ok(arrived.send(())?)
        });
        drop(arrived);
        let count = consumer
            .join()
            .map_err(|_| anyhow!("the consumer panicked"))??;
        ensure!(
            count == (appended?.len() * CALL) as u64,
            "the consumer read an unexpected number of records: {count}"
        );
        Ok(count)
    })?;
    Ok(count as f64 / started.elapsed().as_secs_f64())
}

/// Prepares `w4` or `open`.
fn backlog(entry: Entry, workload: &str, dir: PathBuf, count: usize) -> anyhow::Result<Measure> {
    fill(&*(entry.open)(&dir, Purpose::Kept)?, &records(), count)?;
    let scans = workload == "w4";
    Ok(Box::new(move || {
        let mut started = Instant::now();
        let peer = (entry.open)(&dir, Purpose::Kept)?;
        if !scans {
            return Ok(started.elapsed().as_secs_f64() * 1e3);
        }
        if !entry.scans_when_opened {
            started = Instant::now();
            let mut at = 0;
            while let read @ 1.. = peer.read(at, 4 * READ)? {
                at += read;
            }
            ensure!(at == count as u64, "read {at} of {count} records");
        }
        Ok(megabytes_per_second(count, started.elapsed()))
    }))
}

fn fill(peer: &dyn Peer, records: &[Vec<u8>], count: usize) -> anyhow::Result<()> {
    let calls = count / CALL;
    for n in 0..calls {
        let is_synced = (n + 1).is_multiple_of(SYNCED_CALLS) || n + 1 == calls;
        peer.append(0, &call(records, n), is_synced)?;
    }
    Ok(())
}
