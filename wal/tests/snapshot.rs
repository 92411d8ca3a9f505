//! Copying a log while it is being written.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    thread,
};

use hermod_wal::{Batch, Log, LogOptions, LogReadLimit, LogSnapshot, ReadVisibility, Seq};

fn options(dir: &Path) -> LogOptions {
    let mut options = LogOptions::new(dir);
    options.segment_bytes = 256 << 10;
    options
}

fn copy(log: &Log, snapshot: &LogSnapshot, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in snapshot.files() {
        let from = File::open(log.dir().join(&file.name)).unwrap();
        let mut copy = File::create(to.join(&file.name)).unwrap();
        io::copy(&mut from.take(file.bytes), &mut copy).unwrap();
        copy.set_len(file.length).unwrap();
    }
}

#[test]
fn i1_copy_of_running_log_has_all_durable_records_and_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let log = Log::open(options(&dir.path().join("log"))).unwrap();
    let stream = log.stream("numbers").unwrap();
    let (written, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    thread::scope(|scope| {
        scope.spawn(|| {
            let mut next = 0_u64;
            while !stop.load(SeqCst) {
                let mut batch = Batch::new();
                for number in next..next + 20 {
                    batch.append(
                        stream,
                        &[number.to_le_bytes().as_slice(), &[7; 300]].concat(),
                    );
                }
                next += 20;
                batch.set("next", &next.to_le_bytes());
                // Trim aggressively, so that files are being recycled during the copy.
                batch.trim(stream, Seq(next.saturating_sub(2000)));
                log.append(batch).unwrap().wait().unwrap();
                written.store(next, SeqCst);
            }
        });
        for round in 0..25 {
            thread::sleep(std::time::Duration::from_millis(20));
            let before = written.load(SeqCst);
            let snapshot = log.snapshot();
            // The log keeps running and would recycle these files if the snapshot did not pin them.
            thread::sleep(std::time::Duration::from_millis(30));
            let to = dir.path().join(round.to_string());
            copy(&log, &snapshot, &to);
            drop(snapshot);

            let copy = Log::open(options(&to)).unwrap();
            assert!(copy.recovery().damage.is_empty(), "{:?}", copy.recovery());
            let next = copy.register("next").unwrap();
            let next = u64::from_le_bytes(next[..].try_into().unwrap());
            assert!(next >= before, "{next} of {before}");
            let numbers = copy.find_stream("numbers").unwrap();
            let bounds = copy.bounds(numbers).unwrap();
            assert_eq!(
                (bounds.first.0, bounds.next.0),
                (next.saturating_sub(2000), next)
            );
            let limit = LogReadLimit {
                records: 5000,
                bytes: 8 << 20,
            };
            let records = copy.read(numbers, bounds.first, limit, ReadVisibility::Durable);
            for (record, number) in records.unwrap().iter().zip(bounds.first.0..) {
                assert_eq!(record.payload[..8], number.to_le_bytes());
            }
            copy.close().unwrap();
            fs::remove_dir_all(&to).unwrap();
        }
        stop.store(true, SeqCst);
    });
    assert!(written.load(SeqCst) > 5000, "files were recycled");
    log.close().unwrap();
}
