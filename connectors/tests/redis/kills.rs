//! Interruptions of every kind at any moment while messages go into a stream and out of it. In the end each is there once, in
//! order, and each was read.
//!
//! `make sweep-redis` runs more of it. A run is made from its seed; how server, writer and readers take turns is not.

use std::{collections::BTreeSet, time::Duration};

use hermod_sdk::{Batch, ConnectorError, Message, Policy, Sink, Written};
use hermod_testkit::{Dice, Redis, sweep_seeds};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{Reader, batch, payload, sink_factory};

/// Runs that every test of the whole repository makes.
const RUNS: u64 = 2;
/// Messages of one run.
const MESSAGES: u64 = 6000;
/// How long anything may take to go on.
const PATIENCE: Duration = Duration::from_mins(1);

async fn pause(dice: &mut Dice, micros: u64) {
    sleep(Duration::from_micros(dice.roll(micros))).await;
}

/// Fails unless it is an error after which the engine tries again.
fn forgive(seed: u64, error: &ConnectorError) {
    let report = error.report();
    assert_eq!(
        error.kind().policy(),
        Policy::Pause,
        "seed {seed}: {report}"
    );
}

fn messages(range: std::ops::Range<u64>) -> Batch {
    let message =
        |n: u64| Message::new(format!("id-{n}"), n.to_string()).with_key((n % 7).to_string());
    batch(range.map(message))
}

/// Opens as the engine does it: again and again.
async fn open(seed: u64, config: &Value) -> Box<dyn Sink> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let context = hermod_sdk::SinkContext {
            workflow: "w".into(),
            sink: "s".into(),
            stream: "n1/1".into(),
            epoch: 1,
            tenure: hermod_sdk::Tenure::Owner,
        };
        match sink_factory(config).open(context).await {
            Ok(sink) => return sink,
            Err(error) => forgive(seed, &error),
        }
        assert!(
            Instant::now() < deadline,
            "seed {seed}: the sink does not open"
        );
        sleep(Duration::from_millis(20)).await;
    }
}

/// Writes all messages while the server is killed, connections are cut, and the sink is dropped.
async fn write(seed: u64, config: Value, mut server: Redis) -> Redis {
    let mut dice = Dice::of(seed);
    let mut sink = open(seed, &config).await;
    let mut next = 0;
    while next < MESSAGES {
        // After a crash the engine begins a little earlier, and cuts its batches otherwise.
        let first = next - dice.roll(30).min(next);
        let last = (next + 1 + dice.roll(200)).min(MESSAGES);
        let batch = messages(first..last);
        let ends = dice.roll(12);
        let written = match ends {
            0 => {
                let limit = Duration::from_micros(dice.roll(3000));
                timeout(limit, sink.write(&batch)).await.ok()
            }
            1 | 2 => {
                let strike = async {
                    pause(&mut dice, 3000).await;
                    let strike = move || {
                        if ends == 1 {
                            server.restart();
                        } else {
                            server.cli(&["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"]);
                        }
                        server
                    };
                    spawn_blocking(strike).await.expect("the server comes back")
                };
                let (written, back) = tokio::join!(sink.write(&batch), strike);
                server = back;
                Some(written)
            }
            _ => Some(sink.write(&batch).await),
        };
        let is_dropped = written.is_none();
        match written {
            Some(Ok(Written::All)) => {
                next = last;
                continue;
            }
            Some(Ok(Written::Each(outcomes))) => panic!("seed {seed}: {outcomes:?}"),
            Some(Err(error)) => forgive(seed, &error),
            None => {}
        }
        if dice.roll(2) == 0 || is_dropped {
            drop(sink);
            sink = open(seed, &config).await;
        } else {
            sleep(Duration::from_millis(20)).await;
        }
    }
    server
}

/// Reads until every message came, and returns them in the order in which they were stored. What was read is stored together
/// with its place, or not at all.
async fn read(seed: u64, config: Value, acknowledges: bool) -> Vec<u64> {
    let mut dice = Dice::of(seed ^ 1 << 32);
    let (mut stored, mut known, mut position) = (Vec::new(), BTreeSet::new(), None);
    let deadline = Instant::now() + PATIENCE;
    while (known.len() as u64) < MESSAGES {
        assert!(
            Instant::now() < deadline,
            "seed {seed}: {} were read",
            known.len()
        );
        let mut reader = match Reader::try_open(&config, position.clone()).await {
            Ok(reader) => reader,
            Err(error) => {
                forgive(seed, &error);
                sleep(Duration::from_millis(20)).await;
                continue;
            }
        };
        while (known.len() as u64) < MESSAGES && dice.roll(25) > 0 {
            // Reads are dropped now and then, as those of the engine are; some may take what a busy machine needs.
            let limit = match dice.roll(4) {
                0 => Duration::from_secs(1),
                _ => Duration::from_micros(500 + dice.roll(20_000)),
            };
            let Ok(read) = timeout(limit, reader.batch()).await else {
                continue;
            };
            let messages = match read {
                Ok(messages) => messages,
                Err(error) => {
                    forgive(seed, &error);
                    break;
                }
            };
            if dice.roll(20) == 0 {
                // A crash before it was stored.
                break;
            }
            let numbers = messages
                .iter()
                .map(|message| payload(message).parse().unwrap());
            let numbers: Vec<u64> = numbers.collect();
            known.extend(numbers.iter().copied());
            stored.extend(numbers);
            position.clone_from(&reader.position);
            let safe = position
                .as_ref()
                .filter(|_| acknowledges && dice.roll(3) == 0);
            if let Some(safe) = safe
                && let Err(error) = reader.source.acknowledge(safe).await
            {
                forgive(seed, &error);
                break;
            }
        }
    }
    stored
}

async fn sweep(server: Redis, seed: u64) -> Redis {
    let stream = format!("sweep-{seed}");
    let config = super::config(&server, &stream, &json!({}));
    let mut grouped = config.clone();
    grouped["group"] = json!("g");
    let (server, alone, in_group) = tokio::join!(
        write(seed, config.clone(), server),
        read(seed, config, false),
        read(seed, grouped, true)
    );
    let expected: Vec<u64> = (0..MESSAGES).collect();
    let entries = "local all = {} for _, e in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do all[#all + 1] = e[2][#e[2]] end return all";
    let entries = server.cli(&["EVAL", entries, "1", &stream]);
    let entries: Vec<u64> = entries.lines().map(|line| line.parse().unwrap()).collect();
    assert!(
        entries == expected,
        "seed {seed}: the stream holds {} entries",
        entries.len()
    );
    assert!(
        alone == expected,
        "seed {seed}: {} messages were read",
        alone.len()
    );
    let in_group: BTreeSet<u64> = in_group.into_iter().collect();
    assert!(
        in_group.into_iter().eq(expected),
        "seed {seed}: the group misses messages"
    );
    server.cli(&["FLUSHALL"]);
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_killed_each_message_is_there_once_and_is_read() {
    let mut server = Redis::start_durable();
    for seed in sweep_seeds(RUNS) {
        println!("seed {seed}");
        server = sweep(server, seed).await;
    }
}
