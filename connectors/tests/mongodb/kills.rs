//! Injects every kind of fault at random times. Afterward no document may be missing, and each must
//! reflect its last change. The source is checked in a mirror of what it emits.
//!
//! `make sweep-mongodb` runs more seeds. The seed determines the faults, but not the interleaving
//! of server and client.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use bson::doc;
use hermod_sdk::{
    Batch, ConnectorError, ErrorPolicy, Message, Operation, Payload, ReadLimit, RecordOutcome,
    Sink, SinkFactory, SinkWriteResult,
};
use hermod_testkit::{MongodbTestServer, SeverableTcpProxy, SweepRng, sweep_seeds};
use serde_json::json;
use tokio::{
    sync::MutexGuard,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{
    batch_from,
    collection::{self, Mirror, Shop},
    context, factory, killable_server, stored_documents, unique_name,
};

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
/// Number of messages per run.
const MESSAGES: u64 = 800;
/// Number of documents that are updated repeatedly. Every second message has a document of its own
/// instead.
const KEYS: u64 = 20;
/// Maximum time to wait for progress.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

type ServerGuard = MutexGuard<'static, MongodbTestServer>;

/// Returns a message's key and the value of its document after that message.
fn change(number: u64) -> (String, Option<i64>) {
    if number.is_multiple_of(2) {
        return (format!("own-{number}"), Some(number as i64));
    }
    let key = format!("key-{}", number / 2 % KEYS);
    let is_deleted = (number / 2 / KEYS).is_multiple_of(5);
    (key, (!is_deleted).then_some(number as i64))
}

fn message(number: u64) -> Message {
    let (key, state) = change(number);
    let (operation, payload) = match state {
        Some(n) => (Operation::Update, format!("{{\"n\":{n}}}").into()),
        None => (Operation::Delete, Payload::absent()),
    };
    Message::new(number.to_string(), payload)
        .with_key(key)
        .with_operation(operation)
}

struct MongodbSweep {
    seed: u64,
    rng: SweepRng,
    factory: Arc<dyn SinkFactory>,
    proxy: SeverableTcpProxy,
    /// `None` while the server is restarting.
    server: Option<ServerGuard>,
    epoch: u64,
    /// Checkpoint: all earlier messages are confirmed.
    checkpoint: u64,
    faults: BTreeMap<&'static str, u32>,
}

impl MongodbSweep {
    /// Panics unless the engine would retry after this error.
    async fn assert_retryable(&self, error: &ConnectorError) {
        let (seed, report) = (self.seed, error.report());
        assert_eq!(
            error.kind().policy(),
            ErrorPolicy::Pause,
            "seed {seed}: {report}"
        );
        sleep(Duration::from_millis(10)).await;
    }

    /// Retries a batch until all of it is confirmed, as the engine does.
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

    /// Opens the sink and writes until it finishes or a simulated crash stops it.
    async fn run_until_crash(&mut self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        // Assign epochs the way the engine does.
        self.epoch = (self.epoch + 1).max(now.as_millis() as u64);
        let workflow = format!("sweep-{}", self.seed);
        let mut sink = match self.factory.open(context(&workflow, self.epoch)).await {
            Ok(sink) => sink,
            Err(error) => return self.assert_retryable(&error).await,
        };
        let mut next = self.checkpoint;
        while next < MESSAGES {
            let last = (next + 1 + self.rng.roll(60)).min(MESSAGES);
            let batch = batch_from(next, (next..last).map(message));
            let delay = Duration::from_micros(self.rng.roll(30_000));
            let fault = match self.rng.roll(100) {
                // Every run kills the server at least once.
                0 => "killed the server",
                _ if self.checkpoint < MESSAGES / 2 && last >= MESSAGES / 2 => "killed the server",
                1..=8 => "cut the connections",
                9..=15 => "crashed while writing",
                16..=20 => "crashed between batches",
                _ => "",
            };
            if !fault.is_empty() {
                *self.faults.entry(fault).or_default() += 1;
            }
            match fault {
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
                    let writing = self.write(&mut *sink, batch);
                    if timeout(delay, writing).await.is_err() {
                        return;
                    }
                }
                _ => self.write(&mut *sink, batch).await,
            }
            next = last;
            if fault == "crashed between batches" {
                // Some confirmed messages have not been checkpointed yet.
                return;
            }
            if self.rng.roll(3) > 0 {
                self.checkpoint = next;
            }
        }
        self.checkpoint = next;
    }
}

async fn sweep(seed: u64, server: ServerGuard) -> (ServerGuard, BTreeMap<&'static str, u32>) {
    let collection = unique_name();
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let address = format!("127.0.0.1:{}", proxy.port());
    let direct = json!({"uri": "mongodb://proxy/?directConnection=true"});
    let mut sweep = MongodbSweep {
        seed,
        rng: SweepRng::of(seed),
        factory: factory(&address, &collection, &direct),
        proxy,
        server: Some(server),
        epoch: 0,
        checkpoint: 0,
        faults: BTreeMap::new(),
    };
    while sweep.checkpoint < MESSAGES {
        sweep.run_until_crash().await;
    }
    let mut expected = BTreeMap::new();
    for (key, state) in (0..MESSAGES).map(change) {
        match state {
            Some(n) => expected.insert(key, n),
            None => expected.remove(&key),
        };
    }
    let server = sweep.server.expect("server is running");
    let actual = stored_documents(&server, &collection)
        .into_iter()
        .map(|document| {
            let n = document.get_i32("n").unwrap();
            (document.get_str("_id").unwrap().to_owned(), i64::from(n))
        });
    let actual: BTreeMap<_, _> = actual.collect();
    assert_eq!(actual, expected, "seed {seed}");
    (server, sweep.faults)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts MongoDB repeatedly"]
async fn each_document_reflects_last_change_despite_kills() {
    let mut faults: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    let mut server = killable_server().await;
    for seed in seeds.clone() {
        println!("seed {seed}");
        let (returned_server, run_faults) = sweep(seed, server).await;
        server = returned_server;
        for (fault, count) in run_faults {
            *faults.entry(fault).or_default() += count;
        }
    }
    println!("seeds {seeds:?}: {faults:?}");
}

/// Number of documents that exist before the source is opened.
const SNAPSHOT_DOCUMENTS: i64 = 300;
/// Number of times that the source is opened while the collection changes.
const OPENINGS: u64 = 8;

/// Changes `orders` at random.
fn disturb(rng: &mut SweepRng, server: &MongodbTestServer, shop: &Shop) {
    let n = rng.roll(1_000_000) as i64;
    let (fault, count) = (rng.roll(40), 1 + rng.roll(30));
    let mut id = || rng.roll(SNAPSHOT_DOCUMENTS as u64 * 2) as i64;
    match fault {
        0 => {
            let pipeline = vec![
                doc! {"$skip": 5},
                doc! {"$set": {"n": n}},
                doc! {"$out": "orders"},
            ];
            shop.write(
                server,
                doc! {"aggregate": "orders", "pipeline": pipeline, "cursor": {}},
            );
        }
        1..=12 => shop.remove(server, id()),
        _ => shop.put(server, "orders", (0..count).map(|_| id()), n),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a fault sweep; the contract suite covers a restart"]
async fn mirror_converges_despite_kills() {
    let mut server = killable_server().await;
    for seed in sweep_seeds(RUNS) {
        println!("seed {seed}");
        let (mut rng, shop, mut mirror) = (SweepRng::of(seed), Shop::new(), Mirror::default());
        shop.put(&server, "orders", 0..SNAPSHOT_DOCUMENTS, 0);
        let proxy = SeverableTcpProxy::to(server.port()).await;
        let collection = seed.is_multiple_of(2).then_some("orders");
        let config =
            json!({"uri": "mongodb://proxy/?directConnection=true", "collection": collection});
        let factory = shop.factory(&format!("127.0.0.1:{}", proxy.port()), &config);
        let killed_opening = rng.roll(OPENINGS);
        for opening in 0..OPENINGS {
            let mut source = collection::open(&*factory, mirror.position.clone()).await;
            for step in 0..=rng.roll(20) {
                disturb(&mut rng, &server, &shop);
                if opening == killed_opening && step == 0 {
                    server.restart();
                } else if rng.roll(15) == 0 {
                    proxy.cut();
                }
                let limit = ReadLimit {
                    messages: 1 + rng.roll(50) as usize,
                    bytes: 1 << 20,
                };
                // There may be no new changes.
                let read = timeout(Duration::from_millis(20), mirror.read(&mut *source, limit));
                if let Ok(Err(error)) = read.await {
                    let policy = error.kind().policy();
                    assert_eq!(
                        policy,
                        ErrorPolicy::Pause,
                        "seed {seed}: {}",
                        error.report()
                    );
                    break;
                }
            }
        }
        let expected = shop.rows(&server, "orders", doc! {});
        mirror
            .converge(&*factory, false, ("orders", &expected))
            .await;
        shop.write(&server, doc! {"dropDatabase": 1});
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer order of requests"]
async fn i12_abandoned_write_does_not_overwrite_a_later_change() {
    let server = killable_server().await;
    let collection = unique_name();
    let factory = factory(&server.address(), &collection, &json!({}));
    let delay = doc! {"failCommands": ["update"], "blockConnection": true, "blockTimeMS": 1500};
    let fail_point =
        doc! {"configureFailPoint": "failCommand", "mode": {"times": 1}, "data": delay};
    server.run("admin", fail_point);
    let is_running = || {
        let response = server.run(
            "admin",
            doc! {"currentOp": 1, "command.update": &collection},
        );
        !response.get_array("inprog").unwrap().is_empty()
    };

    // Messages 41 and 81 change the same document.
    let mut abandoned = super::open(&*factory).await;
    let earlier = batch_from(0, [message(41), message(42)]);
    tokio::select! {
        result = abandoned.write(&earlier) => drop(result.unwrap()),
        () = hermod_testkit::wait_for_async("the write to start", async || is_running()) => {}
    }
    drop(abandoned);
    let mut successor = super::open(&*factory).await;
    super::write(&mut *successor, &batch_from(2, [message(81)])).await;

    hermod_testkit::wait_for("the write to end", || !is_running());
    let documents = stored_documents(&server, &collection);
    assert_eq!(documents[0], doc! {"_id": "key-0", "n": 81});
}
