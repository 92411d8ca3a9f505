//! Edits of a source's key while a message is failing.

use std::time::Duration;

use hermod_engine::{AcknowledgmentLevel, ResendRequest, Workflow};
use hermod_sdk::{RequestFailure::Answered, RequestUnit};
use hermod_wal::Log;
use serde_json::json;
use tokio::time::sleep;

use super::{
    edits::{message, set_key_field, stop},
    per_key::{KeyedScenario, until},
    service::KeyedService,
};
use crate::kit::{edge, node};

#[test]
fn i4_a_new_key_field_holds_only_the_keys_that_parked_messages_would_get() {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    set_key_field(&mut scenario, "team");
    let by_team = |n, team: &'static str| message(n, team).with_key(team);
    (scenario.source).add([by_team(0, "A"), by_team(1, "A"), by_team(10, "B")]);
    service.fail(|numbers| (numbers[0] < 10).then_some(Answered));
    scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].parked == 2).await;
        stop(workflow).await;
    });

    let edits = [
        ("city", (2, "city A"), (20, "city B")),
        ("n", (30, "2"), (31, "31")),
    ];
    for (parked, (field, held, free)) in (3..).zip(edits) {
        set_key_field(&mut scenario, field);
        let messages = [held, free].map(|(n, key)| message(n, "A").with_key(key));
        scenario.source.add(messages);

        let accepted = scenario.run(async |workflow| {
            until(workflow, || workflow.flows()[0].parked == parked).await;
            until(workflow, || workflow.status().buffered == parked).await;
            stop(workflow).await;
        });
        assert_eq!(accepted, [free.0]);
        assert!(!service.state().requests.concat().contains(&held.0));
    }

    service.fail(|_| None);
    let mut accepted =
        scenario.run(async |workflow| until(workflow, || workflow.status().buffered == 0).await);
    accepted.retain(|n| *n >= 2);
    assert_eq!(accepted, [2, 30]);
}

/// Changes the key from the team to the city while message 0 of team A fails. Returns what was accepted.
fn key_by_city(service: &KeyedService, scenario: &mut KeyedScenario) -> Vec<usize> {
    set_key_field(scenario, "city");
    let by_city = |n, team| message(n, team).with_key(format!("city {team}"));
    scenario.source.add([by_city(1, "A"), by_city(20, "C")]);

    let mut accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.contains(&20)).await;
        sleep(Duration::from_secs(5)).await;
        service.fail(|_| None);
        until(workflow, || workflow.status().buffered == 0).await;
    });
    accepted.retain(|n| *n != 10);
    accepted
}

/// Returns a workflow with keys by team, whose first message fails.
fn failing_team(parked_keys: usize) -> (KeyedService, KeyedScenario) {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.limits.parked_keys = parked_keys;
    scenario.set_edition(3);
    set_key_field(&mut scenario, "team");

    let by_team = |n, team: &'static str| message(n, team).with_key(team);
    scenario.source.add([by_team(0, "A"), by_team(10, "B")]);
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
    (service, scenario)
}

#[test]
fn i13_a_new_key_holds_only_the_key_that_it_finds_in_a_stateful_steps_output() {
    for parked_keys in [0, 8] {
        let (service, mut scenario) = failing_team(parked_keys);
        let graph = &mut scenario.plan.graph;
        (graph.nodes).push(node("once", "deduplicate", "", json!({"by": ["n"]})));
        graph.edges = vec![edge("source", "once", ""), edge("once", "to-out", "")];
        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted == [10]).await;
            sleep(Duration::from_secs(30)).await;
            stop(workflow).await;
        });

        set_key_field(&mut scenario, "city");
        assert!(scenario.planned_effects().contains("behind a stateful"));
        assert_eq!(key_by_city(&service, &mut scenario), [20, 0, 1]);
    }
}

async fn resend(workflow: &Workflow, log: &Log, seq: u64) {
    let request = ResendRequest {
        seqs: (seq, seq + 1),
        contains: None,
        sinks: vec!["out".into()],
    };
    let resent = workflow.resend(log, &request, |_, _| true).await;
    assert_eq!(resent.unwrap().unwrap().0, 1);
}

#[test]
fn i4_a_resent_message_has_the_headers_of_its_first_arrival() {
    for (was_stored, parked_keys) in [(false, 0), (false, 8), (true, 0), (true, 8)] {
        let (service, mut scenario) = failing_team(parked_keys);
        scenario.set_option("keep", json!({"for_ms": 3_600_000, "bytes": 1 << 24}));
        let headers = if was_stored { ["x"] } else { ["y"] };
        scenario.set_option("stored_headers", json!({"source": headers}));
        service.fail(|_| None);
        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.len() == 2).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        scenario.set_option("stored_headers", json!({"source": ["x", "y"]}));
        service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
        scenario.run_with_log(async |workflow, log| {
            resend(workflow, log, 0).await;
            scenario.source.add([message(11, "B").with_key("B")]);
            sleep(Duration::from_secs(30)).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        scenario.set_option("key_settings", 1);
        scenario.set_option("source_keys", json!({"source": {"header": "x"}}));
        let effects = scenario.planned_effects();
        assert_eq!(effects.contains("all keys"), !was_stored, "{effects}");

        scenario.source.add([message(20, "C").with_key("c")]);
        let mut accepted = scenario.run(async |workflow| {
            sleep(Duration::from_secs(20)).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        set_key_field(&mut scenario, "team");
        let effects = scenario.planned_effects();
        assert_eq!(effects.contains("go on waiting"), !was_stored, "{effects}");

        accepted.extend(scenario.run(async |workflow| {
            sleep(Duration::from_secs(20)).await;
            service.fail(|_| None);
            until(workflow, || workflow.status().buffered == 0).await;
        }));
        assert_eq!(accepted, if was_stored { [20, 0] } else { [0, 20] });
    }
}

#[test]
fn i4_a_new_key_holds_the_key_of_a_resent_message() {
    let (service, mut scenario) = failing_team(0);
    scenario.run_with_log(async |workflow, log| {
        until(workflow, || service.state().accepted == [10]).await;
        service.fail(|numbers| [0, 10].contains(&numbers[0]).then_some(Answered));
        resend(workflow, log, 1).await;
        workflow.drain(Duration::from_secs(10)).await;
    });

    assert_eq!(scenario.planned_effects(), "");
    set_key_field(&mut scenario, "city");
    assert!(scenario.planned_effects().contains("resent or replayed"));
    let by_city = |n, team| message(n, team).with_key(format!("city {team}"));
    scenario.source.add([by_city(11, "B"), by_city(20, "C")]);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.contains(&20)).await;
        sleep(Duration::from_secs(5)).await;
        service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
        until(workflow, || service.state().accepted.contains(&11)).await;
    });
    assert_eq!(accepted, [20, 10, 11]);
}

#[test]
fn i13_a_new_key_holds_nothing_for_a_replayed_dead_letter() {
    for parked_keys in [0, 8] {
        let (service, mut scenario) = failing_team(parked_keys);
        scenario.set("dead_letter_after", 5_000);
        scenario.run(async |workflow| {
            for n in 12..17 {
                sleep(Duration::from_secs(2)).await;
                scenario.source.add([message(n, "B").with_key("B")]);
            }
            until(workflow, || workflow.status().dead_letters == Some(1)).await;
            until(workflow, || workflow.status().buffered == 0).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        scenario.set("dead_letter_after", 3_600_000);
        scenario.run(async |workflow| {
            let letters = workflow.dead_letters().unwrap().list(0, 1).unwrap();
            workflow.replay(&[letters[0].seq]).await.unwrap();
            scenario.source.add([message(11, "B").with_key("B")]);
            sleep(Duration::from_secs(30)).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        let accepted = key_by_city(&service, &mut scenario);
        assert_eq!(accepted[2..], [0], "{accepted:?}");
    }
}

#[test]
fn i13_a_new_key_header_holds_only_the_keys_that_a_waiting_message_may_have_had() {
    let cases: [(Option<&str>, Option<&[u8]>); 6] = [
        (None, None),
        (None, Some(b"***")),
        (Some("a, b"), Some(b"a")),
        (Some("a, b"), Some(b"a, b")),
        (Some("ü"), Some("ü".as_bytes())),
        (Some("ü"), Some(b"\xfc")),
    ];
    for ((stored, held_key), parked_keys) in cases.into_iter().flat_map(|it| [(it, 0), (it, 8)]) {
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.limits.parked_keys = parked_keys;
        scenario.set_edition(3);
        set_key_field(&mut scenario, "team");
        scenario.set_option("stored_headers", json!({"source": ["x"]}));

        let mut failing = message(0, "A").with_key("A");
        if let Some(text) = stored {
            failing.metadata.set("header_x", text);
        }
        (scenario.source).add([failing, message(10, "B").with_key("B")]);
        service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted == [10]).await;
            sleep(Duration::from_secs(30)).await;
            stop(workflow).await;
        });

        scenario.set_option("key_settings", 1);
        scenario.set_option("source_keys", json!({"source": {"header": "x"}}));
        let mut held = message(1, "C");
        held.key = held_key.map(Into::into);
        (scenario.source).add([held, message(20, "D").with_key("b")]);
        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.contains(&20)).await;
            sleep(Duration::from_secs(20)).await;
            assert!(!service.state().accepted.contains(&1), "{held_key:?}");

            service.fail(|_| None);
            until(workflow, || service.state().accepted.ends_with(&[0, 1])).await;
        });
    }
}
