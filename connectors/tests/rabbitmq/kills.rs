//! Injects every kind of fault at random times while messages pass through queues and streams.
//! Every message must be read, and first deliveries must be in order.
//!
//! `make sweep-rabbitmq` runs more seeds. The seed determines the faults, but not the interleaving
//! of server, writers and readers.
//!
//! The server is stopped gracefully here because it never syncs streams, so a crash may lose their
//! tail. The contract suite checks that messages confirmed by a queue survive a crash.

use std::{collections::BTreeSet, time::Duration};

use hermod_sdk::{Batch, ConnectorError, ErrorPolicy, Message, Sink, SinkWriteResult};
use hermod_testkit::{RabbitMqTestBroker, SeverableTcpProxy, SweepRng, sweep_seeds};
use serde_json::{Value, json};
use tokio::{
    task::block_in_place,
    time::{Instant, sleep, timeout},
};

use super::{
    AmqpTestClient, RabbitmqTestReader, batch, config, payload, sink_context, sink_factory,
};

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
/// Number of messages per queue and run.
const MESSAGES: u64 = 1500;
/// Number of server restarts and disconnects per run.
const FAULTS: u64 = 10;
/// Maximum time to wait for progress.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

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
async fn open(seed: u64, kind: &str, config: &Value) -> Box<dyn Sink> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match sink_factory(kind, config).open(sink_context()).await {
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

/// Writes all messages while randomly canceling writes and reopening the sink.
async fn write(seed: u64, kind: &str, config: &Value) {
    let mut rng = SweepRng::of(seed);
    let mut sink = open(seed, kind, config).await;
    let mut next = 0;
    while next < MESSAGES {
        // After a crash, the engine resumes slightly earlier and with different batch boundaries.
        let first = next - rng.roll(30).min(next);
        let last = (next + 1 + rng.roll(100)).min(MESSAGES);
        let batch = messages(first..last);
        let limit = match rng.roll(15) {
            0 => Duration::from_micros(rng.roll(5000)),
            _ => TIMEOUT,
        };
        match timeout(limit, sink.write(&batch)).await {
            Ok(Ok(SinkWriteResult::All)) => {
                next = last;
                continue;
            }
            Ok(Ok(SinkWriteResult::Each(outcomes))) => panic!("seed {seed}: {outcomes:?}"),
            Ok(Err(error)) => assert_retryable(seed, &error),
            Err(_) => {}
        }
        if rng.roll(2) == 0 {
            drop(sink);
            sink = open(seed, kind, config).await;
        } else {
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Reads until every message has arrived, and returns them in stored order. Messages and their
/// position are stored atomically.
async fn read(seed: u64, kind: &str, config: &Value) -> Vec<u64> {
    let mut rng = SweepRng::of(seed ^ 1 << 32);
    let (mut stored, mut distinct, mut position) = (Vec::new(), BTreeSet::new(), None);
    let deadline = Instant::now() + 2 * TIMEOUT;
    while (distinct.len() as u64) < MESSAGES {
        let count = distinct.len();
        assert!(Instant::now() < deadline, "seed {seed}: {count} were read");
        let mut reader = match RabbitmqTestReader::try_open(kind, config, position.clone()).await {
            Ok(reader) => reader,
            Err(error) => {
                assert_retryable(seed, &error);
                sleep(Duration::from_millis(20)).await;
                continue;
            }
        };
        while (distinct.len() as u64) < MESSAGES && rng.roll(40) > 0 {
            // Cancel reads at random times, as the engine does.
            let limit = Duration::from_millis(1 + rng.roll(50));
            let messages = match timeout(limit, reader.read_batch()).await {
                Ok(Ok(messages)) => messages,
                Ok(Err(error)) => {
                    assert_retryable(seed, &error);
                    break;
                }
                Err(_) => Vec::new(),
            };
            let count = distinct.len();
            assert!(Instant::now() < deadline, "seed {seed}: {count} were read");
            if rng.roll(30) == 0 {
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
            let durable = position.as_ref().filter(|_| rng.roll(3) == 0);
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

/// Sends all messages through one queue or stream and checks their order.
async fn round_trip(
    seed: u64,
    proxy: &SeverableTcpProxy,
    kind: &'static str,
    overrides: Value,
    max_in_flight: usize,
) {
    let config = config(proxy.port(), &overrides);
    let mut sink_config = config.clone();
    sink_config["max_in_flight"] = max_in_flight.into();
    let ((), stored) = tokio::join!(write(seed, kind, &sink_config), read(seed, kind, &config));
    let mut next = 0;
    for number in stored {
        assert!(
            number <= next,
            "seed {seed}: {overrides}: {number} came before {next}"
        );
        next = next.max(number + 1);
    }
    assert_eq!(next, MESSAGES);
}

async fn sweep(server: &RabbitMqTestBroker, seed: u64) {
    let client = AmqpTestClient::connect(server).await;
    let [classic, quorum, stream] =
        ["classic", "quorum", "stream"].map(|kind| (format!("sweep-{kind}-{seed}"), kind));
    for (name, kind) in [&classic, &quorum, &stream] {
        client.declare(name, kind, &[]).await;
    }
    drop(client);
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let faults = async {
        let mut rng = SweepRng::of(seed ^ 1 << 33);
        for _ in 0..FAULTS {
            sleep(Duration::from_millis(100 + rng.roll(600))).await;
            match rng.roll(4) {
                0 => block_in_place(|| server.restart_softly()),
                1 => block_in_place(|| server.cut_connections()),
                _ => proxy.cut(),
            }
        }
    };
    let queue_config = |queue: &str| json!({"queue_name": queue});
    let stream_config = json!({"stream_name": stream.0});
    tokio::join!(
        faults,
        round_trip(
            seed,
            &proxy,
            "rabbitmq_queue",
            queue_config(&classic.0),
            1000
        ),
        // During shutdown, a quorum queue may reject messages and accept later ones.
        round_trip(
            seed + 1,
            &proxy,
            "rabbitmq_queue",
            queue_config(&quorum.0),
            1
        ),
        round_trip(seed + 2, &proxy, "rabbitmq", stream_config, 1000),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts the shared broker repeatedly"]
async fn messages_are_read_in_order_despite_kills() {
    let server = RabbitMqTestBroker::shared().write().await;
    for seed in sweep_seeds(RUNS) {
        println!("seed {seed}");
        sweep(&server, seed).await;
    }
}
