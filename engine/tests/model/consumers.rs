//! Consumers of a queue that are slow, crash and answer late, while the engine is killed at its limits.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use hermod_engine::{
    Workflow,
    internal::{
        EngineLimits, QueueError, QueueRequest, QueueResponse, ReceiptError, ReceiptUpdate,
        ReceiveOptions, ReceivedMessage,
    },
};
use hermod_sdk::{OutputFormat, RequestUnit, Secret, internal::QueueSettings};
use hermod_testkit::is_long_run;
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

/// A visibility timeout that outlasts a test. Simulated minutes can pass during one real disk write.
const HIDDEN: Duration = Duration::from_hours(12);
/// How long to wait for a message that must arrive.
const PATIENCE: Duration = Duration::from_hours(6);
const SECOND: Duration = Duration::from_secs(1);

fn scenario(keys: usize, messages: usize, max_receives: Option<u32>) -> KeyedScenario {
    let mut service = KeyedService::new(RequestUnit::Message, keys);
    service.queue = Some(QueueSettings {
        name: "q".to_owned(),
        secret: Secret::new("secret"),
        format: OutputFormat::Payload,
        visibility_timeout: HIDDEN,
        max_receives,
    });
    KeyedScenario::new(&service, messages, 4)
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
    match call(
        workflow,
        QueueRequest::Receive(ReceiveOptions {
            messages,
            visibility: Some(visibility),
            wait,
        }),
    )
    .await
    {
        Ok(QueueResponse::Receive(messages)) => messages,
        other => panic!("{other:?} {:?}", workflow.status()),
    }
}

async fn update(
    workflow: &Workflow,
    message: &ReceivedMessage,
    visibility: Option<Duration>,
) -> Result<(), ReceiptError> {
    match call(
        workflow,
        QueueRequest::Update(vec![ReceiptUpdate {
            receipt: message.receipt.clone(),
            visibility,
        }]),
    )
    .await
    {
        Ok(QueueResponse::Update(results)) => results[0],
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
    async fn step(&mut self, workflow: &Workflow) {
        match self.rng.random_range(0..20) {
            0 => sleep(6 * SECOND).await,
            8.. if !self.receipts.is_empty() => self.answer(workflow).await,
            _ => self.receive(workflow).await,
        }
    }

    async fn receive(&mut self, workflow: &Workflow) {
        let is_slow = self.rng.random_bool(0.8);
        for message in receive(
            workflow,
            self.rng.random_range(1..5),
            if is_slow { HIDDEN } else { SECOND },
            SECOND / 10,
        )
        .await
        {
            let seq = message.seq;
            assert_eq!(message.body, format!(r#"{{"n":{seq}}}"#));
            assert!(!self.deleted.contains(&seq), "{seq} was deleted");
            assert!(!self.hidden.contains(&seq), "{seq} has two consumers");
            assert!(
                seq < self.keys || self.deleted.contains(&(seq - self.keys)),
                "I4: {seq}"
            );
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

    for seed in 0..if is_long_run() { 200 } else { 6 } {
        eprintln!("seed {seed}");
        let mut rng = StdRng::seed_from_u64(seed);
        let keys = rng.random_range(2..12);
        let mut scenario = scenario(keys as usize, MESSAGES, None);
        let mut model = ConsumerModel {
            rng,
            keys,
            receipts: Vec::new(),
            receives: BTreeMap::new(),
            hidden: BTreeSet::new(),
            deleted: BTreeSet::new(),
        };

        for _ in 0..8 {
            scenario.limits = EngineLimits {
                received_messages: model.rng.random_range(1..12),
                settled_bytes: EngineLimits::default().settled_bytes,
                ..shrink(&mut model.rng)
            };
            let steps = model.rng.random_range(0..30);
            scenario.run(async |workflow| {
                for _ in 0..steps {
                    model.step(workflow).await;
                }
            });
            scenario.run(async |_| ());
        }

        scenario.run(async |workflow| {
            let started = Instant::now();
            while model.deleted.len() < MESSAGES {
                assert!(started.elapsed() < PATIENCE, "I9: {:?}", workflow.flows());
                model.step(workflow).await;
            }
            scenario.completion(workflow).await;
            assert_eq!(workflow.status().dead_letters, Some(0));
        });
    }
}

#[test]
fn i14_key_that_a_consumer_holds_is_parked_and_others_continue() {
    let mut scenario = scenario(2, 60, None);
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
    let scenario = scenario(1, 2, Some(2));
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
    scenario(2_001, 2_001, None).run(async |workflow| {
        let mut held = Vec::new();
        while held.len() < 2_000 {
            held.extend(receive(workflow, 500, HIDDEN, PATIENCE).await);
        }

        let mut polls = JoinSet::new();
        for _ in 0..=1_000 {
            let workflow = workflow.clone();
            let request = QueueRequest::Receive(ReceiveOptions {
                messages: 1,
                visibility: None,
                wait: PATIENCE,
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
