//! Identifies a record that repeatedly crashes the process, so that it can be quarantined as a dead
//! letter (I13).
//!
//! While workflows run, an empty `crash-guard` file exists in the log directory. A process that
//! finds the file at startup knows that its predecessor crashed. While working through the
//! inherited backlog, it notes in the file which record a step or sink is *executing*; time spent
//! waiting for I/O does not count. The file is never synced, because it only has to outlive the
//! process.
//!
//! A record that was executing during a crash is a *suspect*. An external `SIGKILL` looks the same
//! as an OOM kill, so suspects are retried one at a time, each after a delay that grows with every
//! crash. A suspect is cleared when it completes, or when a crash occurs while it is not executing.
//! [`CrashEvidence::is_conclusive`] decides when it is quarantined.

mod evidence;

use std::{
    collections::HashMap,
    fs::File,
    future::{Future, poll_fn},
    hash::{DefaultHasher, Hash, Hasher},
    os::unix::fs::FileExt,
    pin::pin,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use hermod_sdk::{Message, Text};
use tokio::sync::OwnedMutexGuard;

use crate::{
    buffer::WorkflowBuffer,
    primitives::{directory::OpenDirectory, mutex::Mutex},
};
use evidence::{RecordActivity, SLOT_BYTES};

pub(crate) use evidence::CrashEvidence;

const FILE_NAME: &str = "crash-guard";

/// A crash within this time after execution starts counts as immediate.
const IMMEDIATE_CRASH_WINDOW: Duration = Duration::from_millis(50);

/// A crash after memory use grew by this much during execution also counts as immediate, because it
/// looks like an OOM kill.
const GROWTH_BYTES: u64 = 64 << 20;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Maximum wait for the retry of another suspect, which may hang in a sink.
const RETRY_LOCK_TIMEOUT: Duration = Duration::from_secs(15);

/// Number of records watched in a ring buffer, which is refilled from the source's last checkpoint.
const RING_RECORDS: u64 = 100_000;

/// Crash evidence for all workflows of an engine.
pub(crate) struct CrashGuard {
    log_dir: Arc<OpenDirectory>,
    table: Mutex<CrashTable>,
    /// Held while a suspect is retried, so that one crash never counts against two records.
    retry_lock: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct CrashTable {
    /// Open while any workflow is running.
    file: Option<File>,
    workflows: usize,
    /// Whether the previous process crashed. Unknown until the first workflow starts.
    follows_crash: Option<bool>,
    /// In file order.
    slots: Vec<Option<CrashSlot>>,
    /// Slots of the records that were executing during a crash, by key.
    suspects: HashMap<u64, usize>,
    is_sampler_running: bool,
    resident_bytes: u64,
}

struct CrashSlot {
    evidence: CrashEvidence,
    /// Time at which execution started, and the resident set size at that time.
    started: Option<(Instant, u64)>,
}

impl CrashGuard {
    pub(crate) fn new(log_dir: Arc<OpenDirectory>) -> Arc<Self> {
        Arc::new(Self {
            log_dir,
            table: Mutex::default(),
            retry_lock: Arc::default(),
        })
    }

    /// Registers a workflow run until the registration is dropped.
    pub(crate) fn register(self: &Arc<Self>) -> CrashRegistration {
        let mut table = self.table.lock();
        if table.follows_crash.is_none() {
            let previous = self.log_dir.read(FILE_NAME).ok();
            table.follows_crash = Some(previous.is_some());
            for evidence in evidence::suspects_after_crash(&previous.unwrap_or_default()) {
                // Two buffer readers may have been processing the same record.
                if !table.suspects.contains_key(&evidence.key) {
                    let slot = table.insert(evidence);
                    table.suspects.insert(evidence.key, slot);
                }
            }
        }
        table.workflows += 1;
        if table.file.is_none() {
            match table.create(&self.log_dir) {
                Ok(file) => table.file = Some(file),
                Err(error) => tracing::warn!(
                    path = %self.log_dir.path_of(FILE_NAME).display(), %error,
                    "cannot write the crash guard file; a record that crashes the process will not be quarantined"
                ),
            }
        }
        CrashRegistration(self.clone())
    }

    fn set_activity(self: &Arc<Self>, index: usize, activity: RecordActivity) {
        let mut table = self.table.lock();
        let is_executing = activity == RecordActivity::Executing;
        if is_executing && !table.is_sampler_running {
            table.resident_bytes = resident_bytes();
            let guard = Arc::downgrade(self);
            let thread = std::thread::Builder::new().name("hermod-crash-guard".to_owned());
            table.is_sampler_running = thread.spawn(move || run_sampler(&guard)).is_ok();
        }
        let started = is_executing.then(|| (Instant::now(), table.resident_bytes));
        // Without the sampler, there is no way to tell that a crash was immediate.
        let is_unknown = is_executing && !table.is_sampler_running;
        if let Some(slot) = &mut table.slots[index] {
            slot.started = started;
            slot.evidence.activity = if is_unknown {
                RecordActivity::ExecutingLong
            } else {
                activity
            };
        }
        table.write(index);
    }
}

impl CrashTable {
    fn insert(&mut self, evidence: CrashEvidence) -> usize {
        let free = self.slots.iter().position(Option::is_none);
        let index = free.unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        let started = None;
        self.slots[index] = Some(CrashSlot { evidence, started });
        index
    }

    /// Claims a suspect's slot for one attempt, unless another attempt holds it.
    fn claim_suspect(&mut self, key: u64) -> Option<usize> {
        let index = *self.suspects.get(&key)?;
        let evidence = &mut self.slots[index].as_mut()?.evidence;
        (evidence.activity == RecordActivity::Idle).then(|| {
            evidence.activity = RecordActivity::Waiting;
            index
        })
    }

    fn encode(&self, index: usize) -> [u8; SLOT_BYTES] {
        let slot = self.slots[index].as_ref();
        slot.map_or([0; SLOT_BYTES], |slot| slot.evidence.encode())
    }

    fn create(&self, log_dir: &OpenDirectory) -> std::io::Result<File> {
        let file = log_dir.open_or_create(FILE_NAME)?;
        let slots = 0..self.slots.len();
        let bytes: Vec<u8> = slots.flat_map(|index| self.encode(index)).collect();
        file.write_all_at(&bytes, 0)?;
        file.set_len(bytes.len() as u64)?;
        Ok(file)
    }

    fn write(&mut self, index: usize) {
        let Some(file) = &self.file else { return };
        if let Err(error) = file.write_all_at(&self.encode(index), (index * SLOT_BYTES) as u64) {
            tracing::warn!(%error, "cannot write the crash guard file; crashes are not attributed until it can be written again");
            // Stale evidence could quarantine a healthy record.
            drop(file.set_len(0));
            self.file = None;
        }
    }
}

/// Updates the file for long-running executions. Exits after one second without any execution.
fn run_sampler(guard: &Weak<CrashGuard>) {
    let mut last_seen = Instant::now();
    while let Some(guard) = guard.upgrade() {
        std::thread::sleep(SAMPLE_INTERVAL);
        let resident = resident_bytes();
        let mut table = guard.table.lock();
        table.resident_bytes = resident;
        for index in 0..table.slots.len() {
            let Some(slot) = &mut table.slots[index] else {
                continue;
            };
            let Some((started, resident_at_start)) = slot.started else {
                continue;
            };
            last_seen = Instant::now();
            let activity = if started.elapsed() < IMMEDIATE_CRASH_WINDOW
                || resident >= resident_at_start + GROWTH_BYTES
            {
                RecordActivity::Executing
            } else {
                RecordActivity::ExecutingLong
            };
            if std::mem::replace(&mut slot.evidence.activity, activity) != activity {
                table.write(index);
            }
        }
        if last_seen.elapsed() > Duration::from_secs(1) {
            table.is_sampler_running = false;
            return;
        }
    }
}

/// Returns the resident set size of the process, or 0 where the system does not report it.
fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or(0) << 10
}

/// A running workflow's entry in the crash guard. Dropping the last one removes the file, which
/// marks a clean shutdown.
pub(crate) struct CrashRegistration(Arc<CrashGuard>);

impl CrashRegistration {
    /// Returns a watch on the workflow's backlog if the previous process crashed.
    pub(crate) fn watch(&self, workflow: &Text, buffer: &WorkflowBuffer) -> Option<CrashWatch> {
        let follows_crash = self.0.table.lock().follows_crash == Some(true);
        let (stream, end_seq) = match buffer {
            WorkflowBuffer::File(file) => (Some(file.name().clone()), file.bounds().1),
            WorkflowBuffer::Ring(_) => (None, RING_RECORDS),
        };
        follows_crash.then(|| CrashWatch {
            guard: self.0.clone(),
            workflow: workflow.clone(),
            stream,
            end_seq,
        })
    }
}

impl Drop for CrashRegistration {
    fn drop(&mut self) {
        let mut table = self.0.table.lock();
        table.workflows -= 1;
        if table.workflows == 0 {
            table.file = None;
            // If removal fails, the next process merely watches its backlog unnecessarily.
            drop(self.0.log_dir.remove(FILE_NAME));
        }
    }
}

/// Watches the records that a workflow inherited from a crashed process.
#[derive(Clone)]
pub(crate) struct CrashWatch {
    guard: Arc<CrashGuard>,
    workflow: Text,
    /// The buffer stream, if its sequence numbers survive a restart.
    stream: Option<Text>,
    end_seq: u64,
}

impl CrashWatch {
    pub(crate) fn covers(&self, seq: u64) -> bool {
        seq < self.end_seq
    }

    /// Returns the key that identifies a record in a sink, or in the graph if `sink` is `None`.
    pub(crate) fn key(&self, sink: Option<&str>, seq: u64, message: &Message) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&*self.workflow, sink).hash(&mut hasher);
        match &self.stream {
            Some(stream) => (&**stream, seq).hash(&mut hasher),
            None => (message.key.as_deref(), message.payload.bytes()).hash(&mut hasher),
        }
        hasher.finish()
    }

    pub(crate) fn has_suspects(&self) -> bool {
        !self.guard.table.lock().suspects.is_empty()
    }

    /// Returns the evidence against a record, if it is a suspect.
    pub(crate) fn evidence(&self, key: u64) -> Option<CrashEvidence> {
        let table = self.guard.table.lock();
        let slot = table.slots[*table.suspects.get(&key)?].as_ref();
        slot.map(|slot| slot.evidence)
    }

    /// Starts an attempt on a record that is not a suspect.
    pub(crate) fn attempt_now(&self, evidence: CrashEvidence) -> GuardedAttempt {
        GuardedAttempt {
            guard: self.guard.clone(),
            slot: self.guard.table.lock().insert(evidence),
            inactive_state: RecordActivity::Idle,
            _retry_guard: None,
        }
    }

    /// Starts an attempt on a record. A suspect first waits for other suspects' retries and then
    /// for its own delay; any other record starts with the evidence in `prior`.
    pub(crate) async fn attempt(&self, prior: CrashEvidence) -> GuardedAttempt {
        let Some(evidence) = self.evidence(prior.key) else {
            return self.attempt_now(prior);
        };
        let retry_guard = self.guard.retry_lock.clone().lock_owned();
        let retry_guard = tokio::time::timeout(RETRY_LOCK_TIMEOUT, retry_guard)
            .await
            .ok();
        // Another reader may have claimed the same record first.
        let Some(slot) = self.guard.table.lock().claim_suspect(prior.key) else {
            return self.attempt_now(prior);
        };
        let attempt = GuardedAttempt {
            guard: self.guard.clone(),
            slot,
            inactive_state: RecordActivity::Waiting,
            _retry_guard: retry_guard,
        };
        self.guard.set_activity(slot, RecordActivity::Waiting);
        tracing::warn!(
            workflow = %self.workflow, crashes = evidence.crashes(),
            "the process crashed while handling a record; retrying the record after a delay"
        );
        tokio::time::sleep(evidence.delay()).await;
        attempt
    }
}

/// One attempt to process a record. Dropping it clears the record, since the process survived.
pub(crate) struct GuardedAttempt {
    guard: Arc<CrashGuard>,
    slot: usize,
    /// Activity recorded while the record is not executing.
    inactive_state: RecordActivity,
    _retry_guard: Option<OwnedMutexGuard<()>>,
}

impl GuardedAttempt {
    /// Calls a function. A crash during the call counts against the record.
    pub(crate) fn execute<T>(&self, work: impl FnOnce() -> T) -> T {
        self.guard
            .set_activity(self.slot, RecordActivity::Executing);
        let output = work();
        self.guard.set_activity(self.slot, self.inactive_state);
        output
    }

    /// Awaits a future. A crash while it is being polled counts against the record.
    pub(crate) async fn execute_async<T>(&self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        poll_fn(|cx| self.execute(|| future.as_mut().poll(cx))).await
    }
}

impl Drop for GuardedAttempt {
    fn drop(&mut self) {
        let mut table = self.guard.table.lock();
        let Some(CrashSlot { evidence, .. }) = table.slots[self.slot].take() else {
            return;
        };
        // An idle slot without crashes is equivalent to a free one, which saves a write per record.
        if evidence != CrashEvidence::none(evidence.key) {
            table.suspects.retain(|_, slot| *slot != self.slot);
            table.write(self.slot);
        }
    }
}
