//! Kills a writing process with SIGKILL at every system call that modifies its files: at the first
//! write, then the second, and so on until the process exits normally. Does the same for syncs,
//! renames, unlinks and hard links.
//!
//! `make test` tries a sample of the kill points, and `HERMOD_WAL_KILLS=all` tries them all.
//! Requires `strace` and permission to trace. Otherwise the test reports that it was skipped.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Output};

use hermod_wal::{Log, LogOptions, LogReadError, LogWriteState, ReadVisibility, Seq};

use crate::basics::{ALL, append, commit_batch, read_all, report_skipped};

const CHILD: &str = "HERMOD_WAL_TEST_SWEPT";
const BATCHES: u64 = 70;
/// Name prefix of files being preallocated. One thread preallocates files while another writes.
/// Calls are counted per thread and the first to reach the count kills the process, so calls on
/// these files need their own rows.
const FILLING: &str = "filling";

/// System calls that modify files, as
/// `(strace selector, file name prefix or empty for all, stride between kills in the short run)`.
const CALLS: [(&str, &str, usize); 10] = [
    ("pwrite64", "", 19),
    ("fdatasync", "", 23),
    ("fsync", "", 7),
    ("/^rename", "", 5),
    ("/^unlink", "", 4),
    ("/^link", "", 1),
    ("pwrite64", FILLING, 2),
    ("fdatasync", FILLING, 3),
    ("/^rename", FILLING, 2),
    ("/^rename", "segment", 3),
];

fn options(dir: &Path) -> LogOptions {
    LogOptions {
        segment_bytes: 64 << 10,
        reserve_bytes: 0,
        tail_bytes_max: 4 << 10,
        spare_segments: 1,
        ..LogOptions::new(dir)
    }
}

fn record(n: u64) -> Vec<u8> {
    n.to_le_bytes().repeat(1 + (n % 400) as usize)
}

/// Creates a log with a lagging stream and a stream whose only record is damaged.
fn prepare(dir: &Path) {
    let log = Log::open(options(dir)).unwrap();
    let [lagging, damaged] = ["lagging", "damaged"].map(|name| log.stream(name).unwrap());
    append(&log, lagging, &[b"first", b"second"]);
    append(&log, damaged, &[b"to be damaged"]);
    // Write until the first segment is no longer the newest.
    let records = log.stream("records").unwrap();
    while log.stats().segments < 2 {
        append(
            &log,
            records,
            &[&record(log.bounds(records).unwrap().next.0)],
        );
    }
    log.close().unwrap();
    let path = dir.join("segment-0000000000000001.wal");
    let mut bytes = fs::read(&path).unwrap();
    let offset = bytes
        .windows(13)
        .position(|bytes| bytes == b"to be damaged");
    bytes[offset.unwrap()] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// The child process: prints which records are durable and trims old ones, so that segments are
/// recycled, cleaned and deleted.
#[test]
fn child_of_the_sweep() {
    let Ok(dir) = std::env::var(CHILD) else {
        return;
    };
    let log = Log::open(options(Path::new(&dir))).unwrap();
    let damaged = log.find_stream("damaged").unwrap();
    let error = log.read(damaged, Seq::ZERO, ALL, ReadVisibility::Durable);
    assert!(
        matches!(error, Err(LogReadError::Damaged { .. })),
        "{error:?}"
    );
    let records = log.stream("records").unwrap();
    for _ in 0..BATCHES {
        let next = log.bounds(records).unwrap().next.0;
        let until = next + 1 + next % 3;
        commit_batch(&log, |batch| {
            for n in next..until {
                batch.append(records, &record(n));
                batch.set("position", &n.to_le_bytes());
            }
            if next.is_multiple_of(4) {
                batch.trim(records, Seq(next.saturating_sub(20)));
            }
        })
        .unwrap();
        println!("durable {until}");
    }
    assert!(log.stats().moved_bytes > 0, "{:?}", log.stats());
    log.close().unwrap();
    assert_eq!(log.state(), LogWriteState::Closed);
    println!("done");
}

/// Returns the reason processes cannot be traced here, if any.
fn tracing_unavailable() -> Option<String> {
    let output = Command::new("strace")
        .args(["-o", "/dev/null", "true"])
        .output();
    match output {
        Ok(output) if output.status.success() => None,
        Ok(output) => Some(String::from_utf8_lossy(&output.stderr).into_owned()),
        Err(error) => Some(error.to_string()),
    }
}

/// Runs the child on a log and kills it at matching call number `call_number` (1-based) on the
/// selected files.
fn run_child(dir: &Path, (call, files): (&str, &str), call_number: usize) -> Output {
    let names = (1..100).map(|number| dir.join(format!("{files}-{number:016x}.wal")));
    let paths = names.filter(|_| !files.is_empty());
    Command::new("strace")
        .args(paths.flat_map(|path| ["-P".into(), path.into_os_string()]))
        .args(["-f", "-qq", "-o", "/dev/null", "-e"])
        .arg(format!("trace={call}"))
        .arg("-e")
        .arg(format!("inject={call}:signal=KILL:when={call_number}"))
        .arg(std::env::current_exe().unwrap())
        .args(["kill_sweep::child_of_the_sweep", "--exact"])
        .args(["--nocapture", "--test-threads=1"])
        .env(CHILD, dir)
        .output()
        .unwrap()
}

/// Returns the sequence number after the last record that the child reported as durable.
fn last_acknowledged(output: &Output) -> u64 {
    let stdout = String::from_utf8_lossy(&output.stdout);
    // The kill may have truncated the last line.
    let complete_lines = stdout
        .rsplit_once('\n')
        .map_or("", |(complete_lines, _)| complete_lines);
    let numbers = complete_lines
        .lines()
        .filter_map(|line| line.rsplit("durable ").next()?.parse().ok());
    numbers.max().unwrap_or_default()
}

fn assert_contents(dir: &Path, acknowledged: u64) {
    let log = Log::open(options(dir)).unwrap();
    assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
    let [lagging, damaged, records] =
        ["lagging", "damaged", "records"].map(|name| log.find_stream(name).unwrap());
    let bounds = log.bounds(records).unwrap();
    assert!(
        bounds.durable.0 >= acknowledged,
        "{bounds:?} {acknowledged}"
    );
    let stored = read_all(&log, records, bounds.first);
    assert_eq!(stored.len() as u64, bounds.next.0 - bounds.first.0);
    for stored in stored {
        assert!(stored.payload == record(stored.seq.0), "{}", stored.seq);
    }
    // I2: the position matches the last record exactly.
    if let Some(position) = log.register("position") {
        assert_eq!(position[..], (bounds.next.0 - 1).to_le_bytes());
    }
    assert_eq!(read_all(&log, lagging, Seq::ZERO).len(), 2);
    // I6: the loss is reported and the damaged file is preserved.
    let error = log.read(damaged, Seq::ZERO, ALL, ReadVisibility::Durable);
    assert!(
        matches!(error, Err(LogReadError::Damaged { .. })),
        "{error:?}"
    );
    let candidates =
        ["segment", "damaged"].map(|name| dir.join(format!("{name}-0000000000000001.wal")));
    assert!(candidates.iter().any(|path| path.exists()));
    append(&log, records, &[b"next"]);
}

#[test]
fn i1_acknowledged_records_survive_sigkill_at_every_file_modifying_call() {
    if let Some(reason) = tracing_unavailable() {
        return report_skipped(&format!("kills at each call: `strace` fails: {reason}"));
    }
    let template = tempfile::tempdir().unwrap();
    prepare(template.path());
    let try_all = std::env::var("HERMOD_WAL_KILLS").is_ok_and(|kills| kills == "all");
    let mut report = Vec::new();
    for (call, files, stride) in CALLS {
        let (mut call_number, mut kills) = (1, 0);
        loop {
            let dir = tempfile::tempdir().unwrap();
            for file in fs::read_dir(template.path()).unwrap() {
                let file = file.unwrap();
                fs::copy(file.path(), dir.path().join(file.file_name())).unwrap();
            }
            let output = run_child(dir.path(), (call, files), call_number);
            assert_contents(dir.path(), last_acknowledged(&output));
            if output.status.signal() != Some(9) {
                assert!(output.status.success(), "{output:?}");
                break;
            }
            kills += 1;
            call_number += if try_all { 1 } else { stride };
        }
        report.push(format!("{kills} at {call} {files}"));
    }
    println!("killed: {}", report.join(", "));
}
