//! Injects every kind of fault at random times while messages are copied between two streams.
//! Afterward the target must contain every source message exactly once, in order per key.
//!
//! `make sweep-nats` runs more seeds. The seed determines the faults, but not the interleaving of
//! server and clients.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_nats::jetstream::{context::PublishError, message::PublishMessage, stream};
use hermod_sdk::{
    Batch, ConnectorError, ErrorPolicy, Position, ReadLimit, RecordOutcome, Sink, SinkFactory,
    SinkWriteResult, SourceFactory,
};
use hermod_testkit::{NatsTestServer, SeverableTcpProxy, SweepRng, is_long_run, sweep_seeds};
use serde_json::json;
use tokio::task::JoinSet;

use super::{NatsTestClient, NatsTestReader, batch, sink, sink_context, source};

/// Number of seeds in a long run.
const RUNS: u64 = 2;
/// Number of messages per run.
const MESSAGES: u64 = 4000;
/// Number of distinct keys.
const KEYS: u64 = 7;

/// Publishes all messages, retrying each until the server acknowledges it.
async fn publish_all(client: NatsTestClient, subject: String) {
    let publish = async |number: u64| -> Result<(), PublishError> {
        let message = PublishMessage::build()
            .payload(number.to_string().into())
            .message_id(number.to_string());
        let subject = format!("{subject}.{}", number % KEYS);
        let sent = client.context.send_publish(subject, message).await?;
        sent.await.map(drop)
    };
    for number in 0..MESSAGES {
        while publish(number).await.is_err() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// Outcome of writing a batch.
enum NatsWriteOutcome {
    Stored,
    /// The engine crashed before it learned the outcome.
    Crashed,
}

struct NatsSweep {
    seed: u64,
    rng: SweepRng,
    server: NatsTestServer,
    proxy: SeverableTcpProxy,
    source: Arc<dyn SourceFactory>,
    sink: Arc<dyn SinkFactory>,
    stored_position: Option<Position>,
    copied: usize,
    faults: BTreeMap<&'static str, u32>,
}

impl NatsSweep {
    /// Panics unless the engine would retry after this error.
    async fn assert_retryable(&self, error: &ConnectorError) {
        let report = error.report();
        assert_eq!(
            error.kind().policy(),
            ErrorPolicy::Pause,
            "seed {}: {report}",
            self.seed
        );
        tokio::time::sleep(Duration::from_millis(5)).await;
    }

    fn inject_fault(&mut self) {
        let fault = match self.rng.roll(24) {
            0 => {
                self.server.restart();
                "killed the server"
            }
            1..=3 => {
                self.proxy.cut();
                "cut the connections"
            }
            _ => return,
        };
        *self.faults.entry(fault).or_default() += 1;
    }

    /// Retries a batch until all of it is confirmed, as the engine does.
    async fn write(&mut self, sink: &mut dyn Sink, mut remaining: Batch) -> NatsWriteOutcome {
        while !remaining.records.is_empty() {
            let crash_after = Duration::from_micros(self.rng.roll(40_000));
            let crashes = self.rng.roll(12) == 0;
            let written = if crashes {
                match tokio::time::timeout(crash_after, sink.write(&remaining)).await {
                    Ok(written) => written,
                    Err(_) => return NatsWriteOutcome::Crashed,
                }
            } else {
                sink.write(&remaining).await
            };
            match written {
                Ok(SinkWriteResult::All) => break,
                Ok(SinkWriteResult::Each(outcomes)) => {
                    let mut outcomes = outcomes.into_iter();
                    remaining.records.retain(|_| match outcomes.next() {
                        Some(RecordOutcome::Rejected { reason }) => panic!("{reason}"),
                        outcome => outcome != Some(RecordOutcome::Written),
                    });
                }
                Err(error) => self.assert_retryable(&error).await,
            }
        }
        NatsWriteOutcome::Stored
    }

    /// Copies messages until all are confirmed, or until an error or simulated crash.
    async fn run_until_crash(&mut self) {
        let mut reader =
            match NatsTestReader::try_open(&*self.source, self.stored_position.clone()).await {
                Ok(reader) => reader,
                Err(error) => return self.assert_retryable(&error).await,
            };
        let mut sink = match self.sink.open(sink_context()).await {
            Ok(sink) => sink,
            Err(error) => return self.assert_retryable(&error).await,
        };
        while self.copied < MESSAGES as usize {
            let limit = ReadLimit {
                messages: 1 + self.rng.roll(300) as usize,
                bytes: 1 << 20,
            };
            let messages = match reader.read_with_limit(limit).await {
                Ok(messages) => messages,
                Err(error) => return self.assert_retryable(&error).await,
            };
            self.inject_fault();
            let count = messages.len();
            if let NatsWriteOutcome::Crashed = self.write(&mut *sink, batch(messages)).await {
                *self.faults.entry("crashed while writing").or_default() += 1;
                return;
            }
            self.stored_position.clone_from(&reader.position);
            self.copied += count;
            if self.rng.roll(20) == 0 {
                *self.faults.entry("crashed between batches").or_default() += 1;
                return;
            }
            let position = self.stored_position.clone().unwrap();
            if let Err(error) = reader.source.acknowledge(&position).await {
                return self.assert_retryable(&error).await;
            }
        }
    }
}

async fn sweep(seed: u64) -> BTreeMap<&'static str, u32> {
    let server = NatsTestServer::start();
    let client = NatsTestClient::connect(&server).await;
    let (from, to) = (
        client.create_stream(stream::Config::default()).await,
        client.create_stream(stream::Config::default()).await,
    );
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let url = format!("nats://127.0.0.1:{}", proxy.port());
    let mut sweep = NatsSweep {
        seed,
        rng: SweepRng::of(seed),
        source: source("nats", &json!({"url": url, "stream": from})),
        sink: sink(
            "nats",
            &json!({"url": url, "subject": format!("{to}.{{table}}")}),
        ),
        proxy,
        stored_position: None,
        copied: 0,
        faults: BTreeMap::new(),
        server,
    };
    let mut producers = JoinSet::new();
    producers.spawn(publish_all(
        NatsTestClient::connect(&sweep.server).await,
        from.clone(),
    ));
    while sweep.copied < MESSAGES as usize {
        sweep.run_until_crash().await;
    }
    producers.join_all().await;
    let mut next: BTreeMap<String, u64> = (0..KEYS)
        .map(|key| (format!("{to}.{from}.{key}"), key))
        .collect();
    for (subject, _, payload) in client.stored_messages(&to).await {
        let number: u64 = String::from_utf8(payload).unwrap().parse().unwrap();
        let next = next.get_mut(&subject).unwrap();
        assert_eq!(
            number, *next,
            "seed {seed}: `{subject}` has a gap, duplicate or reorder"
        );
        *next += KEYS;
    }
    for (subject, next) in next {
        assert!(
            next >= MESSAGES,
            "seed {seed}: `{subject}` ends before {next}"
        );
    }
    sweep.faults
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a fault sweep; the contract suite covers a restart"]
async fn messages_arrive_exactly_once_and_in_order_despite_kills() {
    let mut faults: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(if is_long_run() { RUNS } else { 1 });
    for seed in seeds.clone() {
        println!("seed {seed}");
        for (fault, count) in sweep(seed).await {
            *faults.entry(fault).or_default() += count;
        }
    }
    println!("seeds {seeds:?}: {faults:?}");
}
