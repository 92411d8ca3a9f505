//! Quotas shared by several streams.

use std::time::{Duration, Instant};

use hermod_wal::{AppendError, Batch, Log, LogOptions, QuotaGroup, Seq, StreamId};

use crate::basics::{open, small_options_in};

const POLL: Duration = Duration::from_millis(2);

fn write(log: &Log, stream: StreamId, bytes: usize) -> Result<(), AppendError> {
    loop {
        let mut batch = Batch::new();
        batch.append(stream, &vec![7; bytes]);
        match log.append(batch) {
            Err(AppendError::Busy) => std::thread::sleep(POLL),
            appended => return appended?.wait().map(drop),
        }
    }
}

fn clear(log: &Log, stream: StreamId) {
    let mut batch = Batch::new();
    batch.trim(stream, Seq(log.bounds(stream).unwrap().next.0));
    batch.reserved();
    log.append(batch).unwrap().wait().unwrap();
}

fn is_over_quota(written: Result<(), AppendError>) -> bool {
    matches!(written, Err(AppendError::StreamFull { .. }))
}

#[test]
fn group_shares_its_limit_and_dependent_streams_cannot_block_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let [a, b, state] = ["a", "b", "state"].map(|name| log.stream(name).unwrap());
    write(&log, state, 20_000).unwrap();
    let mut group = QuotaGroup::default();
    (group.streams, group.dependent_streams) = (vec![a, b], vec![state]);
    group.limit_bytes = Some(10_000);
    log.set_quota_group(group);
    write(&log, a, 2000).unwrap();
    write(&log, b, 2000).unwrap();
    assert!(is_over_quota(write(&log, a, 2000)));
    clear(&log, b);
    write(&log, a, 2000).unwrap();
}

#[test]
fn i13_group_at_default_quota_never_blocks_the_rest_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions {
        quota_bytes: Some(32 << 20),
        segment_bytes: 4 << 20,
        reserve_bytes: 2 << 20,
        ..small_options_in(&dir)
    };
    let log = Log::open(options).unwrap();
    let [stuck, healthy] = ["stuck", "healthy"].map(|name| {
        let mut group = QuotaGroup::default();
        group.streams = vec![log.stream(name).unwrap()];
        log.set_quota_group(group.clone());
        group.streams[0]
    });
    while !is_over_quota(write(&log, stuck, 100_000)) {}
    let used = log.quota_usage(stuck).unwrap().used_bytes;
    assert!((8 << 20..16 << 20).contains(&used), "{used}");
    // Write twice the log's capacity while the stuck records remain.
    for _ in 0..256 {
        let deadline = Instant::now() + Duration::from_mins(1);
        while let Err(error) = write(&log, healthy, 250_000) {
            assert!(Instant::now() < deadline, "{error}: {:?}", log.stats());
            std::thread::sleep(POLL);
        }
        clear(&log, healthy);
    }
}
