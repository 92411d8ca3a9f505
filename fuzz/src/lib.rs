//! Shared by the WAL fuzz targets: runs every reader of a log directory in turn.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use hermod_wal::{
    Batch, Log, LogOptions, LogReadError, LogReadLimit, LogStreamRecord, ReadVisibility, Seq,
    StreamDumpItem, dump, inspect, verify,
};

/// Sequence numbers of the records that were returned, by stream.
pub type Served = BTreeMap<String, BTreeSet<u64>>;

/// Maximum number of records to read per stream, because corrupt bounds can be arbitrarily large.
const RECORDS_MAX: usize = 10_000;

/// Returns the options for fuzzed logs.
pub fn options(dir: &Path) -> LogOptions {
    LogOptions {
        segment_bytes: 64 << 10,
        reserve_bytes: 0,
        spare_segments: 1,
        tail_bytes_max: 4 << 10,
        ..LogOptions::new(dir)
    }
}

/// Creates a temporary directory, in memory if possible: thousands of logs are opened per minute.
pub fn private_dir() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let parent = if memory.is_dir() {
        memory.to_path_buf()
    } else {
        std::env::temp_dir()
    };
    tempfile::tempdir_in(parent).unwrap()
}

/// The records that each kind of reader returned.
pub struct Seen {
    /// Read without opening the log.
    pub offline: Served,
    /// Read from the open log; `None` if it could not be opened.
    pub online: Option<Served>,
}

/// Reads a log with every reader, and passes each record and its stream name to `check`.
///
/// The log may reject the directory or report corruption, but must not panic.
pub fn read_everything(dir: &Path, check: impl Fn(&str, &LogStreamRecord)) -> Seen {
    drop(inspect(dir));
    let streams = verify(dir).map_or_else(|_| Vec::new(), |found| found.inspection.streams);
    let offline = streams
        .iter()
        .map(|stream| (stream.name.clone(), dumped(dir, &stream.name, &check)));
    let offline = offline.collect();
    let online = Log::open(options(dir)).ok().map(|log| {
        let served = read(&log, &check);
        append_more(&log);
        served
    });
    Seen { offline, online }
}

/// Appends to the log, which must succeed or return an error regardless of its contents.
fn append_more(log: &Log) {
    let mut batch = Batch::new();
    for info in log.streams().iter().take(4) {
        batch.append(info.id, b"more");
        batch.trim(info.id, info.next);
    }
    if let Ok(ticket) = log.append(batch) {
        _ = ticket.wait();
    }
}

/// Reads a stream without opening the log.
fn dumped(dir: &Path, stream: &str, check: impl Fn(&str, &LogStreamRecord)) -> BTreeSet<u64> {
    let mut served = BTreeSet::new();
    let visit = |dumped| {
        if let StreamDumpItem::Record(record) = dumped {
            check(stream, &record);
            served.insert(record.seq.0);
        }
        if served.len() < RECORDS_MAX {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    };
    drop(dump(dir, stream, Seq::ZERO, visit));
    served
}

/// Reads all streams of an open log.
fn read(log: &Log, check: impl Fn(&str, &LogStreamRecord)) -> Served {
    let limit = LogReadLimit {
        records: 16,
        bytes: 1 << 16,
    };
    let mut all = Served::new();
    for info in log.streams() {
        let served = all.entry(info.name.clone()).or_default();
        let mut next = info.first;
        while next < info.next && served.len() < RECORDS_MAX {
            match log.read(info.id, next, limit, ReadVisibility::Durable) {
                Ok(records) if records.is_empty() => break,
                Ok(records) => {
                    for record in &records {
                        check(&info.name, record);
                        served.insert(record.seq.0);
                        next = record.seq.next();
                    }
                }
                Err(LogReadError::Trimmed { first }) if first > next => next = first,
                Err(LogReadError::Damaged { from, to, .. }) => {
                    assert!(from == next && to > from, "{next}: {from} to {to}");
                    next = to;
                }
                Err(error) => panic!("`{}` {next}: {error}", info.name),
            }
        }
    }
    all
}
