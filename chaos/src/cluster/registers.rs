//! Writers that update workflow documents with compare-and-swap, and the checker for their history.
//!
//! Each value is written once. Each write names the value it is based on and is rejected if that is
//! not the current value. A register's history is therefore a chain from its first value to its
//! last. An acknowledged write that is not in the chain is lost, and two writes based on the same
//! value are a lost update.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::JoinHandle,
    time::Duration,
};

use anyhow::{Context as _, anyhow};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::Value;

use super::{
    balancer::Route,
    client::ChaosApiClient,
    history::{Micros, RecoveryTracker, RunClock},
    options::LoadPace,
};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Delay between a writer's writes. Each write adds an entry to the audit log, which is bounded.
const WRITE_INTERVAL: Duration = Duration::from_millis(150);

/// Delay after a rejected write or a dropped connection.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RegisterWriteOutcome {
    Acknowledged,
    /// The response guarantees that the write had no effect.
    Rejected,
    Unknown,
}

/// A conditional write. Registers start at 0, and all written values are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RegisterWrite {
    pub(super) register: usize,
    pub(super) value: u64,
    pub(super) based_on: u64,
    pub(super) started_at: Micros,
    pub(super) ended_at: Micros,
    pub(super) outcome: RegisterWriteOutcome,
}

/// A value that a read observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RegisterRead {
    pub(super) register: usize,
    pub(super) value: u64,
    pub(super) started_at: Micros,
}

/// The history that the writers recorded.
#[derive(Default)]
pub(super) struct RegisterHistory {
    pub(super) writes: Vec<RegisterWrite>,
    pub(super) reads: Vec<RegisterRead>,
    /// Write response counts by HTTP status. Status 0 means no response.
    pub(super) status_counts: BTreeMap<u16, u64>,
}

/// Handle to the running writer threads.
pub(super) struct RegisterLoad {
    shared: Arc<RegisterLoadState>,
    writers: Vec<JoinHandle<RegisterHistory>>,
}

struct RegisterLoadState {
    balancer: Route,
    token: String,
    clock: RunClock,
    recovery: RecoveryTracker,
    next_value: AtomicU64,
    registers: usize,
    pace: LoadPace,
    stopping: AtomicBool,
}

/// Returns the ID of the workflow that serves as a register.
pub(super) fn name(register: usize) -> String {
    format!("register-{register}")
}

/// Extracts the value from a register's document.
pub(super) fn value(document: &Value) -> anyhow::Result<u64> {
    let text = document["description"]
        .as_str()
        .context("a register has no `description`")?;
    text.parse().context("a register's value is not a number")
}

impl RegisterLoad {
    pub(super) fn start(
        balancer: Route,
        token: &str,
        clock: RunClock,
        writers: u64,
        registers: usize,
        seed: u64,
        pace: LoadPace,
    ) -> Self {
        let shared = Arc::new(RegisterLoadState {
            balancer,
            token: token.to_owned(),
            clock,
            recovery: RecoveryTracker::default(),
            next_value: AtomicU64::new(1),
            registers,
            pace,
            stopping: AtomicBool::new(false),
        });
        let writer = |index: u64| {
            let shared = shared.clone();
            std::thread::spawn(move || shared.write(StdRng::seed_from_u64(seed ^ index)))
        };
        let writers = (0..writers).map(writer).collect();
        Self { shared, writers }
    }

    /// Returns the recovery tracker for writes.
    pub(super) fn recovery(&self) -> &RecoveryTracker {
        &self.shared.recovery
    }

    pub(super) fn finish(mut self) -> anyhow::Result<RegisterHistory> {
        self.shared.stopping.store(true, Ordering::Release);
        let mut combined = RegisterHistory::default();
        for writer in std::mem::take(&mut self.writers) {
            let history = writer.join().map_err(|_| anyhow!("a writer panicked"))?;
            combined.writes.extend(history.writes);
            combined.reads.extend(history.reads);
            for (status, count) in history.status_counts {
                *combined.status_counts.entry(status).or_default() += count;
            }
        }
        Ok(combined)
    }
}

impl Drop for RegisterLoad {
    fn drop(&mut self) {
        self.shared.stopping.store(true, Ordering::Release);
    }
}

impl RegisterLoadState {
    fn write(&self, mut rng: StdRng) -> RegisterHistory {
        let mut history = RegisterHistory::default();
        let mut client =
            ChaosApiClient::new(self.balancer.clone(), &self.token).with_timeout(RESPONSE_TIMEOUT);
        while !self.stopping.load(Ordering::Acquire) {
            let register = rng.random_range(0..self.registers);
            match self.read_modify_write(register, &mut client, &mut history) {
                Some(RegisterWriteOutcome::Acknowledged) => self.pace.pause(WRITE_INTERVAL),
                _ => self.pace.pause(RETRY_DELAY),
            }
        }
        history
    }

    fn read_modify_write(
        &self,
        register: usize,
        client: &mut ChaosApiClient,
        history: &mut RegisterHistory,
    ) -> Option<RegisterWriteOutcome> {
        let path = format!("/api/workflows/{}", name(register));
        let started = self.clock.now();
        let response = client.call("GET", &path, "", "").ok()?;
        if response.status != 200 {
            return None;
        }
        let etag = response.header("etag")?.to_owned();
        let mut document: Value = serde_json::from_slice(&response.body).ok()?;
        let based_on = value(&document).ok()?;
        history.reads.push(RegisterRead {
            register,
            value: based_on,
            started_at: started,
        });
        let value = self.next_value.fetch_add(1, Ordering::Relaxed);
        document["description"] = value.to_string().into();
        let started = self.clock.now();
        let headers = format!("\r\nIf-Match: {etag}");
        let response = client.call("PUT", &path, &headers, &document.to_string());
        let status = response.as_ref().map_or(0, |response| response.status);
        *history.status_counts.entry(status).or_default() += 1;
        let ended = self.clock.now();
        let outcome = match status {
            200 => RegisterWriteOutcome::Acknowledged,
            400..=499 | 503 => RegisterWriteOutcome::Rejected,
            _ => RegisterWriteOutcome::Unknown,
        };
        if outcome == RegisterWriteOutcome::Acknowledged {
            self.recovery.record_success(started, ended);
        }
        history.writes.push(RegisterWrite {
            register,
            value,
            based_on,
            started_at: started,
            ended_at: ended,
            outcome,
        });
        Some(outcome)
    }
}

/// Result of checking the register history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RegisterVerdict {
    /// Acknowledged writes missing from the chain, values that were rejected or never written, and
    /// writes ordered before one that had completed when they started.
    pub(super) violations: Vec<String>,
    /// Reads that missed a write acknowledged before they started. This is allowed, because reads
    /// are served locally.
    pub(super) stale_reads: u64,
}

/// Checks the history of all registers against their final values.
pub(super) fn check(history: &RegisterHistory, final_values: &[u64]) -> RegisterVerdict {
    let mut verdict = RegisterVerdict::default();
    for (register, final_values) in final_values.iter().enumerate() {
        let writes: HashMap<u64, &RegisterWrite> = history
            .writes
            .iter()
            .filter(|write| write.register == register)
            .map(|write| (write.value, write))
            .collect();
        let reads = history
            .reads
            .iter()
            .filter(|read| read.register == register);
        check_register(&writes, reads, *final_values, &mut verdict);
    }
    verdict
}

fn check_register<'a>(
    writes: &HashMap<u64, &RegisterWrite>,
    reads: impl Iterator<Item = &'a RegisterRead>,
    final_value: u64,
    verdict: &mut RegisterVerdict,
) {
    let mut chain = Vec::new();
    let mut value = final_value;
    while value != 0 && chain.len() <= writes.len() {
        let Some(write) = writes.get(&value) else {
            verdict
                .violations
                .push(format!("value {value} was never written"));
            return;
        };
        if write.outcome == RegisterWriteOutcome::Rejected {
            verdict
                .violations
                .push(format!("value {value} was rejected but took effect"));
        }
        chain.push(value);
        value = write.based_on;
    }
    chain.push(0);
    chain.reverse();
    let positions: HashMap<u64, usize> = chain
        .iter()
        .enumerate()
        .map(|(index, chain_value)| (*chain_value, index))
        .collect();
    for write in writes
        .values()
        .filter(|write| write.outcome == RegisterWriteOutcome::Acknowledged)
    {
        if !positions.contains_key(&write.value) {
            verdict
                .violations
                .push(format!("acknowledged value {} was lost", write.value));
        }
    }
    // Finds the highest chain position acknowledged before a given time, using the acknowledged
    // writes sorted by end time.
    let mut positions_by_end: Vec<(Micros, usize)> = writes
        .values()
        .filter(|write| write.outcome == RegisterWriteOutcome::Acknowledged)
        .filter_map(|write| Some((write.ended_at, *positions.get(&write.value)?)))
        .collect();
    positions_by_end.sort_unstable();
    let mut highest = 0;
    for entry in &mut positions_by_end {
        highest = highest.max(entry.1);
        entry.1 = highest;
    }
    let acknowledged_before =
        |time: Micros| match positions_by_end.partition_point(|(entry, _)| *entry < time) {
            0 => 0,
            count => positions_by_end[count - 1].1,
        };
    for (index, value) in chain.iter().enumerate().skip(1) {
        if index <= acknowledged_before(writes[value].started_at) {
            verdict.violations.push(format!(
                "value {value} is ordered before a write that was acknowledged before it started"
            ));
        }
    }
    for read in reads {
        match positions.get(&read.value) {
            Some(index) if *index < acknowledged_before(read.started_at) => {
                verdict.stale_reads += 1;
            }
            Some(_) => {}
            None => verdict.violations.push(format!(
                "value {} was read but is not in the final history",
                read.value
            )),
        }
    }
}

#[cfg(test)]
mod tests;
