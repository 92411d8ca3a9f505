//! Copies a topic while the source, sink, connections and broker are killed. Every record must
//! arrive exactly once and in partition order.
//!
//! `make sweep-kafka` runs more seeds. The seed determines the faults, but not the interleaving of
//! broker and clients.

use std::{collections::BTreeMap, time::Duration};

use hermod_sdk::{
    ConnectorError, ErrorPolicy, Message, Position, ReadLimit, ReadOutcome, Sink, SinkWriteResult,
    Source, SourceContext,
};
use hermod_testkit::{KafkaTestBroker, KafkaTestRecord, SeverableTcpProxy, SweepRng, sweep_seeds};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::{batch, context, source};

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
const PARTITIONS: i32 = 3;
const RECORDS: usize = 3000;
const TIMEOUT: Duration = Duration::from_mins(4);

/// Stand-in for the engine's log, which stores messages and their source position atomically.
#[derive(Default)]
struct CopiedRecordLog {
    messages: Vec<Message>,
    position: Option<Position>,
    /// Number of messages the sink has confirmed.
    written: usize,
}

struct KafkaSweep<'a> {
    seed: u64,
    rng: SweepRng,
    brokers: &'a mut [KafkaTestBroker],
    proxies: Vec<SeverableTcpProxy>,
    /// The broker that is killed and stays down for the rest of the run.
    victim: usize,
    source: Value,
    sink: Value,
    log: CopiedRecordLog,
    /// Number of written messages at which the broker is killed.
    kill_at: Option<usize>,
    faults: BTreeMap<&'static str, u32>,
    started: Instant,
}

impl KafkaSweep<'_> {
    /// Panics unless the engine would retry after this error.
    fn assert_retryable(&self, error: &ConnectorError) {
        self.log_event(&error.report());
        let policy = error.kind().policy();
        assert_eq!(
            policy,
            ErrorPolicy::Pause,
            "seed {}: {}",
            self.seed,
            error.report()
        );
    }

    fn log_event(&self, event: &str) {
        let (elapsed, log) = (self.started.elapsed().as_secs_f32(), &self.log);
        let (read, written) = (log.messages.len(), log.written);
        println!("  {elapsed:5.1} s, {read} read, {written} written: {event}");
    }

    fn record_fault(&mut self, fault: &'static str) {
        self.log_event(fault);
        *self.faults.entry(fault).or_default() += 1;
    }

    fn inject_faults(&mut self) {
        if self
            .kill_at
            .is_some_and(|threshold| self.log.written >= threshold)
        {
            self.kill_at = None;
            self.brokers[self.victim].kill();
            self.record_fault("killed a broker");
        }
        if self.rng.roll(12) == 0 {
            self.proxies.iter().for_each(SeverableTcpProxy::cut);
            self.record_fault("cut the connections");
        }
    }

    async fn open_source(&mut self) -> Option<Box<dyn Source>> {
        let cx = SourceContext {
            workflow: format!("sweep-{}", self.seed).into(),
            source: "s".into(),
            generation: 1,
        };
        let factory = source::factory(&self.source);
        let opened = factory.open(self.log.position.clone(), cx).await;
        opened.map_err(|error| self.assert_retryable(&error)).ok()
    }

    async fn open_sink(&mut self) -> Option<Box<dyn Sink>> {
        let mut cx = context(1);
        cx.workflow = format!("sweep-{}", self.seed).into();
        let opened = super::factory(&self.sink).open(cx).await;
        opened.map_err(|error| self.assert_retryable(&error)).ok()
    }

    /// Reads for a short time. Returns false if the source must be reopened.
    async fn read(&mut self, source: &mut dyn Source) -> bool {
        let wait = Duration::from_millis(1 + self.rng.roll(400));
        let limit = ReadLimit {
            messages: 1 + self.rng.roll(500) as usize,
            ..source::LIMIT
        };
        match timeout(wait, source.read(limit)).await {
            Err(_) => {}
            Ok(Ok(ReadOutcome::Batch(batch))) => {
                self.log.messages.extend(batch.messages);
                match &mut self.log.position {
                    Some(position) => position.merge(&batch.position),
                    None => self.log.position = Some(batch.position.clone()),
                }
                source.acknowledge(&batch.position).await.unwrap();
            }
            Ok(Ok(ReadOutcome::End)) => panic!("unexpected end of topic"),
            Ok(Err(error)) => {
                self.assert_retryable(&error);
                return false;
            }
        }
        // Drop the source without closing it, to simulate a killed process.
        let crashes = self.rng.roll(12) == 0;
        if crashes {
            self.record_fault("dropped the source");
        }
        !crashes
    }

    /// Writes some of the pending messages. Returns false if the sink must be reopened.
    async fn write(&mut self, sink: &mut dyn Sink) -> bool {
        let log = &self.log;
        let max_count = 1 + self.rng.roll(400) as usize;
        let count = (log.messages.len() - log.written).min(max_count);
        if count == 0 {
            return true;
        }
        let messages = log.messages[log.written..][..count].to_vec();
        let input = batch(log.written as u64, messages);
        let wait = match self.rng.roll(4) {
            0 => Duration::from_millis(self.rng.roll(30)),
            _ => TIMEOUT,
        };
        match timeout(wait, sink.write(&input)).await {
            Ok(Ok(written)) => {
                assert_eq!(written, SinkWriteResult::All, "seed {}", self.seed);
                self.log.written += count;
            }
            Ok(Err(error)) => self.assert_retryable(&error),
            // The next sink instance finds out whether the transaction committed.
            Err(_) => {
                self.record_fault("dropped the sink while it wrote");
                return false;
            }
        }
        true
    }

    async fn run(&mut self) {
        let (mut source, mut sink) = (None, None);
        let deadline = self.started + TIMEOUT;
        while self.log.written < RECORDS {
            let written = self.log.written;
            assert!(
                Instant::now() < deadline,
                "seed {}: only {written} written",
                self.seed
            );
            self.inject_faults();
            if self.log.messages.len() < RECORDS {
                if source.is_none() {
                    source = self.open_source().await;
                }
                if let Some(connector) = &mut source
                    && !self.read(&mut **connector).await
                {
                    source = None;
                }
            }
            if sink.is_none() {
                sink = self.open_sink().await;
            }
            if let Some(connector) = &mut sink
                && !self.write(&mut **connector).await
            {
                sink = None;
            }
        }
    }
}

/// Returns each partition's records in order, with offsets zeroed because transactions leave gaps
/// in them.
fn normalized_records(server: &KafkaTestBroker, topic: &str) -> Vec<KafkaTestRecord> {
    let mut records = server.read(topic);
    records.sort_by_key(|record| (record.partition, record.offset));
    for record in &mut records {
        record.offset = 0;
    }
    records
}

async fn sweep(cluster: &mut [KafkaTestBroker], seed: u64) -> BTreeMap<&'static str, u32> {
    let server = &cluster[0];
    let (from, to) = (format!("from-{seed}"), format!("to-{seed}"));
    server.create(&from, PARTITIONS as u32, &[]);
    server.create(&to, PARTITIONS as u32, &[]);
    let records = (0..RECORDS)
        .map(|number| KafkaTestRecord::new(&format!("k{}", number % 50), &number.to_string()));
    server.produce(&from, &records.collect::<Vec<_>>());

    let (mut proxies, mut brokers) = (Vec::new(), Vec::new());
    for (advertised_port, broker_port) in cluster.iter().map(KafkaTestBroker::wire) {
        proxies.push(SeverableTcpProxy::between(advertised_port, broker_port).await);
        brokers.push(format!("127.0.0.1:{advertised_port}"));
    }
    let mut rng = SweepRng::of(seed);
    let kill_at = RECORDS / 4 + rng.roll(RECORDS as u64 / 2) as usize;
    let sink = json!({"brokers": brokers});
    let victim = rng.roll(cluster.len() as u64) as usize;
    let mut sweep = KafkaSweep {
        seed,
        rng,
        proxies,
        victim,
        source: json!({"brokers": brokers, "topics": [from]}),
        sink: super::config(server, &to, sink),
        log: CopiedRecordLog::default(),
        kill_at: Some(kill_at),
        faults: BTreeMap::new(),
        started: Instant::now(),
        brokers: cluster,
    };
    sweep.run().await;
    let faults = sweep.faults;
    cluster[victim].restart();
    let server = &cluster[0];
    let (expected, actual) = (
        normalized_records(server, &from),
        normalized_records(server, &to),
    );
    let mut pairs = expected.iter().zip(&actual);
    let first_mismatch = pairs.position(|(a, b)| a != b);
    assert_eq!(
        (actual.len(), first_mismatch),
        (RECORDS, None),
        "seed {seed}"
    );
    server.remove(&from);
    server.remove(&to);
    faults
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts three Kafka brokers and restarts them repeatedly"]
async fn every_record_arrives_exactly_once_despite_kills() {
    let mut cluster = KafkaTestBroker::start_three();
    let mut faults: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    for seed in seeds.clone() {
        println!("seed {seed}");
        for (fault, count) in sweep(&mut cluster, seed).await {
            *faults.entry(fault).or_default() += count;
        }
    }
    println!("seeds {seeds:?}: {faults:?}");
}
