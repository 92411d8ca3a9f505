//! Interruptions of every kind at any moment while messages go from some topics to others.
//!
//! With QoS 1 everything arrives, each topic in its order; after an interruption some comes again. With QoS 2 it arrives once, also where
//! connections break and source and sink are opened anew; a restart of mosquitto repeats some of it. mosquitto keeps sessions in memory, so that its own crash takes what it has confirmed
//! since it last wrote them down: here it writes them down before it is killed.
//!
//! `make sweep-mqtt` runs more of it. A run is made from its seed; how the server and its clients take turns is not.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use hermod_sdk::{
    Batch, ConnectorError, Outcome, Policy, Position, ReadLimit, Sink, SinkContext, Written,
};
use hermod_testkit::{Dice, Mosquitto, Wire, sweep_seeds};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::{Reader, batch, name, payload, sink, sink_context};

/// Runs that every test of the whole repository makes.
const RUNS: u64 = 4;
/// Messages of each topic.
const MESSAGES: usize = 300;
/// Topics.
const TOPICS: usize = 5;

/// What has become of a batch.
enum End {
    Confirmed,
    /// The engine was gone before it knew.
    Crashed,
}

struct Sweep {
    seed: u64,
    dice: Dice,
    server: Option<Mosquitto>,
    wire: Wire,
    source: Value,
    sink: Value,
    /// Whether each message is to arrive once.
    is_once: bool,
    stored: Option<Position>,
    /// Topics and numbers of messages that were confirmed.
    moved: BTreeSet<(String, String)>,
    ends: BTreeMap<&'static str, u32>,
}

impl Sweep {
    /// Fails unless it is an error after which the engine tries again.
    async fn forgive(&self, error: &ConnectorError) {
        let report = error.report();
        let pauses = error.kind().policy() == Policy::Pause;
        assert!(pauses, "seed {}: {report}", self.seed);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }

    fn count(&mut self, end: &'static str) {
        *self.ends.entry(end).or_default() += 1;
    }

    /// A crash of the server, which has written down what it keeps.
    fn crash(&mut self) {
        if !self.is_once && self.dice.roll(20) == 0 {
            let server = self.server.as_mut().unwrap();
            server.save();
            server.kill();
            server.launch();
            self.count("killed the server");
        }
    }

    /// Writes a batch, while something happens to server or connections.
    async fn write_once(
        &mut self,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<Written, ConnectorError> {
        let pause = Duration::from_micros(self.dice.roll(4000));
        match self.dice.roll(16) {
            0 if !self.is_once => {
                let mut server = self.server.take().unwrap();
                let strike = async {
                    tokio::time::sleep(pause).await;
                    let strike = move || {
                        server.end();
                        server.launch();
                        server
                    };
                    spawn_blocking(strike).await.unwrap()
                };
                let (written, server) = tokio::join!(sink.write(batch), strike);
                self.server = Some(server);
                self.count("restarted the server");
                written
            }
            1..=3 => {
                let strike = async {
                    tokio::time::sleep(pause).await;
                    self.wire.cut();
                };
                let (written, ()) = tokio::join!(sink.write(batch), strike);
                self.count("cut the connections");
                written
            }
            _ => sink.write(batch).await,
        }
    }

    /// Writes a batch until all of it is confirmed, as the engine does.
    async fn write(&mut self, sink: &mut dyn Sink, mut left: Batch) -> End {
        while !left.records.is_empty() {
            let patience = Duration::from_micros(self.dice.roll(4000));
            let dies = !self.is_once && self.dice.roll(12) == 0;
            let written = if dies {
                match tokio::time::timeout(patience, sink.write(&left)).await {
                    Ok(written) => written,
                    Err(_) => return End::Crashed,
                }
            } else {
                self.write_once(sink, &left).await
            };
            match written {
                Ok(Written::All) => break,
                Ok(Written::Each(outcomes)) => {
                    let mut outcomes = outcomes.into_iter();
                    left.records.retain(|_| match outcomes.next() {
                        Some(Outcome::Rejected { reason }) => panic!("{reason}"),
                        outcome => outcome != Some(Outcome::Written),
                    });
                }
                Err(error) => self.forgive(&error).await,
            }
        }
        End::Confirmed
    }

    /// Moves messages until something ends it.
    async fn life(&mut self) {
        let mut reader = match Reader::try_open(&self.source, self.stored.clone()).await {
            Ok(reader) => reader,
            Err(error) => return self.forgive(&error).await,
        };
        // The same one each time: it finds what it has left behind.
        let context = SinkContext {
            stream: "test/1".into(),
            ..sink_context()
        };
        let mut sink = match sink(&self.sink).open(context).await {
            Ok(sink) => sink,
            Err(error) => return self.forgive(&error).await,
        };
        while self.moved.len() < TOPICS * MESSAGES {
            let limit = ReadLimit {
                messages: 1 + self.dice.roll(100) as usize,
                bytes: 1 << 20,
            };
            let messages = match reader.limited(limit).await {
                Ok(messages) => messages,
                Err(error) => return self.forgive(&error).await,
            };
            self.crash();
            let named = messages.iter();
            let named = named.map(|message| (message.table.to_string(), payload(message)));
            let named: Vec<_> = named.collect();
            if let End::Crashed = self.write(&mut *sink, batch(messages)).await {
                return self.count("crashed while writing");
            }
            self.stored.clone_from(&reader.position);
            self.moved.extend(named);
            if self.dice.roll(20) == 0 {
                return self.count("crashed between batches");
            }
            let position = self.stored.clone().unwrap();
            if let Err(error) = reader.source.acknowledge(&position).await {
                return self.forgive(&error).await;
            }
        }
    }
}

/// Checks what has arrived of one topic.
fn check(seed: u64, is_once: bool, topic: &str, numbers: &[usize]) {
    let mut next = 0;
    for number in numbers {
        let is_again = *number < next && !is_once;
        assert!(
            *number == next || is_again,
            "seed {seed}: `{topic}` has {number} where {next} belongs"
        );
        // What comes again does so from there on.
        next = number + 1;
    }
    assert_eq!(next, MESSAGES, "seed {seed}: `{topic}` ends too early");
}

async fn sweep(seed: u64) -> BTreeMap<&'static str, u32> {
    let is_once = seed % 2 == 1;
    // All messages wait for a client that is offline, before and after they are moved.
    let server = Mosquitto::start_persistent("max_queued_messages 100000");
    let wire = Wire::to(server.port()).await;
    let url = format!("mqtt://127.0.0.1:{}", wire.port());
    let qos = if is_once { 2 } else { 1 };
    let version = super::VERSIONS[usize::from(seed % 4 < 2)];
    let more = json!({"url": url, "qos": qos, "version": version, "timeout_ms": 10_000});
    let with = |one: &str, value: Value| {
        let mut config = more.clone();
        config[one] = value;
        config
    };
    let end = name("end");
    let listener = ["-i", "end", "-c", "-q", "2", "-t", "to/#", "-F", "%t %p"];
    server.subscribe(&[&listener[..], &["-E"]].concat());
    let mut sweep = Sweep {
        seed,
        dice: Dice::of(seed),
        source: with("topics", json!(["from/+"])),
        sink: with("topic", "to/{table}".into()),
        wire,
        is_once,
        stored: None,
        moved: BTreeSet::new(),
        ends: BTreeMap::new(),
        server: None,
    };
    let first = Reader::open(&sweep.source, None).await;
    sweep.stored = first.close().await;
    let numbers: Vec<_> = (0..MESSAGES).map(|number| number.to_string()).collect();
    for topic in 0..TOPICS {
        let topic = format!("from/{topic}");
        server.publish(&["-t", &topic, "-q", "2"], &numbers.join("\n"));
    }
    sweep.server = Some(server);
    while sweep.moved.len() < TOPICS * MESSAGES {
        sweep.life().await;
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
        check(seed, is_once, &topic, &numbers);
    }
    sweep.ends
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_killed_each_message_arrives_in_order_and_with_qos_2_once() {
    let mut ends: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    for seed in seeds.clone() {
        println!("seed {seed}");
        for (end, count) in sweep(seed).await {
            *ends.entry(end).or_default() += count;
        }
    }
    println!("seeds {seeds:?}: {ends:?}");
}
