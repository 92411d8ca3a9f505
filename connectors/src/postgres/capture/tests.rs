//! Captures of a real server.

mod again;
mod contract;
mod copying;
mod gaps;
mod identity;
mod kills;
mod layout;
mod locks;
mod login;
mod setup;
mod stream;
mod values;

use std::{
    collections::BTreeMap,
    sync::{
        OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{
    ConnectorError, Message, Operation, Position, Read, ReadLimit, Source, SourceConnector as _,
    SourceContext,
};
use hermod_testkit::{Canary, Postgres};
use serde_json::Value;
use tokio::time::timeout;

use super::{PostgresCapture, PostgresCaptureConfig, PostgresPlace, PostgresSnapshot};

/// Longest wait for something that is to come.
const PATIENCE: Duration = Duration::from_mins(1);
const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Starts a server whose log has what capture needs.
fn start() -> Postgres {
    Postgres::start_with(&[("wal_level", "logical")])
}

/// One server for all tests that do not harm it, with capacity for all of them.
fn shared() -> &'static Postgres {
    static SERVER: OnceLock<Postgres> = OnceLock::new();
    SERVER.get_or_init(|| {
        Postgres::start_with(&[
            ("wal_level", "logical"),
            ("max_replication_slots", "100"),
            ("max_wal_senders", "100"),
            ("max_connections", "300"),
        ])
    })
}

/// A schema of the test's own, with a slot and a publication of its own, and a canary on its tables.
struct Site<'a> {
    server: &'a Postgres,
    name: String,
    config: PostgresCaptureConfig,
    canary: Canary,
}

impl<'a> Site<'a> {
    /// Makes the schema and runs statements in it.
    fn new(server: &'a Postgres, tables: &[&str], sql: &str) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("c{}", COUNT.fetch_add(1, Ordering::Relaxed));
        server.psql(&format!("CREATE SCHEMA {name}"));
        let tables = tables.iter().map(|table| format!("{name}.{table}"));
        let mut config = PostgresCaptureConfig::new(tables);
        config.connection_string = Some(hermod_sdk::Secret::new(server.url()));
        config.slot_name = Some(name.clone());
        config.publication_name = Some(name.clone());
        config.heartbeat_ms = 3_600_000;
        let site = Self::on(server, &name, &config);
        if !sql.is_empty() {
            site.run(sql);
        }
        site
    }

    /// Goes on with a schema that is there already.
    fn on(server: &'a Postgres, name: &str, config: &PostgresCaptureConfig) -> Self {
        Self {
            server,
            name: name.to_owned(),
            config: config.clone(),
            canary: server.canary("postgres", name),
        }
    }

    fn context(&self) -> SourceContext {
        SourceContext {
            workflow: self.name.clone().into(),
            source: "s".into(),
            generation: 1,
        }
    }

    /// Runs statements in the schema, as one transaction.
    fn run(&self, sql: &str) -> String {
        let name = &self.name;
        self.server
            .psql(&format!("SET search_path = {name}, public; {sql}"))
    }

    async fn open(&self, position: Option<Position>) -> Result<PostgresCapture, ConnectorError> {
        timeout(
            PATIENCE,
            PostgresCapture::open(self.config.clone(), position, self.context()),
        )
        .await
        .expect("a capture opens in time")
    }

    /// Begins a capture of changes only.
    async fn follow(&mut self) -> PostgresCapture {
        self.config.snapshot = PostgresSnapshot::Never;
        self.open(None)
            .await
            .unwrap_or_else(|error| panic!("{}", error.report()))
    }

    fn confirmed(&self) -> super::Lsn {
        let name = &self.name;
        let text = self.server.psql(&format!(
            "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = '{name}'"
        ));
        text.parse().expect("the slot has a place")
    }
}

/// Reads messages until there are so many.
async fn read(capture: &mut PostgresCapture, count: usize) -> (Vec<Message>, Position) {
    let (mut all, mut position) = (Vec::new(), None);
    while all.len() < count {
        let limit = ReadLimit {
            messages: count - all.len(),
            ..LIMIT
        };
        let read = timeout(PATIENCE, capture.read(limit)).await;
        let read =
            read.unwrap_or_else(|_| panic!("{} of {count} messages came: {all:?}", all.len()));
        match read.unwrap_or_else(|error| panic!("{}", error.report())) {
            Read::Batch(batch) => {
                all.extend(batch.messages);
                position = Some(batch.position);
            }
            Read::End => panic!("a capture has no end"),
        }
    }
    (all, position.expect("something was read"))
}

fn payload(message: &Message) -> String {
    String::from_utf8(message.payload.bytes().to_vec()).expect("JSON is text")
}

fn key(message: &Message) -> String {
    let key = message.key.as_ref().expect("the table has a key");
    String::from_utf8(key.to_vec()).expect("a key is text")
}

fn place(position: &Position) -> PostgresPlace {
    position.decode().expect("a position of ours")
}

/// What a sink that upserts by key holds after these messages. Columns that a change left alone stay as they are.
#[derive(Debug, Default, PartialEq)]
struct Folded(BTreeMap<String, Value>);

impl Folded {
    fn take(&mut self, messages: &[Message]) {
        for message in messages {
            self.apply(message);
        }
    }

    fn apply(&mut self, message: &Message) {
        if message.table_event().is_some() {
            self.0.clear();
            return;
        }
        let key = key(message);
        if message.operation == Operation::Delete {
            self.0.remove(&key);
            return;
        }
        let new: Value =
            serde_json::from_slice(&message.payload.bytes()).expect("a payload is JSON");
        let row = self.0.entry(key).or_insert_with(|| serde_json::json!({}));
        for (name, value) in new.as_object().expect("a payload is an object") {
            row[name] = value.clone();
        }
    }
}

/// What the table `t` holds.
fn table(site: &Site<'_>) -> Folded {
    let rows = site.run("SELECT id || chr(9) || to_json(t) FROM t");
    let row = |line: &str| {
        let (key, row) = line.split_once('\t').expect("a tab parts them");
        (
            key.to_owned(),
            serde_json::from_str(row).expect("the server writes JSON"),
        )
    };
    Folded(rows.lines().map(row).collect())
}

/// Compares what a sink holds with the table, row by row, so that a difference can be read.
fn assert_same(folded: &Folded, site: &Site<'_>) {
    let wanted = table(site);
    let short =
        |row: Option<&Value>| row.map(|row| row.to_string().chars().take(80).collect::<String>());
    let keys = wanted.0.keys().chain(folded.0.keys());
    let differs = |key: &&String| folded.0.get(*key) != wanted.0.get(*key);
    let lines = keys.filter(differs).map(|key| {
        format!(
            "{key}: {:?} in place of {:?}",
            short(folded.0.get(key)),
            short(wanted.0.get(key))
        )
    });
    let lines: std::collections::BTreeSet<_> = lines.collect();
    let first: Vec<_> = lines.iter().take(10).collect();
    assert!(
        lines.is_empty(),
        "{} of {} rows differ: {first:#?}",
        lines.len(),
        wanted.0.len()
    );
}

/// Whether a message says that the row of a key was inserted while the stream was followed.
fn inserts(message: &Message, wanted: &str) -> bool {
    message.operation == Operation::Create && key(message) == wanted
}
