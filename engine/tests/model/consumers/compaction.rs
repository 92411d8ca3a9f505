//! A queue frees its deleted messages, however many keys are postponed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, BrowseFilter, BufferPlan, MigrationError, Workflow, browse,
    internal::{
        EngineLimits, GatedFormat, OtherOwners, QueueRequest, QueueResponse, ReceiptUpdate,
        ReceiveOptions, ReceivedMessage, RecordDigest, SurvivingLog, salvage,
    },
};
use hermod_sdk::{Column, ColumnKind, Message, RequestUnit, RowMetadata, RowSchema};
use hermod_testkit::{is_long_run, sweep_seeds};
use hermod_wal::disk::SimDisk;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::json;
use tokio::time::sleep;

use super::{
    ConsumerModel, HIDDEN, PATIENCE, SECOND, receive, receive_exactly, scenario, seqs, update,
    update_all,
};
use crate::{
    kit::{MemorySink, MemorySource, edge, node, open_log, pull_source, sink_plan},
    model::{
        edits::{SPLIT, set_steps, stop},
        limits::{self, shrink},
        per_key::{KeyedScenario, until},
        run::{runtime, with_ticking_clock},
        service::KeyedService,
    },
};

/// Longer than deleted messages may stay in the buffer.
const COMPACTION: Duration = Duration::from_mins(11);

fn large(n: usize) -> Message {
    Message::new(n.to_string(), "x".repeat(20_000)).with_key("other")
}

/// Returns a queue with a quota of 30 large messages, that can park fewer than its three keys.
fn crowded(max_backlog_bytes: Option<u64>) -> KeyedScenario {
    let mut scenario = scenario(3, 3, |queue| queue.max_backlog_bytes = max_backlog_bytes);
    scenario.limits.parked_keys = 2;
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.plan.buffer = BufferPlan::File {
        bytes_max: Some(600_000),
    };
    scenario
}

/// Returns how many records the buffer's own stream has, and how many are kept.
fn stored(scenario: &KeyedScenario) -> [u64; 2] {
    let log = open_log(scenario.dir.path());
    let counts = ["buf/", "buf-kept/"].map(|prefix| {
        let streams = log.streams().into_iter();
        let own = streams.filter(|stream| stream.name.starts_with(prefix));
        own.map(|stream| stream.next.0 - stream.first.0).sum()
    });
    log.close().unwrap();
    counts
}

async fn delete_large(scenario: &KeyedScenario, workflow: &Workflow, count: usize) {
    for n in 0..count {
        scenario.source.add([large(n)]);
        let received = receive_exactly(workflow, 1).await;
        assert_eq!(received[0].body.len(), 20_000);
        update(workflow, &received[0], None).await.unwrap();
        sleep(5 * SECOND).await;
    }
}

#[test]
fn i9_more_postponed_keys_than_can_be_parked_neither_fill_the_quota_nor_are_dropped() {
    for max_backlog_bytes in [None, Some(400_000)] {
        let scenario = crowded(max_backlog_bytes);
        let mut postponed = Vec::new();
        scenario.run(async |workflow| {
            postponed = receive_exactly(workflow, 3).await;
            delete_large(&scenario, workflow, 50).await;
        });

        scenario.run(async |workflow| {
            delete_large(&scenario, workflow, 50).await;
            update_all(workflow, &postponed, Some(Duration::ZERO)).await;
            let repeated = receive_exactly(workflow, 3).await;
            let bodies: BTreeSet<&str> = repeated.iter().map(|it| &*it.body).collect();
            assert_eq!(bodies, [r#"{"n":0}"#, r#"{"n":1}"#, r#"{"n":2}"#].into());

            update_all(workflow, &repeated, None).await;
            until(workflow, || workflow.status().buffered == 0).await;
            sleep(COMPACTION).await;
        });
        assert_eq!(stored(&scenario), [0, 0]);
    }
}

#[test]
fn i3_a_burst_of_deleted_messages_pushes_out_no_postponed_one() {
    let mut scenario = crowded(Some(100_000));
    scenario.plan.buffer = BufferPlan::FILE;
    scenario.limits.parked_keys = 0;
    scenario.run(async |workflow| {
        receive_exactly(workflow, 3).await;
        for n in 0..40 {
            let small = (0..20).map(|key| Message::new("100", "{}").with_key(format!("{n}/{key}")));
            scenario.source.add(small);
            receive_exactly(workflow, 20).await;
            scenario.source.add([large(n)]);
            let received = receive_exactly(workflow, 1).await;
            update(workflow, &received[0], None).await.unwrap();
        }
        sleep(10 * SECOND).await;
        assert_eq!(workflow.flows()[0].queue.unwrap().dropped, 0);
    });
}

#[test]
fn i13_messages_that_are_parked_behind_an_unreceived_one_count_toward_the_limit() {
    let mut scenario = crowded(Some(200_000));
    scenario.source = MemorySource::default();
    scenario.plan.source = pull_source(&scenario.source);
    scenario.run(async |workflow| {
        let deleted = Message::new("100", "{}").with_key("deleted");
        scenario.source.add([large(0), deleted]);
        let received = receive_exactly(workflow, 2).await;
        update(workflow, &received[1], None).await.unwrap();
        until(workflow, || workflow.flows()[0].parked == 1).await;

        let unreceived = Message::new("101", "{}").with_key("unreceived");
        scenario.source.add([unreceived]);
        for n in 1..60 {
            scenario.source.add([large(n)]);
            until(workflow, || workflow.status().next == n as u64 + 3).await;
            sleep(SECOND).await;
        }
        until(workflow, || workflow.status().buffered <= 10).await;
    });
}

#[test]
fn i15_deleted_messages_leave_the_buffer_without_a_quota_once_all_nodes_can_follow() {
    let mut scenario = crowded(None);
    scenario.plan.buffer = BufferPlan::FILE;
    scenario.limits.parked_keys = 0;
    scenario.forbidden = Some(GatedFormat::QueueJournal);
    scenario.run(async |workflow| {
        receive_exactly(workflow, 3).await;
        delete_large(&scenario, workflow, 5).await;
        sleep(COMPACTION).await;
    });
    assert_eq!(stored(&scenario), [8, 0]);

    scenario.forbidden = None;
    scenario.run(async |workflow| {
        delete_large(&scenario, workflow, 1).await;
        sleep(COMPACTION).await;
        assert_eq!(workflow.status().sinks[0].next, 0);
        assert_eq!(workflow.status().buffered, 3);
    });
    assert_eq!(stored(&scenario), [0, 3]);
}

#[test]
fn i3_kept_messages_reach_a_sink_that_replaces_the_queue() {
    for lanes in [1, 4] {
        let mut scenario = crowded(None);
        scenario.run(async |workflow| {
            receive_exactly(workflow, 3).await;
            delete_large(&scenario, workflow, 5).await;
            sleep(COMPACTION).await;
        });

        let sink = MemorySink::new();
        scenario.plan.sinks[0] = sink_plan("out", &sink);
        scenario.set("lanes", lanes);
        scenario.run(async |workflow| {
            until(workflow, || workflow.status().buffered == 0).await;
            sleep(COMPACTION).await;
        });
        let ids: BTreeSet<String> = sink.ids().into_iter().collect();
        assert_eq!(ids, ["0", "1", "2"].map(str::to_owned).into());
        assert_eq!(stored(&scenario), [0, 0]);
    }
}

#[test]
fn i13_kept_messages_expire_by_their_age() {
    let mut scenario = crowded(None);
    scenario.limits.parked_keys = 0;
    scenario.run(async |workflow| {
        receive_exactly(workflow, 3).await;
        delete_large(&scenario, workflow, 1).await;
        sleep(COMPACTION).await;
    });
    assert_eq!(stored(&scenario), [0, 3]);

    let limited = super::scenario(3, 0, |queue| queue.max_age = Some(Duration::from_millis(1)));
    scenario.plan.sinks = limited.plan.sinks;
    scenario.run(async |workflow| {
        let dropped = || workflow.flows()[0].queue.map(|queue| queue.dropped);
        until(workflow, || dropped() == Some(3)).await;
    });
}

#[test]
fn i9_kept_rows_take_no_more_space_and_can_be_searched() {
    let mut scenario = scenario(20, 0, |queue| queue.max_backlog_bytes = Some(50_000));
    scenario.limits.parked_keys = 0;
    let columns = (0..200).map(|n| Column::new(format!("column_{n}"), ColumnKind::Json));
    let schema = RowMetadata::new(RowSchema::new(columns.collect()));
    let row = |n: usize| {
        let message = Message::new(n.to_string(), json!({"n": n}).to_string());
        message.with_key(n.to_string()).with_row(schema.clone())
    };
    scenario.source.add((0..20).map(row));

    let mut postponed = Vec::new();
    scenario.run(async |workflow| {
        postponed = receive_exactly(workflow, 20).await;
        delete_large(&scenario, workflow, 1).await;
        sleep(COMPACTION).await;
    });
    assert_eq!(stored(&scenario), [0, 20]);

    let log = open_log(scenario.dir.path());
    let mut filter = BrowseFilter {
        contains: Some(r#""n":1"#.to_owned()),
        limit: 4,
        ..BrowseFilter::default()
    };
    let mut found = Vec::new();
    while found.is_empty() || filter.before.is_some() {
        let page = browse(&log, "w", &filter).unwrap();
        assert!(!page.messages.is_empty());
        found.extend(page.messages.iter().map(|message| message.seq));
        filter.before = page.next;
    }
    assert_eq!(found, [19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 1]);
    log.close().unwrap();

    scenario.run(async |workflow| {
        update_all(workflow, &postponed, Some(Duration::ZERO)).await;
        receive_exactly(workflow, 20).await;
    });
}

#[test]
fn i6_a_damaged_kept_message_is_reported() {
    let mut scenario = scenario(9, 0, |_| ());
    scenario.limits.parked_keys = 0;
    scenario.disk.replace(Some(SimDisk::new(1)));
    scenario.run(async |workflow| {
        delete_large(&scenario, workflow, 3).await;
        let postponed = Message::new("3", "to be damaged").with_key("postponed");
        scenario.source.add([postponed]);
        receive_exactly(workflow, 1).await;
        delete_large(&scenario, workflow, 3).await;
        sleep(COMPACTION).await;
        delete_large(&scenario, workflow, 1).await;
    });

    let disk = scenario.disk.borrow().clone().unwrap();
    for path in disk.segments() {
        disk.change(&path, |bytes| {
            while let Some(at) = bytes.windows(13).position(|it| it == b"to be damaged") {
                bytes[at] ^= 1;
            }
        });
    }

    scenario.run(async |workflow| {
        until(workflow, || workflow.status().buffered == 0).await;
        assert_eq!(workflow.status().dead_letters, Some(1));
        delete_large(&scenario, workflow, 1).await;
    });
}

async fn call_other(workflow: &Workflow, request: QueueRequest) -> QueueResponse {
    until(workflow, || workflow.flows()[1].queue.is_some()).await;
    workflow.call_queue("other", request).await.unwrap()
}

async fn receive_other(workflow: &Workflow, wait: Duration) -> Vec<ReceivedMessage> {
    let options = ReceiveOptions {
        messages: 1,
        visibility: Some(HIDDEN),
        wait,
        attempt: None,
    };
    match call_other(workflow, QueueRequest::Receive(options)).await {
        QueueResponse::Receive(messages) => messages,
        other => panic!("{other:?}"),
    }
}

fn two_queues(keys: usize) -> KeyedScenario {
    let mut scenario = scenario(keys, 6, |_| ());
    scenario.limits.parked_keys = 0;
    let mut service = KeyedService::new(RequestUnit::Message, keys);
    service.queue = scenario.plan.sinks[0].factory.queue();
    "other".clone_into(&mut service.queue.as_mut().unwrap().name);
    let mut other = sink_plan("other", &MemorySink::new());
    other.factory = Arc::new(service);
    scenario.plan.sinks.push(other);

    let lanes = json!({"lanes": 4, "shard_key": "key"});
    let graph = &mut scenario.plan.graph;
    graph.nodes.push(node("to-other", "sink", "other", lanes));
    graph.edges.push(edge("source", "to-other", ""));
    scenario
}

fn change(message: &ReceivedMessage, visibility: Option<Duration>) -> QueueRequest {
    let receipt = message.receipt.clone();
    QueueRequest::Update(vec![ReceiptUpdate {
        receipt,
        visibility,
    }])
}

struct NoSurvivor;

#[async_trait]
impl SurvivingLog for NoSurvivor {
    async fn digest(&self, _: &str, _: u64) -> Result<Option<RecordDigest>, MigrationError> {
        Ok(None)
    }
}

#[test]
fn i4_a_salvage_has_the_kept_messages_and_what_each_queue_has_deleted() {
    let mut scenario = two_queues(6);
    scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
    scenario.run(async |workflow| {
        let first = receive_exactly(workflow, 6).await;
        update_all(workflow, first.iter().filter(|it| it.seq != 0), None).await;
        let mut second = Vec::new();
        for _ in 0..6 {
            second.extend(receive_other(workflow, PATIENCE).await);
        }
        for message in second.iter().filter(|it| it.seq != 3) {
            call_other(workflow, change(message, None)).await;
        }
        sleep(COMPACTION).await;

        let postponed = first.iter().filter(|it| it.seq == 0);
        update_all(workflow, postponed, Some(Duration::ZERO)).await;
    });
    assert_eq!(stored(&scenario), [0, 2]);

    let own_dir = tempfile::tempdir().unwrap();
    let [copy, own] = [scenario.dir.path(), own_dir.path()].map(open_log);
    runtime().block_on(with_ticking_clock(async {
        let engine = limits::engine(&own, scenario.limits);
        let report = salvage(&engine, &copy, &NoSurvivor).await.unwrap();
        assert_eq!(report.messages, 2);

        let scope = engine.backlogs().remove(0).scope;
        let drain = engine.drain_beside(OtherOwners::default(), scenario.plan.clone(), &scope, 9);
        let drain = drain.await.unwrap();
        assert_eq!(seqs(&receive_exactly(&drain, 1).await), [0]);
        let repeated = receive(&drain, 9, HIDDEN, 100 * SECOND).await;
        assert_eq!(seqs(&repeated), [0; 0]);
    }));
}

#[test]
fn i3_two_queues_keep_what_either_has_postponed() {
    let scenario = two_queues(6);
    let mut first = Vec::new();
    let mut second = Vec::new();
    scenario.run(async |workflow| {
        first = receive_exactly(workflow, 6).await;
        update_all(workflow, first.iter().filter(|it| it.seq != 0), None).await;
        for _ in 0..6 {
            let message = receive_other(workflow, PATIENCE).await.remove(0);
            if message.seq == 3 {
                second.push(message);
            } else {
                call_other(workflow, change(&message, None)).await;
            }
        }
        sleep(COMPACTION).await;
    });
    assert_eq!(stored(&scenario), [0, 2]);

    scenario.run(async |workflow| {
        update(workflow, &first[0], Some(Duration::ZERO))
            .await
            .unwrap();
        call_other(workflow, change(&second[0], Some(Duration::ZERO))).await;
        let repeated = receive_exactly(workflow, 1).await;
        assert_eq!(seqs(&repeated), [0]);
        update(workflow, &repeated[0], None).await.unwrap();

        let repeated = receive_other(workflow, PATIENCE).await;
        assert_eq!(seqs(&repeated), [3]);
        call_other(workflow, change(&repeated[0], None)).await;
        scenario.completion(workflow).await;
    });
}

#[test]
fn i4_a_deleted_part_of_a_kept_message_is_not_repeated_after_later_ones() {
    let mut scenario = scenario(9, 0, |_| ());
    scenario.limits.parked_keys = 1;
    scenario.set("shard_key", "team");
    set_steps(&mut scenario, &[SPLIT]);
    let order = |n: usize, teams: &[&str]| {
        let item = |team| json!({"n": n, "team": team});
        let items: Vec<_> = teams.iter().map(item).collect();
        Message::new(n.to_string(), json!({"items": items}).to_string())
    };

    scenario.source.add([order(0, &["parked"])]);
    scenario.run(async |workflow| {
        receive_exactly(workflow, 1).await;
        scenario.source.add([order(1, &["A"])]);
        update(workflow, &receive_exactly(workflow, 1).await[0], None)
            .await
            .unwrap();
        until(workflow, || workflow.flows()[0].parked == 1).await;

        scenario
            .source
            .add([order(2, &["A", "postponed"]), order(3, &["A"])]);
        for _ in 0..3 {
            let message = receive_exactly(workflow, 1).await.remove(0);
            if message.body.contains('A') {
                update(workflow, &message, None).await.unwrap();
            }
        }
        sleep(COMPACTION).await;
        stop(workflow).await;
    });
    assert_eq!(stored(&scenario), [0, 1]);

    scenario.run(async |workflow| {
        assert_eq!(
            seqs(&receive(workflow, 9, HIDDEN, 100 * SECOND).await),
            [0; 0]
        );
    });
}

/// The log counts as nearly full throughout, so the queue is compacted whenever that gains anything.
#[test]
fn i4_consumers_get_each_key_in_order_across_compactions_and_power_losses() {
    const MESSAGES: usize = 80;

    for seed in sweep_seeds(if is_long_run() { 200 } else { 6 }) {
        eprintln!("seed {seed}");
        let mut rng = StdRng::seed_from_u64(seed);
        let keys = rng.random_range(4..30);
        let mut scenario = scenario(keys as usize, MESSAGES, |_| ());
        scenario.plan.buffer = BufferPlan::File {
            bytes_max: Some(3_000),
        };
        scenario.disk.replace(Some(SimDisk::new(seed)));
        let mut model = ConsumerModel::new(rng, keys);

        for _ in 0..8 {
            scenario.limits = EngineLimits {
                parked_keys: model.rng.random_range(0..3),
                journal_bytes: model.rng.random_range(1..2_000),
                ..shrink(&mut model.rng)
            };
            let steps = model.rng.random_range(0..40);
            scenario.run(async |workflow| {
                for _ in 0..steps {
                    model.step(workflow).await;
                    sleep(SECOND).await;
                }
            });
        }
        scenario.run(async |workflow| model.finish(&scenario, workflow, MESSAGES).await);
    }
}
