//! Messages that leave memory while they wait.

use std::collections::BTreeSet;

use hermod_engine::{
    Engine, EngineOptions,
    internal::{GatedFormat, allow_formats},
};
use hermod_sdk::{
    Message,
    RequestFailure::{Answered, Interrupted},
    RequestUnit,
};
use serde_json::json;

use super::{
    per_key::{KeyedScenario, UNITS, until},
    run::{runtime, with_ticking_clock},
    service::KeyedService,
};
use crate::kit::{edge, node, open_log};

#[test]
fn i9_a_sink_looks_past_its_cache_without_parking() {
    for (ahead, is_found) in [(299, true), (300, false)] {
        let service = KeyedService::new(RequestUnit::Message, 1000);
        let mut scenario = KeyedScenario::new(&service, 0, 4);
        scenario.plan.sinks[0].delivery.batch.messages = 1;
        scenario.limits.window_records = 10;
        scenario.limits.lookahead_records = 300;
        scenario.limits.parked_keys = 0;
        let message =
            |n: usize| Message::new(n.to_string(), "{}").with_key((n / ahead).to_string());
        scenario.source.add((0..=ahead).map(message));
        service.fail(|numbers| (numbers[0] == 0).then_some(Answered));

        let accepted = scenario.run(async |workflow| {
            until(workflow, || {
                let bottleneck = workflow.flows().remove(0).bottleneck.unwrap_or_default();
                let state = service.state();
                !state.accepted.is_empty()
                    || (state.requests.len() > 500 && bottleneck.contains("reading is paused"))
            })
            .await;
        });
        assert_eq!(accepted == [ahead], is_found);
    }
}

#[test]
fn i14_loading_a_message_again_never_changes_it() {
    for (unit, program) in UNITS
        .into_iter()
        .flat_map(|unit| [(unit, ".id = uuid_v4()"), (unit, ".at = now()")])
    {
        let service = KeyedService::new(unit, 5);
        let mut scenario = KeyedScenario::new(&service, 100, 4);
        let graph = &mut scenario.plan.graph;
        graph
            .nodes
            .push(node("step", "mapping", "", json!({"vrl": program})));
        graph.edges = vec![edge("source", "step", ""), edge("step", "to-out", "")];
        service.fail(|_| Some(Interrupted));

        scenario.run(async |workflow| {
            until(workflow, || service.state().requests.len() > 100).await;
            service.fail(|_| None);
            scenario.completion(workflow).await;
        });
        let state = service.state();
        let distinct: BTreeSet<&String> =
            state.payloads.iter().map(|(payload, _)| payload).collect();
        assert_eq!(distinct.len(), 100, "{program}");
    }
}

#[test]
fn parked_records_have_the_released_format_while_a_member_needs_it() {
    for (parks_inputs, format) in [(false, 2), (true, 3)] {
        let service = KeyedService::new(RequestUnit::Message, 10);
        let scenario = KeyedScenario::new(&service, 20, 4);
        service.fail(|numbers| (numbers[0] == 7).then_some(Answered));
        let log = open_log(scenario.dir.path());

        runtime().block_on(with_ticking_clock(async {
            let engine = Engine::new(EngineOptions {
                log: Some(log.clone()),
                ..EngineOptions::default()
            });
            allow_formats(&engine, |format| {
                parks_inputs || format != GatedFormat::ParkedInputs
            });
            let workflow = engine.start(scenario.plan.clone()).await.unwrap();
            until(&workflow, || workflow.flows()[0].parked == 2).await;
        }));

        let streams = log.streams();
        let parked = streams
            .iter()
            .find(|stream| stream.name.starts_with("park/"))
            .unwrap();
        let limit = hermod_wal::LogReadLimit {
            records: 1,
            bytes: 1,
        };
        let records = log.reader(parked.id, parked.first).read(limit).unwrap();
        assert_eq!(records[0].payload[0], format);
    }
}
