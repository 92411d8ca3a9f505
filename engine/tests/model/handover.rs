//! A workflow with a file buffer moves to another node while keys are failing.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, Engine, OwnerFenced, PositionReplica, Workflow, WorkflowPlan,
    internal::{BacklogKeys, EngineLimits, OtherOwners, SavedOrders, give_orders},
};
use hermod_sdk::{
    Message, Position,
    RequestFailure::{Answered, NotSent, TimedOut},
    RequestUnit,
};
use hermod_testkit::{is_long_run, sweep_seeds};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::json;
use tokio::time::sleep;

use super::{
    edits::{message, set_key_field, set_steps, stop},
    limits,
    per_key::{KeyedScenario, UNITS, check_order, until},
    run::{runtime, with_ticking_clock},
    service::KeyedService,
};
use crate::{
    kit::{MemorySource, open_log, pull_source},
    ownership::MemoryCheckpointStore,
};

/// The keys are known only after a checkpoint, and the simulated clock races ahead while the disk syncs.
const PUBLISHING_DRAIN: Duration = Duration::from_mins(3);

const KEYS: usize = 10;

/// Shows the next owner the run that drains the former owner's backlog.
pub(super) struct FormerOwner {
    pub(super) run: Mutex<Workflow>,
    keys: Mutex<Option<BacklogKeys>>,
}

impl FormerOwner {
    pub(super) fn new(run: Workflow) -> Self {
        Self {
            run: Mutex::new(run),
            keys: Mutex::default(),
        }
    }

    fn run(&self) -> Workflow {
        self.run.lock().unwrap().clone()
    }
}

#[async_trait]
impl PositionReplica for FormerOwner {
    async fn keep(&self, _: &Position) -> Result<(), OwnerFenced> {
        Ok(())
    }

    async fn wait_for_previous_owners(&self, _: &str) {
        while self.run().status().buffered > 0 {
            sleep(Duration::from_millis(250)).await;
        }
    }

    async fn keys_of_previous_owners(&self, _: &str) -> Option<BacklogKeys> {
        let found = self.run().backlog_keys().await;
        let mut keys = self.keys.lock().unwrap();
        *keys = found.or(keys.take());
        keys.clone()
    }
}

/// Returns the plan of the next owner, whose source has the messages from 50 on.
fn next_plan(scenario: &KeyedScenario) -> WorkflowPlan {
    let later =
        (50..100).map(|n| Message::new(n.to_string(), "{}").with_key((n % KEYS).to_string()));
    let mut plan = scenario.plan.clone();
    plan.source = pull_source(&MemorySource::new(later));
    plan
}

fn scenario(service: &KeyedService, edition: u8) -> KeyedScenario {
    let mut scenario = KeyedScenario::new(service, 50, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(edition);
    if edition == 2 {
        scenario.set("dead_letter_after", 10_000);
    }
    scenario
}

pub(super) async fn drain_orphan(
    engine: &Engine,
    scenario: &KeyedScenario,
    versions: &[WorkflowPlan],
) -> Workflow {
    let others = OtherOwners {
        versions: versions.to_vec(),
        earlier: None,
    };
    engine
        .retire_if_fenced("w", "another store", 5)
        .await
        .unwrap();
    let scope = engine.backlogs().remove(0).scope;
    engine
        .drain_beside(others, scenario.plan.clone(), &scope, 6)
        .await
        .unwrap()
}

/// Returns small limits with room to park all keys, or for some seeds the usual ones with hardly any.
fn random_limits(seed: u64, rng: &mut StdRng) -> EngineLimits {
    let mut limits = limits::shrink(rng);
    limits.parked_keys = 64;
    if seed % 4 == 1 {
        limits = EngineLimits::default();
        limits.parked_keys = rng.random_range(0..2);
    }
    limits
}

fn play(seed: u64) {
    eprintln!("seed {seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let edition = if seed.is_multiple_of(3) { 2 } else { 3 };
    let service = KeyedService::new(UNITS[rng.random_range(0..2)], KEYS);
    let mut scenario = scenario(&service, edition);
    scenario.plan.sinks[0].delivery.batch.messages = rng.random_range(1..5);
    scenario.limits = random_limits(seed, &mut rng);

    let bad: BTreeSet<usize> = (0..rng.random_range(1..4))
        .map(|_| rng.random_range(1..6))
        .collect();
    let is_bad = move |n: &usize| bad.contains(&(n % KEYS));
    let healthy: Vec<usize> = (0..100).filter(|n| !is_bad(n)).collect();
    let fails = is_bad.clone();
    service.fail(move |numbers| {
        numbers
            .iter()
            .any(|n| *n < 50 && fails(n))
            .then_some(Answered)
    });

    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = logs
            .each_ref()
            .map(|log| limits::engine(log, scenario.limits));
        let store = MemoryCheckpointStore::default();
        let first = engines[0]
            .start_owned(scenario.plan.clone(), store.ownership(1, 1))
            .await
            .unwrap();
        until(&first, || {
            service.state().accepted.len() == healthy.len() / 2
        })
        .await;
        first
            .drain(Duration::from_secs(rng.random_range(1..10)))
            .await;
        service.state().in_flight.clear();
        // The drain may end before its last checkpoint, and the orphan then repeats messages.
        let first_run = service.state().accepted.len();

        let former = Arc::new(FormerOwner::new(first));
        let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
        ownership.replica = former.clone();
        let next = engines[1]
            .start_owned(next_plan(&scenario), ownership)
            .await
            .unwrap();

        *former.run.lock().unwrap() = drain_orphan(&engines[0], &scenario, &[]).await;
        until(&next, || {
            healthy.iter().all(|n| service.state().accepted.contains(n))
        })
        .await;

        if edition == 3 {
            sleep(Duration::from_secs(10)).await;
            assert!(
                !service.state().accepted.iter().any(&is_bad),
                "I4, seed {seed}"
            );
            service.fail(|_| None);
            until(&next, || {
                (0..100).all(|n| service.state().accepted.contains(&n))
            })
            .await;

            let mut following: Vec<usize> = (0..KEYS).collect();
            let accepted = service.state().accepted.clone();
            check_order(&mut following, &accepted[..first_run], seed);
            check_order(&mut following, &accepted[first_run..], seed);
        }
    }));
}

#[test]
fn i13_a_failing_key_does_not_hold_up_the_next_owner() {
    sweep_seeds(if is_long_run() { 100 } else { 6 }).for_each(play);
}

fn keyed(n: usize, team: &'static str) -> Message {
    message(n, team).with_key(team)
}

/// The former owner's last message fails, so it cannot tell whether the service works.
#[test]
fn i13_the_next_owner_shows_whether_a_former_one_has_a_failing_key_or_an_outage() {
    // The edition, from which message on all fail, and how.
    let table = [
        (2, 99, Answered),
        (2, 0, Answered),
        (3, 99, Answered),
        (3, 0, Answered),
        (3, 12, Answered),
        (3, 99, TimedOut),
        (3, 99, NotSent),
    ];
    for (edition, outage, failure) in table {
        let is_outage = outage < 40 || failure != Answered;
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.set_edition(edition);
        scenario.set("dead_letter_after", 20_000);
        scenario.source.add([keyed(0, "A")]);
        service.fail(move |numbers| (numbers[0] >= outage || numbers[0] == 0).then_some(failure));

        let next_dir = tempfile::tempdir().unwrap();
        let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
        runtime().block_on(with_ticking_clock(async {
            let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
            let ownership = MemoryCheckpointStore::default().ownership(1, 1);
            let first = engines[0].start_owned(scenario.plan.clone(), ownership);
            let first = first.await.unwrap();
            until(&first, || !service.state().requests.is_empty()).await;
            first.drain(Duration::from_secs(5)).await;
            service.state().in_flight.clear();

            let former = Arc::new(FormerOwner::new(first));
            let source = MemorySource::new([keyed(1, "A")]);
            scenario.plan.source = pull_source(&source);
            let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
            ownership.replica = former.clone();
            let next = engines[1].start_owned(scenario.plan.clone(), ownership);
            let next = next.await.unwrap();
            let orphan = drain_orphan(&engines[0], &scenario, &[]).await;
            *former.run.lock().unwrap() = orphan.clone();

            for n in 10..40 {
                source.add([keyed(n, "B")]);
                sleep(Duration::from_secs(5)).await;
                for (sink, evidence) in next.service_evidence() {
                    orphan.add_owners_evidence(&sink, evidence);
                }
                if n == 11 {
                    let has_passed = !service.state().accepted.is_empty();
                    let knows_keys = edition == 3 && failure != NotSent;
                    assert_eq!(has_passed, knows_keys && outage > 0, "{failure:?}");
                }
            }

            let dead_letters = [&orphan, &next].map(|run| run.status().dead_letters);
            assert_eq!(dead_letters, [Some(u64::from(!is_outage)), Some(0)]);
            service.fail(|_| None);
            let expected = 31 + usize::from(is_outage);
            until(&next, || service.state().accepted.len() == expected).await;

            let mut of_key = service.state().accepted.clone();
            of_key.retain(|n| *n < 10);
            assert_eq!(of_key, if is_outage { vec![0, 1] } else { vec![1] });
        }));
    }
}

#[test]
fn i14_a_former_owners_key_that_times_out_is_given_up_only_while_the_service_works() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(3);
    scenario.set("dead_letter_after", 200_000);
    scenario.source.add([keyed(0, "A"), keyed(1, "A")]);
    let fail_below = |end: usize| service.fail(move |it| (it[0] < end).then_some(TimedOut));
    fail_below(2);

    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engines[0].start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        for n in 10..30 {
            scenario.source.add([keyed(n, "B")]);
            sleep(Duration::from_secs(1)).await;
        }
        first.drain(Duration::from_secs(5)).await;
        service.state().in_flight.clear();

        let former = Arc::new(FormerOwner::new(first));
        let source = MemorySource::new([keyed(2, "A")]);
        scenario.plan.source = pull_source(&source);
        let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
        ownership.replica = former.clone();
        let next = engines[1].start_owned(scenario.plan.clone(), ownership);
        let next = next.await.unwrap();
        let orphan = drain_orphan(&engines[0], &scenario, &[]).await;
        *former.run.lock().unwrap() = orphan.clone();

        // Which messages fail, for how many times ten seconds, and the dead letters by then.
        let mut numbers = 100..;
        for (end, rounds, dead_letters) in [(2, 2, 0), (usize::MAX, 40, 0), (2, 8, 0), (2, 70, 2)] {
            fail_below(end);
            for n in numbers.by_ref().take(rounds) {
                source.add([keyed(n, "B")]);
                sleep(Duration::from_secs(10)).await;
                for (sink, evidence) in next.service_evidence() {
                    orphan.add_owners_evidence(&sink, evidence);
                }
            }
            assert_eq!(orphan.status().dead_letters, Some(dead_letters), "{rounds}");
        }
        until(&next, || service.state().accepted.contains(&2)).await;
    }));
}

#[test]
fn i13_a_former_owner_that_only_waits_for_an_earlier_one_tells_its_keys_in_edition_2() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = scenario(&service, 2);
    scenario.plan.source = pull_source(&MemorySource::new([keyed(0, "A")]));
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));

    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engines[0].start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        until(&first, || !service.state().requests.is_empty()).await;
        first.drain(Duration::from_secs(5)).await;
        service.state().in_flight.clear();
        let orphan = drain_orphan(&engines[0], &scenario, &[]).await;

        scenario.plan.source = pull_source(&MemorySource::new([keyed(1, "A"), keyed(2, "B")]));
        let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
        ownership.replica = Arc::new(FormerOwner::new(orphan));
        let second = engines[1].start_owned(scenario.plan.clone(), ownership);
        let second = second.await.unwrap();
        until(&second, || service.state().accepted == [2]).await;
        second.drain(PUBLISHING_DRAIN).await;
        assert!(second.backlog_keys().await.is_some());
    }));
}

/// Stops a first owner with the scenario's messages, and runs `script` with the next owner and its source.
fn hand_over(
    service: &KeyedService,
    mut scenario: KeyedScenario,
    edit: impl FnOnce(&mut KeyedScenario),
    script: impl AsyncFnOnce(&MemorySource, &Workflow),
) {
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(3);
    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engines[0].start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        until(&first, || {
            first.status().next == scenario.source.count() as u64
        })
        .await;
        first.drain(Duration::from_secs(5)).await;
        service.state().in_flight.clear();

        edit(&mut scenario);
        let former = Arc::new(FormerOwner::new(first));
        *former.run.lock().unwrap() = drain_orphan(&engines[0], &scenario, &[]).await;
        let source = MemorySource::default();
        scenario.plan.source = pull_source(&source);
        let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
        ownership.replica = former;
        let next = engines[1].start_owned(scenario.plan.clone(), ownership);
        script(&source, &next.await.unwrap()).await;
    }));
}

#[test]
fn i4_a_former_owner_that_gets_one_lane_repeats_no_key_that_it_has_passed_on() {
    let service = KeyedService::new(RequestUnit::Batch, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.limits.parked_keys = 0;
    scenario.set_edition(3);
    scenario.source.add([keyed(0, "A"), keyed(1, "B")]);
    service.fail(|numbers| numbers.contains(&0).then_some(Answered));

    let log = open_log(scenario.dir.path());
    runtime().block_on(with_ticking_clock(async {
        let engine = limits::engine(&log, scenario.limits);
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engine.start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        until(&first, || service.state().accepted == [1]).await;
        first.drain(Duration::from_secs(5)).await;
        service.state().in_flight.clear();

        let orphan = drain_orphan(&engine, &scenario, &[]).await;
        sleep(Duration::from_secs(10)).await;
        assert!(orphan.backlog_keys().await.is_some());
        stop(&orphan).await;
        service.state().in_flight.clear();
        service.state().accepted.clear();

        scenario.set("lanes", 1);
        service.fail(|_| None);
        let orphan = drain_orphan(&engine, &scenario, &[]).await;
        until(&orphan, || orphan.status().buffered == 0).await;
        assert_eq!(service.state().accepted, [0]);
    }));
}

#[test]
fn i4_a_key_header_that_a_former_owner_lacks_holds_all_keys() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    set_key_field(&mut scenario, "team");
    scenario.source.add([keyed(0, "A")]);
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));

    let edit = |scenario: &mut KeyedScenario| {
        scenario.set_option("key_settings", 1);
        scenario.set_option("source_keys", json!({"source": {"header": "x"}}));
    };
    hand_over(&service, scenario, edit, async |source, next| {
        source.add([keyed(1, "B")]);
        sleep(Duration::from_secs(20)).await;
        assert!(service.state().accepted.is_empty());

        service.fail(|_| None);
        until(next, || service.state().accepted == [0, 1]).await;
    });
}

#[test]
fn i13_edits_during_a_handover_hold_only_the_keys_that_they_give_to_the_backlog() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(3);
    scenario.set("shard_key", "team");
    scenario.source.add([message(0, "A"), message(10, "B")]);
    service.fail(|numbers| (numbers[0] <= 5).then_some(Answered));

    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engines[0].start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        until(&first, || first.flows()[0].parked == 1).await;
        first.drain(Duration::from_secs(5)).await;

        let former = Arc::new(FormerOwner::new(first));
        let source = MemorySource::new([message(5, "E")]);
        scenario.plan.source = pull_source(&source);
        let edits = [
            (".n = .n", "A"),
            (r#"if .team == "A" { .team = "C" }"#, "C"),
            (r#"if .team == "A" { .team = "D" }"#, "D"),
            (r#"if .team == "E" { .team = "A" }"#, "A"),
        ];
        let mut versions = Vec::new();
        for (round, (step, team)) in (2..).zip(edits) {
            versions.insert(0, scenario.plan.clone());
            stop(&former.run()).await;
            service.state().in_flight.clear();
            set_steps(&mut scenario, &[step]);
            source.add([message(10 * round, team), message(10 * round + 1, "B")]);

            if round == 5 {
                assert_eq!(service.state().accepted, [10, 21, 31, 41]);
                // A fix gives a message that the next owner has parked the key of the former one's.
                service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
                let orders = SavedOrders {
                    backlog_update: Some(1),
                    sinks: Vec::new(),
                };
                give_orders(&engines[1], "w", orders);
            }

            let mut ownership = MemoryCheckpointStore::default().ownership(round as u64, 2);
            ownership.replica = former.clone();
            let next = engines[1].start_owned(scenario.plan.clone(), ownership);
            let next = next.await.unwrap();
            *former.run.lock().unwrap() = drain_orphan(&engines[0], &scenario, &versions).await;
            let has_passed = || service.state().accepted.contains(&(10 * round + 1));
            until(&next, has_passed).await;
            sleep(Duration::from_secs(10)).await;

            if round == 5 {
                assert!(!service.state().accepted.contains(&5));
                service.fail(|_| None);
                until(&next, || service.state().accepted.len() == 11).await;
                assert_eq!(service.state().accepted[5], 0);
            }
            stop(&next).await;
        }
    }));
}

#[test]
fn i13_an_edit_that_cannot_change_keys_needs_no_former_owner() {
    let table = [
        ("key", r#".team = "A""#, vec![1, 11]),
        ("key", r#"if .team == "A" { %key = "B" }"#, vec![1]),
        ("team", ".title = .team", vec![1, 11]),
        ("team", r#"if .team == "A" { .team = "B" }"#, vec![1]),
    ];
    for (shard_key, step, expected) in table {
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.set_edition(3);
        scenario.set("shard_key", shard_key);
        scenario.source.add([keyed(0, "A"), keyed(1, "B")]);
        service.fail(|numbers| (numbers[0] == 0).then_some(Answered));

        let next_dir = tempfile::tempdir().unwrap();
        let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
        runtime().block_on(with_ticking_clock(async {
            let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
            let ownership = MemoryCheckpointStore::default().ownership(1, 1);
            let first = engines[0].start_owned(scenario.plan.clone(), ownership);
            let first = first.await.unwrap();
            until(&first, || first.flows()[0].parked == 1).await;
            first.drain(PUBLISHING_DRAIN).await;
            service.state().in_flight.clear();
            assert!(first.backlog_keys().await.is_some());

            set_steps(&mut scenario, &[step]);
            let source = MemorySource::new([keyed(10, "A"), keyed(11, "B")]);
            scenario.plan.source = pull_source(&source);
            let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
            ownership.replica = Arc::new(FormerOwner::new(first));
            let next = engines[1].start_owned(scenario.plan.clone(), ownership);
            let next = next.await.unwrap();
            until(&next, || next.status().next == 2).await;
            until(&next, || service.state().accepted.len() >= expected.len()).await;
            sleep(Duration::from_mins(1)).await;
            assert_eq!(service.state().accepted, expected, "{step}");
        }));
    }
}

#[test]
fn i13_edits_that_a_former_owner_has_missed_hold_only_the_keys_that_they_give_to_its_backlog() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(3);
    set_key_field(&mut scenario, "team");
    (scenario.source).add([message(0, "A").with_key("A"), message(1, "B").with_key("B")]);
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));

    let next_dir = tempfile::tempdir().unwrap();
    let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let first = engines[0].start_owned(scenario.plan.clone(), ownership);
        let first = first.await.unwrap();
        until(&first, || first.flows()[0].parked == 1).await;
        first.drain(Duration::from_secs(5)).await;
        service.state().in_flight.clear();

        let former = Arc::new(FormerOwner::new(first));
        let source = MemorySource::default();
        scenario.plan.source = pull_source(&source);
        let mut versions = Vec::new();
        let mut next = None;
        for round in 2..10 {
            if let Some(earlier) = &next {
                stop(earlier).await;
            }
            let (field, prefix) = [("team", ""), ("city", "city ")][round % 2];
            set_key_field(&mut scenario, field);
            set_steps(&mut scenario, &[&format!(".round = {round}")]);
            versions.insert(0, scenario.plan.clone());
            let keyed = |n, team| message(n, team).with_key(format!("{prefix}{team}"));
            source.add([keyed(10 * round, "A"), keyed(10 * round + 1, "B")]);

            let mut ownership = MemoryCheckpointStore::default().ownership(round as u64, 2);
            ownership.replica = former.clone();
            let run = engines[1].start_owned(scenario.plan.clone(), ownership);
            let run = run.await.unwrap();
            until(&run, || run.status().next == source.count() as u64).await;
            next = Some(run);
        }

        let next = next.unwrap();
        *former.run.lock().unwrap() = drain_orphan(&engines[0], &scenario, &versions).await;
        let healthy: Vec<usize> = [1].into_iter().chain((21..100).step_by(10)).collect();
        // A run that was stopped may have delivered some already.
        let accepted = || {
            let mut seen = BTreeSet::new();
            let mut numbers = service.state().accepted.clone();
            numbers.retain(|n| seen.insert(*n));
            numbers
        };
        until(&next, || accepted().len() >= healthy.len()).await;
        sleep(Duration::from_secs(10)).await;
        assert_eq!(accepted(), healthy);

        service.fail(|_| None);
        until(&next, || accepted().len() == 18).await;
        let held: Vec<usize> = [0].into_iter().chain((20..100).step_by(10)).collect();
        assert_eq!(accepted()[healthy.len()..], held);
    }));
}
