//! Injects every kind of fault at random times while messages are copied between topics.
//!
//! With QoS 1, every message arrives in topic order, and some are redelivered after a fault. With
//! QoS 2, each arrives exactly once, even if connections break and the source and sink are
//! reopened, but a Mosquitto restart causes some duplicates. Mosquitto keeps sessions in memory, so
//! a crash loses whatever it has acknowledged since it last persisted them. These tests make it
//! persist them before they kill it.
//!
//! `make sweep-mqtt` runs more seeds. The seed determines the faults, but not the interleaving of
//! broker and clients.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use hermod_sdk::{
    Batch, ConnectorError, ErrorPolicy, Position, ReadLimit, RecordOutcome, Sink, SinkContext,
    SinkWriteResult,
};
use hermod_testkit::{MosquittoTestBroker, SeverableTcpProxy, SweepRng, is_long_run, sweep_seeds};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::{MqttTestReader, batch, payload, sink, sink_context, unique_name};

/// Number of seeds in a long run.
const RUNS: u64 = 4;
/// Number of messages per topic.
const MESSAGES: usize = 300;
/// Number of topics.
const TOPICS: usize = 5;

/// Outcome of writing a batch.
enum SweepWriteOutcome {
    Confirmed,
    /// The engine crashed before it learned the outcome.
    Crashed,
}

struct MqttSweep {
    seed: u64,
    rng: SweepRng,
    server: Option<MosquittoTestBroker>,
    proxy: SeverableTcpProxy,
    source: Value,
    sink: Value,
    /// Whether each message must arrive exactly once.
    exactly_once: bool,
    stored_position: Option<Position>,
    /// Topic and number of each confirmed message.
    confirmed: BTreeSet<(String, String)>,
    faults: BTreeMap<&'static str, u32>,
}

impl MqttSweep {
    /// Panics unless the engine would retry after this error.
    async fn assert_retryable(&self, error: &ConnectorError) {
        let report = error.report();
        let pauses = error.kind().policy() == ErrorPolicy::Pause;
        assert!(pauses, "seed {}: {report}", self.seed);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }

    fn record_fault(&mut self, fault: &'static str) {
        *self.faults.entry(fault).or_default() += 1;
    }

    /// Occasionally kills and restarts the broker, after it has persisted its state.
    fn maybe_crash_broker(&mut self) {
        if !self.exactly_once && self.rng.roll(20) == 0 {
            let server = self.server.as_mut().unwrap();
            server.save();
            server.kill();
            server.launch();
            self.record_fault("killed the server");
        }
    }

    /// Makes one write attempt, possibly while the broker restarts or the connections are cut.
    async fn write_with_fault(
        &mut self,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let delay = Duration::from_micros(self.rng.roll(4000));
        match self.rng.roll(16) {
            0 if !self.exactly_once => {
                let mut server = self.server.take().unwrap();
                let fault = async {
                    tokio::time::sleep(delay).await;
                    let fault = move || {
                        server.end();
                        server.launch();
                        server
                    };
                    spawn_blocking(fault).await.unwrap()
                };
                let (written, server) = tokio::join!(sink.write(batch), fault);
                self.server = Some(server);
                self.record_fault("restarted the server");
                written
            }
            1..=3 => {
                let fault = async {
                    tokio::time::sleep(delay).await;
                    self.proxy.cut();
                };
                let (written, ()) = tokio::join!(sink.write(batch), fault);
                self.record_fault("cut the connections");
                written
            }
            _ => sink.write(batch).await,
        }
    }

    /// Retries a batch until all of it is confirmed, as the engine does.
    async fn write(&mut self, sink: &mut dyn Sink, mut remaining: Batch) -> SweepWriteOutcome {
        while !remaining.records.is_empty() {
            let crash_after = Duration::from_micros(self.rng.roll(4000));
            let crashes = !self.exactly_once && self.rng.roll(12) == 0;
            let written = if crashes {
                match tokio::time::timeout(crash_after, sink.write(&remaining)).await {
                    Ok(written) => written,
                    Err(_) => return SweepWriteOutcome::Crashed,
                }
            } else {
                self.write_with_fault(sink, &remaining).await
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
        SweepWriteOutcome::Confirmed
    }

    /// Copies messages until all are confirmed, or until an error or simulated crash.
    async fn run_until_crash(&mut self) {
        let mut reader =
            match MqttTestReader::try_open(&self.source, self.stored_position.clone()).await {
                Ok(reader) => reader,
                Err(error) => return self.assert_retryable(&error).await,
            };
        // Use the same stream each time, so that the sink resumes its previous session.
        let context = SinkContext {
            stream: "test/1".into(),
            ..sink_context()
        };
        let mut sink = match sink(&self.sink).open(context).await {
            Ok(sink) => sink,
            Err(error) => return self.assert_retryable(&error).await,
        };
        while self.confirmed.len() < TOPICS * MESSAGES {
            let limit = ReadLimit {
                messages: 1 + self.rng.roll(100) as usize,
                bytes: 1 << 20,
            };
            let messages = match reader.read_with_limit(limit).await {
                Ok(messages) => messages,
                Err(error) => return self.assert_retryable(&error).await,
            };
            self.maybe_crash_broker();
            let ids = messages.iter();
            let ids = ids.map(|message| (message.table.to_string(), payload(message)));
            let ids: Vec<_> = ids.collect();
            if let SweepWriteOutcome::Crashed = self.write(&mut *sink, batch(messages)).await {
                return self.record_fault("crashed while writing");
            }
            self.stored_position.clone_from(&reader.position);
            self.confirmed.extend(ids);
            if self.rng.roll(20) == 0 {
                return self.record_fault("crashed between batches");
            }
            let position = self.stored_position.clone().unwrap();
            if let Err(error) = reader.source.acknowledge(&position).await {
                return self.assert_retryable(&error).await;
            }
        }
    }
}

/// Checks the messages received on one topic.
fn check_topic(seed: u64, exactly_once: bool, topic: &str, numbers: &[usize]) {
    let mut next = 0;
    for number in numbers {
        let is_redelivery = *number < next && !exactly_once;
        assert!(
            *number == next || is_redelivery,
            "seed {seed}: `{topic}` has {number}, expected {next}"
        );
        // A redelivery replays everything from that point on.
        next = number + 1;
    }
    assert_eq!(next, MESSAGES, "seed {seed}: `{topic}` ends too early");
}

async fn sweep(seed: u64) -> BTreeMap<&'static str, u32> {
    let exactly_once = seed % 2 == 1;
    // Raise the queue limit, because all messages are queued for an offline client both before and
    // after the copy.
    let server = MosquittoTestBroker::start_persistent("max_queued_messages 100000");
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let url = format!("mqtt://127.0.0.1:{}", proxy.port());
    let qos = if exactly_once { 2 } else { 1 };
    let version = super::VERSIONS[usize::from(seed % 4 < 2)];
    let base = json!({"url": url, "qos": qos, "version": version, "timeout_ms": 10_000});
    let config_with = |key: &str, value: Value| {
        let mut config = base.clone();
        config[key] = value;
        config
    };
    let end = unique_name("end");
    let listener = ["-i", "end", "-c", "-q", "2", "-t", "to/#", "-F", "%t %p"];
    server.subscribe(&[&listener[..], &["-E"]].concat());
    let mut sweep = MqttSweep {
        seed,
        rng: SweepRng::of(seed),
        source: config_with("topics", json!(["from/+"])),
        sink: config_with("topic", "to/{table}".into()),
        proxy,
        exactly_once,
        stored_position: None,
        confirmed: BTreeSet::new(),
        faults: BTreeMap::new(),
        server: None,
    };
    let first = MqttTestReader::open(&sweep.source, None).await;
    sweep.stored_position = first.close().await;
    let numbers: Vec<_> = (0..MESSAGES).map(|number| number.to_string()).collect();
    for topic in 0..TOPICS {
        let topic = format!("from/{topic}");
        server.publish(&["-t", &topic, "-q", "2"], &numbers.join("\n"));
    }
    sweep.server = Some(server);
    while sweep.confirmed.len() < TOPICS * MESSAGES {
        sweep.run_until_crash().await;
    }
    let server = sweep.server.take().unwrap();
    server.publish(&["-t", "to/end", "-q", "2"], &end);
    let mut arrived: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for line in server.listen(&listener, &format!("to/end {end}")) {
        let (topic, number) = line.rsplit_once(' ').unwrap();
        let numbers = arrived.entry(topic.to_owned()).or_default();
        numbers.push(number.parse().unwrap());
    }
    assert_eq!(arrived.len(), TOPICS, "seed {seed}");
    for (topic, numbers) in arrived {
        check_topic(seed, exactly_once, &topic, &numbers);
    }
    sweep.faults
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_arrive_in_order_despite_kills_and_exactly_once_with_qos_2() {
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
