//! What becomes of parked messages when a user or a restart intervenes.

use std::time::Duration;

use hermod_engine::{AcknowledgmentLevel, StartError, Workflow, WorkflowRunState};
use hermod_sdk::{Message, RequestFailure::Answered, RequestUnit};
use serde_json::json;
use tokio::time::sleep;

use super::{
    per_key::{KeyedScenario, UNITS, check_order, until},
    run::{runtime, with_ticking_clock},
    service::KeyedService,
};
use crate::{
    kit::{MemorySink, edge, engine, node, open_log, plan, push_source, sink_plan},
    ownership::MemoryCheckpointStore,
};

async fn stop(workflow: &Workflow) {
    workflow.abort();
    workflow.ended().await;
}

/// Returns a stopped workflow that has parked 20 of 200 messages, those whose numbers end in 7.
fn parked(unit: RequestUnit) -> (KeyedService, KeyedScenario) {
    let service = KeyedService::new(unit, 10);
    let mut scenario = KeyedScenario::new(&service, 200, 4);
    scenario.set("dead_letter_after", 360_000_000);
    service.fail(|numbers| numbers.iter().any(|n| n % 10 == 7).then_some(Answered));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || {
            workflow.flows()[0].parked == 20 && workflow.status().buffered == 20
        })
        .await;
        assert_eq!(workflow.status().sinks[0].next, 7);
        assert_eq!(workflow.drain(Duration::from_secs(1)).await.undelivered, 20);
    });
    assert_eq!(accepted.len(), 180);
    assert!(scenario.source.acknowledged() <= 7, "I1");
    (service, scenario)
}

#[test]
fn i4_parked_messages_precede_later_ones_with_one_lane() {
    for unit in UNITS {
        let (service, mut scenario) = parked(unit);
        scenario.set("lanes", 1);
        scenario
            .source
            .add([Message::new("207", "{}").with_key("7")]);
        service.fail(|_| None);

        let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);
        assert_eq!(accepted, (7..=207).step_by(10).collect::<Vec<_>>());
    }
}

#[test]
fn i3_parked_messages_are_backlog_although_the_buffer_is_empty() {
    let (_, scenario) = parked(RequestUnit::Message);
    let log = open_log(scenario.dir.path());
    let other = plan(
        "w",
        scenario.plan.source.clone(),
        vec![sink_plan("other", &MemorySink::new())],
    );

    runtime().block_on(async {
        let engine = engine(Some(&log));
        let backlog = engine.backlogs().remove(0);
        assert_eq!(
            log.stream_bytes(log.find_stream(&backlog.stream).unwrap()),
            Some(0)
        );
        assert_eq!(backlog.cursor, 7);
        assert!(matches!(
            engine.start(other).await,
            Err(StartError::RemovedSink { backlog: 20, .. })
        ));
    });
}

#[test]
fn unblock_and_skip_reach_parked_messages() {
    let (service, scenario) = parked(RequestUnit::Message);
    let accepted = scenario.run(async |workflow| {
        until(workflow, || workflow.dead_letter_blocking("out", Some(7))).await;
        until(workflow, || workflow.status().buffered == 19).await;
        let dead_letters = workflow.dead_letters().unwrap().list(0, 9).unwrap();
        assert_eq!(dead_letters[0].message.payload.bytes(), r#"{"n":7}"#);

        workflow.skip_sink("out", 180);
        until(workflow, || workflow.status().buffered == 2).await;
        service.fail(|_| None);
        scenario.completion(workflow).await;
    });
    assert_eq!(accepted, [187, 197]);
}

#[test]
fn i14_time_of_a_failing_message_runs_across_a_restart() {
    let (_, mut scenario) = parked(RequestUnit::Message);
    scenario.set("dead_letter_after", 6000);

    // Nothing succeeds in this run, so only the first message is known to be at fault.
    scenario.run(async |workflow| {
        until(workflow, || workflow.status().dead_letters == Some(1)).await;
        sleep(Duration::from_secs(10)).await;
        assert_eq!(workflow.status().dead_letters, Some(1));
    });
}

#[test]
fn i1_sender_of_a_parked_message_keeps_waiting() {
    let service = KeyedService::new(RequestUnit::Message, 2);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.plan.source = push_source();
    scenario.limits.window_records = 1;
    scenario.plan.sinks[0].delivery.batch.messages = 1;
    service.fail(|numbers| numbers.contains(&0).then_some(Answered));

    scenario.run(async |workflow| {
        until(workflow, || workflow.state() == WorkflowRunState::Running).await;
        let ingress = workflow.ingress().unwrap();
        let submit = |n: &'static str| ingress.submit(vec![Message::new(n, "{}").with_key(n)]);
        let others = async {
            until(workflow, || workflow.flows()[0].blocking_seq.is_some()).await;
            submit("1").await.unwrap();
            until(workflow, || workflow.flows()[0].parked == 1).await;
            submit("3").await.unwrap();
        };
        tokio::select! {
            result = submit("0") => panic!("the parked message was answered: {result:?}"),
            () = others => {}
        }
    });
}

#[test]
fn i4_backlog_precedes_messages_whose_key_is_defined_differently() {
    let service = KeyedService::new(RequestUnit::Message, 4);
    let mut scenario = KeyedScenario::new(&service, 40, 8);
    service.fail(|_| Some(Answered));
    scenario.run(async |workflow| {
        until(workflow, || workflow.status().next == 40).await;
        stop(workflow).await;
    });

    scenario.plan.graph.nodes[0]
        .config
        .insert("key_settings".to_owned(), 1.into());
    scenario.source.add(
        (40..48).map(|n| Message::new(n.to_string(), "{}").with_key(format!("new {}", n % 4))),
    );
    scenario.run(async |workflow| {
        until(workflow, || workflow.status().next == 48).await;
        stop(workflow).await;
    });

    service.fail(|_| None);
    let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);
    check_order(&mut [0, 1, 2, 3], &accepted, 0);
    assert_eq!(accepted.len(), 48);
}

#[test]
fn i4_event_without_a_key_is_ordered_against_all() {
    let service = KeyedService::new(RequestUnit::Message, 4);
    let mut scenario = KeyedScenario::new(&service, 40, 8);
    scenario.plan.graph.nodes[0]
        .config
        .insert("strict_checks".to_owned(), true.into());
    scenario.source.add([
        Message::new("40", "{}"),
        Message::new("41", "{}").with_key("1"),
    ]);

    let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);
    assert_eq!(accepted[40..], [40, 41]);
}

#[test]
fn i4_messages_wait_behind_a_dead_letter_with_their_shard_key() {
    let service = KeyedService::new(RequestUnit::Message, 2);
    let mut scenario = KeyedScenario::new(&service, 0, 4);
    scenario.set("shard_key", "team");
    scenario.plan.graph.nodes[0]
        .config
        .insert("prioritize_dlq".to_owned(), true.into());
    scenario
        .source
        .add((0..8).map(|n| Message::new(n.to_string(), format!(r#"{{"team":{}}}"#, n % 2))));
    service.fail(|numbers| numbers.contains(&0).then_some(Answered));

    let mut accepted = scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].parked == 4).await;
        until(workflow, || workflow.dead_letter_blocking("out", Some(0))).await;
        scenario.completion(workflow).await;
        stop(workflow).await;
    });

    // The replays fail too, and are parked across the next restart.
    accepted.extend(scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].blocking_seq.is_some()).await;
        scenario.source.add([Message::new("9", r#"{"team":1}"#)]);
        until(workflow, || workflow.flows()[0].parked == 4).await;
        stop(workflow).await;
    }));
    service.fail(|_| None);
    accepted.extend(scenario.run(async |workflow| {
        until(workflow, || service.state().accepted.contains(&6)).await;
    }));
    assert_eq!(accepted, [1, 3, 5, 7, 9, 0, 2, 4, 6]);
}

#[test]
fn i3_orphaned_buffer_keeps_its_parked_messages() {
    let service = KeyedService::new(RequestUnit::Message, 10);
    let mut scenario = KeyedScenario::new(&service, 100, 4);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    service.fail(|numbers| (numbers[0] % 10 == 7).then_some(Answered));
    let log = open_log(scenario.dir.path());

    runtime().block_on(with_ticking_clock(async {
        let engine = engine(Some(&log));
        let ownership = MemoryCheckpointStore::default().ownership(1, 1);
        let workflow = engine
            .start_owned(scenario.plan.clone(), ownership)
            .await
            .unwrap();
        until(&workflow, || {
            workflow.flows()[0].parked == 10 && workflow.status().buffered == 10
        })
        .await;
        stop(&workflow).await;

        service.fail(|_| None);
        service.state().in_flight.clear();
        engine
            .retire_if_fenced("w", "another store", 5)
            .await
            .unwrap();
        let scope = engine.backlogs().remove(0).scope;
        assert!(!engine.discard_drained(&scope).await.unwrap());
        let drain = engine
            .drain_orphaned(scenario.plan.clone(), &scope, 6)
            .await
            .unwrap();
        drain.ended().await;
        assert!(engine.discard_drained(&scope).await.unwrap());
    }));
    assert_eq!(service.state().accepted.len(), 100);
    assert!(
        log.streams()
            .iter()
            .all(|stream| !stream.name.starts_with("park/"))
    );
}

#[test]
fn i13_healthy_keys_between_runs_of_failing_ones_are_found() {
    let service = KeyedService::new(RequestUnit::Message, 300);
    let mut scenario = KeyedScenario::new(&service, 300, 16);
    scenario.plan.sinks[0].delivery.retry.interval_ms = 100;
    scenario.plan.sinks[0].delivery.retry.interval_ms_max = 30_000;
    service.fail(|numbers| (numbers[0] / 100 != 1).then_some(Answered));

    let accepted = scenario.run(async |workflow| {
        until(workflow, || {
            workflow.status().next == 300 && !service.state().requests.is_empty()
        })
        .await;
        until(workflow, || service.state().accepted.len() == 100).await;
    });
    let requests = service.state().requests.concat();
    assert!(requests.iter().position(|n| *n == accepted[0]) < Some(60));
}

#[test]
fn i4_backlog_update_reaches_parked_messages_as_they_were_accepted() {
    let (service, mut scenario) = parked(RequestUnit::Message);
    let graph = &mut scenario.plan.graph;
    graph
        .nodes
        .push(node("step", "drop_fields", "", json!({"fields": ["n"]})));
    graph.edges = vec![edge("source", "step", ""), edge("step", "to-out", "")];
    scenario.backlog_update = 1;
    scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].blocking_seq.is_some()).await;
        assert_eq!(workflow.backlog_with_old_steps(), 0);
        stop(workflow).await;
    });

    // The second update needs the field that the first has dropped.
    scenario.plan.graph.nodes[2] = node("step", "filter", "", json!({"vrl": "int!(.n) > 100"}));
    scenario.backlog_update = 2;
    service.fail(|_| None);
    let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);

    assert_eq!(accepted, (107..200).step_by(10).collect::<Vec<_>>());
}

#[test]
fn accepted_skip_holds_after_a_crash() {
    let service = KeyedService::new(RequestUnit::Message, 10);
    let scenario = KeyedScenario::new(&service, 20, 1);
    service.fail(|_| Some(Answered));
    scenario.run(async |workflow| {
        workflow.pause_sinks(&["out".to_owned()].into());
        until(workflow, || workflow.status().next == 20).await;
        assert!(workflow.skip_sink_durably("out", 18).await.unwrap());
        stop(workflow).await;
    });

    service.fail(|_| None);
    let accepted = scenario.run(async |workflow| scenario.completion(workflow).await);

    assert_eq!(accepted, [18, 19]);
}
