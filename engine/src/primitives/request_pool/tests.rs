use super::*;

const ROUND_TRIP: Duration = Duration::from_millis(100);

struct SimulatedPool {
    pool: RequestPool,
    now: Instant,
}

impl SimulatedPool {
    fn new() -> Self {
        let now = Instant::now();
        let options = PoolOptions {
            requests_max: REQUESTS_MAX,
            is_adaptive: true,
            rate_limit: None,
            pause_max: Duration::from_secs(30),
        };
        Self {
            pool: RequestPool::new(options, now),
            now,
        }
    }

    /// Fills the pool `count` times. The latency depends on the number of requests.
    fn rounds(&mut self, count: usize, latency: impl Fn(u32) -> Duration) {
        for _ in 0..count {
            let started = self.now;
            let requests = self.pool.limit();
            for _ in 0..requests {
                self.pool.start(AttemptKind::First, 1, started);
            }

            self.now += latency(requests as u32);
            for _ in 0..requests {
                self.pool.release();
                self.pool.record_success(started, self.now);
            }
        }
    }

    fn fail(&mut self, key: u64, history: &mut RetryHistory, class: FailureClass) {
        let failure = TransientFailure {
            class,
            retry_after: Duration::ZERO,
        };
        self.pool
            .record_failure(key, history, failure, self.now - ROUND_TRIP, self.now);
    }
}

fn history() -> RetryHistory {
    RetryHistory::new(Backoff::new(ROUND_TRIP, ROUND_TRIP))
}

#[test]
fn i14_pool_shrinks_once_per_round_trip_and_not_for_scattered_errors() {
    for (class, limit) in [
        (FailureClass::Refused, 256),
        (FailureClass::Throttled, 179),
        (FailureClass::TimedOut, 179),
    ] {
        let mut simulated = SimulatedPool::new();
        simulated.rounds(8, |_| ROUND_TRIP);
        for key in 0..4 {
            simulated.fail(key, &mut history(), class);
        }
        assert_eq!(simulated.pool.limit(), limit, "{class:?}");

        simulated.rounds(8, |_| ROUND_TRIP);
        assert_eq!(simulated.pool.limit(), REQUESTS_MAX);
    }
}

#[test]
fn i14_pool_shrinks_only_for_latency_that_it_causes() {
    let mut simulated = SimulatedPool::new();
    simulated.rounds(200, |requests| ROUND_TRIP * requests.max(20) / 20);
    assert!((20..=60).contains(&simulated.pool.limit()));

    simulated.rounds(30, |_| ROUND_TRIP * 20);
    assert_eq!(simulated.pool.limit(), REQUESTS_MAX);
}

#[test]
fn i14_time_runs_out_only_while_others_succeed() {
    let mut simulated = SimulatedPool::new();
    let mut failing = history();
    for _ in 0..20 {
        simulated.now += Duration::from_hours(1);
        simulated.fail(0, &mut failing, FailureClass::Refused);
        assert_eq!(failing.blamed_for(), None);
        assert!(!simulated.pool.is_down());
    }

    simulated.rounds(1, |_| ROUND_TRIP);
    simulated.fail(0, &mut failing, FailureClass::Refused);
    for key in 1..=5 {
        simulated.fail(key, &mut history(), FailureClass::Refused);
    }
    assert!(simulated.pool.is_down());

    simulated.now += Duration::from_hours(5);
    simulated.rounds(2, |_| ROUND_TRIP);
    simulated.fail(0, &mut failing, FailureClass::Refused);
    assert_eq!(failing.blamed_for(), Some(ROUND_TRIP));
}

#[test]
fn i14_an_outage_outlasts_another_nodes_recovery() {
    let mut sim = SimulatedPool::new();
    let mut history = history();
    for _ in 0..3 {
        sim.fail(7, &mut history, FailureClass::Refused);
        sim.pool.record_success_elsewhere(sim.now);
    }
    for _ in 0..5 {
        sim.fail(7, &mut history, FailureClass::Unreachable);
    }

    sim.pool.record_recovery(sim.now);
    sim.now += Duration::from_hours(1);
    sim.pool.record_success_elsewhere(sim.now);
    let blame = sim.pool.proven_blame(&history, sim.now);
    assert_eq!(blame, Some(Duration::ZERO));
}

#[test]
fn i13_outages_between_successes_try_ever_more_new_keys_at_once() {
    let mut simulated = SimulatedPool::new();
    let table = [
        (1, 0),
        (1, 16),
        (1, 32),
        (1, 64),
        (1, 128),
        (1, 256),
        (1, 256),
        (30, 0),
    ];

    for (healthy_seconds, expected) in table {
        simulated.now += Duration::from_secs(healthy_seconds);
        for key in 0..5 {
            simulated.fail(key, &mut history(), FailureClass::Uncertain);
        }

        let SimulatedPool { pool, now } = &mut simulated;
        assert!(pool.next_start(AttemptKind::Retry).unwrap() > *now);
        let mut tried = 0;
        while pool.next_start(AttemptKind::First).unwrap() <= *now {
            pool.start(AttemptKind::First, 1, *now);
            pool.release();
            tried += 1;
        }
        assert_eq!(tried, expected);
        pool.record_success(*now, *now);
    }
}
