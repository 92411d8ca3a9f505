//! Threads for CPU-bound work, so that steps never occupy the async runtime that serves probes, ingest and Raft (I13).
//!
//! A future is polled on a pool thread, one *slice* at a time; it yields after [`SLICE`], between two messages. Scheduling has
//! three levels, so that cheap work never waits behind expensive work:
//!
//! 1. Work whose last slice was short starts at once.
//! 2. Work that used its whole slice queues for one of as many slots as there are processors.
//! 3. A slice that overruns, because one message is expensive, gives up its slot. When more slices overrun than there are
//!    processors, the threads of the excess get the lowest priority, and end with their slice.

use std::{
    future::Future,
    num::NonZero,
    pin::Pin,
    sync::{Arc, OnceLock, mpsc},
    task::{Context, Poll, Wake, Waker},
    time::{Duration, Instant},
};

use rustix::process::Pid;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::{Notify, Semaphore, oneshot},
};

use super::{mutex::Mutex, panics, stop::StopReason};

/// How long a workflow processes messages before yielding to others.
pub(crate) const SLICE: Duration = Duration::from_millis(10);

/// A slice that takes longer than this has overrun.
const OVERRUN: Duration = Duration::from_millis(50);

/// Four times the runtime's stack size, because parsers and validators recurse.
const STACK_BYTES: usize = 8 << 20;

const LOWEST_PRIORITY: i32 = 19;

type ComputeJob = Box<dyn FnOnce() + Send>;

/// The compute threads of one engine. Threads are started on demand.
pub(crate) struct ComputePool {
    idle: Mutex<Vec<ComputeThread>>,
    processors: usize,
    slots: Semaphore,
    overruns: Semaphore,
}

/// A thread that exits once this handle is dropped and its job is done.
struct ComputeThread {
    jobs: mpsc::SyncSender<ComputeJob>,
    id: Arc<OnceLock<Pid>>,
}

#[derive(Default)]
struct WakeSignal(Notify);

impl Wake for WakeSignal {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl ComputePool {
    pub(crate) fn new() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self {
            idle: Mutex::default(),
            processors,
            slots: Semaphore::new(processors),
            overruns: Semaphore::new(processors),
        }
    }

    pub(crate) fn processors(&self) -> usize {
        self.processors
    }

    /// Runs a future on compute threads. `is_busy` tracks, across calls, whether the caller used up
    /// its last slice.
    ///
    /// # Cancel safety
    /// The current slice still runs to completion, so the future must not write anything that
    /// outlives its workflow.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        mut future: Pin<Box<dyn Future<Output = T> + Send>>,
        is_busy: &mut bool,
    ) -> Result<T, StopReason> {
        let signal = Arc::new(WakeSignal::default());
        loop {
            let waker = Waker::from(signal.clone());
            let (runtime, span) = (Handle::current(), tracing::Span::current());
            let slice = move || {
                let _entered = (runtime.enter(), span.enter());
                let started = Instant::now();
                let mut context = Context::from_waker(&waker);
                let poll = panics::catch(|| future.as_mut().poll(&mut context));
                (future, poll, started.elapsed())
            };
            let (unfinished, poll, elapsed) = self.run_slice(slice, *is_busy).await?;
            *is_busy = elapsed >= SLICE;
            match poll.map_err(|panic| panic.stop("step evaluation"))? {
                Poll::Ready(output) => return Ok(output),
                Poll::Pending => future = unfinished,
            }
            signal.0.notified().await;
        }
    }

    async fn run_slice<T: Send + 'static>(
        &self,
        slice: impl FnOnce() -> T + Send + 'static,
        is_busy: bool,
    ) -> Result<T, StopReason> {
        let thread_died = || StopReason::failed("a compute thread exited unexpectedly");
        if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
            // An embedding application with a current-thread runtime keeps control of its threads
            // and its clock.
            let result = tokio::task::spawn_blocking(slice).await;
            return result.map_err(|_| thread_died());
        }
        let slot = if is_busy {
            self.slots.acquire().await.ok()
        } else {
            None
        };
        let idle = self.idle.lock().pop();
        let thread = idle.map_or_else(ComputeThread::start, Ok)?;
        let (result_tx, mut result_rx) = oneshot::channel();
        let job: ComputeJob = Box::new(move || drop(result_tx.send(slice())));
        thread.jobs.send(job).map_err(|_| thread_died())?;
        let in_time = tokio::time::timeout(OVERRUN, &mut result_rx).await;
        drop(slot);
        let output = if let Ok(output) = in_time {
            output
        } else if let Ok(_permit) = self.overruns.try_acquire() {
            result_rx.await
        } else {
            thread.deprioritize();
            // Still queue for a permit; otherwise new slices would starve this thread.
            let output = tokio::select! {
                output = &mut result_rx => output,
                _permit = self.overruns.acquire() => result_rx.await,
            };
            // An unprivileged process cannot raise a priority again, so the thread is not reused.
            return output.map_err(|_| thread_died());
        };
        let output = output.map_err(|_| thread_died())?;
        let mut idle = self.idle.lock();
        if idle.len() < self.processors * 2 {
            idle.push(thread);
        }
        Ok(output)
    }
}

impl ComputeThread {
    fn start() -> Result<Self, StopReason> {
        let (jobs, queue) = mpsc::sync_channel::<ComputeJob>(1);
        let id = Arc::new(OnceLock::new());
        let shared_id = id.clone();
        let run = move || {
            if let Some(id) = thread_id() {
                shared_id.get_or_init(|| id);
            }
            for job in queue {
                job();
            }
        };
        let thread = std::thread::Builder::new()
            .name("hermod-compute".to_owned())
            .stack_size(STACK_BYTES);
        thread.spawn(run).map_err(|error| {
            StopReason::failed(format!(
                "cannot start a compute thread: {error}. Raise the thread or memory limit"
            ))
        })?;
        Ok(Self { jobs, id })
    }

    fn deprioritize(&self) {
        if let Some(id) = self.id.get()
            && let Err(error) = rustix::process::setpriority_process(Some(*id), LOWEST_PRIORITY)
        {
            tracing::debug!(%error, "cannot lower the priority of a compute thread");
        }
    }
}

/// Returns the calling thread's ID on systems with per-thread priorities (Linux).
fn thread_id() -> Option<Pid> {
    let path = std::fs::read_link("/proc/thread-self").ok()?;
    let mut parts = path.iter().map(|part| part.to_str()?.parse::<u32>().ok());
    // The IDs are meaningless if `/proc` belongs to another PID namespace.
    parts.next()?.filter(|pid| *pid == std::process::id())?;
    Pid::from_raw(i32::try_from(parts.next_back()??).ok()?)
}
