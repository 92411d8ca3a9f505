//! The capture against a real MariaDB and a real MySQL.

mod again;
mod cases;
mod contract;
mod copying;
mod failover;
mod kills;
mod login;
mod safety;
mod server;
mod setup;
mod values;

use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{
    ConnectorError, Message, Position, Read, ReadLimit, Source, SourceContext, SourceEntry,
    SourceFactory, SourceOpener,
};
use hermod_testkit::Canary;
use serde_json::{Value, json};

use super::source::MysqlCapture;
use crate::mysql::{
    address::{Address, Parts},
    session::Session,
};
use server::{MariaDb, MySql, Server, numbers};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Makes a database of the test's own.
fn database(server: &dyn Server) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let name = format!("d{}", COUNT.fetch_add(1, Ordering::Relaxed));
    server.run(&format!("CREATE DATABASE {name} CHARACTER SET utf8mb4"));
    name
}

/// Opens a session of the application.
async fn application(server: &dyn Server) -> Session {
    connect(server.root_url()).await
}

async fn connect(url: String) -> Session {
    let parts = Parts {
        url: Some(url),
        ..Parts::default()
    };
    let address = Address::of(parts, Duration::from_mins(1)).unwrap();
    Session::connect(&address).await.unwrap()
}

/// Reads one of the server's counters.
fn status(server: &dyn Server, name: &str) -> u64 {
    let row = server.run(&format!("SHOW GLOBAL STATUS LIKE '{name}'"));
    row.split('\t').next_back().unwrap().parse().unwrap()
}

/// A source's factory, with a canary on its database that runs for as long as the factory or one of its readers exists.
#[derive(Clone)]
struct WatchedFactory {
    factory: Arc<dyn SourceFactory>,
    canary: Arc<Canary>,
}

impl Deref for WatchedFactory {
    type Target = dyn SourceFactory;

    fn deref(&self) -> &Self::Target {
        &*self.factory
    }
}

fn factory(server: &dyn Server, database: &str, more: &Value) -> WatchedFactory {
    let url = server.root_url().replace("root@", "capture@");
    let mut config = json!({"connection_string": url, "tables": [format!("{database}.*")]});
    for (name, value) in more.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    let opener = SourceEntry::of::<MysqlCapture>().configure(&config);
    match opener.unwrap_or_else(|problems| panic!("{problems}")) {
        SourceOpener::Pull(factory) => WatchedFactory {
            factory,
            canary: Arc::new(server.canary_on(database)),
        },
        SourceOpener::Push { .. } => panic!("it is a source that is read"),
    }
}

/// An open capture, and where it stands.
struct Reader {
    source: Box<dyn Source>,
    position: Option<Position>,
    _canary: Arc<Canary>,
}

impl Reader {
    async fn open(factory: &WatchedFactory, position: Option<Position>) -> Self {
        let opened = Self::try_open(factory, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    async fn try_open(
        factory: &WatchedFactory,
        position: Option<Position>,
    ) -> Result<Self, ConnectorError> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let cx = SourceContext {
            // Captures of other tests read the same server.
            workflow: format!("w{}", COUNT.fetch_add(1, Ordering::Relaxed)).into(),
            source: "s".into(),
            generation: 1,
        };
        let source = factory.open(position.clone(), cx).await?;
        Ok(Self {
            source,
            position,
            _canary: Arc::clone(&factory.canary),
        })
    }

    async fn batch(&mut self, limit: ReadLimit) -> Result<Vec<Message>, ConnectorError> {
        let read = tokio::time::timeout(Duration::from_secs(30), self.source.read(limit));
        match read.await.expect("something comes")? {
            Read::Batch(batch) => {
                self.position = Some(batch.position);
                Ok(batch.messages)
            }
            Read::End => panic!("a log has no end"),
        }
    }

    /// Reads exactly so many messages.
    async fn read(&mut self, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let limit = ReadLimit {
                messages: count - messages.len(),
                ..LIMIT
            };
            let batch = self.batch(limit).await;
            messages.extend(batch.unwrap_or_else(|error| panic!("{}", error.report())));
        }
        messages
    }

    /// Reads until it fails.
    async fn failure(&mut self) -> ConnectorError {
        loop {
            if let Err(error) = self.batch(LIMIT).await {
                return error;
            }
        }
    }

    async fn close(mut self) {
        self.source.close().await.unwrap();
    }
}

fn payload(message: &Message) -> String {
    String::from_utf8(message.payload.bytes().to_vec()).unwrap()
}

/// Spells a message for comparing: operation, key, payload.
fn told(message: &Message) -> String {
    let key = message
        .key
        .as_ref()
        .map(|key| String::from_utf8_lossy(key).into_owned());
    format!(
        "{} {} {}",
        message.operation.name(),
        key.unwrap_or_else(|| "-".to_owned()),
        payload(message)
    )
}
