//! Edits and fixes while a key is parked.

use std::time::Duration;

use hermod_engine::{AcknowledgmentLevel, Workflow};
use hermod_sdk::{Message, RequestFailure::Answered, RequestUnit};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    per_key::{KeyedScenario, until},
    service::KeyedService,
};
use crate::kit::{edge, node};

const AS_IS: &str = ".team = .team";

pub(super) const SPLIT: &str = ". = map_values(unnest!(.items)) -> |part| { part.items }";

pub(super) async fn stop(workflow: &Workflow) {
    workflow.abort();
    workflow.ended().await;
}

pub(super) fn set_steps(scenario: &mut KeyedScenario, programs: &[&str]) {
    let graph = &mut scenario.plan.graph;
    graph.nodes.truncate(2);
    graph.edges.clear();
    let mut last = "source".to_owned();
    for (index, program) in programs.iter().enumerate() {
        let id = format!("step{index}");
        graph
            .nodes
            .push(node(&id, "mapping", "", json!({"vrl": program})));
        graph.edges.push(edge(&last, &id, ""));
        last = id;
    }
    graph.edges.push(edge(&last, "to-out", ""));
}

pub(super) fn message(n: usize, team: &str) -> Message {
    Message::new(
        n.to_string(),
        json!({"n": n, "team": team, "city": format!("city {team}")}).to_string(),
    )
}

/// Returns a stopped workflow that has parked what the service refuses: the numbers 0 to 9.
fn parked(steps: &[&str], messages: Vec<Message>, count: u64) -> (KeyedService, KeyedScenario) {
    let service = KeyedService::new(RequestUnit::Message, 1000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set("shard_key", "team");
    set_steps(&mut scenario, steps);
    scenario.source.add(messages);
    service.fail(|numbers| (numbers[0] < 10).then_some(Answered));

    scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].parked == count).await;
        stop(workflow).await;
    });
    service.state().payloads.clear();
    (service, scenario)
}

fn parked_team(steps: &[&str]) -> (KeyedService, KeyedScenario) {
    parked(
        steps,
        vec![message(0, "A"), message(1, "A"), message(10, "B")],
        2,
    )
}

/// Checks that of two new messages, only the second passes the parked ones, also after a restart.
fn assert_holds_first(service: &KeyedService, scenario: &KeyedScenario, teams: [&str; 2]) {
    scenario
        .source
        .add([message(20, teams[0]), message(21, teams[1])]);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || !service.state().accepted.is_empty()).await;
        until(workflow, || workflow.flows()[0].parked == 3).await;
        stop(workflow).await;
    });
    assert_eq!(accepted, [21]);

    let accepted = scenario.run(async |workflow| {
        sleep(Duration::from_secs(5)).await;
        service.fail(|_| None);
        until(workflow, || workflow.status().buffered == 0).await;
    });
    assert_eq!(accepted, [0, 1, 20]);
}

#[test]
fn i13_an_edit_that_reads_the_key_holds_no_other() {
    let (service, mut scenario) = parked_team(&[AS_IS]);
    set_steps(&mut scenario, &[".title = string!(.team)"]);
    assert_holds_first(&service, &scenario, ["A", "C"]);
}

#[test]
fn i4_an_edit_holds_the_key_that_it_moves() {
    for steps in [AS_IS, ".at = now()"] {
        let (service, mut scenario) = parked_team(&[steps]);
        set_steps(&mut scenario, &[".team = downcase!(.team)"]);
        assert_holds_first(&service, &scenario, ["A", "C"]);
    }
}

#[test]
fn i4_a_fix_holds_the_key_that_it_gives_to_parked_messages() {
    let (service, mut scenario) = parked_team(&[AS_IS]);
    set_steps(&mut scenario, &[r#"if .team == "A" { .team = "D" }"#]);
    scenario.backlog_update = 1;
    assert_holds_first(&service, &scenario, ["D", "C"]);
}

#[test]
fn i4_a_new_shard_key_holds_only_the_values_of_parked_messages() {
    let (service, mut scenario) = parked_team(&[AS_IS]);
    scenario.set("shard_key", "city");
    assert_holds_first(&service, &scenario, ["A", "C"]);
}

#[test]
fn i4_an_edit_holds_a_key_by_which_the_sink_did_not_order_before() {
    let mut service = KeyedService::new(RequestUnit::Message, 1000);
    service.shared_by = Some("shared");
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.set_edition(3);
    set_steps(&mut scenario, &[".shared = true"]);
    let by_team = |n, team: &'static str| message(n, team).with_key(team);
    scenario.source.add([by_team(0, "A")]);
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
    scenario.run(async |workflow| {
        until(workflow, || !service.state().requests.is_empty()).await;
        stop(workflow).await;
    });

    set_steps(&mut scenario, &[".version = 2"]);
    scenario.source.add([by_team(1, "A"), by_team(2, "B")]);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.contains(&2)).await;
        sleep(Duration::from_secs(5)).await;
        service.fail(|_| None);
        until(workflow, || workflow.status().buffered == 0).await;
    });
    assert_eq!(accepted, [2, 0, 1]);
}

/// Makes the source read its keys from a field, which the test must then give to new messages.
pub(super) fn set_key_field(scenario: &mut KeyedScenario, field: &str) {
    scenario.set("shard_key", "key");
    scenario.set_option("key_settings", hermod_sdk::fingerprint(field.as_bytes()));
    scenario.set_option("source_keys", json!({"source": {"field": field}}));
}

#[test]
fn i16_a_rollback_names_the_messages_that_it_lets_pass() {
    let (service, mut scenario) = parked_team(&[AS_IS]);
    set_steps(&mut scenario, &[r#"if .team != "B" { .team = "other" }"#]);
    assert_eq!(scenario.planned_effects(), "");
    scenario.source.add([message(20, "C"), message(11, "B")]);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].parked == 3).await;
        stop(workflow).await;
    });
    assert_eq!(accepted, [11]);

    set_steps(&mut scenario, &[AS_IS]);
    assert!(scenario.planned_effects().contains("earlier edit"));
    (scenario.source).add([message(21, "C"), message(22, "A")]);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.len() == 2).await;
        sleep(Duration::from_secs(5)).await;
        service.fail(|_| None);
        until(workflow, || workflow.status().buffered == 0).await;
    });
    assert_eq!(accepted, [20, 21, 0, 1, 22]);
}

#[test]
fn i13_an_edit_holds_only_the_moved_keys_of_more_than_can_be_parked() {
    for parked_keys in [0, 2] {
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.limits.parked_keys = parked_keys;
        scenario.set("shard_key", "team");
        let failing = ["A", "B", "C", "D", "E"].into_iter().enumerate();
        scenario
            .source
            .add(failing.map(|(n, team)| message(n, team)));
        scenario.source.add([message(10, "X")]);
        service.fail(|numbers| (numbers[0] < 10).then_some(Answered));
        scenario.run(async |workflow| {
            until(workflow, || service.state().accepted == [10]).await;
            workflow.drain(Duration::from_secs(10)).await;
        });

        set_steps(&mut scenario, &[r#"if .team == "E" { .team = "Y" }"#]);
        scenario
            .source
            .add([message(20, "Y"), message(21, "X"), message(22, "A")]);
        let accepted = scenario.run(async |workflow| {
            until(workflow, || service.state().accepted.contains(&21)).await;
            sleep(Duration::from_secs(10)).await;
            assert!(
                !service
                    .state()
                    .accepted
                    .iter()
                    .any(|n| [20, 22].contains(n))
            );

            service.fail(|_| None);
            until(workflow, || workflow.status().buffered == 0).await;
        });
        let place = |n| accepted.iter().position(|it| *it == n).unwrap();
        assert!(place(4) < place(20) && place(0) < place(22), "{accepted:?}");
    }
}

#[test]
fn i13_a_healthy_message_that_loses_its_key_makes_no_key_wait_for_a_failing_one() {
    let service = KeyedService::new(RequestUnit::Message, 10_000);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.limits.parked_keys = 0;
    scenario.set_edition(2);
    let keyed = |n, team| message(n, team).with_key(team);
    scenario.source.add([keyed(0, "A")]);
    scenario.source.add((1..1000).map(|n| keyed(n, "B")));
    service.fail(|_| Some(Answered));
    scenario.run(async |workflow| {
        until(workflow, || workflow.status().next == 1000).await;
        workflow.drain(Duration::from_secs(10)).await;
    });

    set_steps(&mut scenario, &["if .n == 999 { %key = null }"]);
    scenario.source.add([keyed(1000, "X")]);
    service.fail(|numbers| (numbers[0] == 0).then_some(Answered));
    let accepted = scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.contains(&1000)).await;
    });
    assert_eq!(accepted, Vec::from_iter(1..=1000));
}

#[test]
fn i4_a_header_that_a_failing_message_lacks_holds_all_keys_until_it_is_given_up() {
    for edition in [2, 3] {
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.set_edition(edition);
        scenario.set("dead_letter_after", 60_000);
        set_key_field(&mut scenario, "team");
        let by_team = |n, team: &'static str| message(n, team).with_key(team);
        scenario.source.add([by_team(0, "A"), by_team(1, "A")]);
        service.fail(|numbers| (numbers[0] <= 1).then_some(Answered));
        scenario.run(async |workflow| {
            for n in 10..15 {
                scenario.source.add([by_team(n, "B")]);
                sleep(Duration::from_secs(3)).await;
            }
            until(workflow, || workflow.flows()[0].parked == 2).await;
            stop(workflow).await;
        });

        scenario.set_option("key_settings", 1);
        scenario.set_option("source_keys", json!({"source": {"header": "x"}}));
        if edition == 3 {
            // The key is unknown even if the new steps make nothing of the old messages.
            set_steps(&mut scenario, &["assert!(int!(.n) >= 20)"]);
        }
        scenario.source.add([by_team(20, "B")]);
        let mut accepted = scenario.run(async |workflow| {
            sleep(Duration::from_secs(20)).await;
            let cause = workflow.flows()[0].bottleneck.clone().unwrap();
            assert!(cause.contains("after an edit"), "{cause}");
            assert!(!service.state().accepted.contains(&20));

            until(workflow, || workflow.status().buffered == 0).await;
            assert_eq!(workflow.status().dead_letters, Some(2));
        });
        // The crash may repeat what was delivered after the last checkpoint.
        accepted.retain(|n| !(10..15).contains(n));
        assert_eq!(accepted, [20]);
    }
}

#[test]
fn i4_parked_messages_keep_the_steps_that_accepted_them() {
    let (service, mut scenario) = parked_team(&[".version = 1"]);
    set_steps(&mut scenario, &[".version = 2"]);
    service.fail(|_| None);
    scenario.run(async |workflow| until(workflow, || workflow.status().buffered == 0).await);

    assert_eq!(accepted_field(&service, "version"), [1, 1]);
}

#[test]
fn i3_a_fix_reaches_the_parked_parts_of_a_split_message() {
    let order =
        |id: usize, items: Value| Message::new(id.to_string(), json!({"items": items}).to_string());
    let item = |n: usize, team: &str| json!({"n": n, "team": team});
    let fixes: [(&str, &[usize]); 3] = [
        (".n = int!(.n) + 100", &[100, 101, 102]),
        (
            r#".n = int!(.n) + 100; if .team == "A" { .team = "D" }"#,
            &[100, 101, 102],
        ),
        ("if int!(.n) < 2 { abort }; if .n == 2 { .n = 102 }", &[102]),
    ];

    for (fix, expected) in fixes {
        let orders = vec![
            order(50, json!([item(0, "A"), item(10, "B"), item(1, "A")])),
            order(51, json!([item(11, "B"), item(2, "A")])),
            order(52, json!([item(12, "B")])),
        ];
        let (service, mut scenario) = parked(&[SPLIT], orders, 3);
        set_steps(&mut scenario, &[SPLIT, fix]);
        scenario.backlog_update = 1;
        scenario.run(async |workflow| until(workflow, || workflow.status().buffered == 0).await);

        assert_eq!(accepted_field(&service, "n"), expected, "{fix}");
    }
}

#[test]
fn i4_an_edit_is_checked_on_new_messages_if_parked_ones_have_no_input() {
    let order = |id: usize, items: Vec<Value>| {
        Message::new(
            format!("order {id}"),
            json!({"items": items, "text": "x".repeat(100_000)}).to_string(),
        )
    };
    let item = |n: usize, team: usize| json!({"n": n, "team": format!("T{team}")});

    for (edit, backlog_update, expected) in [
        (".version = 2", 0, vec![20, 22]),
        (".team = downcase!(.team)", 0, vec![20]),
        (".version = 2", 1, vec![20, 22]),
        ("if .n == 21 { .team = downcase!(.team) }", 1, vec![20]),
    ] {
        // Only four keys get a copy of so large an input.
        let orders = vec![
            order(0, (0..6).map(|n| item(n, n)).collect()),
            order(1, vec![item(10, 10)]),
        ];
        let (service, mut scenario) = parked(&[SPLIT], orders, 6);
        set_steps(&mut scenario, &[SPLIT, edit]);
        scenario.backlog_update = backlog_update;
        let last_parked = (0..6)
            .max_by_key(|team| hermod_sdk::fingerprint(format!("T{team}").as_bytes()))
            .unwrap();
        scenario.source.add(
            [(20, 20), (21, last_parked), (22, 22)].map(|(n, team)| order(n, vec![item(n, team)])),
        );

        let accepted = scenario.run(async |workflow| {
            until(workflow, || {
                service.state().accepted.len() == expected.len()
            })
            .await;
            sleep(Duration::from_secs(5)).await;
        });
        assert_eq!(accepted, expected, "{edit}, update {backlog_update}");
    }
}

#[test]
fn i3_a_parked_message_that_a_fix_fails_becomes_a_dead_letter() {
    let (_, mut scenario) = parked_team(&[AS_IS]);
    set_steps(&mut scenario, &[".n = int!(.missing)"]);
    scenario.backlog_update = 1;

    scenario.run(async |workflow| {
        until(workflow, || workflow.status().buffered == 0).await;
        assert_eq!(workflow.status().dead_letters, Some(2));
    });
}

fn accepted_field(service: &KeyedService, field: &str) -> Vec<usize> {
    let state = service.state();
    let accepted = state
        .payloads
        .iter()
        .filter(|(_, is_accepted)| *is_accepted);
    accepted
        .map(|(payload, _)| {
            serde_json::from_str::<Value>(payload).unwrap()[field]
                .as_u64()
                .unwrap() as usize
        })
        .collect()
}
