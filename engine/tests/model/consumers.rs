//! Consumers of a queue that are slow, crash and answer late, while the engine loses power at its limits.

mod compaction;
mod edits;
mod handover;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    num::NonZeroU64,
    time::Duration,
};

use hermod_engine::{
    Workflow,
    internal::{
        EngineLimits, GatedFormat, QueueError, QueueRequest, QueueResponse, ReceiptError,
        ReceiptUpdate, ReceiveOptions, ReceivedMessage,
    },
};
use hermod_sdk::{Message, OutputFormat, RequestUnit, Secret, internal::QueueSettings};
use hermod_testkit::{is_long_run, sweep_seeds};
use hermod_wal::disk::{SimDisk, SimDiskFault, SimFaultPlan};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    limits::shrink,
    per_key::{KeyedScenario, until},
    service::KeyedService,
};
use crate::kit::open_log;

/// A visibility timeout that outlasts a test. Simulated minutes can pass during one real disk write.
const HIDDEN: Duration = Duration::from_hours(12);
/// How long to wait for a message that must arrive.
const PATIENCE: Duration = Duration::from_hours(6);
const SECOND: Duration = Duration::from_secs(1);

fn scenario(
    keys: usize,
    messages: usize,
    change: impl FnOnce(&mut QueueSettings),
) -> KeyedScenario {
    let mut settings = QueueSettings {
        name: "q".to_owned(),
        secret: Secret::new("secret"),
        previous_secret: None,
        format: OutputFormat::Payload,
        visibility_timeout: HIDDEN,
        max_receives: None,
        messages_per_key: 1,
        max_age: None,
        max_backlog_bytes: None,
        allows_purge: false,
    };
    change(&mut settings);

    let mut service = KeyedService::new(RequestUnit::Message, keys);
    service.queue = Some(settings);
    KeyedScenario::new(&service, messages, 4)
}

fn seqs(messages: &[ReceivedMessage]) -> Vec<u64> {
    messages.iter().map(|message| message.seq).collect()
}

async fn call(workflow: &Workflow, request: QueueRequest) -> Result<QueueResponse, QueueError> {
    until(workflow, || workflow.flows()[0].queue.is_some()).await;
    workflow.call_queue("q", request).await
}

async fn receive(
    workflow: &Workflow,
    messages: usize,
    visibility: Duration,
    wait: Duration,
) -> Vec<ReceivedMessage> {
    let options = ReceiveOptions {
        messages,
        visibility: Some(visibility),
        wait,
        attempt: None,
    };
    receive_with(workflow, options).await
}

async fn receive_with(workflow: &Workflow, options: ReceiveOptions) -> Vec<ReceivedMessage> {
    match call(workflow, QueueRequest::Receive(options)).await {
        Ok(QueueResponse::Receive(messages)) => messages,
        other => panic!("{other:?} {:?}", workflow.status()),
    }
}

async fn receive_exactly(workflow: &Workflow, count: usize) -> Vec<ReceivedMessage> {
    let mut held = Vec::new();
    while held.len() < count {
        let more = receive(workflow, 500.min(count - held.len()), HIDDEN, PATIENCE).await;
        assert!(!more.is_empty(), "{:?}", workflow.flows());
        held.extend(more);
    }
    held
}

/// Waits until the queue has read every message, as far as it can.
async fn until_read(workflow: &Workflow, count: u64) {
    until(workflow, || workflow.status().next == count).await;
    sleep(Duration::from_mins(1)).await;
}

async fn update(
    workflow: &Workflow,
    message: &ReceivedMessage,
    visibility: Option<Duration>,
) -> Result<(), ReceiptError> {
    update_all(workflow, [message], visibility).await[0]
}

async fn update_all(
    workflow: &Workflow,
    messages: impl IntoIterator<Item = &ReceivedMessage>,
    visibility: Option<Duration>,
) -> Vec<Result<(), ReceiptError>> {
    let updates = messages.into_iter().map(|message| ReceiptUpdate {
        receipt: message.receipt.clone(),
        visibility,
    });
    match call(workflow, QueueRequest::Update(updates.collect())).await {
        Ok(QueueResponse::Update(results)) => results,
        other => panic!("{other:?} {:?}", workflow.status()),
    }
}

struct ConsumerModel {
    rng: StdRng,
    keys: u64,
    /// Every receipt that a consumer may still use.
    receipts: Vec<ReceivedMessage>,
    receives: BTreeMap<u64, u32>,
    /// The messages that are hidden for longer than the test runs.
    hidden: BTreeSet<u64>,
    deleted: BTreeSet<u64>,
}

impl ConsumerModel {
    fn new(rng: StdRng, keys: u64) -> Self {
        Self {
            rng,
            keys,
            receipts: Vec::new(),
            receives: BTreeMap::new(),
            hidden: BTreeSet::new(),
            deleted: BTreeSet::new(),
        }
    }

    async fn finish(&mut self, scenario: &KeyedScenario, workflow: &Workflow, messages: usize) {
        let started = Instant::now();
        while self.deleted.len() < messages {
            assert!(started.elapsed() < PATIENCE, "I9: {:?}", workflow.flows());
            self.step(workflow).await;
        }
        scenario.completion(workflow).await;
        assert_eq!(workflow.status().dead_letters, Some(0));
    }

    async fn step(&mut self, workflow: &Workflow) {
        match self.rng.random_range(0..20) {
            0 => sleep(6 * SECOND).await,
            8.. if !self.receipts.is_empty() => self.answer(workflow).await,
            _ => self.receive(workflow).await,
        }
    }

    async fn receive(&mut self, workflow: &Workflow) {
        let is_slow = self.rng.random_bool(0.8);
        let visibility = if is_slow { HIDDEN } else { SECOND };
        let messages = receive(
            workflow,
            self.rng.random_range(1..8),
            visibility,
            SECOND / 10,
        )
        .await;
        let held_keys: BTreeSet<u64> = self.hidden.iter().map(|seq| seq % self.keys).collect();
        let mut response = BTreeSet::new();

        for message in messages {
            let seq = message.seq;
            assert_eq!(message.body, format!(r#"{{"n":{seq}}}"#));
            assert!(!self.deleted.contains(&seq), "{seq} was deleted");
            assert!(
                !held_keys.contains(&(seq % self.keys)),
                "the key of {seq} has two consumers"
            );
            let mut earlier = (seq % self.keys..seq).step_by(self.keys as usize);
            assert!(
                earlier.all(|seq| self.deleted.contains(&seq) || response.contains(&seq)),
                "I4: {seq}"
            );
            response.insert(seq);
            assert_eq!(
                self.receives.insert(seq, message.receives).unwrap_or(0) + 1,
                message.receives
            );

            if is_slow {
                self.hidden.insert(seq);
            }
            if is_slow || self.rng.random_bool(0.5) {
                self.receipts.push(message);
            }
        }
    }

    async fn answer(&mut self, workflow: &Workflow) {
        let message = self
            .receipts
            .swap_remove(self.rng.random_range(0..self.receipts.len()));
        let seq = message.seq;

        if message.receives < self.receives[&seq] {
            let result = update(workflow, &message, None).await;
            assert!(result == Err(ReceiptError::Superseded) || self.deleted.contains(&seq));
        } else if self.hidden.remove(&seq) && self.rng.random_bool(0.2) {
            update(workflow, &message, Some(Duration::ZERO))
                .await
                .unwrap();
            self.receipts.push(message);
        } else {
            update(workflow, &message, None).await.unwrap();
            self.deleted.insert(seq);
        }
    }
}

#[test]
fn i4_consumers_get_each_key_in_order_until_it_is_deleted() {
    const MESSAGES: usize = 80;

    for seed in sweep_seeds(if is_long_run() { 200 } else { 8 }) {
        eprintln!("seed {seed}");
        let mut rng = StdRng::seed_from_u64(seed);
        let keys = rng.random_range(2..12);
        let messages_per_key = rng.random_range(1..5);
        let mut scenario = scenario(keys as usize, MESSAGES, |queue| {
            queue.messages_per_key = messages_per_key;
        });
        scenario.disk.replace(Some(SimDisk::new(seed)));
        // The first runs are those of a cluster that is being upgraded.
        let old_runs = if messages_per_key == 1 {
            rng.random_range(0..5)
        } else {
            0
        };
        let mut model = ConsumerModel::new(rng, keys);

        for run in 0..8 {
            scenario.forbidden = (run < old_runs).then_some(GatedFormat::QueueJournal);
            scenario.limits = EngineLimits {
                received_messages: model.rng.random_range(1..20),
                journal_bytes: model.rng.random_range(1..2_000),
                ..shrink(&mut model.rng)
            };
            if run < old_runs {
                scenario.limits.settled_bytes = EngineLimits::default().settled_bytes;
            }
            let steps = model.rng.random_range(0..30);
            scenario.run(async |workflow| {
                for _ in 0..steps {
                    model.step(workflow).await;
                }
            });
            scenario.run(async |_| ());
        }

        scenario.run(async |workflow| model.finish(&scenario, workflow, MESSAGES).await);
    }
}

#[test]
fn i14_key_that_a_consumer_holds_is_parked_and_others_continue() {
    let mut scenario = scenario(2, 60, |_| ());
    scenario.limits.lookahead_records = 8;
    scenario.limits.window_records = 8;
    scenario.plan.sinks[0].delivery.batch.messages = 1;

    scenario.run(async |workflow| {
        let held = receive(workflow, 1, HIDDEN, PATIENCE).await;
        for seq in (1..60).step_by(2).chain((2..60).step_by(2)) {
            if seq == 2 {
                assert!(workflow.flows()[0].parked > 0);
                update(workflow, &held[0], None).await.unwrap();
            }
            let messages = receive(workflow, 10, HIDDEN, PATIENCE).await;
            assert_eq!(messages[0].seq, seq);
            update(workflow, &messages[0], None).await.unwrap();
        }
    });
}

#[test]
fn i3_receives_count_across_crashes_and_end_in_a_dead_letter() {
    let scenario = scenario(1, 2, |queue| queue.max_receives = Some(2));
    let mut held = None;

    for (seq, dead_letters) in [(0, 0), (0, 0), (1, 1)] {
        scenario.run(async |workflow| {
            if let Some(message) = &held {
                update(workflow, message, Some(Duration::ZERO))
                    .await
                    .unwrap();
            }

            let message = receive(workflow, 1, HIDDEN, PATIENCE).await.remove(0);
            assert_eq!(message.seq, seq);
            assert_eq!(workflow.status().dead_letters, Some(dead_letters));
            held = Some(message);
        });
    }
}

#[test]
fn i9_messages_in_flight_and_waiting_polls_are_limited() {
    let mut scenario = scenario(2_001, 2_001, |_| ());
    scenario.forbidden = Some(GatedFormat::QueueJournal);
    scenario.run(async |workflow| {
        let held = receive_exactly(workflow, 2_000).await;

        let mut polls = JoinSet::new();
        for _ in 0..=1_000 {
            let workflow = workflow.clone();
            let request = QueueRequest::Receive(ReceiveOptions {
                messages: 1,
                visibility: None,
                wait: PATIENCE,
                attempt: None,
            });
            polls.spawn(async move { call(&workflow, request).await });
        }
        let refused = polls.join_next().await.unwrap().unwrap();
        assert!(matches!(refused, Err(QueueError::TooManyPolls)));
        until(workflow, || {
            workflow.flows()[0]
                .bottleneck
                .as_ref()
                .is_some_and(|cause| cause.contains("2000 messages"))
        })
        .await;

        update(workflow, &held[7], None).await.unwrap();
        match polls.join_next().await.unwrap().unwrap() {
            Ok(QueueResponse::Receive(messages)) => assert_eq!(messages[0].seq, 2_000),
            other => panic!("{other:?}"),
        }
    });
}

/// Postpones every other message, deletes the rest, and then checks both after a crash.
fn postpone(count: usize, limits: EngineLimits) {
    let mut scenario = scenario(2 * count + 1, 2 * count + 1, |_| ());
    scenario.limits = limits;

    let mut postponed = Vec::new();
    scenario.run(async |workflow| {
        while postponed.len() < count {
            // The last ones come one by one, as each delete makes room.
            let wanted = 250.min(count - postponed.len());
            let received = receive_exactly(workflow, wanted).await;
            let (kept, done): (Vec<_>, Vec<_>) =
                received.into_iter().partition(|it| it.seq % 2 == 1);
            update_all(workflow, &done, None).await;
            update_all(workflow, &kept, Some(HIDDEN)).await;
            postponed.extend(kept);
        }
        assert_eq!(receive(workflow, 1, HIDDEN, SECOND).await.len(), 0);
        let bottleneck = workflow.flows().remove(0).bottleneck.unwrap();
        assert!(
            bottleneck.contains(&format!("{count} messages")),
            "{bottleneck}"
        );
    });

    scenario.run(async |workflow| {
        update(workflow, &postponed[count - 1], None).await.unwrap();
        let next = receive(workflow, 500, HIDDEN, PATIENCE).await;
        assert_eq!(seqs(&next), [2 * count as u64]);
    });
}

#[test]
fn i9_postponed_messages_exceed_the_look_ahead_and_the_registers() {
    let limits = EngineLimits {
        received_messages: 2_100,
        lookahead_records: 300,
        window_records: 100,
        settled_bytes: 100,
        parked_keys: 0,
        ..EngineLimits::default()
    };
    postpone(2_100, limits);
}

#[test]
#[ignore = "long: 240,000 messages"]
fn i9_a_queue_holds_120_000_postponed_messages() {
    postpone(120_000, EngineLimits::default());
}

#[test]
fn i13_a_message_that_crashes_its_worker_takes_no_others_along() {
    const POISON: u64 = 4;

    for (keys, max_receives) in [(10, 2), (10, 5), (2, 2), (1, 1)] {
        let scenario = scenario(keys, 10, |queue| {
            queue.max_receives = Some(max_receives);
            queue.messages_per_key = 10;
        });
        scenario.run(async |workflow| {
            until_read(workflow, 10).await;
            let mut deleted = BTreeSet::new();
            while deleted.len() < 9 {
                let messages = receive(workflow, 10, HIDDEN, PATIENCE).await;
                assert!(!messages.is_empty(), "{keys} keys: only {deleted:?}");
                // With a single attempt, a worker must delete as it goes.
                let crash = messages.iter().position(|it| it.seq == POISON);
                let done =
                    crash.map_or(messages.len(), |at| if max_receives == 1 { at } else { 0 });
                update_all(workflow, &messages[..done], None).await;
                update_all(workflow, &messages[done..], Some(Duration::ZERO)).await;
                deleted.extend(seqs(&messages[..done]));
            }
            assert!(workflow.status().dead_letters <= Some(1));
        });
    }
}

#[test]
fn i1_a_receive_is_repeated_after_a_crash() {
    let scenario = scenario(2, 6, |queue| {
        queue.max_receives = Some(1);
        queue.messages_per_key = 2;
    });
    let options = ReceiveOptions {
        messages: 10,
        visibility: None,
        wait: PATIENCE,
        attempt: NonZeroU64::new(7),
    };

    let mut lost = Vec::new();
    scenario.run(async |workflow| {
        until_read(workflow, 6).await;
        lost = receive_with(workflow, options).await;
    });
    scenario.run(async |workflow| {
        let again = receive_with(workflow, options).await;
        assert_eq!(seqs(&again), [0, 1, 2, 3]);
        assert!(again.iter().all(|message| message.receives == 1));

        update_all(workflow, &lost, None).await;
        assert_eq!(seqs(&receive_with(workflow, options).await), [4, 5]);
    });
}

#[test]
fn i8_a_journal_that_the_disk_refuses_is_reported_and_loses_nothing() {
    let scenario = scenario(2, 4, |_| ());
    let disk = SimDisk::new(1);
    scenario.disk.replace(Some(disk.clone()));

    scenario.run(async |workflow| {
        until_read(workflow, 4).await;
        let held = receive_exactly(workflow, 2).await;
        let fault = SimDiskFault::next(u32::MAX, ErrorKind::StorageFull);
        disk.set_faults(SimFaultPlan {
            write: Some(fault),
            ..SimFaultPlan::default()
        });

        let delete = ReceiptUpdate {
            receipt: held[0].receipt.clone(),
            visibility: None,
        };
        let answer = call(workflow, QueueRequest::Update(vec![delete])).await;
        assert_eq!(answer.unwrap_err(), QueueError::Unavailable);
        let says_so = || {
            workflow.flows()[0]
                .bottleneck
                .as_ref()
                .is_some_and(|it| it.contains("is full"))
        };
        until(workflow, says_so).await;

        disk.set_faults(SimFaultPlan::default());
        until(workflow, || !says_so()).await;
        update(workflow, &held[0], None).await.unwrap();
    });
    scenario.run(async |workflow| assert_eq!(seqs(&receive_exactly(workflow, 1).await), [2]));
}

#[test]
fn i6_a_damaged_journal_loses_no_message() {
    let scenario = scenario(4, 8, |_| ());
    scenario.disk.replace(Some(SimDisk::new(1)));
    let request = 0x0123_4567_89ab_cdef_u64;
    let stored = [0xef, 0x9b, 0xaf, 0xcd, 0xf8, 0xac, 0xd1, 0x91];
    scenario.run(async |workflow| {
        until_read(workflow, 8).await;
        receive(workflow, 1, SECOND, PATIENCE).await;
        let options = ReceiveOptions {
            messages: 2,
            visibility: None,
            wait: PATIENCE,
            attempt: NonZeroU64::new(request),
        };
        receive_with(workflow, options).await;
        receive(workflow, 1, SECOND, PATIENCE).await;
    });

    let disk = scenario.disk.borrow().clone().unwrap();
    let mut flips = 0;
    for path in disk.segments() {
        disk.change(&path, |bytes| {
            if let Some(at) = bytes.windows(8).position(|it| it == stored) {
                bytes[at] ^= 1;
                flips += 1;
            }
        });
    }
    assert_eq!(flips, 1);

    scenario.run(async |workflow| {
        let mut deleted = BTreeSet::new();
        while deleted.len() < 8 {
            let messages = receive_exactly(workflow, 1).await;
            let seq = messages[0].seq;
            assert!(seq < 4 || deleted.contains(&(seq - 4)), "I4: {seq}");
            update(workflow, &messages[0], None).await.unwrap();
            deleted.insert(seq);
        }
    });
}

#[test]
fn i9_the_journal_is_compacted_and_goes_with_its_queue() {
    let mut scenario = scenario(10, 300, |_| ());
    scenario.limits.journal_bytes = 1_000;
    let journal_bytes = |scenario: &KeyedScenario| {
        let mut streams = open_log(scenario.dir.path()).streams().into_iter();
        streams
            .find(|it| it.name.starts_with("attempts/"))
            .map(|it| it.bytes)
    };

    scenario.run(async |workflow| {
        for _ in 0..30 {
            update_all(workflow, &receive_exactly(workflow, 10).await, None).await;
        }
    });
    assert!(journal_bytes(&scenario).unwrap() < 3_000);

    scenario.run(async |workflow| assert_eq!(workflow.drain(PATIENCE).await.undelivered, 0));
    scenario.run(async |_| ());
    assert_eq!(journal_bytes(&scenario), None);
}

#[test]
fn i13_a_backlog_beyond_its_size_loses_its_oldest_messages_parked_or_not() {
    for parked_keys in [0, 8] {
        let mut scenario = scenario(1, 0, |queue| queue.max_backlog_bytes = Some(100_000));
        scenario.limits.lookahead_records = 1;
        scenario.limits.window_records = 1;
        scenario.plan.sinks[0].delivery.batch.messages = 1;
        scenario.limits.parked_keys = parked_keys;
        let message = |n: usize| Message::new(n.to_string(), "x".repeat(10_000)).with_key("a");
        scenario.source.add((0..8).map(message));

        scenario.run(async |workflow| {
            let held = receive_exactly(workflow, 1).await;
            until(workflow, || {
                (workflow.flows()[0].parked > 0) == (parked_keys > 0)
            })
            .await;
            scenario.source.add((8..12).map(message));
            until(workflow, || workflow.flows()[0].queue.unwrap().dropped >= 3).await;

            update(workflow, &held[0], None).await.unwrap();
            assert_eq!(seqs(&receive_exactly(workflow, 1).await), [3]);
        });
    }
}

#[test]
fn i3_an_old_message_takes_no_younger_one_along() {
    let scenario = scenario(4, 0, |queue| queue.max_age = Some(Duration::from_hours(1)));
    scenario
        .source
        .add([1, 0, 1, 1].into_iter().enumerate().map(|(n, time_ms)| {
            let mut message = Message::new(n.to_string(), "{}").with_key(n.to_string());
            message.ingest_time_ms = time_ms;
            message
        }));

    scenario.run(async |workflow| {
        until_read(workflow, 4).await;
        until(workflow, || workflow.flows()[0].queue.unwrap().dropped > 0).await;
        assert_eq!(seqs(&receive_exactly(workflow, 3).await), [1, 2, 3]);
    });
}

#[test]
fn i8_consumers_can_empty_a_queue_that_has_filled_the_disk() {
    let mut scenario = scenario(10, 0, |_| ());
    scenario.limits.journal_bytes = 1;
    let disk = SimDisk::new(1);
    disk.set_capacity(Some(3 << 20));
    scenario.disk.replace(Some(disk));
    let message =
        |n: usize| Message::new(n.to_string(), "x".repeat(20_000)).with_key((n % 10).to_string());

    scenario.run(async |workflow| {
        for n in 0..300 {
            scenario.source.add([message(n)]);
            sleep(SECOND).await;
        }
        assert!(workflow.status().next < 200);

        let mut deleted = BTreeSet::new();
        while deleted.len() < 300 {
            let messages = receive(workflow, 10, HIDDEN, PATIENCE).await;
            assert!(!messages.is_empty(), "{:?}", workflow.status());
            update_all(workflow, &messages, None).await;
            assert!(messages.iter().all(|message| deleted.insert(message.seq)));
        }
    });
}

#[test]
fn i13_postponed_messages_that_cannot_be_loaded_again_exceed_the_cache() {
    let mut scenario = scenario(200, 200, |_| {});
    super::edits::set_steps(&mut scenario, &[".at = now()"]);
    scenario.limits.window_records = 8;
    scenario.limits.parked_keys = 2;
    scenario.plan.sinks[0].delivery.batch.messages = 1;
    scenario.run(async |workflow| {
        let held = receive_exactly(workflow, 200).await;
        update_all(workflow, &held, Some(Duration::ZERO)).await;

        let bodies = |mut messages: Vec<ReceivedMessage>| {
            messages.sort_by_key(|message| message.seq);
            Vec::from_iter(messages.into_iter().map(|message| message.body))
        };
        assert_eq!(bodies(receive_exactly(workflow, 200).await), bodies(held));
    });
}
