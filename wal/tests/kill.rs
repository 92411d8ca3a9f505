//! Repeatedly kills a writing process with SIGKILL at random times, reusing one directory.

use std::io::{BufRead, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hermod_wal::{Batch, Log, LogIoBackend, LogOptions, Seq};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::basics::{commit_batch, read_all};

const CHILD: &str = "HERMOD_WAL_TEST_CHILD";
/// Environment variable that makes the child write through io_uring.
const URING: &str = "HERMOD_WAL_TEST_URING";

fn options(dir: &Path, backend: LogIoBackend) -> LogOptions {
    LogOptions {
        backend,
        segment_bytes: 256 << 10,
        reserve_bytes: 0,
        tail_bytes_max: 16 << 10,
        ..LogOptions::new(dir)
    }
}

fn record(n: u64) -> Vec<u8> {
    n.to_le_bytes().repeat(1 + (n % 90) as usize)
}

/// The child process: appends numbered records with a position in the same batch, and prints which
/// are durable.
#[test]
fn child_of_the_kill_test() {
    let Ok(dir) = std::env::var(CHILD) else {
        return;
    };
    let backend = match std::env::var_os(URING) {
        Some(_) => LogIoBackend::Uring,
        None => LogIoBackend::Std,
    };
    let log = Log::open(options(Path::new(&dir), backend)).unwrap();
    let stream = log.stream("records").unwrap();
    let mut tickets = std::collections::VecDeque::new();
    loop {
        let mut batch = Batch::new();
        let next = log.bounds(stream).unwrap().next.0;
        for n in next..next + 1 + next % 3 {
            batch.append(stream, &record(n));
            batch.set("position", &n.to_le_bytes());
        }
        if next % 500 < 3 && next > 2000 {
            batch.trim(stream, Seq(next - 2000));
        }
        let until = next + batch.len() as u64;
        tickets.push_back((until, log.append(batch).unwrap()));
        if tickets.len() > 16 {
            let (until, ticket) = tickets.pop_front().unwrap();
            ticket.wait().unwrap();
            println!("durable {until}");
        }
    }
}

#[test]
fn i1_acknowledged_records_survive_sigkill_at_random_times() {
    run_kill_cycles(LogIoBackend::Std, 20);
}

/// Kills a writing process `kills` times, checking the log after each kill.
pub(crate) fn run_kill_cycles(backend: LogIoBackend, kills: u64) {
    let dir = tempfile::tempdir().unwrap();
    let mut rng = StdRng::seed_from_u64(7);
    let mut acknowledged = 0;
    for cycle in 0..kills {
        let mut child = Command::new(std::env::current_exe().unwrap());
        if backend == LogIoBackend::Uring {
            child.env(URING, "1");
        }
        let mut child = child
            .args([
                "kill::child_of_the_kill_test",
                "--exact",
                "--nocapture",
                "--test-threads=1",
            ])
            .env(CHILD, dir.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (progress, first_progress) = std::sync::mpsc::channel();
        let reader = thread::spawn(move || {
            let mut durable = 0;
            for line in lines.map_while(Result::ok) {
                // The kill may have truncated the last line, so only lines with a parsable number
                // count.
                if let Some(until) = line.rsplit("durable ").next().and_then(|n| n.parse().ok()) {
                    durable = durable.max(until);
                    progress.send(()).ok();
                }
            }
            durable
        });
        // On a loaded machine, every kill would otherwise come before the first write.
        if cycle % 2 == 0 {
            first_progress.recv().unwrap();
        }
        thread::sleep(Duration::from_micros(rng.random_range(20_000..120_000)));
        child.kill().unwrap();
        let status = child.wait().unwrap();
        assert_eq!(
            status.signal(),
            Some(9),
            "the child exited on its own in cycle {cycle}"
        );
        acknowledged = reader.join().unwrap().max(acknowledged);
        let log = Log::open(options(dir.path(), backend)).unwrap();
        assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
        let Some(stream) = log.find_stream("records") else {
            assert_eq!(acknowledged, 0);
            continue;
        };
        let bounds = log.bounds(stream).unwrap();
        assert!(
            bounds.durable.0 >= acknowledged,
            "{bounds:?} {acknowledged}"
        );
        let records = read_all(&log, stream, bounds.first);
        assert_eq!(records.len() as u64, bounds.next.0 - bounds.first.0);
        for stored in &records {
            assert_eq!(stored.payload, record(stored.seq.0));
        }
        // I2: the position matches the last record exactly.
        if let Some(position) = log.register("position") {
            assert_eq!(position[..], (bounds.next.0 - 1).to_le_bytes());
        }
        if cycle % 5 == 4 {
            commit_batch(&log, |batch| batch.trim(stream, bounds.next)).unwrap();
        }
    }
    assert!(acknowledged > 0);
}
