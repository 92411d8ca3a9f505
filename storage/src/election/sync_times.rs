//! Measures how long a disk takes to make writes durable.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// Number of syncs that are kept, so that a single stall does not count as a slow disk.
const SAMPLES: usize = 5;

/// How long a measurement says something about the disk.
const AGE_MAX: Duration = Duration::from_mins(1);

/// The durations of a writer's latest syncs, of which one is in progress at a time. What is not
/// known counts as zero.
#[derive(Debug, Default)]
pub struct SyncTimes(Mutex<Syncs>);

#[derive(Debug, Default)]
struct Syncs {
    pending_since: Option<Instant>,
    /// The end and the duration of each sync, oldest first.
    finished: VecDeque<(Instant, Duration)>,
}

impl SyncTimes {
    /// Records that a sync starts.
    pub fn start(&self) {
        self.lock().pending_since = Some(Instant::now());
    }

    /// Records that the sync has ended.
    pub fn finish(&self) {
        let mut syncs = self.lock();
        if let Some(started) = syncs.pending_since.take() {
            if syncs.finished.len() == SAMPLES {
                syncs.finished.pop_front();
            }
            syncs
                .finished
                .push_back((Instant::now(), started.elapsed()));
        }
    }

    /// Awaits a sync, and records it.
    pub async fn measure<T>(&self, sync: impl IntoFuture<Output = T>) -> T {
        self.start();
        let outcome = sync.await;
        self.finish();
        outcome
    }

    /// Returns for how long the current sync has been in progress.
    pub fn pending(&self) -> Duration {
        self.lock()
            .pending_since
            .map_or(Duration::ZERO, |started| started.elapsed())
    }

    /// Returns how long the last sync took.
    pub fn latest(&self) -> Duration {
        self.newest_first(AGE_MAX)[0]
    }

    /// Returns the median of the latest syncs.
    pub fn typical(&self) -> Duration {
        let mut times = self.newest_first(AGE_MAX);
        times.sort_unstable();
        times[SAMPLES / 2]
    }

    /// Returns the time to allow for the next sync. It rises with the first slow one.
    pub(crate) fn expected(&self) -> Duration {
        self.typical().max(self.latest())
    }

    /// Returns the time that each of the latest syncs took at least. It rises later than
    /// [`typical`](Self::typical) and falls sooner. So when all disks change together, none has a
    /// sustained time above another's typical one.
    pub fn sustained(&self) -> Duration {
        self.newest_first(AGE_MAX / 2)
            .into_iter()
            .min()
            .unwrap_or_default()
    }

    fn newest_first(&self, age_max: Duration) -> [Duration; SAMPLES] {
        let now = Instant::now();
        let mut times = [Duration::ZERO; SAMPLES];
        for (time, (ended, duration)) in times.iter_mut().zip(self.lock().finished.iter().rev()) {
            if now - *ended <= age_max {
                *time = *duration;
            }
        }
        times
    }

    fn lock(&self) -> MutexGuard<'_, Syncs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
