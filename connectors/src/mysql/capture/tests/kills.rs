//! Interruptions of every kind at any moment while rows and tables change. What a sink holds in the end is what the tables have.
//!
//! `make sweep-mysql` runs more of it. A run is made from its seed; how the server and its writers take turns is not.

mod mirror;
mod writer;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{ConnectorError, Policy, Position, ReadLimit, SourceCommand};
use hermod_testkit::{Dice, sweep_seeds};
use serde_json::json;
use tokio::task::JoinSet;

use super::{LIMIT, MariaDb, Reader, WatchedFactory, database, factory};
use crate::mysql::capture::position::MysqlPlace;
use mirror::Mirror;
use writer::Writer;

/// Runs that every test of the whole repository makes.
const RUNS: u64 = 1;
/// How long anything may take to go on.
const PATIENCE: Duration = Duration::from_mins(1);

/// What ends a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The engine is gone at once, with what it had read and not stored.
    Crash,
    Close,
    /// All connections of the capture are cut.
    Cut,
    /// The server is killed and comes back.
    Kill,
}

/// One run: the server, what was stored, and how often each phase was interrupted.
struct Sweep {
    seed: u64,
    name: String,
    dice: Dice,
    mirror: Mirror,
    stored: Option<Position>,
    phases: BTreeMap<&'static str, u32>,
}

/// Names what is going on at a place.
fn phase(place: &MysqlPlace) -> &'static str {
    let copy = place.copy.as_ref();
    match copy {
        Some(copy) if !copy.keyless => "begins",
        Some(copy) if copy.only.is_some() => "copies one table",
        Some(copy) if copy.table.is_none() => "hands over to the log",
        Some(_) => "copies all tables",
        None if place.ahead.is_some() => "catches up",
        None if place.events + place.rows > 0 => "inside a transaction",
        None => "reads changes",
    }
}

impl Sweep {
    fn factory(&self, server: &MariaDb, tables: &[&str]) -> WatchedFactory {
        let tables: Vec<_> = tables
            .iter()
            .map(|table| format!("{}.{table}", self.name))
            .collect();
        let more = json!({"user": "hermod", "tables": tables, "snapshot_connections": 3});
        factory(server, &self.name, &more)
    }

    /// Whether applications prepare transactions.
    fn prepares(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    /// Fails unless it is an error after which the engine tries again.
    fn forgive(&self, error: &ConnectorError) {
        assert_eq!(
            error.kind().policy(),
            Policy::Pause,
            "seed {}: {}",
            self.seed,
            error.report()
        );
    }

    /// Opens as the engine does it: again and again.
    async fn open(&mut self, factory: &WatchedFactory) -> Reader {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            match Reader::try_open(factory, self.stored.clone()).await {
                Ok(reader) => return reader,
                Err(error) => self.forgive(&error),
            }
            assert!(tokio::time::Instant::now() < deadline, "seed {}", self.seed);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Reads a batch and stores it with its position, as the engine's log does. Returns false where the reader failed.
    async fn step(&mut self, reader: &mut Reader, limit: ReadLimit) -> bool {
        match reader.batch(limit).await {
            Ok(messages) => {
                self.mirror.take(&messages);
                self.stored.clone_from(&reader.position);
                true
            }
            Err(error) => {
                self.forgive(&error);
                false
            }
        }
    }

    fn place(&self) -> MysqlPlace {
        let position = self
            .stored
            .as_ref()
            .map(|position| position.decode().unwrap());
        position.unwrap_or_default()
    }

    /// Reads for a while, and is interrupted.
    async fn round(&mut self, server: &mut MariaDb, tables: &[&str]) {
        let factory = self.factory(server, tables);
        let mut reader = self.open(&factory).await;
        let end = match self.dice.roll(8) {
            0..=3 => End::Crash,
            4 => End::Close,
            // A crash of MariaDB may take a prepared transaction that stands in its log: then nobody can be right.
            7 if !self.prepares() => End::Kill,
            _ => End::Cut,
        };
        let batches = self.dice.roll(40);
        let limit = ReadLimit {
            messages: 1 + self.dice.roll(120) as usize,
            ..LIMIT
        };
        let again = self.dice.roll(batches * 3 + 1);
        for nth in 0..batches {
            if nth == again {
                let table = tables[self.dice.roll(tables.len() as u64) as usize];
                let command =
                    SourceCommand::snapshot(vec![format!("{}.{table}", self.name).into()]);
                // A table may have another name at this moment.
                reader.source.command(command).await.ok();
            }
            if !self.step(&mut reader, limit).await {
                return;
            }
        }
        *self.phases.entry(phase(&self.place())).or_default() += 1;
        match end {
            End::Close => reader.close().await,
            End::Crash => {
                // What it has read last is lost with it.
                reader.batch(limit).await.ok();
            }
            End::Cut => {
                server.sql("KILL USER hermod");
                while self.step(&mut reader, limit).await {}
            }
            End::Kill => {
                server.kill();
                while self.step(&mut reader, limit).await {}
                server.restart();
            }
        }
    }
}

impl Sweep {
    /// Reads what is left once the writers have stopped, and compares.
    async fn finish(&mut self, server: &MariaDb, tables: &[&str], stops: impl Future<Output = ()>) {
        let factory = self.factory(server, tables);
        let mut reader = self.open(&factory).await;
        // Rows without a key come twice after an interruption, until the table is taken again.
        let command = SourceCommand::snapshot(vec![format!("{}.k", self.name).into()]);
        reader.source.command(command).await.unwrap();
        for _ in 0..5 {
            assert!(self.step(&mut reader, LIMIT).await, "seed {}", self.seed);
        }
        stops.await;
        // It is gone if the server was killed at the wrong moment.
        let renamed = format!(
            "SELECT count(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '{}' AND TABLE_NAME = 'away'",
            self.name
        );
        if server.sql(&renamed) == "1" {
            server.sql(&format!("USE {}; RENAME TABLE away TO u", self.name));
        }
        server.sql(&format!(
            "INSERT INTO {}.t (id, n) VALUES (-1, 0)",
            self.name
        ));
        loop {
            assert!(self.step(&mut reader, LIMIT).await, "seed {}", self.seed);
            let place = self.place();
            let is_whole = place.copy.is_none() && place.again.is_empty() && place.ahead.is_none();
            if is_whole && self.mirror.has("t", "-1") {
                break;
            }
        }
        reader.close().await;
        for table in tables {
            let differs = self.mirror.differs(server, &self.name, table);
            assert!(
                differs.is_empty(),
                "seed {}: `{table}` differs in {} rows: {:?}",
                self.seed,
                differs.len(),
                &differs[..differs.len().min(9)]
            );
        }
    }
}

async fn sweep(server: &mut MariaDb, seed: u64) -> BTreeMap<&'static str, u32> {
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, pad text); \
         CREATE TABLE u (a varchar(20), b int, n int NOT NULL, pad varchar(900), PRIMARY KEY (a, b)); \
         CREATE TABLE k (n int, pad varchar(40)); CREATE TABLE late LIKE t; \
         INSERT INTO t SELECT seq, 0, repeat('x', 600 + seq % 90) FROM seq_1_to_2000; \
         INSERT INTO u SELECT concat('a', seq % 9), seq, 0, repeat('y', 700) FROM seq_1_to_1500; \
         INSERT INTO k SELECT seq, 'k' FROM seq_1_to_200; INSERT INTO late SELECT * FROM t WHERE id % 3 = 0; \
         ANALYZE TABLE t, u, late"
    ));
    let mut sweep = Sweep {
        seed,
        name: name.clone(),
        dice: Dice::of(seed),
        mirror: Mirror::default(),
        stored: None,
        phases: BTreeMap::new(),
    };
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = JoinSet::new();
    for nth in 1..=2 {
        let dice = Dice::of(seed ^ nth << 32);
        let stop = Arc::clone(&stop);
        let writer = Writer {
            name: name.clone(),
            dice,
            prepares: sweep.prepares(),
        };
        writers.spawn(writer.run(server.url(), stop));
    }
    let (few, all) = (&["t", "u", "k"][..], &["t", "u", "k", "late"][..]);
    let rounds = 8 + sweep.dice.roll(8);
    let late = sweep.dice.roll(rounds);
    for nth in 0..rounds {
        let tables = if nth < late { few } else { all };
        sweep.round(server, tables).await;
    }
    let stops = async {
        stop.store(true, Ordering::Relaxed);
        writers.join_all().await;
    };
    sweep.finish(server, all, stops).await;
    server.sql(&format!("DROP DATABASE {name}"));
    sweep.phases
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_killed_the_sink_ends_with_what_the_tables_have() {
    let mut server = MariaDb::start_with(&[]);
    server.sql("CREATE USER hermod; GRANT ALL ON *.* TO hermod");
    let mut phases: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    for seed in seeds.clone() {
        println!("seed {seed}");
        for (phase, count) in sweep(&mut server, seed).await {
            *phases.entry(phase).or_default() += count;
        }
    }
    println!("seeds {seeds:?}; interrupted while the capture {phases:?}");
}
