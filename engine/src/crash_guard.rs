//! Finds the record that keeps crashing the process, so that it can be quarantined as a dead letter (I13).
//!
//! While workflows run, the file `crash-guard` exists in the log's directory; nothing is written to it. A process that finds the
//! file knows that its predecessor died. For the backlog that it inherits, it notes in the file which record a step or a sink
//! is *executing* on; time spent waiting for I/O does not count. The file is never synced: it only has to outlive the process.
//!
//! A record that was executing at a death is a *suspect*. A `SIGKILL` from outside looks the same as an OOM kill, so suspects
//! are tested: one at a time, each after a delay that grows from death to death. Completing clears a suspect, and so does a
//! death while it was not executing. [`Evidence::is_conclusive`] says what convicts it.

mod evidence;

use std::{
    collections::HashMap,
    fs::{File, OpenOptions},
    future::{Future, poll_fn},
    hash::{DefaultHasher, Hash, Hasher},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::{Duration, Instant},
};

use hermod_sdk::{Message, Text};
use tokio::sync::OwnedMutexGuard;

use crate::buffer::Buffer;
pub(crate) use evidence::Evidence;
use evidence::{Activity, SLOT_BYTES};

const FILE_NAME: &str = "crash-guard";

/// A death within this time after execution began is a prompt one.
const PROMPT: Duration = Duration::from_millis(50);

/// A death after the process has grown by this much during execution counts like a prompt one: it looks like an OOM kill.
const GROWTH_BYTES: u64 = 64 << 20;

const SAMPLE_EVERY: Duration = Duration::from_millis(10);

/// Longest wait for another suspect's test, which may hang in a sink.
const TURN_WAIT: Duration = Duration::from_secs(15);

/// Records that are watched in a ring buffer, which is filled again from the source's last checkpoint.
const RING_RECORDS: u64 = 100_000;

/// The crash evidence of all workflows of an engine.
pub(crate) struct CrashGuard {
    path: PathBuf,
    table: Mutex<Table>,
    /// Held while a suspect is tested, so that one death never counts against two.
    testing: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct Table {
    /// Open while there are workflows.
    file: Option<File>,
    workflows: usize,
    /// Whether the previous process died; unknown until the first workflow starts.
    follows_crash: Option<bool>,
    /// In the order of the file.
    slots: Vec<Option<Slot>>,
    /// Slots of the records that were executing at some death, by key.
    suspects: HashMap<u64, usize>,
    is_sampled: bool,
    resident_bytes: u64,
}

struct Slot {
    evidence: Evidence,
    /// When execution began, and the size of the process then.
    began: Option<(Instant, u64)>,
}

impl CrashGuard {
    pub(crate) fn new(log_dir: &Path) -> Arc<Self> {
        Arc::new(Self {
            path: log_dir.join(FILE_NAME),
            table: Mutex::default(),
            testing: Arc::default(),
        })
    }

    /// Registers a run of a workflow until the registration is dropped.
    pub(crate) fn register(self: &Arc<Self>) -> CrashRegistration {
        let mut table = self.table();
        if table.follows_crash.is_none() {
            let left = std::fs::read(&self.path).ok();
            table.follows_crash = Some(left.is_some());
            for evidence in evidence::after_death(&left.unwrap_or_default()) {
                // Two readers of the buffer may have been at the same record.
                if !table.suspects.contains_key(&evidence.key) {
                    let slot = table.insert(evidence);
                    table.suspects.insert(evidence.key, slot);
                }
            }
        }
        table.workflows += 1;
        if table.file.is_none() {
            match table.create(&self.path) {
                Ok(file) => table.file = Some(file),
                Err(error) => tracing::warn!(
                    path = %self.path.display(), %error,
                    "cannot write the crash guard file; a record that crashes the process will not be quarantined"
                ),
            }
        }
        CrashRegistration(self.clone())
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(self: &Arc<Self>, index: usize, activity: Activity) {
        let mut table = self.table();
        let is_executing = activity == Activity::Executing;
        if is_executing && !table.is_sampled {
            table.resident_bytes = resident_bytes();
            let guard = Arc::downgrade(self);
            let thread = std::thread::Builder::new().name("hermod-crash-guard".to_owned());
            table.is_sampled = thread.spawn(move || sample(&guard)).is_ok();
        }
        let began = is_executing.then(|| (Instant::now(), table.resident_bytes));
        // Without the sampler nothing shows that a death was prompt.
        let is_unknown = is_executing && !table.is_sampled;
        if let Some(slot) = &mut table.slots[index] {
            slot.began = began;
            slot.evidence.activity = if is_unknown {
                Activity::ExecutingLong
            } else {
                activity
            };
        }
        table.write(index);
    }
}

impl Table {
    fn insert(&mut self, evidence: Evidence) -> usize {
        let free = self.slots.iter().position(Option::is_none);
        let index = free.unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        let began = None;
        self.slots[index] = Some(Slot { evidence, began });
        index
    }

    /// Returns a suspect's slot for one attempt to own, unless another one does.
    fn begin_test(&mut self, key: u64) -> Option<usize> {
        let index = *self.suspects.get(&key)?;
        let evidence = &mut self.slots[index].as_mut()?.evidence;
        (evidence.activity == Activity::Idle).then(|| {
            evidence.activity = Activity::Waiting;
            index
        })
    }

    fn encode(&self, index: usize) -> [u8; SLOT_BYTES] {
        let slot = self.slots[index].as_ref();
        slot.map_or([0; SLOT_BYTES], |slot| slot.evidence.encode())
    }

    fn create(&self, path: &Path) -> std::io::Result<File> {
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(path)?;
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
            // Stale evidence could convict an innocent record.
            drop(file.set_len(0));
            self.file = None;
        }
    }
}

/// Keeps the file up to date about executions that take long, until none has been seen for a second.
fn sample(guard: &Weak<CrashGuard>) {
    let mut last_seen = Instant::now();
    while let Some(guard) = guard.upgrade() {
        std::thread::sleep(SAMPLE_EVERY);
        let resident = resident_bytes();
        let mut table = guard.table();
        table.resident_bytes = resident;
        for index in 0..table.slots.len() {
            let Some(slot) = &mut table.slots[index] else {
                continue;
            };
            let Some((began, before)) = slot.began else {
                continue;
            };
            last_seen = Instant::now();
            let activity = if began.elapsed() < PROMPT || resident >= before + GROWTH_BYTES {
                Activity::Executing
            } else {
                Activity::ExecutingLong
            };
            if std::mem::replace(&mut slot.evidence.activity, activity) != activity {
                table.write(index);
            }
        }
        if last_seen.elapsed() > Duration::from_secs(1) {
            table.is_sampled = false;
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

/// A running workflow's entry in the crash guard. When the last one is dropped the file is removed: there was no crash.
pub(crate) struct CrashRegistration(Arc<CrashGuard>);

impl CrashRegistration {
    /// Returns what watches a workflow's backlog, if the previous process died.
    pub(crate) fn watch(&self, workflow: &Text, buffer: &Buffer) -> Option<CrashWatch> {
        let follows_crash = self.0.table().follows_crash == Some(true);
        let (stream, until) = match buffer {
            Buffer::File(file) => (Some(file.name().clone()), file.bounds().1),
            Buffer::Ring(_) => (None, RING_RECORDS),
        };
        follows_crash.then(|| CrashWatch {
            guard: self.0.clone(),
            workflow: workflow.clone(),
            stream,
            until,
        })
    }
}

impl Drop for CrashRegistration {
    fn drop(&mut self) {
        let mut table = self.0.table();
        table.workflows -= 1;
        if table.workflows == 0 {
            table.file = None;
            // If it stays, the next process merely watches its backlog.
            drop(std::fs::remove_file(&self.0.path));
        }
    }
}

/// Watches the records that a workflow has inherited from a process that died.
#[derive(Clone)]
pub(crate) struct CrashWatch {
    guard: Arc<CrashGuard>,
    workflow: Text,
    /// The buffer, if its sequence numbers outlast the process.
    stream: Option<Text>,
    until: u64,
}

impl CrashWatch {
    pub(crate) fn covers(&self, seq: u64) -> bool {
        seq < self.until
    }

    /// Identifies a record in a sink or, without one, in the graph.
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
        !self.guard.table().suspects.is_empty()
    }

    /// Returns the evidence against a record, if it is a suspect.
    pub(crate) fn evidence(&self, key: u64) -> Option<Evidence> {
        let table = self.guard.table();
        let slot = table.slots[*table.suspects.get(&key)?].as_ref();
        slot.map(|slot| slot.evidence)
    }

    /// Begins an attempt at a record that is not a suspect.
    pub(crate) fn attempt_now(&self, evidence: Evidence) -> GuardedAttempt {
        GuardedAttempt {
            guard: self.guard.clone(),
            slot: self.guard.table().insert(evidence),
            between: Activity::Idle,
            _turn: None,
        }
    }

    /// Begins an attempt at a record; a suspect first waits for its turn and its delay. `prior` applies unless it is a suspect.
    pub(crate) async fn attempt(&self, prior: Evidence) -> GuardedAttempt {
        let Some(evidence) = self.evidence(prior.key) else {
            return self.attempt_now(prior);
        };
        let turn = self.guard.testing.clone().lock_owned();
        let turn = tokio::time::timeout(TURN_WAIT, turn).await.ok();
        // Another reader of the same record may have been first.
        let Some(slot) = self.guard.table().begin_test(prior.key) else {
            return self.attempt_now(prior);
        };
        let attempt = GuardedAttempt {
            guard: self.guard.clone(),
            slot,
            between: Activity::Waiting,
            _turn: turn,
        };
        self.guard.set(slot, Activity::Waiting);
        tracing::warn!(
            workflow = %self.workflow, crashes = evidence.deaths(),
            "the process died while it was handling a record; trying that record again after a delay"
        );
        tokio::time::sleep(evidence.delay()).await;
        attempt
    }
}

/// One attempt at a record. Dropping it clears the record: the process has survived.
pub(crate) struct GuardedAttempt {
    guard: Arc<CrashGuard>,
    slot: usize,
    /// What the record is marked as while it is not executing.
    between: Activity,
    _turn: Option<OwnedMutexGuard<()>>,
}

impl GuardedAttempt {
    /// Calls a function; a death meanwhile counts against the record.
    pub(crate) fn execute<T>(&self, work: impl FnOnce() -> T) -> T {
        self.guard.set(self.slot, Activity::Executing);
        let output = work();
        self.guard.set(self.slot, self.between);
        output
    }

    /// Awaits a future; a death while it is being polled counts against the record.
    pub(crate) async fn execute_async<T>(&self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        poll_fn(|cx| self.execute(|| future.as_mut().poll(cx))).await
    }
}

impl Drop for GuardedAttempt {
    fn drop(&mut self) {
        let mut table = self.guard.table();
        let Some(Slot { evidence, .. }) = table.slots[self.slot].take() else {
            return;
        };
        // An idle slot without deaths is as good as a free one, which saves a write per record.
        if evidence != Evidence::none(evidence.key) {
            table.suspects.retain(|_, slot| *slot != self.slot);
            table.write(self.slot);
        }
    }
}
