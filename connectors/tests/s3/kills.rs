//! Kills the server, cuts connections and cancels calls at random times while messages are written to objects and read back.
//! Afterward every message must be present in sequence order, and each stored line must have been
//! read exactly once.
//!
//! `make sweep-s3` runs more seeds. The seed determines the faults, but not the interleaving of
//! server and clients.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorPolicy, Position, ReadLimit, Sink};
use hermod_testkit::{S3TestServer, SeverableTcpProxy, SweepRng, is_long_run, sweep_seeds};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

use super::{S3TestReader, config, lines_on, numbered_batch, open_at_epoch, payload};

/// Number of seeds in a long run.
const RUNS: u64 = 2;
/// Number of messages per run.
const MESSAGES: u64 = 3000;

/// Panics unless the engine would retry after this error.
fn assert_retryable(seed: u64, error: &ConnectorError) {
    let report = error.report();
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "seed {seed}: {report}"
    );
}

/// Why a sink instance stopped.
enum SinkRunOutcome {
    /// All messages are written.
    Done,
    /// The sink failed or the process crashed.
    Interrupted,
}

struct S3Sweep {
    seed: u64,
    rng: SweepRng,
    server: Arc<Mutex<S3TestServer>>,
    /// Number of calls before the one during which the server is killed.
    calls_until_kill: Option<u64>,
    proxy: SeverableTcpProxy,
    config: Value,
    /// Number of messages the engine has checkpointed as delivered.
    checkpoint: u64,
    epoch: u64,
}

impl S3Sweep {
    /// Awaits a call, but may cancel it, cut its connections or kill the server. Returns `None` if it fails or is
    /// canceled.
    async fn with_fault<T>(
        &mut self,
        call: impl Future<Output = Result<T, ConnectorError>>,
    ) -> Option<T> {
        let delay = Duration::from_micros(self.rng.roll(30_000));
        let is_kill_due = self.calls_until_kill == Some(0);
        self.calls_until_kill = self.calls_until_kill.and_then(|calls| calls.checked_sub(1));
        let result = match self.rng.roll(8) {
            _ if is_kill_due => {
                let server = Arc::clone(&self.server);
                let kill = async {
                    sleep(delay / 4).await;
                    spawn_blocking(move || server.lock().unwrap().restart())
                        .await
                        .unwrap();
                };
                tokio::join!(call, kill).0
            }
            0 => timeout(delay, call).await.ok()?,
            1 | 2 => {
                let cut = async {
                    sleep(delay).await;
                    self.proxy.cut();
                };
                tokio::join!(call, cut).0
            }
            _ => call.await,
        };
        match result {
            Ok(result) => Some(result),
            Err(error) => {
                assert_retryable(self.seed, &error);
                None
            }
        }
    }

    /// Opens the sink and writes as the engine does, until it finishes, fails or crashes.
    async fn run_until_crash(&mut self) -> SinkRunOutcome {
        self.epoch += 1;
        let mut sink: Box<dyn Sink> = open_at_epoch(&self.config, self.epoch).await;
        let mut next = self.checkpoint;
        while next < MESSAGES {
            let last = (next + 1 + self.rng.roll(200)).min(MESSAGES);
            if self
                .with_fault(sink.write(&numbered_batch(next..last)))
                .await
                .is_none()
            {
                return SinkRunOutcome::Interrupted;
            }
            next = last;
            if self.rng.roll(3) > 0 && next < MESSAGES {
                continue;
            }
            if self.with_fault(sink.flush()).await.is_none() {
                return SinkRunOutcome::Interrupted;
            }
            if self.rng.roll(6) == 0 {
                // Simulate a crash before the checkpoint.
                return SinkRunOutcome::Interrupted;
            }
            self.checkpoint = next;
        }
        SinkRunOutcome::Done
    }
}

/// Reads all objects while connections are cut and the source is dropped. Messages and their
/// position are stored atomically.
async fn read(sweep: &mut S3Sweep) -> Vec<u64> {
    let (mut stored, mut position): (Vec<u64>, Option<Position>) = (Vec::new(), None);
    sweep.config["mode"] = "once".into();
    sweep.config["order"] = "name".into();
    let factory = super::source_factory(&sweep.config);
    loop {
        let context = hermod_sdk::SourceContext {
            workflow: "w".into(),
            source: "r".into(),
            generation: 1,
        };
        let source = factory.open(position.clone(), context).await;
        let source = source.unwrap_or_else(|error| panic!("{}", error.report()));
        let mut reader = S3TestReader { source, position };
        loop {
            let limit = ReadLimit {
                messages: 1 + sweep.rng.roll(100) as usize,
                bytes: 1 << 20,
            };
            let before = reader.position.clone();
            match sweep.with_fault(reader.read_batch(limit)).await {
                Some(Some(messages)) if sweep.rng.roll(20) > 0 => {
                    let number = |text: String| text[5..text.len() - 1].parse::<u64>().unwrap();
                    stored.extend(messages.iter().map(payload).map(number));
                }
                Some(None) => return stored,
                // Simulate a crash before the batch is stored.
                _ => {
                    position = before;
                    break;
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a fault sweep; the contract suite covers a restart"]
async fn all_messages_are_stored_and_read_once_despite_faults() {
    let server = Arc::new(Mutex::new(S3TestServer::start()));
    let port = server.lock().unwrap().port();
    for seed in sweep_seeds(if is_long_run() { RUNS } else { 1 }) {
        let (bucket, mut rng) = (format!("seed-{seed}"), SweepRng::of(seed));
        server.lock().unwrap().make(&bucket);
        let proxy = SeverableTcpProxy::to(port).await;
        let url = format!("http://127.0.0.1:{}", proxy.port());
        let compression = ["none", "gzip"][rng.roll(2) as usize];
        let overrides = json!({"timeout_ms": 2000});
        let mut config = config(&url, &bucket, &overrides);
        config["compression"] = compression.into();
        let mut sweep = S3Sweep {
            seed,
            server: Arc::clone(&server),
            calls_until_kill: Some(rng.roll(15)),
            rng,
            proxy,
            config,
            checkpoint: 0,
            epoch: 0,
        };
        while matches!(sweep.run_until_crash().await, SinkRunOutcome::Interrupted) {}

        let mut counts: BTreeMap<u64, u32> = BTreeMap::new();
        let mut written = Vec::new();
        let names = server.lock().unwrap().list(&bucket);
        for name in names {
            let numbers = lines_on(&server.lock().unwrap(), &bucket, &name).into_iter();
            let numbers: Vec<u64> = numbers
                .map(|text| text[5..text.len() - 1].parse().unwrap())
                .collect();
            assert!(numbers.is_sorted(), "seed {seed}: `{name}` is out of order");
            for number in &numbers {
                *counts.entry(*number).or_default() += 1;
            }
            written.extend(numbers);
        }
        let missing: Vec<u64> = (0..MESSAGES).filter(|n| !counts.contains_key(n)).collect();
        assert!(missing.is_empty(), "seed {seed}: {missing:?} are missing");
        let duplicates = counts.values().filter(|count| **count > 1).count();
        println!(
            "seed {seed}: {} sink instances, {duplicates} duplicated messages",
            sweep.epoch
        );

        sweep.config.as_object_mut().unwrap().remove("compression");
        sweep.calls_until_kill = Some(sweep.rng.roll(30));
        let read_back = read(&mut sweep).await;
        assert_eq!(read_back, written, "seed {seed}: data read back");
    }
}
