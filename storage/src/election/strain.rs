//! Measures how badly a node is starved of CPU (I14).
//!
//! A starved node answers late. If its peers then sent more keepalives and started elections, it
//! would have even less time for work. So all timeouts grow by an *allowance*, and all periodic
//! messages become rarer, until the node's timers fire on time again.
//!
//! An allowance delays a failover, so a host that is merely busy must not get one. Its timers are
//! late now and then, whereas a starved node loses a large share of its time.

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

/// A node counts as starved once its timers have lost this much time. With a tenth of a core, that
/// takes two to four timers, which is well within a lease.
const DEFICIT_STARVED: Duration = Duration::from_millis(200);

/// The most that one timer adds to the deficit, so that a single pause never counts as starvation.
const LATENESS_MAX: Duration = Duration::from_millis(120);

/// What a punctual timer takes off the deficit. So it grows only while a node loses more than about
/// a sixth of its time.
const DEFICIT_RELIEF: Duration = Duration::from_millis(10);

/// Lets a starved node count as such through two seconds of punctual timers.
const DEFICIT_MAX: Duration = Duration::from_millis(600);

/// What each late timer of a starved node adds to the allowance.
const STEP: Duration = Duration::from_secs(1);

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
        let mut deficit = Duration::ZERO;
        loop {
            let started = Instant::now();
            sleep(TICK).await;

            let lateness = started.elapsed().saturating_sub(TICK);
            if lateness < LATENESS_MIN {
                deficit = deficit.saturating_sub(DEFICIT_RELIEF);
                continue;
            }

            deficit = (deficit + lateness.min(LATENESS_MAX)).min(DEFICIT_MAX);
            if deficit >= DEFICIT_STARVED {
                let own = &mut self.lock().own;
                own.raise_to((own.get() + STEP).min(Self::ALLOWANCE_MAX));
            }
        }
    }

    /// Returns the allowance that this node needs.
    pub fn own_allowance(&self) -> Duration {
        self.lock().own.get()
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
