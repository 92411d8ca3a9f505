//! Delivery to a service that is slow and fails per key, on a simulated clock and with kills.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    mem,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_engine::{
    OnOutage, Workflow, WorkflowPlan, WorkflowRunState,
    internal::{EngineLimits, GatedFormat, ProposedEdit, SavedOrders, allow_formats, plan_edit},
};
use hermod_model::resources::EditRequest;
use hermod_sdk::{
    Message,
    RequestFailure::{Answered, Interrupted, NotSent},
    RequestUnit,
};
use hermod_testkit::{WAIT_TIMEOUT, is_long_run};
use hermod_wal::{Log, LogOptions, disk::SimDisk};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tempfile::TempDir;
use tokio::time::sleep;

use super::{
    limits,
    run::{runtime, with_ticking_clock},
    service::KeyedService,
};
use crate::kit::{
    MemorySink, MemorySource, numbered_messages, open_log, plan, pull_source, push_source,
    sink_plan,
};

pub(super) const UNITS: [RequestUnit; 2] = [RequestUnit::Message, RequestUnit::Batch];

pub(super) struct KeyedScenario {
    pub(super) dir: TempDir,
    pub(super) source: MemorySource,
    service: KeyedService,
    pub(super) plan: WorkflowPlan,
    pub(super) limits: EngineLimits,
    pub(super) backlog_update: u64,
    /// What an earlier release, which may take over, cannot read.
    pub(super) forbidden: Option<GatedFormat>,
    /// If set, the log is on this disk, which loses power at the end of each run.
    pub(super) disk: RefCell<Option<SimDisk>>,
}

impl KeyedScenario {
    pub(super) fn new(service: &KeyedService, messages: usize, lanes: usize) -> Self {
        let keyed = numbered_messages(messages)
            .into_iter()
            .enumerate()
            .map(|(n, message)| message.with_key((n % service.keys).to_string()));
        let source = MemorySource::new(keyed);
        let mut sink = sink_plan("out", &MemorySink::new());
        sink.factory = Arc::new(service.clone());
        sink.delivery.retry.interval_ms_max = 100;

        let mut plan = plan("w", pull_source(&source), vec![sink]);
        let config = &mut plan.graph.nodes[1].config;
        config.insert("lanes".to_owned(), lanes.into());
        config.insert("shard_key".to_owned(), "key".into());
        Self {
            dir: tempfile::tempdir().unwrap(),
            source,
            service: service.clone(),
            plan,
            limits: EngineLimits::default(),
            backlog_update: 0,
            forbidden: None,
            disk: RefCell::default(),
        }
    }

    /// Sets an option of the sink.
    pub(super) fn set(&mut self, name: &str, value: impl Into<serde_json::Value>) {
        self.plan.graph.nodes[1]
            .config
            .insert(name.to_owned(), value.into());
    }

    /// Sets an option of the workflow.
    pub(super) fn set_option(&mut self, name: &str, value: impl Into<serde_json::Value>) {
        self.plan.graph.nodes[0]
            .config
            .insert(name.to_owned(), value.into());
    }

    pub(super) fn set_edition(&mut self, edition: u8) {
        self.set_option("strict_checks", true);
        if edition > 2 {
            self.set_option("isolates_keys", true);
        }
    }

    /// Runs the workflow during `script`, then kills it. Returns what the service accepted.
    pub(super) fn run(&self, script: impl AsyncFnOnce(&Workflow)) -> Vec<usize> {
        self.run_with_log(async |workflow, _| script(workflow).await)
    }

    pub(super) fn run_with_log(&self, script: impl AsyncFnOnce(&Workflow, &Log)) -> Vec<usize> {
        let disk = self.disk.borrow().clone();
        let log = disk.as_ref().map_or_else(
            || open_log(self.dir.path()),
            |disk| {
                let mut options = LogOptions::new(self.dir.path());
                options.segment_bytes = 256 << 10;
                options.reserve_bytes = 256 << 10;
                disk.open_log(options).unwrap()
            },
        );
        runtime().block_on(with_ticking_clock(async {
            let engine = limits::engine(&log, self.limits);
            if let Some(forbidden) = self.forbidden {
                allow_formats(&engine, |format| format != forbidden);
            }
            let orders = SavedOrders {
                backlog_update: Some(self.backlog_update),
                sinks: Vec::new(),
            };
            hermod_engine::internal::give_orders(&engine, "w", orders);
            script(&engine.start(self.plan.clone()).await.unwrap(), &log).await;
            self.disk
                .replace(disk.map(|disk| disk.crash(disk.counts().steps)));
        }));
        log.close().unwrap();

        let mut state = self.service.state();
        state.in_flight.clear();
        mem::take(&mut state.accepted)
    }

    /// Returns what the plan for its next start says.
    pub(super) fn planned_effects(&self) -> String {
        let log = open_log(self.dir.path());
        let edit = ProposedEdit {
            plan: self.plan.clone(),
            request: &EditRequest::default(),
            saved: SavedOrders::default(),
            orphaned: 0,
            leaves_cluster: false,
        };
        let plan =
            runtime().block_on(async { plan_edit(&limits::engine(&log, self.limits), edit) });
        log.close().unwrap();

        let effects = plan.unwrap().effects.into_iter();
        effects.map(|effect| effect.message).collect()
    }

    pub(super) async fn completion(&self, workflow: &Workflow) {
        until(workflow, || {
            self.source.acknowledged() as usize == self.source.count()
        })
        .await;
    }
}

pub(super) async fn until(workflow: &Workflow, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(
            started.elapsed() < WAIT_TIMEOUT,
            "{:?} {:?}",
            workflow.status(),
            workflow.flows()
        );
        sleep(Duration::from_millis(10)).await;
    }
}

/// I4: checks that a run has continued each key without a gap, after repeating at most a suffix.
/// `next` holds the message that follows the one that the service got last for each key.
pub(super) fn check_order(next: &mut [usize], accepted: &[usize], seed: u64) {
    let mut resumed = BTreeSet::new();
    for &n in accepted {
        let key = n % next.len();
        let may_repeat = resumed.insert(key);
        assert!(
            n == next[key] || (may_repeat && n < next[key]),
            "seed {seed}: {n} is out of order in {accepted:?}"
        );
        next[key] = n + next.len();
    }
}

#[test]
fn i14_failing_key_holds_up_only_itself_across_kills() {
    const MESSAGES: usize = 600;

    for seed in 0..if is_long_run() { 200 } else { 12 } {
        let mut rng = StdRng::seed_from_u64(seed);
        let keys: usize = rng.random_range(8..80);
        let lanes: usize = rng.random_range(2..40);
        let bad = rng.random_range(0..MESSAGES / 2);
        let service = KeyedService::new(UNITS[seed as usize % 2], keys);
        let scenario = KeyedScenario::new(&service, MESSAGES, lanes);
        let mut faults = StdRng::seed_from_u64(seed);
        service.fail(move |numbers| {
            (numbers.contains(&bad) || faults.random_bool(0.05)).then_some(Answered)
        });

        let mut next: Vec<usize> = (0..keys).collect();
        for _ in 0..3 {
            let count: usize = rng.random_range(1..25);
            let requests = service.state().requests.len() + count;
            let accepted = scenario.run(async |workflow| {
                until(workflow, || service.state().requests.len() >= requests).await;
            });
            check_order(&mut next, &accepted, seed);
            let undelivered = *next.iter().min().unwrap();
            assert!(
                scenario.source.acknowledged() as usize <= undelivered,
                "I3, seed {seed}"
            );
        }

        let accepted = scenario.run(async |workflow| {
            until(workflow, || {
                workflow.status().next == MESSAGES as u64
                    && workflow.flows()[0].blocking_seq.is_some()
            })
            .await;
            until(workflow, || {
                let state = service.state();
                let is_idle = state
                    .requests
                    .iter()
                    .rev()
                    .take(30)
                    .all(|numbers| numbers.contains(&bad));
                is_idle
                    && (MESSAGES - keys..MESSAGES).all(|n| {
                        n % keys == bad % keys || n < next[n % keys] || state.accepted.contains(&n)
                    })
            })
            .await;
            sleep(Duration::from_secs(10)).await;
            workflow.abort();
            workflow.ended().await;
        });
        check_order(&mut next, &accepted, seed);

        // After that checkpoint, only the failing key has anything left.
        service.fail(|_| None);
        let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);
        assert!(
            accepted.iter().all(|n| n % keys == bad % keys),
            "seed {seed}: {accepted:?}"
        );
        check_order(&mut next, &accepted, seed);
        assert!(next.iter().all(|n| *n >= MESSAGES), "I3, seed {seed}");
        assert!(service.state().most_in_flight <= lanes, "I9, seed {seed}");
    }
}

#[test]
fn i14_message_expires_among_successes_but_not_in_an_outage() {
    for unit in UNITS {
        let service = KeyedService::new(unit, 20);
        let mut scenario = KeyedScenario::new(&service, 2000, 4);
        scenario.plan.sinks[0].delivery.batch.messages = 4;
        scenario.plan.graph.nodes[1]
            .config
            .insert("dead_letter_after".to_owned(), 200.into());
        service.fail(|_| Some(Answered));

        let accepted = scenario.run(async |workflow| {
            until(workflow, || {
                service.state().requests.len() > 100 && workflow.status().next == 2000
            })
            .await;
            assert_eq!(workflow.status().dead_letters, Some(0));

            service.fail(|numbers| numbers.contains(&7).then_some(Answered));
            scenario.completion(workflow).await;
            assert_eq!(workflow.status().dead_letters, Some(1));
        });
        assert_eq!(accepted.len(), 1999);
    }
}

#[test]
fn i13_giving_up_takes_unsent_messages_along_only_in_an_outage() {
    for (unit, lanes) in [
        (RequestUnit::Message, 1),
        (RequestUnit::Message, 8),
        (RequestUnit::Batch, 1),
    ] {
        for (bad, failure) in [(7..10, Answered), (0..1000, Answered), (0..1000, NotSent)] {
            let service = KeyedService::new(unit, 50);
            let mut scenario = KeyedScenario::new(&service, 1000, lanes);
            scenario.plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
            let expected = bad.len() as u64;
            service.fail(move |numbers| numbers.iter().any(|n| bad.contains(n)).then_some(failure));

            scenario.run(async |workflow| {
                scenario.completion(workflow).await;
                assert_eq!(workflow.status().dead_letters, Some(expected));
            });
            let sent: BTreeSet<usize> = service.state().requests.concat().into_iter().collect();
            let sends_all =
                unit == RequestUnit::Batch || expected < 1000 || (lanes > 1 && failure == Answered);
            assert_eq!(
                sent.len() == 1000,
                sends_all,
                "{unit:?}, {lanes}, {failure:?}"
            );
        }
    }
}

#[test]
fn i14_batch_that_may_have_arrived_is_repeated_unchanged() {
    for lanes in [1, 4] {
        let service = KeyedService::new(RequestUnit::Batch, 50);
        let scenario = KeyedScenario::new(&service, 1000, lanes);
        let mut failures = [Interrupted].into_iter().chain([Answered; 20]);
        service.fail(move |_| failures.next());

        scenario.run(async |workflow| scenario.completion(workflow).await);
        let distinct: BTreeSet<_> = service.state().requests.iter().cloned().collect();
        assert_eq!(distinct.iter().map(Vec::len).sum::<usize>(), 1000);
    }
}

#[test]
fn i13_operator_dead_letters_only_the_blocking_message() {
    for unit in UNITS {
        for lanes in [1, 4] {
            let service = KeyedService::new(unit, 1);
            let scenario = KeyedScenario::new(&service, 200, lanes);
            service.fail(|numbers| numbers.contains(&37).then_some(Interrupted));

            let accepted = scenario.run(async |workflow| {
                until(workflow, || workflow.flows()[0].blocking_seq.is_some()).await;
                assert!(!workflow.dead_letter_blocking("out", Some(199)));
                assert!(workflow.dead_letter_blocking("out", workflow.flows()[0].blocking_seq));

                scenario.completion(workflow).await;
                assert_eq!(workflow.status().dead_letters, Some(1));
                assert!(!workflow.dead_letter_blocking("out", None));
            });
            assert!(accepted.into_iter().eq((0..200).filter(|n| *n != 37)));
        }
    }
}

#[test]
fn i13_operator_gives_up_the_waiting_messages_of_a_key() {
    for unit in UNITS {
        let service = KeyedService::new(unit, 2);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.set("shard_key", "team");
        let of_team = |n: usize| super::edits::message(n, ["A", "B"][n % 2]);
        scenario.source.add((0..600).map(of_team));
        service.fail(|numbers| numbers.iter().any(|n| n % 2 == 0).then_some(Interrupted));

        let accepted = scenario.run(async |workflow| {
            until(workflow, || workflow.status().next == 600).await;
            assert!(!workflow.dead_letter_key("out", "C"));
            until(workflow, || workflow.dead_letter_key("out", "A")).await;
            scenario.completion(workflow).await;

            scenario.source.add([of_team(600)]);
            sleep(Duration::from_secs(10)).await;
            assert_eq!(workflow.status().dead_letters, Some(300));
            assert_eq!(workflow.status().buffered, 1);
        });
        assert!(accepted.into_iter().eq((1..600).step_by(2)));
    }
}

#[test]
fn i13_healthy_keys_pass_a_long_run_of_failing_ones_before_it_has_been_tried() {
    let service = KeyedService::new(RequestUnit::Message, 900);
    let scenario = KeyedScenario::new(&service, 900, 16);
    service.fail(|numbers| (numbers[0] < 600).then_some(Answered));

    scenario.run(async |workflow| {
        let started = tokio::time::Instant::now();
        until(workflow, || service.state().accepted.len() == 300).await;
        // In simulated time. Probing each of the failing keys takes minutes.
        assert!(
            started.elapsed() < Duration::from_secs(20),
            "{:?}",
            started.elapsed()
        );
    });
}

#[test]
fn i13_a_sink_reads_past_megabytes_of_failing_keys() {
    let service = KeyedService::new(RequestUnit::Message, 10_000);
    let mut scenario = KeyedScenario::new(&service, 0, 16);
    // The simulated clock races ahead while the buffer is read, so the probes must be rare.
    scenario.plan.sinks[0].delivery.retry.interval_ms_max = 60_000;
    let text = "x".repeat(1_000);
    let message = |n: usize| super::edits::message(n, &text).with_key(n.to_string());
    scenario.source.add((0..1_510).map(message));
    service.fail(|numbers| (numbers[0] < 1_500).then_some(Interrupted));

    scenario.run(async |workflow| {
        until(workflow, || !service.state().accepted.is_empty()).await;
        let requests = service.state().requests.concat();
        let tried = requests.iter().position(|n| *n >= 1_500).unwrap();
        assert!(tried < 750, "{tried}");
    });
}

#[test]
fn i13_keys_that_have_succeeded_go_on_amid_a_run_of_failing_ones() {
    let service = KeyedService::new(RequestUnit::Message, 10_000);
    let scenario = KeyedScenario::new(&service, 0, 16);
    let message = |n: usize| {
        let key = if n.is_multiple_of(100) { 0 } else { n };
        super::edits::message(n, "").with_key(key.to_string())
    };
    scenario.source.add([message(0)]);
    service.fail(|numbers| (numbers[0] % 100 != 0).then_some(Answered));

    scenario.run(async |workflow| {
        until(workflow, || service.state().accepted == [0]).await;
        scenario.source.add((1..1000).map(message));
        let started = tokio::time::Instant::now();
        until(workflow, || service.state().accepted.len() == 10).await;
        // In simulated time.
        let elapsed = started.elapsed();
        assert!(elapsed < Duration::from_secs(10), "{elapsed:?}");
    });
}

#[test]
fn i14_message_expires_after_the_others_have_ceased() {
    let service = KeyedService::new(RequestUnit::Message, 20);
    let mut scenario = KeyedScenario::new(&service, 200, 4);
    scenario.plan.graph.nodes[1]
        .config
        .insert("dead_letter_after".to_owned(), 20_000.into());
    service.fail(|numbers| numbers.contains(&7).then_some(Answered));

    let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);
    assert_eq!(accepted.len(), 199);
}

#[test]
fn i13_bad_message_in_every_batch_holds_up_only_its_key() {
    for wait_ms in [0, 1000] {
        let service = KeyedService::new(RequestUnit::Batch, 100);
        let mut scenario = KeyedScenario::new(&service, 100, 4);
        scenario.plan.sinks[0].delivery.batch.wait_ms = wait_ms;
        service.fail(|numbers| numbers.iter().any(|n| n % 25 == 7).then_some(Answered));

        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.len() == 96).await;
        });
    }
}

#[test]
fn i1_sender_waits_only_for_its_own_messages() {
    let service = KeyedService::new(RequestUnit::Message, 2);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.source = push_source();
    service.fail(|numbers| numbers.contains(&0).then_some(Answered));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || workflow.state() == WorkflowRunState::Running).await;
        let ingress = workflow.ingress().unwrap();
        let submit = |n: &'static str| ingress.submit(vec![Message::new(n, "{}").with_key(n)]);
        let later = async {
            until(workflow, || workflow.flows()[0].blocking_seq.is_some()).await;
            submit("1").await.unwrap();
        };
        tokio::select! {
            result = submit("0") => panic!("the failing message was answered: {result:?}"),
            () = until(workflow, || false) => {}
            () = later => {}
        }
    });
    assert_eq!(accepted, [1]);
}

#[test]
fn i14_keys_that_were_failing_before_an_outage_outlast_it() {
    let service = KeyedService::new(RequestUnit::Message, 20);
    let mut scenario = KeyedScenario::new(&service, 400, 4);
    scenario.set("dead_letter_after", 20_000);
    service.fail(|numbers| [5, 10, 15].contains(&numbers[0]).then_some(Interrupted));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.len() == 340).await;
        sleep(Duration::from_secs(30)).await;
        service.fail(|_| None);
        scenario.completion(workflow).await;
    });
    assert_eq!(accepted.len(), 400);
}

#[test]
fn i9_failing_keys_expire_once_the_source_has_ended() {
    let service = KeyedService::new(RequestUnit::Message, 20);
    let mut scenario = KeyedScenario::new(&service, 400, 4);
    scenario.plan.source = pull_source(&scenario.source.clone().finite());
    scenario.set("dead_letter_after", 20_000);
    service.fail(|numbers| [5, 10, 15].contains(&numbers[0]).then_some(Answered));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || workflow.state() == WorkflowRunState::Completed).await;
    });
    assert_eq!(accepted.len(), 397);
}

#[test]
fn i9_one_refused_message_yields_to_a_barrier() {
    for (refused, expected) in [(0..1, vec![1, 2, 3]), (0..4, vec![])] {
        let mut messages = ["0", "1", "2", "3"].map(|id| Message::new(id, r#"{"team":1}"#));
        messages[2].payload = hermod_sdk::Payload::absent();
        let service = KeyedService::new(RequestUnit::Message, 4);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.source = pull_source(&MemorySource::new(messages));
        let config = &mut scenario.plan.graph.nodes[1].config;
        config.insert("shard_key".to_owned(), "team".into());
        config.insert("dead_letter_after".to_owned(), 500.into());
        service.fail(move |numbers| refused.contains(&numbers[0]).then_some(Answered));

        let accepted = scenario.run(async |workflow| {
            until(workflow, || workflow.status().dead_letters == Some(1)).await;
            until(workflow, || {
                service.state().accepted.len() == expected.len()
            })
            .await;
            sleep(Duration::from_secs(5)).await;
            assert_eq!(workflow.status().dead_letters, Some(1));
        });
        assert_eq!(accepted, expected);
    }
}
