//! Injects every kind of fault at random times while messages pass through a stream. Afterward the
//! stream must contain each message exactly once and in order, and each must have been read.
//!
//! `make sweep-redis` runs more seeds. The seed determines the faults, but not the interleaving of
//! server, writer and readers.

use std::{collections::BTreeSet, time::Duration};

use hermod_sdk::{Batch, ConnectorError, ErrorPolicy, Message, Sink, SinkWriteResult};
use hermod_testkit::{
    RedisTestDeployment, RedisTestServer, SweepRng, is_long_run, sweep_seeds, wait_for,
};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{RedisTestReader, batch, payload, sink_factory};

/// Number of seeds in a long run.
const RUNS: u64 = 2;
/// Number of messages per run.
const MESSAGES: u64 = 6000;
/// Maximum time to wait for progress.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

async fn random_sleep(rng: &mut SweepRng, micros: u64) {
    sleep(Duration::from_micros(rng.roll(micros))).await;
}

/// Panics unless the engine would retry after this error.
fn assert_retryable(seed: u64, error: &ConnectorError) {
    let report = error.report();
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "seed {seed}: {report}"
    );
}

fn messages(range: std::ops::Range<u64>) -> Batch {
    let message =
        |n: u64| Message::new(format!("id-{n}"), n.to_string()).with_key((n % 7).to_string());
    batch(range.map(message))
}

/// Opens the sink, retrying as the engine does.
async fn open(seed: u64, config: &Value) -> Box<dyn Sink> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let context = hermod_sdk::SinkContext {
            workflow: "w".into(),
            sink: "s".into(),
            stream: "n1/1".into(),
            epoch: 1,
            tenure: hermod_sdk::SinkOwnership::Owner,
        };
        match sink_factory(config).open(context).await {
            Ok(sink) => return sink,
            Err(error) => assert_retryable(seed, &error),
        }
        assert!(
            Instant::now() < deadline,
            "seed {seed}: the sink did not open"
        );
        sleep(Duration::from_millis(20)).await;
    }
}

/// Writes all messages while the server is killed, connections are cut, and the sink is dropped.
async fn write(seed: u64, config: Value, mut server: RedisTestServer) -> RedisTestServer {
    let mut rng = SweepRng::of(seed);
    let mut sink = open(seed, &config).await;
    let mut next = 0;
    while next < MESSAGES {
        // After a crash, the engine resumes slightly earlier and with different batch boundaries.
        let first = next - rng.roll(30).min(next);
        let last = (next + 1 + rng.roll(200)).min(MESSAGES);
        let batch = messages(first..last);
        let fault_kind = rng.roll(12);
        let written = match fault_kind {
            0 => {
                let limit = Duration::from_micros(rng.roll(3000));
                timeout(limit, sink.write(&batch)).await.ok()
            }
            1 | 2 => {
                let fault = async {
                    random_sleep(&mut rng, 3000).await;
                    let fault = move || {
                        if fault_kind == 1 {
                            server.restart();
                        } else {
                            server.cli(&["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"]);
                        }
                        server
                    };
                    spawn_blocking(fault).await.expect("the server restarts")
                };
                let (written, restarted) = tokio::join!(sink.write(&batch), fault);
                server = restarted;
                Some(written)
            }
            _ => Some(sink.write(&batch).await),
        };
        let is_dropped = written.is_none();
        match written {
            Some(Ok(SinkWriteResult::All)) => {
                next = last;
                continue;
            }
            Some(Ok(SinkWriteResult::Each(outcomes))) => panic!("seed {seed}: {outcomes:?}"),
            Some(Err(error)) => assert_retryable(seed, &error),
            None => {}
        }
        if rng.roll(2) == 0 || is_dropped {
            drop(sink);
            sink = open(seed, &config).await;
        } else {
            sleep(Duration::from_millis(20)).await;
        }
    }
    server
}

/// Reads until every message has arrived, and returns them in stored order. Messages and their
/// position are stored atomically.
async fn read(seed: u64, config: Value, acknowledges: bool) -> Vec<u64> {
    let mut rng = SweepRng::of(seed ^ 1 << 32);
    let (mut stored, mut distinct, mut position) = (Vec::new(), BTreeSet::new(), None);
    let deadline = Instant::now() + TIMEOUT;
    while (distinct.len() as u64) < MESSAGES {
        assert!(
            Instant::now() < deadline,
            "seed {seed}: {} were read",
            distinct.len()
        );
        let mut reader = match RedisTestReader::try_open(&config, position.clone()).await {
            Ok(reader) => reader,
            Err(error) => {
                assert_retryable(seed, &error);
                sleep(Duration::from_millis(20)).await;
                continue;
            }
        };
        while (distinct.len() as u64) < MESSAGES && rng.roll(25) > 0 {
            // Cancel reads at random times, as the engine does. Some get enough time to finish even
            // on a busy machine.
            let limit = match rng.roll(4) {
                0 => Duration::from_secs(1),
                _ => Duration::from_micros(500 + rng.roll(20_000)),
            };
            let Ok(read) = timeout(limit, reader.read_batch()).await else {
                continue;
            };
            let messages = match read {
                Ok(messages) => messages,
                Err(error) => {
                    assert_retryable(seed, &error);
                    break;
                }
            };
            if rng.roll(20) == 0 {
                // Simulate a crash before the batch is stored.
                break;
            }
            let numbers = messages
                .iter()
                .map(|message| payload(message).parse().unwrap());
            let numbers: Vec<u64> = numbers.collect();
            distinct.extend(numbers.iter().copied());
            stored.extend(numbers);
            position.clone_from(&reader.position);
            let durable = position
                .as_ref()
                .filter(|_| acknowledges && rng.roll(3) == 0);
            if let Some(durable) = durable
                && let Err(error) = reader.source.acknowledge(durable).await
            {
                assert_retryable(seed, &error);
                break;
            }
        }
    }
    stored
}

fn stored_numbers(server: &RedisTestServer, stream: &str) -> Vec<u64> {
    let entries = "local all = {} for _, e in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do all[#all + 1] = e[2][#e[2]] end return all";
    let entries = server.cli(&["EVAL", entries, "1", stream]);
    entries.lines().map(|line| line.parse().unwrap()).collect()
}

async fn sweep(server: RedisTestServer, seed: u64) -> RedisTestServer {
    let stream = format!("sweep-{seed}");
    let config = super::config(&server, &stream, &json!({}));
    let mut grouped = config.clone();
    grouped["group"] = json!("g");
    let (server, standalone, in_group) = tokio::join!(
        write(seed, config.clone(), server),
        read(seed, config, false),
        read(seed, grouped, true)
    );
    let expected: Vec<u64> = (0..MESSAGES).collect();
    let entries = stored_numbers(&server, &stream);
    assert!(
        entries == expected,
        "seed {seed}: the stream holds {} entries",
        entries.len()
    );
    assert!(
        standalone == expected,
        "seed {seed}: {} messages were read",
        standalone.len()
    );
    let in_group: BTreeSet<u64> = in_group.into_iter().collect();
    assert!(
        in_group.into_iter().eq(expected),
        "seed {seed}: the group missed messages"
    );
    server.cli(&["FLUSHALL"]);
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn each_message_is_stored_once_and_read_despite_kills() {
    let mut server = RedisTestServer::start_durable();
    for seed in sweep_seeds(if is_long_run() { RUNS } else { 1 }) {
        println!("seed {seed}");
        server = sweep(server, seed).await;
    }
}

/// Writes all messages, retrying as the engine does, and signals when `threshold` is reached.
async fn write_through_failover(
    seed: u64,
    config: Value,
    threshold: u64,
    reached: tokio::sync::oneshot::Sender<()>,
) {
    let (mut rng, mut reached) = (SweepRng::of(seed), Some(reached));
    let mut sink = open(seed, &config).await;
    let (mut next, deadline) = (0, Instant::now() + 2 * TIMEOUT);
    while next < MESSAGES {
        assert!(
            Instant::now() < deadline,
            "seed {seed}: {next} were written"
        );
        if let Some(reached) = reached.take_if(|_| next >= threshold) {
            reached.send(()).unwrap();
        }
        let last = (next + 1 + rng.roll(30)).min(MESSAGES);
        match sink.write(&messages(next..last)).await {
            Ok(result) => {
                assert_eq!(result, SinkWriteResult::All, "seed {seed}");
                next = last;
            }
            Err(error) => assert_retryable(seed, &error),
        }
        sleep(Duration::from_millis(2)).await;
    }
}

/// Kills the stream's primary while it is written and read.
async fn sweep_failovers(mut deployment: RedisTestDeployment, overrides: Value) {
    for seed in sweep_seeds(1) {
        println!("seed {seed}");
        let stream = format!("sweep-{seed}");
        let mut config = super::config(&deployment.nodes[0], &stream, &overrides);
        config["addr"] = deployment.address().into();
        config["timeout_ms"] = 5000.into();
        let mut grouped = config.clone();
        grouped["group"] = json!("g");
        let (reached, wait) = tokio::sync::oneshot::channel();
        let key = stream.clone();
        let fault = spawn_blocking(move || {
            wait.blocking_recv().unwrap();
            deployment.fail_over(&key);
            deployment
        });
        let threshold = 500 + SweepRng::of(!seed).roll(MESSAGES / 2);
        let ((), standalone, in_group) = tokio::join!(
            write_through_failover(seed, config.clone(), threshold, reached),
            read(seed, config, false),
            read(seed, grouped, true)
        );
        deployment = fault.await.unwrap();
        let primary = &deployment.nodes[wait_for("a primary", || deployment.primary_of(&stream))];
        let expected: Vec<u64> = (0..MESSAGES).collect();
        assert!(
            stored_numbers(primary, &stream) == expected,
            "seed {seed}: the stream differs"
        );
        // Entries that only the old primary had may have been read twice.
        for read in [standalone, in_group] {
            assert!(
                read.into_iter()
                    .collect::<BTreeSet<u64>>()
                    .iter()
                    .eq(&expected),
                "seed {seed}: a reader missed messages"
            );
        }
        primary.cli(&["FLUSHALL"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: kills servers and waits for failovers"]
async fn i3_confirmed_messages_survive_sentinel_failovers() {
    sweep_failovers(
        RedisTestDeployment::start_sentinel(),
        json!({"sentinel_master": "main"}),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: repeats the scenario with another server"]
async fn i3_confirmed_messages_survive_cluster_failovers() {
    sweep_failovers(RedisTestDeployment::start_cluster(), json!({})).await;
}
