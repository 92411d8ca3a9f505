//! Injects every kind of interruption at random points while document changes are written, and
//! checks that every document exists and reflects its last change.
//!
//! `make sweep-elasticsearch` runs more seeds. The seed determines a run, except for how the server
//! and the client interleave.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use hermod_sdk::{
    Batch, ConnectorError, ErrorPolicy, Message, Operation, Payload, RecordOutcome, Sink,
    SinkFactory, SinkWriteResult,
};
use hermod_testkit::{OpenSearchTestServer, SeverableTcpProxy, SweepRng, sweep_seeds};
use serde_json::json;
use tokio::{
    sync::MutexGuard,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{
    context, create_index, factory, killable_server, numbered_batch, stored_documents, unique_name,
};

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
/// Number of messages per run.
const MESSAGES: u64 = 6000;
/// Number of documents that are updated repeatedly. Every second message creates a unique document
/// instead.
const KEYS: u64 = 40;
/// Maximum time to wait for progress.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

type ServerGuard = MutexGuard<'static, OpenSearchTestServer>;

/// Returns a message's key and the resulting document, or `None` for a delete.
fn change(number: u64) -> (String, Option<String>) {
    if number.is_multiple_of(2) {
        return (format!("own-{number}"), Some(format!("{{\"n\":{number}}}")));
    }
    let key = format!("key-{}", number / 2 % KEYS);
    let is_deleted = (number / 2 / KEYS).is_multiple_of(5);
    (key, (!is_deleted).then(|| format!("{{\"n\":{number}}}")))
}

fn message(number: u64) -> Message {
    let (key, document) = change(number);
    let (operation, payload) = match document {
        Some(text) => (Operation::Update, text.into()),
        None => (Operation::Delete, Payload::absent()),
    };
    Message::new(number.to_string(), payload)
        .with_key(key)
        .with_operation(operation)
}

struct SweepRun {
    seed: u64,
    rng: SweepRng,
    factory: Arc<dyn SinkFactory>,
    proxy: SeverableTcpProxy,
    /// `None` while the server is being restarted.
    server: Option<ServerGuard>,
    epoch: u64,
    /// The stored cursor. All messages before it are confirmed.
    cursor: u64,
    interruptions: BTreeMap<&'static str, u32>,
}

impl SweepRun {
    /// Asserts that the engine would retry after this error, then waits briefly.
    async fn assert_retryable(&self, error: &ConnectorError) {
        let (seed, report) = (self.seed, error.report());
        assert_eq!(
            error.kind().policy(),
            ErrorPolicy::Pause,
            "seed {seed}: {report}"
        );
        sleep(Duration::from_millis(10)).await;
    }

    /// Retries a batch until every message is confirmed, as the engine does.
    async fn write(&self, sink: &mut dyn Sink, mut remaining: Batch) {
        let deadline = Instant::now() + TIMEOUT;
        while !remaining.records.is_empty() {
            assert!(
                Instant::now() < deadline,
                "seed {}: nothing was written",
                self.seed
            );
            match sink.write(&remaining).await {
                Ok(SinkWriteResult::All) => break,
                Ok(SinkWriteResult::Each(outcomes)) => {
                    let mut outcomes = outcomes.into_iter();
                    remaining.records.retain(|_| match outcomes.next() {
                        Some(RecordOutcome::Rejected { reason }) => {
                            panic!("seed {}: {reason}", self.seed)
                        }
                        outcome => outcome != Some(RecordOutcome::Written),
                    });
                }
                Err(error) => self.assert_retryable(&error).await,
            }
        }
    }

    /// Opens the sink and writes until it crashes or finishes.
    async fn run_until_crash(&mut self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        // Assigns the epoch as the engine does.
        self.epoch = (self.epoch + 1).max(now.as_millis() as u64);
        let workflow = format!("sweep-{}", self.seed);
        let mut sink = match self.factory.open(context(&workflow, self.epoch)).await {
            Ok(sink) => sink,
            Err(error) => return self.assert_retryable(&error).await,
        };
        let mut next = self.cursor;
        while next < MESSAGES {
            let last = (next + 1 + self.rng.roll(250)).min(MESSAGES);
            let batch = numbered_batch(self.epoch, next, (next..last).map(message));
            let delay = Duration::from_micros(self.rng.roll(30_000));
            let interruption = match self.rng.roll(100) {
                // The second arm guarantees one server kill per run.
                0 => "killed the server",
                _ if self.cursor < MESSAGES / 2 && last >= MESSAGES / 2 => "killed the server",
                1..=8 => "cut the connections",
                9..=15 => "crashed while writing",
                16..=20 => "crashed between batches",
                _ => "",
            };
            if !interruption.is_empty() {
                *self.interruptions.entry(interruption).or_default() += 1;
            }
            match interruption {
                "killed the server" => {
                    let mut server = self.server.take().expect("server is running");
                    let kill = async {
                        sleep(delay).await;
                        let restarted = spawn_blocking(move || {
                            server.restart();
                            server
                        });
                        restarted.await.expect("the server restarts")
                    };
                    let ((), server) = tokio::join!(self.write(&mut *sink, batch), kill);
                    self.server = Some(server);
                }
                "cut the connections" => {
                    let cut = async {
                        sleep(delay).await;
                        self.proxy.cut();
                    };
                    tokio::join!(self.write(&mut *sink, batch), cut);
                }
                "crashed while writing" => {
                    if timeout(delay, self.write(&mut *sink, batch)).await.is_err() {
                        return;
                    }
                }
                _ => self.write(&mut *sink, batch).await,
            }
            next = last;
            if interruption == "crashed between batches" {
                // The crash happens before the cursor of the confirmed batch is stored.
                return;
            }
            if self.rng.roll(3) > 0 {
                self.cursor = next;
            }
        }
        self.cursor = next;
    }
}

async fn sweep(seed: u64, server: ServerGuard) -> (ServerGuard, BTreeMap<&'static str, u32>) {
    let index = unique_name();
    create_index(&server, &index, &json!({}));
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let url = format!("http://127.0.0.1:{}", proxy.port());
    let mut sweep = SweepRun {
        seed,
        rng: SweepRng::of(seed),
        factory: factory(&url, &index, json!({})),
        proxy,
        server: Some(server),
        epoch: 0,
        cursor: 0,
        interruptions: BTreeMap::new(),
    };
    while sweep.cursor < MESSAGES {
        sweep.run_until_crash().await;
    }
    let mut expected = BTreeMap::new();
    for (key, document) in (0..MESSAGES).map(change) {
        match document {
            Some(text) => expected.insert(key, text),
            None => expected.remove(&key),
        };
    }
    let server = sweep.server.expect("server is running");
    let actual: BTreeMap<_, _> = stored_documents(&server, &index).into_iter().collect();
    for (key, text) in &expected {
        assert_eq!(actual.get(key), Some(text), "seed {seed}: document `{key}`");
    }
    assert_eq!(
        actual.len(),
        expected.len(),
        "seed {seed}: deleted documents reappeared"
    );
    server.ask("DELETE", &format!("/{index}"), "");
    (server, sweep.interruptions)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts OpenSearch repeatedly"]
async fn every_document_reflects_its_last_change_after_any_interruption() {
    let mut interruptions: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    let mut server = killable_server().await;
    for seed in seeds.clone() {
        println!("seed {seed}");
        let (returned, counts) = sweep(seed, server).await;
        server = returned;
        for (interruption, count) in counts {
            *interruptions.entry(interruption).or_default() += count;
        }
    }
    println!("seeds {seeds:?}: {interruptions:?}");
}
