//! Runs the simulation's threads one at a time, in a seeded order and on a simulated clock.
//!
//! A thread keeps its turn until it blocks, which [`interpose`](super::interpose) reports. So the
//! scheduler knows exactly when all threads are idle, and their timeouts cost no real time.
//!
//! The *driver* is the test's own thread. The threads that it starts, directly or not, are
//! simulated too. All others, such as the test harness, are *outside* and run freely, but may share
//! locks with the simulation.

use std::{
    cell::Cell,
    sync::{
        Arc, Condvar, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hermod_testkit::SweepRng;

/// One in this many wakeups preempts the waking thread.
const PREEMPTION_ODDS: u64 = 16;

/// One in this many turns goes to the driver although other threads are ready.
const DRIVER_ODDS: u64 = 16;

/// How often a thread may read the clock without blocking before it is made to sleep.
const MAX_SPINS: u32 = 1000;

static SCHEDULER: Mutex<Scheduler> = Mutex::new(Scheduler {
    threads: Vec::new(),
    running: None,
    ready: Vec::new(),
    idle_driver: None,
    waiters: Vec::new(),
    outside_waiters: Vec::new(),
    rng: None,
});

/// The monotonic clock of simulated threads, in nanoseconds. It never restarts.
static NANOS: AtomicU64 = AtomicU64::new(1 << 50);

thread_local! {
    static CURRENT: Cell<Option<ThreadId>> = const { Cell::new(None) };
    static IS_SCHEDULING: Cell<bool> = const { Cell::new(false) };
    /// `None` on the driver.
    static SPINS: Cell<Option<u32>> = const { Cell::new(None) };
}

/// An index into [`Scheduler::threads`].
pub(super) type ThreadId = usize;

struct Scheduler {
    threads: Vec<Option<SimThread>>,
    running: Option<ThreadId>,
    ready: Vec<ThreadId>,
    /// The driver, while it lets the others run.
    idle_driver: Option<ThreadId>,
    waiters: Vec<Waiter>,
    /// The addresses on which outside threads wait.
    outside_waiters: Vec<usize>,
    rng: Option<SweepRng>,
}

#[derive(Default)]
struct SimThread {
    turn: Arc<Condvar>,
    /// Its `pthread_t`, which is also the address on which a thread waits to join it.
    handle: usize,
}

struct Waiter {
    thread: ThreadId,
    address: usize,
    deadline: Option<Duration>,
}

type Locked = MutexGuard<'static, Scheduler>;

impl Scheduler {
    fn roll(&mut self, sides: u64) -> u64 {
        self.rng.as_mut().map_or(0, |rng| rng.roll(sides))
    }

    fn thread(&mut self, id: ThreadId) -> &mut SimThread {
        self.threads[id].as_mut().unwrap()
    }

    fn add_thread(&mut self) -> ThreadId {
        let free = self.threads.iter().position(Option::is_none);
        let id = free.unwrap_or(self.threads.len());
        self.threads
            .resize_with(self.threads.len().max(id + 1), || None);
        self.threads[id] = Some(SimThread::default());
        self.ready.push(id);
        id
    }

    /// Makes up to `limit` waiters ready, and returns their number.
    fn release(&mut self, limit: usize, matches: impl Fn(&Waiter) -> bool) -> usize {
        let before = self.ready.len();
        let released = self.waiters.extract_if(.., |waiter| matches(waiter));
        self.ready
            .extend(released.take(limit).map(|waiter| waiter.thread));
        self.ready.len() - before
    }

    fn advance(&mut self, time: Duration) {
        NANOS.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
        let now = monotonic();
        self.release(usize::MAX, |waiter| {
            waiter.deadline.is_some_and(|end| end <= now)
        });
    }

    /// Returns `None` if only an outside thread can unblock any thread.
    fn pick(&mut self) -> Option<ThreadId> {
        if self.idle_driver.is_some() && (self.ready.is_empty() || self.roll(DRIVER_ODDS) == 0) {
            return self.idle_driver.take();
        }
        if self.ready.is_empty() {
            // The driver is blocked, for example until a thread has stopped.
            let deadline = self
                .waiters
                .iter()
                .filter_map(|waiter| waiter.deadline)
                .min()?;
            self.advance(deadline.saturating_sub(monotonic()));
        }
        let index = self.roll(self.ready.len() as u64);
        Some(self.ready.swap_remove(index as usize))
    }
}

/// Locks the scheduler. Its own locking is real.
fn schedule<T>(operation: impl FnOnce(Locked) -> T) -> T {
    IS_SCHEDULING.set(true);
    let result = operation(SCHEDULER.lock().unwrap());
    IS_SCHEDULING.set(false);
    result
}

/// Gives the turn to the next thread. A simulated thread then waits until its own turn comes again.
fn switch(mut scheduler: Locked) {
    let next = scheduler.pick();
    scheduler.running = next;
    if next == current() {
        return;
    }
    let turn = next.map(|next| Arc::clone(&scheduler.thread(next).turn));
    drop(scheduler);
    turn.inspect(|turn| turn.notify_one());
    wait_for_turn(SCHEDULER.lock().unwrap());
}

fn wait_for_turn(mut scheduler: Locked) {
    if let Some(id) = current() {
        let turn = Arc::clone(&scheduler.thread(id).turn);
        drop(turn.wait_while(scheduler, |scheduler| scheduler.running != Some(id)));
    }
}

/// Returns the calling thread's ID if it is simulated.
pub(super) fn current() -> Option<ThreadId> {
    CURRENT.get()
}

/// Returns whether the calling thread is inside the scheduler.
pub(super) fn is_scheduling() -> bool {
    IS_SCHEDULING.get()
}

pub(super) fn monotonic() -> Duration {
    Duration::from_nanos(NANOS.load(Ordering::Relaxed))
}

/// Advances the clock, and makes the threads ready whose timeouts have expired.
pub(super) fn advance(time: Duration) {
    schedule(|mut scheduler| scheduler.advance(time));
}

pub(super) fn random_byte() -> u8 {
    schedule(|mut scheduler| scheduler.roll(256) as u8)
}

/// Makes the calling thread the driver.
pub(super) fn start_driver(seed: u64) {
    schedule(|mut scheduler| {
        scheduler.rng = Some(SweepRng::of(seed));
        CURRENT.set(Some(scheduler.add_thread()));
        match scheduler.running {
            None => switch(scheduler),
            Some(_) => wait_for_turn(scheduler),
        }
    });
}

/// Lets other threads run, usually until all are blocked. Returns `false` if they already were.
pub(super) fn run_threads() -> bool {
    schedule(|mut scheduler| {
        let has_work = !scheduler.ready.is_empty();
        if has_work {
            scheduler.idle_driver = current();
            switch(scheduler);
        }
        has_work
    })
}

/// Adds a thread, given a function that starts it and returns its handle.
pub(super) fn spawn(start: impl FnOnce(ThreadId) -> usize) {
    let id = schedule(|mut scheduler| scheduler.add_thread());
    let handle = start(id);
    schedule(|mut scheduler| scheduler.thread(id).handle = handle);
}

/// Called first by a new thread.
pub(super) fn start_thread(id: ThreadId) {
    CURRENT.set(Some(id));
    SPINS.set(Some(0));
    schedule(wait_for_turn);
}

/// Removes the calling thread from the simulation.
pub(super) fn exit() {
    schedule(|mut scheduler| {
        let thread = scheduler.threads[CURRENT.take().unwrap()].take().unwrap();
        scheduler.release(usize::MAX, |waiter| waiter.address == thread.handle);
        switch(scheduler);
    });
}

/// Waits until a thread has left the simulation.
pub(super) fn join(handle: usize) {
    let is_running = |scheduler: &Scheduler| {
        let mut threads = scheduler.threads.iter().flatten();
        threads.any(|thread| thread.handle == handle)
    };
    block(handle, None, is_running);
}

/// Blocks until the address is woken or the deadline passes, if the condition holds.
pub(super) fn wait(address: usize, deadline: Option<Duration>, condition: impl FnOnce() -> bool) {
    block(address, deadline, |_| condition());
}

pub(super) fn sleep(time: Duration) {
    block(usize::MAX, Some(monotonic() + time), |_| true);
}

fn block(address: usize, deadline: Option<Duration>, condition: impl FnOnce(&Scheduler) -> bool) {
    schedule(|mut scheduler| {
        if condition(&scheduler) && deadline.is_none_or(|deadline| deadline > monotonic()) {
            SPINS.set(SPINS.get().and(Some(0)));
            scheduler.waiters.push(Waiter {
                thread: current().unwrap(),
                address,
                deadline,
            });
            switch(scheduler);
        }
    });
}

/// Keeps a thread that polls the clock from stopping it forever.
pub(super) fn count_spin() {
    SPINS.set(SPINS.get().map(|spins| spins + 1));
    if SPINS.get() > Some(MAX_SPINS) {
        sleep(Duration::from_millis(1));
    }
}

/// Runs an outside thread's real wait on an address.
pub(super) fn wait_outside<T>(address: usize, wait: impl FnOnce() -> T) -> T {
    schedule(|mut scheduler| scheduler.outside_waiters.push(address));
    let result = wait();
    schedule(|mut scheduler| {
        let waiters = &mut scheduler.outside_waiters;
        waiters.swap_remove(waiters.iter().position(|other| *other == address).unwrap());
    });
    result
}

/// Wakes up to `limit` simulated threads. Returns their number, and whether outside threads wait on
/// the address too.
pub(super) fn wake(address: usize, limit: usize) -> (usize, bool) {
    schedule(|mut scheduler| {
        let woken = scheduler.release(limit, |waiter| waiter.address == address);
        let has_outside_waiters = scheduler.outside_waiters.contains(&address);
        match current() {
            Some(id) if woken > 0 && scheduler.roll(PREEMPTION_ODDS) == 0 => {
                scheduler.ready.push(id);
                switch(scheduler);
            }
            None if woken > 0 && scheduler.running.is_none() => switch(scheduler),
            _ => {}
        }
        (woken, has_outside_waiters)
    })
}
