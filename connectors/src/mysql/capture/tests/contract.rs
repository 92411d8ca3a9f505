//! The contract of sources.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceFactory,
    testkit::{SourceDriver, check_source},
};
use serde_json::json;

use super::{MariaDb, Reader, WatchedFactory, database, factory};

struct Table {
    server: MariaDb,
    database: String,
    /// Keeps the canary running.
    watched: Option<WatchedFactory>,
}

#[async_trait]
impl SourceDriver for Table {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.database = database(&self.server);
        let name = &self.database;
        self.server.sql(&format!(
            "CREATE TABLE {name}.t (id int AUTO_INCREMENT PRIMARY KEY, text text)"
        ));
        let watched = factory(&self.server, name, &json!({"snapshot": "log"}));
        Arc::clone(&self.watched.insert(watched).factory)
    }

    async fn produce(&mut self, count: usize) {
        // Each in a transaction of its own.
        let name = &self.database;
        let one = format!("INSERT INTO {name}.t (text) VALUES ('row'); ");
        self.server.sql(&one.repeat(count));
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capture_keeps_the_contract_of_sources() {
    let mut table = Table {
        server: MariaDb::start_with(&[]),
        database: String::new(),
        watched: None,
    };
    check_source(&mut table).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capture_says_what_it_does_as_soon_as_it_is_open() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!("CREATE TABLE {name}.t (id int PRIMARY KEY)"));
    let reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    // A source whose first report is empty is never asked for another one.
    assert_ne!(reader.source.report().phase, "");
    reader.close().await;
}
