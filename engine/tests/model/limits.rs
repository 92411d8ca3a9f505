//! Shrinks the engine's limits to a few messages, and checks that delivery still progresses (I9).
//!
//! A seed plays several runs. Each has its own limits, lanes and failing keys, may follow an edit, and
//! ends at a random point or once all healthy keys are delivered.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use hermod_engine::{
    AcknowledgmentLevel, BufferPlan, Engine, EngineOptions,
    internal::{EngineLimits, GatedFormat, allow_formats, engine_with_limits},
};
use hermod_sdk::{
    Message,
    RequestFailure::{Answered, Interrupted, NotSent},
};
use hermod_testkit::is_long_run;
use hermod_wal::Log;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::json;
use tokio::time::sleep;

use super::{
    env_number,
    per_key::{KeyedScenario, UNITS, check_order, until},
    service::KeyedService,
};
use crate::kit::{
    MemorySink, MemorySource, numbered_messages, open_log, operator_plan, wait_until,
};

const RUNS: usize = 5;

pub(super) fn shrink(rng: &mut StdRng) -> EngineLimits {
    EngineLimits {
        lookahead_records: rng.random_range(1..60),
        window_records: rng.random_range(1..24),
        window_bytes: rng.random_range(1..20_000),
        parked_keys: rng.random_range(0..64),
        settled_bytes: rng.random_range(16..64),
        ..EngineLimits::default()
    }
}

/// `HERMOD_MODEL_PARKING=0` shows how the model fails without parking.
pub(super) fn engine(log: &Log, limits: EngineLimits) -> Engine {
    let options = EngineOptions {
        log: Some(log.clone()),
        ..EngineOptions::default()
    };
    let engine = engine_with_limits(options, limits);
    allow_formats(&engine, |format| {
        format != GatedFormat::Parking || env_number("HERMOD_MODEL_PARKING") != Some(0)
    });
    engine
}

struct LimitModel {
    seed: u64,
    rng: StdRng,
    service: KeyedService,
    scenario: KeyedScenario,
    /// For each key, the message after the one that the service got last.
    next: Vec<usize>,
    delivered: BTreeSet<usize>,
    barriers: BTreeSet<usize>,
    /// The number of messages when the buffer was last empty.
    recovered: usize,
}

impl LimitModel {
    fn new(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let keys = rng.random_range(8..16);
        let service = KeyedService::new(UNITS[seed as usize % 2], keys);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario
            .source
            .state
            .batch_size
            .store(rng.random_range(1..8), Ordering::SeqCst);
        if rng.random_bool(0.5) {
            scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        }

        Self {
            seed,
            rng,
            service,
            scenario,
            next: (0..keys).collect(),
            delivered: BTreeSet::new(),
            barriers: BTreeSet::new(),
            recovered: 0,
        }
    }

    fn add_messages(&mut self) {
        let first = self.scenario.source.count();
        for n in first..first + self.rng.random_range(20..80) {
            let key = n % self.service.keys;
            let mut message =
                Message::new(n.to_string(), format!(r#"{{"team":"t{key}"}}{:1000}"#, ""))
                    .with_key(key.to_string());
            if self.rng.random_bool(0.002) {
                message.metadata.set("_hermod_cascade", "key_change");
                self.barriers.insert(n);
            }
            self.scenario.source.add([message]);
        }
    }

    /// Returns the number of lanes.
    fn edit(&mut self) -> usize {
        let rng = &mut self.rng;
        let lanes = if rng.random_bool(0.1) {
            1
        } else {
            rng.random_range(2..12)
        };
        self.scenario.set("lanes", lanes);
        self.scenario.limits = shrink(rng);
        self.scenario.plan.sinks[0].delivery.batch.messages = rng.random_range(1..5);
        if rng.random_bool(0.15) {
            self.scenario
                .set("shard_key", ["key", "team"][rng.random_range(0..2)]);
        }

        self.scenario.backlog_update += u64::from(rng.random_bool(0.3));

        // Room for three failing keys, which never deliver, but not for all messages.
        let failing_messages = 3 * (self.scenario.source.count() / self.service.keys + 1);
        self.scenario.plan.buffer = BufferPlan::File {
            bytes_max: Some((failing_messages as u64 + 12) * 1300),
        };
        lanes
    }

    fn play_run(&mut self) {
        self.add_messages();
        let lanes = self.edit();
        let keys = self.service.keys;
        let bad: BTreeSet<usize> = (0..self.rng.random_range(1..4))
            .map(|_| self.rng.random_range(0..4))
            .collect();
        let outage = self
            .rng
            .random_bool(0.3)
            .then(|| [Answered, Interrupted, NotSent][self.rng.random_range(0..3)]);
        let outage_time = Duration::from_millis(self.rng.random_range(0..3000));
        let run_time = Duration::from_millis(self.rng.random_range(0..4000));
        let aborts = self.rng.random_bool(0.5);
        let must_progress =
            lanes > 1 && self.scenario.limits.parked_keys >= 2 * keys && self.rng.random_bool(0.8);

        let healthy = self.reachable(&bad);
        let service = &self.service;
        let fail_bad_keys = || {
            let bad = bad.clone();
            service.fail(move |numbers| {
                numbers
                    .iter()
                    .any(|n| bad.contains(&(n % keys)))
                    .then_some(Answered)
            });
        };
        fail_bad_keys();

        let accepted = self.scenario.run(async |workflow| {
            sleep(run_time).await;
            if outage.is_some() {
                service.fail(move |_| outage);
                sleep(outage_time).await;
                fail_bad_keys();
            }
            if must_progress {
                let is_tied = |n| outage == Some(Interrupted) && shares_request(service, n, &bad);
                until(workflow, || {
                    healthy
                        .iter()
                        .all(|n| is_tied(*n) || service.state().accepted.contains(n))
                })
                .await;
            }
            if aborts {
                workflow.abort();
                workflow.ended().await;
            }
        });
        self.check(&accepted);
    }

    /// Once the faults end, everything is delivered, and the log holds no message.
    fn recover(&mut self) {
        self.edit();
        self.service.fail(|_| None);
        let count = self.scenario.source.count();
        let accepted = self.scenario.run(async |workflow| {
            until(workflow, || {
                let status = workflow.status();
                status.next == count as u64 && status.buffered == 0
            })
            .await;
            assert_eq!(workflow.status().dead_letters, Some(0));
            workflow.drain(Duration::from_hours(1000)).await;
        });

        self.check(&accepted);
        assert!(
            self.next.iter().all(|n| *n >= count),
            "I3, seed {}",
            self.seed
        );
        let streams = open_log(self.scenario.dir.path()).streams();
        assert!(
            streams.iter().all(|stream| stream.first == stream.next),
            "{streams:?}"
        );
        self.recovered = count;
    }

    /// Returns the healthy messages that must get through. Nothing expires here, so a failing message
    /// ends delivery at the next barrier. The model of `waits` goes past that.
    fn reachable(&self, bad: &BTreeSet<usize>) -> Vec<usize> {
        let count = self.scenario.source.count();
        let is_bad = |n: &usize| bad.contains(&(n % self.service.keys));
        let first_bad = (self.recovered..count).find(is_bad);
        let end = first_bad.and_then(|n| self.barriers.range(n..).next().copied());
        (0..end.unwrap_or(count))
            .filter(|n| !is_bad(n) && !self.delivered.contains(n))
            .collect()
    }

    fn check(&mut self, accepted: &[usize]) {
        let seed = self.seed;
        check_order(&mut self.next, accepted, seed);
        for &n in accepted {
            self.delivered.insert(n);
            if let Some(barrier) = self.barriers.range(..=n).next_back() {
                assert_eq!(
                    self.delivered.range(..=barrier).count(),
                    barrier + 1,
                    "I4, seed {seed}"
                );
            }
        }

        if self.scenario.plan.acknowledge == AcknowledgmentLevel::Delivered {
            let acknowledged = self.scenario.source.acknowledged() as usize;
            assert_eq!(
                self.delivered.range(..acknowledged).count(),
                acknowledged,
                "I1, seed {seed}"
            );
        }
    }
}

/// Returns whether a message's key was lately in a request with a failing one. After a broken connection,
/// that batch is repeated unchanged until other requests succeed.
fn shares_request(service: &KeyedService, n: usize, bad: &BTreeSet<usize>) -> bool {
    let state = service.state();
    state.requests.iter().rev().take(20).any(|numbers| {
        let keys: BTreeSet<usize> = numbers.iter().map(|n| n % service.keys).collect();
        keys.contains(&(n % service.keys)) && !keys.is_disjoint(bad)
    })
}

#[test]
fn i9_delivery_progresses_at_every_limit() {
    let first = env_number("HERMOD_MODEL_FIRST").unwrap_or(0);
    let seeds = env_number("HERMOD_MODEL_RUNS").unwrap_or(if is_long_run() { 200 } else { 10 });
    for seed in first..first + seeds {
        eprintln!("seed {seed}");
        let mut model = LimitModel::new(seed);
        for _ in 0..RUNS {
            model.play_run();
            if model.rng.random_bool(0.15) {
                model.recover();
            }
        }
        model.recover();
    }
}

/// State expires by the real clock, so this part of the model does not use the simulated one.
#[tokio::test]
async fn i9_operators_progress_at_their_state_limit() {
    let steps = [
        ("deduplicate", json!({"by": ["n"], "within": 20})),
        (
            "count",
            json!({"by": ["n"], "to": "count", "forget_after": 20}),
        ),
        ("collect", json!({"by": ["n"], "size": 3, "within": 20})),
    ];
    for (seed, (kind, config)) in (0..).zip(steps) {
        let mut rng = StdRng::seed_from_u64(seed);
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let limits = EngineLimits {
            state_bytes: rng.random_range(1000..4000),
            ..shrink(&mut rng)
        };
        let sink = MemorySink::new();
        let source = MemorySource::new(numbered_messages(10_000));

        let plan = operator_plan(&[source], kind, &config, &sink);
        let workflow = engine(&log, limits).start(plan).await.unwrap();
        wait_until(kind, || sink.count() == 10_000).await;
        assert_eq!(workflow.status().dead_letters, Some(0));
        workflow.drain(Duration::from_mins(1)).await;
    }
}
