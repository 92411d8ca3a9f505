//! Workers that pull the pushed messages from a queue through the load balancer. Now and then, one
//! drops a message, takes longer than its visibility timeout, or loses an answer and asks again.

mod check;

use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use serde_json::{Value, json};

use self::check::HeldMessage;
pub use self::check::QueueReport;
use super::{
    balancer::Route,
    client::ChaosApiClient,
    history::{Micros, RunClock},
    pushes::PushRecord,
};

pub(super) const QUEUE: &str = "pulled";
pub(super) const SECRET: &str = "the-secret-of-the-chaos-queue";
pub(super) const MESSAGES_PER_KEY: usize = 4;

const CONSUMERS: usize = 4;
const VISIBILITY_SECONDS: u64 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// One in this many messages is dropped, as by a worker that crashes.
const DROP_INTERVAL: usize = 500;

/// One in this many answers is treated as lost.
const LOSS_INTERVAL: u64 = 20;

/// One in this many batches is a long job, which extends its visibility timeout this often.
const LONG_JOB_INTERVAL: u64 = 700;
const LONG_JOB_HEARTBEATS: u32 = 4;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct ConsumerLoad {
    is_stopping: Arc<AtomicBool>,
    threads: Vec<JoinHandle<anyhow::Result<Vec<HeldMessage>>>>,
}

impl ConsumerLoad {
    pub(super) fn start(route: &Route, clock: RunClock) -> Self {
        let is_stopping = Arc::<AtomicBool>::default();
        let threads = (0..CONSUMERS)
            .map(|consumer| {
                let consumer = QueueConsumer {
                    response: (consumer as u64) << 32,
                    client: ChaosApiClient::new(route.clone(), SECRET),
                    clock,
                    history: Vec::new(),
                };
                let is_stopping = is_stopping.clone();
                thread::spawn(move || consumer.run(&is_stopping))
            })
            .collect();

        Self {
            is_stopping,
            threads,
        }
    }

    /// Stops the consumers of an empty queue, and checks what they have seen.
    pub(super) fn finish(mut self, pushes: &[PushRecord]) -> anyhow::Result<QueueReport> {
        self.is_stopping.store(true, Ordering::Release);

        let mut history = Vec::new();
        for thread in self.threads.drain(..) {
            history.extend(
                thread
                    .join()
                    .map_err(|_| anyhow!("a consumer panicked"))??,
            );
        }

        let acknowledged = pushes
            .iter()
            .filter(|push| push.acknowledged_at.is_some())
            .map(|push| (push.key, push.n));
        Ok(QueueReport::of(history, acknowledged))
    }
}

impl Drop for ConsumerLoad {
    fn drop(&mut self) {
        self.is_stopping.store(true, Ordering::Release);
    }
}

struct QueueConsumer {
    client: ChaosApiClient,
    clock: RunClock,
    history: Vec<HeldMessage>,
    /// Identifies the latest response that had messages, among those of all consumers.
    response: u64,
}

/// The answer to a receive.
struct ReceivedBatch {
    messages: Vec<Value>,
    requested_at: Micros,
    received_at: Micros,
}

impl ReceivedBatch {
    fn hidden_until(&self) -> Micros {
        self.requested_at + VISIBILITY_SECONDS * 1_000_000
    }
}

impl QueueConsumer {
    fn run(mut self, is_stopping: &AtomicBool) -> anyhow::Result<Vec<HeldMessage>> {
        while !is_stopping.load(Ordering::Acquire) {
            // Until one has messages, all receives have the same ID, as a client's retries do.
            let Some(mut batch) = self.receive().filter(|batch| !batch.messages.is_empty()) else {
                continue;
            };
            if self.response.is_multiple_of(LOSS_INTERVAL) {
                batch = self.repeat(batch)?;
            }
            self.response += 1;

            let entries = self.work(&batch)?;
            // A repeat reaches the next owner with the receipts of the previous one.
            while !entries.is_empty()
                && self.delete(&entries).is_none()
                && !is_stopping.load(Ordering::Acquire)
            {}
        }
        Ok(self.history)
    }

    fn receive(&mut self) -> Option<ReceivedBatch> {
        let requested_at = self.clock.now();
        let parameters = json!({
            "MaxNumberOfMessages": 10,
            "WaitTimeSeconds": 1,
            "VisibilityTimeout": VISIBILITY_SECONDS,
            "ReceiveRequestAttemptId": self.response.to_string(),
        });
        let mut response = self.call("ReceiveMessage", parameters)?;
        let messages = response["Messages"].as_array_mut().map(std::mem::take);
        Some(ReceivedBatch {
            messages: messages.unwrap_or_default(),
            requested_at,
            received_at: self.clock.now(),
        })
    }

    /// Asks for an answer again, and fails if another one arrives while its messages are hidden.
    fn repeat(&mut self, lost: ReceivedBatch) -> anyhow::Result<ReceivedBatch> {
        let Some(again) = self.receive().filter(|batch| !batch.messages.is_empty()) else {
            return Ok(lost);
        };

        let ids = |batch: &ReceivedBatch| -> Vec<Value> {
            batch
                .messages
                .iter()
                .map(|it| it["MessageId"].clone())
                .collect()
        };
        ensure!(
            again.received_at >= lost.hidden_until() || ids(&again) == ids(&lost),
            "a repeated receive has returned other messages"
        );
        Ok(again)
    }

    /// Returns the entries of a delete. Their IDs are indexes into the history.
    fn work(&mut self, batch: &ReceivedBatch) -> anyhow::Result<Vec<Value>> {
        let hidden_until = if self.response.is_multiple_of(LONG_JOB_INTERVAL) {
            self.take_long(batch)
        } else {
            batch.hidden_until()
        };

        let mut entries = Vec::new();
        let mut dropped_keys = HashSet::new();
        for message in &batch.messages {
            let (key, n) =
                identify(message).context("a consumer got a message that nobody sent")?;
            if self.history.len().is_multiple_of(DROP_INTERVAL) {
                dropped_keys.insert(key);
            }
            let is_dropped = dropped_keys.contains(&key);
            if !is_dropped {
                entries.push(json!({"Id": self.history.len().to_string(), "ReceiptHandle": message["ReceiptHandle"]}));
            }

            self.history.push(HeldMessage {
                key,
                n,
                response: self.response,
                requested_at: batch.requested_at,
                received_at: batch.received_at,
                hidden_until,
                finished_at: (!is_dropped).then(|| self.clock.now()),
                deleted_at: None,
            });
        }
        Ok(entries)
    }

    /// Keeps a batch for longer than its first timeout. Returns until when it is known to be hidden.
    fn take_long(&mut self, batch: &ReceivedBatch) -> Micros {
        let entries: Value = (batch.messages.iter().enumerate())
            .map(|(id, message)| {
                json!({"Id": id.to_string(), "ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": VISIBILITY_SECONDS})
            })
            .collect();

        let mut hidden_until = batch.hidden_until();
        for _ in 0..LONG_JOB_HEARTBEATS {
            thread::sleep(HEARTBEAT_INTERVAL);
            let requested_at = self.clock.now();
            let response = self.call("ChangeMessageVisibilityBatch", json!({"Entries": entries}));
            if response.is_some_and(|response| response["Failed"] == json!([])) {
                hidden_until = requested_at + VISIBILITY_SECONDS * 1_000_000;
            }
        }
        hidden_until
    }

    fn delete(&mut self, entries: &[Value]) -> Option<()> {
        let response = self.call("DeleteMessageBatch", json!({"Entries": entries}))?;
        for entry in response["Successful"].as_array()? {
            let index: usize = entry["Id"].as_str()?.parse().ok()?;
            self.history[index].deleted_at = Some(self.clock.now());
        }
        Some(())
    }

    fn call(&mut self, action: &str, mut parameters: Value) -> Option<Value> {
        parameters["QueueUrl"] = QUEUE.into();
        let target = format!("\r\nX-Amz-Target: AmazonSQS.{action}");

        match self
            .client
            .call("POST", "/api/queues", &target, &parameters.to_string())
        {
            Ok(response) if response.status == 200 => serde_json::from_slice(&response.body).ok(),
            _ => {
                thread::sleep(RETRY_DELAY);
                None
            }
        }
    }
}

fn identify(message: &Value) -> Option<(u32, u64)> {
    let body: Value = serde_json::from_str(message["Body"].as_str()?).ok()?;
    Some((
        body["key"].as_str()?.strip_prefix('k')?.parse().ok()?,
        body["n"].as_u64()?,
    ))
}
