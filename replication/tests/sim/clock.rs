//! The simulated clock, and detection of the moment when it may advance.

use std::{
    collections::HashMap,
    ffi::OsString,
    fmt,
    fs::{self, File},
    os::unix::fs::FileExt as _,
    sync::{
        Condvar, Mutex, MutexGuard, Once, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tracing_subscriber::{EnvFilter, fmt::format::Writer};

/// The clock's resolution.
pub(super) const TICK: Duration = millis(10);

static NOW: Mutex<Duration> = Mutex::new(Duration::ZERO);
static TICKED: Condvar = Condvar::new();
static PANICS: AtomicUsize = AtomicUsize::new(0);

pub(crate) const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Returns the time since the simulation started.
pub(crate) fn now() -> Duration {
    *NOW.lock().unwrap()
}

/// Blocks until a condition holds. It is checked at each tick.
pub(super) fn block_until(is_over: impl Fn(Duration) -> bool) {
    drop(TICKED.wait_while(NOW.lock().unwrap(), |now| !is_over(*now)));
}

/// Has blocked threads check their conditions.
pub(super) fn wake_blocked() {
    let _now = NOW.lock().unwrap();
    TICKED.notify_all();
}

/// Control of the clock. Only one exists at a time, because it watches all threads of the process.
pub(super) struct SimClock {
    /// The `stat` file of each thread.
    threads: HashMap<OsString, File>,
    own_thread: OsString,
    _exclusive: MutexGuard<'static, ()>,
}

impl SimClock {
    pub(super) fn acquire() -> Self {
        static EXCLUSIVE: Mutex<()> = Mutex::new(());
        static INIT: Once = Once::new();
        let exclusive = EXCLUSIVE.lock().unwrap_or_else(PoisonError::into_inner);
        INIT.call_once(install_hooks);
        *NOW.lock().unwrap() = Duration::ZERO;
        PANICS.store(0, Ordering::Relaxed);
        let own_thread = fs::read_link("/proc/thread-self").unwrap();
        Self {
            threads: HashMap::new(),
            own_thread: own_thread.file_name().unwrap().to_owned(),
            _exclusive: exclusive,
        }
    }

    /// Advances the clock, once the caller has waited for all work to finish.
    #[expect(clippy::unused_self, reason = "only the owner may advance the clock")]
    pub(super) fn tick(&self) {
        // A replica restarts after a panic, which would hide openraft's assertions.
        assert_eq!(PANICS.load(Ordering::Relaxed), 0, "a node panicked");
        *NOW.lock().unwrap() += TICK;
        TICKED.notify_all();
    }

    /// Waits until no other thread is running or waiting for a CPU.
    pub(super) fn wait_for_threads(&mut self) {
        while self.has_runnable_thread() {
            std::thread::sleep(Duration::from_micros(30));
        }
    }

    fn has_runnable_thread(&mut self) -> bool {
        let entries = fs::read_dir("/proc/self/task").unwrap().flatten();
        let mut ids: Vec<_> = entries.map(|entry| entry.file_name()).collect();
        ids.retain(|id| *id != self.own_thread);
        if self.threads.len() > 2 * ids.len() {
            self.threads.clear();
        }
        ids.iter().any(|id| {
            // A thread that has just exited may have woken another.
            self.thread_state(id).is_none_or(|state| state != b'S')
        })
    }

    fn thread_state(&mut self, id: &OsString) -> Option<u8> {
        if !self.threads.contains_key(id) {
            let stat = File::open(format!("/proc/self/task/{}/stat", id.display())).ok()?;
            self.threads.insert(id.clone(), stat);
        }
        // The file starts with `ID (NAME) STATE`, and only numbers follow.
        let mut stat = [0; 40];
        if self.threads[id].read_at(&mut stat, 0).is_err() {
            self.threads.remove(id);
        }
        let name_end = stat.iter().rposition(|byte| *byte == b')')?;
        stat.get(name_end + 2).copied()
    }
}

fn install_hooks() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        report(panic);
    }));
    if let Ok(filter) = EnvFilter::try_from_env("HERMOD_LOG") {
        let timer: fn(&mut Writer<'_>) -> fmt::Result = |out| write!(out, "{:.2?}", now());
        let subscriber = tracing_subscriber::fmt().with_env_filter(filter);
        let subscriber = subscriber.with_timer(timer).with_ansi(false);
        subscriber.with_test_writer().init();
    }
}
