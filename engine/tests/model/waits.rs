//! Checks progress wherever a sink waits for all earlier messages, while some keys always fail (I13).

use std::{collections::BTreeSet, time::Duration};

use hermod_engine::{AcknowledgmentLevel, Workflow, WorkflowRunState};
use hermod_sdk::{
    Message,
    RequestFailure::{Answered, Interrupted, NotSent, TimedOut},
    RequestUnit,
};
use hermod_testkit::is_long_run;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::time::sleep;

use super::{
    env_number, limits,
    per_key::{KeyedScenario, UNITS, until},
    service::KeyedService,
};
use crate::kit::pull_source;

const KEYS: usize = 10;
const LIMIT_MS: u64 = 5000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Wait {
    Barrier,
    EventWithoutKey,
    NewSourceKey,
    Drain,
    EndOfInput,
}

const WAITS: [Wait; 5] = [
    Wait::Barrier,
    Wait::EventWithoutKey,
    Wait::NewSourceKey,
    Wait::Drain,
    Wait::EndOfInput,
];

fn message(n: usize) -> Message {
    Message::new(n.to_string(), "{}").with_key((n % KEYS).to_string())
}

fn barrier(n: usize) -> Message {
    let mut message = message(n);
    message.metadata.set("_hermod_cascade", "key_change");
    message
}

fn refuse(service: &KeyedService, bad: &BTreeSet<usize>) {
    let bad = bad.clone();
    service.fail(move |numbers| {
        numbers
            .iter()
            .any(|n| bad.contains(&(n % KEYS)))
            .then_some(Answered)
    });
}

fn scenario(service: &KeyedService, messages: usize, edition: u8) -> KeyedScenario {
    let mut scenario = KeyedScenario::new(service, messages, 4);
    scenario.set("dead_letter_after", LIMIT_MS);
    scenario.set_edition(edition);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario
}

fn dead_letters(workflow: &Workflow) -> BTreeSet<usize> {
    let letters = workflow.dead_letters().unwrap().list(0, 1000).unwrap();
    letters
        .iter()
        .map(|letter| letter.message.id.parse().unwrap())
        .collect()
}

/// Picks keys against which there will be evidence: a success that follows their refusal.
fn bad_keys(rng: &mut StdRng, unit: RequestUnit) -> BTreeSet<usize> {
    if unit == RequestUnit::Batch {
        // Two failing keys may share a batch until nothing else is left, and the slow key 3 may be
        // refused only after all others are done. Either looks like an outage.
        return [[1, 2, 4, 5][rng.random_range(0..4)]].into();
    }

    let count = rng.random_range(1..5);
    (0..count).map(|_| rng.random_range(1..6)).collect()
}

fn play(seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    let wait = WAITS[seed as usize % WAITS.len()];
    let edition = rng.random_range(2..=3);
    let unit = UNITS[rng.random_range(0..2)];
    let service = KeyedService::new(unit, KEYS);
    let mut scenario = scenario(&service, 50, edition);
    scenario.plan.sinks[0].delivery.batch.messages = rng.random_range(1..5);
    if rng.random_bool(0.5) {
        scenario.limits = limits::shrink(&mut rng);
        scenario.limits.parked_keys = 64;
    } else if seed % 2 == 1 {
        scenario.limits.parked_keys = 0;
    }
    let bad = bad_keys(&mut rng, unit);
    let failing: BTreeSet<usize> = (0..50).filter(|n| bad.contains(&(n % KEYS))).collect();
    eprintln!("seed {seed}: {wait:?}, edition {edition}, keys {bad:?}");
    refuse(&service, &bad);

    let mut accepted = Vec::new();
    if wait == Wait::NewSourceKey || rng.random_bool(0.5) {
        accepted = scenario.run(async |workflow| {
            until(workflow, || {
                service.state().accepted.len() == 50 - failing.len()
            })
            .await;
            sleep(Duration::from_secs(1)).await;
            workflow.abort();
            workflow.ended().await;
        });
    }

    let mut later: Vec<Message> = [50, 56, 57, 58].map(message).into();
    match wait {
        Wait::Barrier => later[0] = barrier(50),
        Wait::EventWithoutKey => later[0].key = None,
        Wait::NewSourceKey => scenario.set_option("key_settings", 1),
        Wait::Drain | Wait::EndOfInput => later.clear(),
    }
    let expected = 50 - failing.len() + later.len();
    scenario.source.add(later);
    if wait == Wait::EndOfInput {
        scenario.plan.source = pull_source(&scenario.source.clone().finite());
    }

    scenario.run(async |workflow| {
        let served = || {
            let state = service.state();
            accepted
                .iter()
                .chain(&state.accepted)
                .collect::<BTreeSet<_>>()
                .len()
        };
        until(workflow, || served() == expected).await;
        match wait {
            Wait::EventWithoutKey if edition == 3 => {
                return assert!(dead_letters(workflow).len() < failing.len());
            }
            Wait::EndOfInput => {
                until(workflow, || workflow.state() == WorkflowRunState::Completed).await;
            }
            Wait::Drain => {
                tokio::select! {
                    _ = workflow.drain(Duration::from_hours(1000)) => {}
                    () = until(workflow, || false) => {}
                }
            }
            _ => {}
        }
        assert_eq!(dead_letters(workflow), failing);
    });
}

#[test]
fn i13_failing_keys_end_every_wait_as_dead_letters() {
    let first = env_number("HERMOD_MODEL_FIRST").unwrap_or(0);
    let seeds = env_number("HERMOD_MODEL_RUNS").unwrap_or(if is_long_run() { 300 } else { 15 });
    (first..first + seeds).for_each(play);
}

#[test]
fn i13_each_message_of_a_blamed_key_has_its_own_time_only_before_edition_3() {
    for (edition, attempts) in [(2, 2..usize::MAX), (3, 1..2)] {
        let service = KeyedService::new(RequestUnit::Message, KEYS);
        let scenario = scenario(&service, 50, edition);
        scenario.source.add([barrier(50)]);
        refuse(&service, &[1].into());

        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.contains(&50)).await;
        });
        let requests = service.state().requests.concat();
        let count = requests.iter().filter(|n| **n == 41).count();
        assert!(attempts.contains(&count), "edition {edition}: {count}");
    }
}

#[test]
fn i14_outage_that_begins_during_a_wait_makes_no_dead_letter() {
    for failure in [Interrupted, NotSent, TimedOut] {
        let service = KeyedService::new(RequestUnit::Message, KEYS);
        let scenario = scenario(&service, 50, 3);
        scenario.source.add([barrier(50)]);
        refuse(&service, &[1].into());

        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.len() == 45).await;
            sleep(Duration::from_secs(1)).await;
            service.fail(move |_| Some(failure));
            sleep(Duration::from_millis(10 * LIMIT_MS)).await;
            // The first message has failed among successes, whatever the failure.
            assert!(dead_letters(workflow).is_subset(&[1].into()), "{failure:?}");

            service.fail(|_| None);
            until(workflow, || service.state().accepted.contains(&50)).await;
            assert!(service.state().accepted.contains(&11));
        });
    }
}

#[test]
fn i14_outage_at_the_end_of_the_input_blames_no_key() {
    for (unit, healthy) in UNITS.into_iter().flat_map(|unit| [(unit, 30), (unit, 49)]) {
        let service = KeyedService::new(unit, KEYS);
        let mut scenario = scenario(&service, 50, 3);
        scenario.plan.source = pull_source(&scenario.source.clone().finite());
        scenario.plan.sinks[0].delivery.batch.messages = 1;
        let mut requests = 0;
        service.fail(move |_| {
            requests += 1;
            (requests > healthy).then_some(Answered)
        });

        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.len() == healthy).await;
            sleep(Duration::from_millis(10 * LIMIT_MS)).await;
            assert_eq!(dead_letters(workflow), [].into());
        });
    }
}

#[test]
fn i13_a_healthy_key_leaves_the_last_batches_however_many_of_their_keys_fail() {
    let service = KeyedService::new(RequestUnit::Batch, 40);
    let mut scenario = scenario(&service, 40, 3);
    scenario.plan.source = pull_source(&scenario.source.clone().finite());
    service.fail(|numbers| (numbers != [1]).then_some(Answered));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || !service.state().accepted.is_empty()).await;
    });
    assert_eq!(accepted, [1]);
}
