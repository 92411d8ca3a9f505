//! Edits of the steps while consumers hold messages.

use std::{sync::Arc, time::Duration};

use hermod_engine::{SinkPlan, internal::ReceivedMessage};
use hermod_sdk::Message;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{HIDDEN, SECOND, receive, receive_exactly, scenario, seqs, until_read, update};
use crate::{
    kit::{edge, node},
    lookups::DoublingLookup,
    model::{
        edits::set_key_field,
        per_key::{KeyedScenario, until},
    },
};

/// Has consumers hold the keys 0 and 1, and then adds a step and messages with further numbers.
fn edit_while_held(
    parked_keys: usize,
    step: (&str, serde_json::Value),
    numbers: &[u64],
) -> (KeyedScenario, Vec<ReceivedMessage>) {
    let mut scenario = scenario(3, 2, |_| ());
    scenario.set("shard_key", "n");
    scenario.limits.parked_keys = parked_keys;
    let mut held = Vec::new();
    scenario.run(async |workflow| held = receive_exactly(workflow, 2).await);

    let graph = &mut scenario.plan.graph;
    graph.nodes.push(node("step", step.0, "", step.1));
    graph.edges = vec![edge("source", "step", ""), edge("step", "to-out", "")];
    let message = |n: &u64| Message::new(n.to_string(), json!({"n": n}).to_string());
    scenario.source.add(numbers.iter().map(message));
    (scenario, held)
}

#[test]
fn i14_an_edit_holds_only_the_keys_that_it_gives_to_held_messages() {
    for parked_keys in [0, 1, 8] {
        let step = ("mapping", json!({"vrl": "if .n == 1 { .n = 7 }"}));
        let (scenario, held) = edit_while_held(parked_keys, step, &[7, 2, 7, 3]);

        for free in [3, 5] {
            scenario.run(async |workflow| {
                let passed = receive_exactly(workflow, 1).await;
                assert_eq!(seqs(&passed), [free], "{parked_keys} keys");
                update(workflow, &passed[0], None).await.unwrap();
                // Keys are parked meanwhile.
                sleep(Duration::from_mins(2)).await;
            });
        }
        scenario.run(async |workflow| {
            until_read(workflow, 6).await;
            assert!(receive(workflow, 1, HIDDEN, SECOND).await.is_empty());
            let reason = workflow.flows()[0].bottleneck.clone().unwrap();
            assert!(
                parked_keys < 8 || reason.contains("before an edit"),
                "{reason}"
            );

            update(workflow, &held[1], None).await.unwrap();
            assert_eq!(seqs(&receive_exactly(workflow, 1).await), [2]);
        });
    }
}

#[test]
fn i14_a_new_key_field_holds_only_the_keys_that_it_gives_to_held_messages() {
    let mut scenario = scenario(3, 2, |_| ());
    scenario.limits.parked_keys = 0;
    let mut held = Vec::new();
    scenario.run(async |workflow| held = receive_exactly(workflow, 2).await);

    set_key_field(&mut scenario, "missing");
    let keyless = Message::new("2", "{}");
    scenario
        .source
        .add([keyless, Message::new("3", "{}").with_key("7")]);

    scenario.run(async |workflow| {
        assert_eq!(seqs(&receive_exactly(workflow, 1).await), [3]);
        for message in &held {
            assert!(receive(workflow, 1, HIDDEN, SECOND).await.is_empty());
            update(workflow, message, None).await.unwrap();
        }
        assert_eq!(seqs(&receive_exactly(workflow, 1).await), [2]);
    });
}

#[test]
fn i14_a_key_that_an_edit_holds_is_parked_once_it_fills_the_look_ahead() {
    let step = ("mapping", json!({"vrl": "if .n == 1 { .n = 7 }"}));
    let numbers: Vec<u64> = [7; 40].into_iter().chain([2]).collect();
    let (mut scenario, held) = edit_while_held(8, step, &numbers);
    scenario.limits.lookahead_records = 10;
    scenario.limits.window_records = 10;
    scenario.plan.sinks[0].delivery.batch.messages = 1;

    scenario.run(async |workflow| assert_eq!(seqs(&receive_exactly(workflow, 1).await), [42]));
    scenario.run(async |workflow| {
        assert!(receive(workflow, 1, HIDDEN, 60 * SECOND).await.is_empty());
        update(workflow, &held[1], None).await.unwrap();
        assert_eq!(seqs(&receive_exactly(workflow, 1).await), [2]);
    });
}

#[test]
fn i13_an_edit_that_leaves_the_key_alone_is_not_tried_on_earlier_messages() {
    for parked_keys in [0, 8] {
        let step = json!({"source": "doubles", "keys": ["n"], "to": "twice"});
        let (mut scenario, _held) = edit_while_held(parked_keys, ("lookup", step), &[1, 2]);
        let doubles = DoublingLookup::default();
        doubles.fail_on(0.into());
        let source = SinkPlan::for_lookup("doubles", "memory", Arc::new(doubles));
        scenario.plan.sinks.push(source);

        scenario.run(async |workflow| {
            assert_eq!(seqs(&receive_exactly(workflow, 1).await), [3]);
            assert!(receive(workflow, 1, HIDDEN, SECOND).await.is_empty());
        });
    }
}

#[test]
fn i14_a_lookup_that_fails_for_a_held_message_holds_new_ones_only_until_it_is_deleted() {
    for parked_keys in [0, 8] {
        let step = json!({"source": "doubles", "keys": ["n"], "to": "n"});
        let (mut scenario, held) = edit_while_held(parked_keys, ("lookup", step), &[2]);
        let doubles = DoublingLookup::default();
        doubles.fail_on(0.into());
        let source = SinkPlan::for_lookup("doubles", "memory", Arc::new(doubles));
        scenario.plan.sinks.push(source);

        scenario.run(async |workflow| {
            until_read(workflow, 3).await;
            assert!(receive(workflow, 1, HIDDEN, 100 * SECOND).await.is_empty());
            assert_eq!(workflow.flows()[0].blocking_seq, None);

            update(workflow, &held[0], None).await.unwrap();
            assert_eq!(seqs(&receive_exactly(workflow, 1).await), [2]);
            assert_eq!(workflow.status().reason, None);
        });
    }
}

#[test]
fn i14_keys_that_an_edit_swaps_are_parked_and_stay_in_order() {
    let step = (
        "mapping",
        json!({"vrl": "if .n != 2 { .n = 1 - int!(.n) }"}),
    );
    let numbers: Vec<u64> = [0, 1].repeat(20).into_iter().chain([2]).collect();
    let (mut scenario, held) = edit_while_held(8, step, &numbers);
    scenario.limits.lookahead_records = 10;
    scenario.limits.window_records = 10;
    scenario.plan.sinks[0].delivery.batch.messages = 1;

    scenario.run(async |workflow| assert_eq!(seqs(&receive_exactly(workflow, 1).await), [42]));
    scenario.run(async |workflow| {
        assert!(receive(workflow, 1, HIDDEN, 60 * SECOND).await.is_empty());
        update(workflow, &held[0], None).await.unwrap();
        assert!(receive(workflow, 1, HIDDEN, 60 * SECOND).await.is_empty());
        update(workflow, &held[1], None).await.unwrap();
        assert_eq!(seqs(&receive_exactly(workflow, 2).await), [2, 3]);
    });
}

#[test]
fn i14_a_queue_answers_while_a_lookup_fails_for_a_parked_message() {
    let step = json!({"source": "doubles", "keys": ["n"], "to": "n"});
    let (mut scenario, held) = edit_while_held(8, ("lookup", step), &[2]);
    let doubles = DoublingLookup::default();
    let source = SinkPlan::for_lookup("doubles", "memory", Arc::new(doubles.clone()));
    scenario.plan.sinks.push(source);
    scenario.run(async |workflow| {
        let passed = receive_exactly(workflow, 1).await;
        update(workflow, &passed[0], None).await.unwrap();
        until(workflow, || workflow.flows()[0].parked == 2).await;
        // The next checkpoint commits that.
        sleep(Duration::from_mins(1)).await;
    });

    doubles.fail_on(0.into());
    scenario.source.add([Message::new("3", r#"{"n":3}"#)]);
    scenario.run(async |workflow| {
        let started = Instant::now();
        until(workflow, || {
            let cause = workflow.flows().remove(0).bottleneck;
            cause.is_some_and(|cause| cause.contains("with their lookups"))
        })
        .await;
        assert!(started.elapsed() < 60 * SECOND);
        update(workflow, &held[1], None).await.unwrap();

        doubles.fail_on(().into());
        update(workflow, &held[0], None).await.unwrap();
        assert_eq!(seqs(&receive_exactly(workflow, 1).await), [3]);
    });
}

/// Parks the keys 0 and 1, and gives them a lookup that fails for the first.
fn fix_with_failing_lookup() -> (KeyedScenario, Vec<ReceivedMessage>, DoublingLookup) {
    let (mut scenario, held) = edit_while_held(8, ("mapping", json!({"vrl": ".a = 1"})), &[2]);
    scenario.run(async |workflow| {
        let passed = receive_exactly(workflow, 1).await;
        update(workflow, &passed[0], None).await.unwrap();
        until(workflow, || workflow.flows()[0].parked == 2).await;
        // The next checkpoint commits that.
        sleep(Duration::from_mins(1)).await;
    });

    let step = json!({"source": "doubles", "keys": ["n"], "to": "twice"});
    *scenario.plan.graph.nodes.last_mut().unwrap() = node("step", "lookup", "", step);
    let doubles = DoublingLookup::default();
    doubles.fail_on(0.into());
    let source = SinkPlan::for_lookup("doubles", "memory", Arc::new(doubles.clone()));
    scenario.plan.sinks.push(source);
    scenario.backlog_update = 1;
    (scenario, held, doubles)
}

#[test]
fn i14_a_queue_answers_while_a_fix_waits_for_a_lookup_of_a_parked_message() {
    let (scenario, held, doubles) = fix_with_failing_lookup();

    scenario.run(async |workflow| {
        until(workflow, || workflow.flows()[0].bottleneck.is_some()).await;
        update(workflow, &held[1], None).await.unwrap();
        until(workflow, || workflow.flows()[0].parked == 1).await;

        update(workflow, &held[0], Some(Duration::ZERO))
            .await
            .unwrap();
        doubles.fail_on(().into());
        let fixed = receive_exactly(workflow, 1).await;
        assert!(fixed[0].body.contains("twice"), "{}", fixed[0].body);
    });
}

#[test]
fn i16_one_unblock_makes_a_dead_letter_of_a_parked_message_that_waits_for_a_lookup() {
    let (scenario, _, _) = fix_with_failing_lookup();
    scenario.source.add([Message::new("3", r#"{"n":3}"#)]);

    scenario.run(async |workflow| {
        let started = Instant::now();
        until(workflow, || workflow.flows()[0].blocking_seq == Some(0)).await;
        assert!(workflow.dead_letter_blocking("out", None));
        until(workflow, || workflow.status().dead_letters == Some(1)).await;
        assert_eq!(seqs(&receive_exactly(workflow, 1).await), [3]);
        assert!(started.elapsed() < 60 * SECOND);
    });
}
