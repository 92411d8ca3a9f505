//! Workers that pull the pushed messages from a queue through the load balancer. Now and then, one drops a message.

mod check;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context as _, anyhow};
use serde_json::{Value, json};

use self::check::HeldMessage;
pub use self::check::QueueReport;
use super::{balancer::Route, client::ChaosApiClient, history::RunClock, pushes::PushRecord};

pub(super) const QUEUE: &str = "pulled";
pub(super) const SECRET: &str = "the-secret-of-the-chaos-queue";

const CONSUMERS: usize = 4;
const VISIBILITY_SECONDS: u64 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// One in this many messages is dropped, as by a worker that crashes.
const DROP_INTERVAL: usize = 500;

pub(super) struct ConsumerLoad {
    is_stopping: Arc<AtomicBool>,
    threads: Vec<JoinHandle<anyhow::Result<Vec<HeldMessage>>>>,
}

impl ConsumerLoad {
    pub(super) fn start(route: &Route, clock: RunClock) -> Self {
        let is_stopping = Arc::<AtomicBool>::default();
        let threads = (0..CONSUMERS)
            .map(|_| {
                let consumer = QueueConsumer {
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
}

impl QueueConsumer {
    fn run(mut self, is_stopping: &AtomicBool) -> anyhow::Result<Vec<HeldMessage>> {
        while !is_stopping.load(Ordering::Acquire) {
            let entries = self.receive()?;
            // A repeat reaches the next owner with the receipts of the previous one.
            while !entries.is_empty()
                && self.delete(&entries).is_none()
                && !is_stopping.load(Ordering::Acquire)
            {}
        }
        Ok(self.history)
    }

    /// Returns the entries of a delete. Their IDs are indexes into the history.
    fn receive(&mut self) -> anyhow::Result<Vec<Value>> {
        let requested_at = self.clock.now();
        let parameters = json!({"MaxNumberOfMessages": 10, "WaitTimeSeconds": 1, "VisibilityTimeout": VISIBILITY_SECONDS});
        let response = self.call("ReceiveMessage", parameters).unwrap_or_default();
        let received_at = self.clock.now();

        let mut entries = Vec::new();
        for message in response["Messages"].as_array().into_iter().flatten() {
            let (key, n) =
                identify(message).context("a consumer got a message that nobody sent")?;
            let is_dropped = self.history.len().is_multiple_of(DROP_INTERVAL);
            if !is_dropped {
                entries.push(json!({"Id": self.history.len().to_string(), "ReceiptHandle": message["ReceiptHandle"]}));
            }

            self.history.push(HeldMessage {
                key,
                n,
                requested_at,
                received_at,
                hidden_until: requested_at + VISIBILITY_SECONDS * 1_000_000,
                finished_at: (!is_dropped).then(|| self.clock.now()),
                deleted_at: None,
            });
        }
        Ok(entries)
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
