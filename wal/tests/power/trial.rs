//! Runs one random workload and simulates power losses during it.

use std::collections::HashSet;
use std::io::ErrorKind;
use std::path::Path;

use hermod_wal::disk::{SimDisk, SimDiskFault, SimDiskSnapshot, SimFaultPlan};
use hermod_wal::{AppendTicket, BatchCompression, ErasureError, Log, LogOptions, SyncPolicy};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::expected::{LogContents, WorkloadProfile};
use super::mounted::FuseMount;
use crate::basics::small_options;

/// Number of rounds. Each starts from the disk left by a power loss in the previous one.
const ROUNDS: usize = 8;
/// Number of crash outcomes tried at each step of a workload.
const CRASHES: usize = 2;

/// The log's contents after each batch, and when each state was acknowledged.
struct WorkloadHistory {
    states: Vec<LogContents>,
    acknowledgments: Vec<StateAcknowledgment>,
    /// Whether a fault was injected.
    has_faults: bool,
}

/// From disk step `since_step` onward, recovery must find `state` or a later one.
struct StateAcknowledgment {
    since_step: u64,
    state: usize,
    /// Whether the state must also survive a power loss, not just a process crash.
    synced: bool,
}

impl WorkloadHistory {
    /// Returns the states that recovery may find at a given moment.
    fn allowed_states(&self, moment: &SimDiskSnapshot, power_lost: bool) -> &[LogContents] {
        let ack = self.acknowledgments.iter().rev();
        let mut ack = ack.filter(|ack| ack.since_step <= moment.steps());
        let latest = ack.find(|ack| ack.synced || !power_lost);
        &self.states[latest.map_or(0, |ack| ack.state)..]
    }

    fn acknowledge(&mut self, disk: &SimDisk, state: usize, synced: bool) {
        let since_step = disk.counts().steps;
        self.acknowledgments.push(StateAcknowledgment {
            since_step,
            state,
            synced,
        });
    }
}

pub(super) struct PowerLossTrial<'a> {
    rng: StdRng,
    /// Digests of the disk states already tried.
    tried: HashSet<u64>,
    /// Serial number of the last payload.
    last_serial: u64,
    /// The disk's step count when the most recent log finished opening.
    opened_at_step: u64,
    /// Directory where the disk is saved if the trial fails.
    failure_dir: &'a Path,
    access: DiskAccess,
}

/// How the log under test accesses the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DiskAccess {
    Direct,
    /// Through the kernel, with the disk mounted via FUSE.
    Kernel,
}

impl<'a> PowerLossTrial<'a> {
    /// Runs the workload for `seed` and returns the number of distinct disk states recovered from.
    pub(super) fn run(seed: u64, failure_dir: &'a Path, access: DiskAccess) -> u64 {
        let mut trial = Self {
            rng: StdRng::seed_from_u64(seed),
            tried: HashSet::new(),
            last_serial: 0,
            opened_at_step: 0,
            failure_dir,
            access,
        };
        let mut disk = SimDisk::new(seed);
        let mut start = LogContents::default();
        for _ in 0..ROUNDS {
            (disk, start) = trial.round(&disk, start);
        }
        trial.tried.len() as u64
    }

    /// Runs a workload on `disk` and tries crashes at every step. Returns the disk and log contents
    /// left by one of them.
    fn round(&mut self, disk: &SimDisk, start: LogContents) -> (SimDisk, LogContents) {
        let options = self.options();
        let mounted = (self.access == DiskAccess::Kernel).then(|| FuseMount::new(disk).unwrap());
        disk.record();
        let log = match &mounted {
            None => disk.open_log(options.clone()),
            Some(mounted) => Log::open(LogOptions {
                dir: mounted.path().to_owned(),
                ..options.clone()
            }),
        };
        let log = log.unwrap();
        let history = self.run_workload(disk, &log, start, options.sync);
        drop(log);
        drop(mounted);
        let moments = disk.recorded();
        for moment in &moments {
            for _ in 0..CRASHES {
                self.crash(moment, &options, history.allowed_states(moment, true), 1);
            }
            // After a failed sync, the page cache holds data that the disk does not.
            let kills = if history.has_faults { 4 } else { 1 };
            if self.rng.random_ratio(kills, 8) {
                self.kill(moment, &options, &history);
            }
        }
        let chosen = &moments[self.rng.random_range(0..moments.len())];
        let disk = chosen.crash(self.rng.random());
        let recovered = self.recover(&disk.copy(), &options, history.allowed_states(chosen, true));
        (disk, recovered)
    }

    /// Recovers from a power loss. Sometimes also cuts power at every step of that recovery, and
    /// the next recovery must find the same contents.
    fn crash(
        &mut self,
        moment: &SimDiskSnapshot,
        options: &LogOptions,
        states: &[LogContents],
        depth: u32,
    ) {
        let disk = moment.crash(self.rng.random());
        if !self.tried.insert(disk.digest()) {
            return;
        }
        let crash_during_recovery = depth > 0 && self.rng.random_ratio(1, 10);
        if crash_during_recovery {
            disk.record();
        }
        let recovered = self.recover(&disk, options, states);
        if crash_during_recovery {
            for moment in disk.recorded() {
                self.crash(
                    &moment,
                    options,
                    std::slice::from_ref(&recovered),
                    depth - 1,
                );
            }
        }
    }

    /// Recovers from a process crash, which preserves the page cache. Once the log is open, its
    /// contents must be durable.
    fn kill(&mut self, moment: &SimDiskSnapshot, options: &LogOptions, history: &WorkloadHistory) {
        let disk = moment.copy();
        disk.record();
        let recovered = self.recover(&disk, options, history.allowed_states(moment, false));
        let opened_at_step = self.opened_at_step;
        for recovery_moment in disk.recorded() {
            let is_open = recovery_moment.steps() >= opened_at_step;
            let states = if is_open {
                std::slice::from_ref(&recovered)
            } else {
                history.allowed_states(moment, true)
            };
            self.crash(&recovery_moment, options, states, 0);
        }
    }

    fn options(&mut self) -> LogOptions {
        LogOptions {
            tail_bytes_max: [0, 4 << 10, 1 << 20][self.rng.random_range(0..3)],
            sync: [SyncPolicy::Always, SyncPolicy::Always, SyncPolicy::Os]
                [self.rng.random_range(0..3)],
            compression: [BatchCompression::Off, BatchCompression::Lz4]
                [self.rng.random_range(0..2)],
            spare_segments: self.rng.random_range(1..4),
            reserve_bytes: [0, 0, 64 << 10][self.rng.random_range(0..3)],
            ..small_options()
        }
    }

    /// Appends random batches, some of them concurrently, and closes the log. Some rounds inject a
    /// fault.
    fn run_workload(
        &mut self,
        disk: &SimDisk,
        log: &Log,
        start: LogContents,
        sync: SyncPolicy,
    ) -> WorkloadHistory {
        let rng = &mut self.rng;
        let profile = WorkloadProfile {
            payload_max: [20, 300, 3000, 3000, 12_000][rng.random_range(0..5)],
            drop_percent: [5, 20, 50][rng.random_range(0..3)],
        };
        // Inject faults only with `SyncPolicy::Always`. Otherwise a failed sync may lose
        // acknowledged data, which is reported as damage.
        let inject_faults = sync == SyncPolicy::Always && rng.random_ratio(1, 4);
        if inject_faults {
            disk.set_faults(random_faults(rng));
        }
        let mut history = WorkloadHistory {
            states: vec![start.clone()],
            acknowledgments: Vec::new(),
            has_faults: inject_faults,
        };
        let (mut current, mut last) = (start, 0);
        let mut tickets: Vec<AppendTicket> = Vec::new();
        for _ in 0..rng.random_range(5..60) {
            let mut next = current.clone();
            let Ok(batch) = next.random_batch(rng, log, profile, &mut self.last_serial) else {
                break;
            };
            let Ok(ticket) = log.append(batch) else { break };
            history.states.push(next.clone());
            tickets.push(ticket);
            // Batches that depend on a failed batch fail with it, so under faults wait for each one
            // to know what remains.
            if inject_faults || rng.random_bool(0.4) {
                let outcomes: Vec<_> = tickets.drain(..).map(AppendTicket::wait).collect();
                if outcomes.iter().any(Result::is_err) {
                    assert!(inject_faults, "{outcomes:?}");
                    continue;
                }
                history.acknowledge(disk, history.states.len() - 1, sync == SyncPolicy::Always);
            }
            (current, last) = (next, history.states.len() - 1);

            if rng.random_ratio(1, 25)
                && let Err(error) = log.erase()
            {
                assert!(
                    inject_faults || matches!(error, ErasureError::Compressed(_)),
                    "{error}"
                );
            }
        }
        if log.close().is_ok() {
            history.acknowledge(disk, last, true);
        }
        disk.set_faults(SimFaultPlan::default());
        history
    }

    /// Opens the log on `disk` and asserts that it contains one of `states`.
    fn recover(
        &mut self,
        disk: &SimDisk,
        options: &LogOptions,
        states: &[LogContents],
    ) -> LogContents {
        let _guard = SaveDiskOnPanic {
            disk: disk.copy(),
            dir: self.failure_dir,
        };
        let log = disk.open_log(options.clone()).unwrap();
        self.opened_at_step = disk.counts().steps;
        let damage = &log.recovery().damage;
        assert!(damage.is_empty(), "{damage:?}");
        let recovered = LogContents::from_log(&log);
        if !states.contains(&recovered) {
            let differences = states.iter().map(|state| recovered.difference(state));
            let nearest = differences.min_by_key(String::len).unwrap_or_default();
            panic!(
                "{options:?}: matches none of {} legal states; the nearest differs in\n{nearest}",
                states.len()
            );
        }
        recovered
    }
}

/// Saves the disk for inspection if the test panics.
struct SaveDiskOnPanic<'a> {
    disk: SimDisk,
    dir: &'a Path,
}

impl Drop for SaveDiskOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            drop(std::fs::remove_dir_all(self.dir));
            self.disk.save(self.dir).unwrap();
        }
    }
}

/// Returns a random fault to inject.
fn random_faults(rng: &mut StdRng) -> SimFaultPlan {
    let fault = Some(SimDiskFault {
        after: rng.random_range(0..40),
        times: [1, 1, 2, 5][rng.random_range(0..4)],
        kind: [ErrorKind::Other, ErrorKind::StorageFull][rng.random_range(0..2)],
    });
    let mut faults = SimFaultPlan::default();
    match rng.random_range(0..3) {
        0 => faults.sync = fault,
        1 => faults.write = fault,
        _ => {
            faults.name = fault.map(|fault| SimDiskFault {
                after: fault.after / 10,
                ..fault
            });
        }
    }
    faults
}
