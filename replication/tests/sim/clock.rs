//! The simulated clock.

use std::{
    fmt,
    sync::{
        Mutex, MutexGuard, Once, PoisonError,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use tracing_subscriber::{EnvFilter, fmt::format::Writer};

use super::{interpose::pin_to_cpu, scheduler};

/// The clock's resolution.
pub(super) const TICK: Duration = millis(10);

static NOW_MILLIS: AtomicU64 = AtomicU64::new(0);
/// The earliest time at which a blocked thread must run again.
static WAKE_AT_MILLIS: AtomicU64 = AtomicU64::new(u64::MAX);
static PANICS: AtomicUsize = AtomicUsize::new(0);

pub(crate) const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Returns the time since the simulation started.
pub(crate) fn now() -> Duration {
    millis(NOW_MILLIS.load(Ordering::Relaxed))
}

/// Blocks until a time, which is computed again after each call to [`wake_blocked`].
pub(super) fn block_until(time: impl Fn() -> Duration) {
    loop {
        let end = time();
        if now() >= end {
            return;
        }
        let end = u64::try_from(end.as_millis()).unwrap_or(u64::MAX);
        WAKE_AT_MILLIS.fetch_min(end, Ordering::Relaxed);
        scheduler::wait(WAKE_AT_MILLIS.as_ptr().addr(), None, || true);
    }
}

pub(super) fn wake_blocked() {
    WAKE_AT_MILLIS.store(u64::MAX, Ordering::Relaxed);
    scheduler::wake(WAKE_AT_MILLIS.as_ptr().addr(), usize::MAX);
}

/// Control of the clock and the scheduler, of which a process has only one.
pub(super) struct SimClock {
    _exclusive: MutexGuard<'static, ()>,
}

impl SimClock {
    pub(super) fn acquire(seed: u64) -> Self {
        static EXCLUSIVE: Mutex<()> = Mutex::new(());
        static INIT: Once = Once::new();
        let exclusive = EXCLUSIVE.lock().unwrap_or_else(PoisonError::into_inner);
        INIT.call_once(install_hooks);
        pin_to_cpu(None);
        scheduler::start_driver(seed);
        NOW_MILLIS.store(0, Ordering::Relaxed);
        PANICS.store(0, Ordering::Relaxed);
        Self {
            _exclusive: exclusive,
        }
    }

    /// Advances the clock, once the caller has waited for all work to finish.
    #[expect(clippy::unused_self, reason = "only the owner may advance the clock")]
    pub(super) fn tick(&self) {
        // A replica restarts after a panic, which would hide openraft's assertions.
        assert_eq!(PANICS.load(Ordering::Relaxed), 0, "a node panicked");
        NOW_MILLIS.fetch_add(TICK.as_millis() as u64, Ordering::Relaxed);
        scheduler::advance(TICK);
        if now() >= millis(WAKE_AT_MILLIS.load(Ordering::Relaxed)) {
            wake_blocked();
        }
    }
}

impl Drop for SimClock {
    fn drop(&mut self) {
        while scheduler::run_threads() {}
        scheduler::exit();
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
