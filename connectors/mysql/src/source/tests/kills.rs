//! Injects every kind of interruption at random points while rows and schemas change, and checks
//! that the sink ends up matching the tables.
//!
//! `make sweep-mysql` runs more seeds. The seed determines a run, except for how the server and the
//! writers interleave.

mod writer;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorPolicy, Position, ReadLimit, SourceCommand};
use hermod_testkit::{SweepRng, sweep_seeds};
use serde_json::json;
use tokio::task::JoinSet;

use super::{
    CdcReader, LIMIT, SourceServer, WatchedFactory, create_database, factory, is_settled, numbers,
    replica::DatabaseReplica,
};
use crate::source::position::MysqlCdcPosition;
use writer::WorkloadWriter;

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
/// Maximum time to wait for progress.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

/// How a reader is interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Interruption {
    /// The engine crashes and loses what it had read but not stored.
    Crash,
    Close,
    /// All of the source's connections are killed.
    Disconnect,
    /// The server is killed and restarted.
    KillServer,
}

/// The state of one run: what has been stored, and how often each phase was interrupted.
struct SweepRun {
    seed: u64,
    database: String,
    rng: SweepRng,
    replica: DatabaseReplica,
    stored: Option<Position>,
    phases: BTreeMap<&'static str, u32>,
}

/// Returns the name of the phase that a position is in.
fn phase(binlog_position: &MysqlCdcPosition) -> &'static str {
    let snapshot = binlog_position.copy.as_ref();
    match snapshot {
        Some(snapshot) if !snapshot.keyless => "starting",
        Some(snapshot) if snapshot.only.is_some() => "snapshotting one table",
        Some(snapshot) if snapshot.table.is_none() => "switching to the binlog",
        Some(_) => "snapshotting all tables",
        None if binlog_position.ahead.is_some() => "catching up",
        None if binlog_position.events + binlog_position.rows > 0 => "inside a transaction",
        None => "streaming changes",
    }
}

impl SweepRun {
    fn factory(&self, server: &SourceServer, tables: &[&str]) -> WatchedFactory {
        let tables: Vec<_> = tables
            .iter()
            .map(|table| format!("{}.{table}", self.database))
            .collect();
        let overrides = json!({"user": "hermod", "tables": tables, "snapshot_connections": 3});
        factory(server, &self.database, &overrides)
    }

    /// Returns whether the writers use XA transactions in this run.
    fn uses_xa(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    /// Asserts that the engine would retry after this error.
    fn assert_retryable(&self, error: &ConnectorError) {
        assert_eq!(
            error.kind().policy(),
            ErrorPolicy::Pause,
            "seed {}: {}",
            self.seed,
            error.report()
        );
    }

    /// Opens the source, retrying as the engine does.
    async fn open(&mut self, factory: &WatchedFactory) -> CdcReader {
        let deadline = tokio::time::Instant::now() + TIMEOUT;
        loop {
            match CdcReader::try_open(factory, self.stored.clone()).await {
                Ok(reader) => return reader,
                Err(error) => self.assert_retryable(&error),
            }
            assert!(tokio::time::Instant::now() < deadline, "seed {}", self.seed);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Reads a batch and stores it with its position, as the engine's log does. Returns `false` if
    /// the read failed.
    async fn step(&mut self, reader: &mut CdcReader, limit: ReadLimit) -> bool {
        match reader.batch_with_schemas(limit).await {
            Ok(messages) => {
                self.replica.apply(&messages);
                self.stored.clone_from(&reader.position);
                true
            }
            Err(error) => {
                self.assert_retryable(&error);
                false
            }
        }
    }

    fn decoded_position(&self) -> MysqlCdcPosition {
        let position = self
            .stored
            .as_ref()
            .map(|position| position.decode().unwrap());
        position.unwrap_or_default()
    }

    /// Reads for a while, then interrupts the reader.
    async fn round(&mut self, server: &mut SourceServer, tables: &[&str]) {
        let factory = self.factory(server, tables);
        let mut reader = self.open(&factory).await;
        let interruption = match self.rng.roll(8) {
            0..=3 => Interruption::Crash,
            4 => Interruption::Close,
            // A MariaDB crash can lose a prepared transaction that is already in the binlog, and
            // then no result is correct.
            7 if !self.uses_xa() => Interruption::KillServer,
            _ => Interruption::Disconnect,
        };
        let batches = self.rng.roll(40);
        let limit = ReadLimit {
            messages: 1 + self.rng.roll(120) as usize,
            ..LIMIT
        };
        let resnapshot_at = self.rng.roll(batches * 3 + 1);
        for batch_index in 0..batches {
            if batch_index == resnapshot_at {
                let table = tables[self.rng.roll(tables.len() as u64) as usize];
                let command =
                    SourceCommand::snapshot(vec![format!("{}.{table}", self.database).into()]);
                // This may fail, because the table may be renamed at the moment.
                reader.source.command(command).await.ok();
            }
            if !self.step(&mut reader, limit).await {
                return;
            }
        }
        *self
            .phases
            .entry(phase(&self.decoded_position()))
            .or_default() += 1;
        match interruption {
            Interruption::Close => reader.close().await,
            Interruption::Crash => {
                // The last batch is lost in the crash.
                reader.batch(limit).await.ok();
            }
            Interruption::Disconnect => {
                // The source may not have opened its binlog connection yet.
                for index in 0_u32.. {
                    if index.is_multiple_of(100) {
                        server.disconnect("hermod");
                    }
                    if !self.step(&mut reader, limit).await {
                        break;
                    }
                }
            }
            Interruption::KillServer => {
                server.kill();
                while self.step(&mut reader, limit).await {}
                server.restart();
            }
        }
    }
}

impl SweepRun {
    /// Stops the writers, reads the remaining changes, and compares the result with the tables.
    async fn finish(
        &mut self,
        server: &SourceServer,
        tables: &[&str],
        stop_writers: impl Future<Output = ()>,
    ) {
        let factory = self.factory(server, tables);
        let mut reader = self.open(&factory).await;
        // An interruption can duplicate keyless rows until the table is re-snapshotted.
        let command = SourceCommand::snapshot(vec![format!("{}.k", self.database).into()]);
        reader.source.command(command).await.unwrap();
        for _ in 0..5 {
            assert!(self.step(&mut reader, LIMIT).await, "seed {}", self.seed);
        }
        stop_writers.await;
        // `u` is still renamed if the server was killed between the two renames.
        let renamed = format!(
            "SELECT count(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '{}' AND TABLE_NAME = 'away'",
            self.database
        );
        if server.sql(&renamed) == "1" {
            server.sql(&format!("USE {}; RENAME TABLE away TO u", self.database));
        }
        server.sql(&format!(
            "INSERT INTO {}.t (id, n) VALUES (-1, 0)",
            self.database
        ));
        loop {
            assert!(self.step(&mut reader, LIMIT).await, "seed {}", self.seed);
            if is_settled(&self.decoded_position()) && self.replica.has("t", "-1") {
                break;
            }
        }
        reader.close().await;
        for table in tables {
            let differences = self.replica.diff(server, &self.database, table);
            assert!(
                differences.is_empty(),
                "seed {}: `{table}` differs in {} rows: {:?}",
                self.seed,
                differences.len(),
                &differences[..differences.len().min(9)]
            );
        }
    }
}

async fn sweep(server: &mut SourceServer, seed: u64) -> BTreeMap<&'static str, u32> {
    let name = create_database(server);
    server.sql(&format!(
"USE {name}; CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, pad text); \
         CREATE TABLE u (a varchar(20), b int, n int NOT NULL, pad varchar(900), old int, x int DEFAULT 3, PRIMARY KEY (a, b)); \
         CREATE TABLE k (n int, pad varchar(40)); CREATE TABLE late LIKE t; \
         INSERT INTO t SELECT seq, 0, repeat('x', 600 + seq % 90) FROM {}; \
         INSERT INTO u (a, b, n, pad) SELECT concat('a', seq % 9), seq, 0, repeat('y', 700) FROM {}; \
         INSERT INTO k SELECT seq, 'k' FROM {}; INSERT INTO late SELECT * FROM t WHERE id % 3 = 0; \
         CREATE TABLE numbers (seq int PRIMARY KEY) SELECT seq FROM {}; ANALYZE TABLE t, u, late", numbers(2000), numbers(1500), numbers(200), numbers(2600)
    ));
    let mut sweep = SweepRun {
        seed,
        database: name.clone(),
        rng: SweepRng::of(seed),
        replica: DatabaseReplica::default(),
        stored: None,
        phases: BTreeMap::new(),
    };
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = JoinSet::new();
    for index in 1..=2 {
        let rng = SweepRng::of(seed ^ index << 32);
        let stop = Arc::clone(&stop);
        let writer = WorkloadWriter {
            database: name.clone(),
            rng,
            uses_xa: sweep.uses_xa(),
        };
        writers.spawn(writer.run(server.url(), stop));
    }
    let (initial_tables, all_tables) = (&["t", "u", "k"][..], &["t", "u", "k", "late"][..]);
    let rounds = 8 + sweep.rng.roll(8);
    let add_table_round = sweep.rng.roll(rounds);
    for index in 0..rounds {
        let tables = if index < add_table_round {
            initial_tables
        } else {
            all_tables
        };
        sweep.round(server, tables).await;
    }
    let stop_writers = async {
        stop.store(true, Ordering::Relaxed);
        writers.join_all().await;
    };
    sweep.finish(server, all_tables, stop_writers).await;
    server.sql(&format!("DROP DATABASE {name}"));
    sweep.phases
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a fault sweep; the contract suite covers a restart"]
async fn sink_matches_tables_after_any_interruption() {
    let mut server = SourceServer::start_with(&[]);
    server.sql("CREATE USER hermod; GRANT ALL ON *.* TO hermod");
    let mut phases: BTreeMap<_, u32> = BTreeMap::new();
    let seeds = sweep_seeds(RUNS);
    for seed in seeds.clone() {
        println!("seed {seed}");
        for (phase, count) in sweep(&mut server, seed).await {
            *phases.entry(phase).or_default() += count;
        }
    }
    println!("seeds {seeds:?}; interruptions by phase: {phases:?}");
}
