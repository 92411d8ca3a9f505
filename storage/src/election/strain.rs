//! Measures how badly a node is starved of CPU (I14).
//!
//! A starved node answers late. If its peers then sent more keepalives and started elections, it
//! would have even less time for work. So all timeouts grow by an *allowance*, and all periodic
//! messages become rarer, until the node's timers fire on time again.

use std::{
    convert::Infallible,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::{Instant, sleep};

/// Half of the usual period of a CPU quota, so that a timer falls into each pause.
const TICK: Duration = Duration::from_millis(50);

/// A timer that is less late than this is on time.
const LATENESS_MIN: Duration = Duration::from_millis(30);

/// What each late timer adds to the allowance.
const STEP: Duration = Duration::from_millis(600);

/// How starved this node and its peers are.
#[derive(Debug, Default)]
pub struct Strain {
    levels: Mutex<Levels>,
    /// Held by the task that measures.
    meter: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Levels {
    own: FadingLevel,
    peers: FadingLevel,
}

/// A duration that shrinks by half a second per second. Holds the time at which it reaches zero.
#[derive(Debug, Default)]
struct FadingLevel(Option<Instant>);

impl FadingLevel {
    fn get(&self) -> Duration {
        self.0
            .map_or(Duration::ZERO, |end| (end - Instant::now()) / 2)
    }

    fn raise_to(&mut self, level: Duration) {
        self.0 = self.0.max(Some(Instant::now() + level * 2));
    }
}

impl Strain {
    /// The most that a failover is delayed by. Replicas rely on it after a restart (I5).
    pub const ALLOWANCE_MAX: Duration = Duration::from_secs(3);

    /// Measures the runtime that it runs on. Further callers only wait.
    pub async fn measure(&self) -> Infallible {
        let _only_meter = self.meter.lock().await;
        loop {
            let started = Instant::now();
            sleep(TICK).await;

            if started.elapsed() >= TICK + LATENESS_MIN {
                let own = &mut self.lock().own;
                own.raise_to(own.get().min(Self::ALLOWANCE_MAX) + STEP);
            }
        }
    }

    /// Returns the allowance that this node needs. A single pause, however long, needs none.
    pub fn own_allowance(&self) -> Duration {
        self.lock().own.get().saturating_sub(STEP)
    }

    /// Records the allowance that another voter needs.
    pub fn record_peer(&self, allowance: Duration) {
        self.lock()
            .peers
            .raise_to(allowance.min(Self::ALLOWANCE_MAX));
    }

    /// Returns the time to add to a timeout.
    pub fn allowance(&self) -> Duration {
        let peers = self.lock().peers.get();
        self.own_allowance().max(peers)
    }

    /// Stretches the interval of a periodic task, up to four times.
    pub fn pace(&self, interval: Duration) -> Duration {
        interval.mul_f64(1.0 + self.allowance().as_secs_f64())
    }

    fn lock(&self) -> MutexGuard<'_, Levels> {
        self.levels.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
