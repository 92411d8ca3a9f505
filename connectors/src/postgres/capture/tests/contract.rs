//! The contract of sources.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceEntry, SourceFactory, SourceOpener,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::Postgres;
use serde_json::json;

use super::PostgresCapture;

struct Table {
    server: Postgres,
    count: usize,
}

#[async_trait]
impl SourceDriver for Table {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.count += 1;
        let name = format!("t{}", self.count);
        self.server.psql(&format!(
            "CREATE TABLE {name} (id serial PRIMARY KEY, text text)"
        ));
        self.server
            .psql(&format!("CREATE PUBLICATION {name} FOR TABLE {name}"));
        self.server.psql(&format!(
            "SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')"
        ));
        let config = json!({
            "connection_string": self.server.url(),
            "slot_name": name,
            "publication_name": name,
            "tables": [],
            "snapshot": "never",
            "heartbeat_ms": 3_600_000,
        });
        let opener = SourceEntry::of::<PostgresCapture>().configure(&config);
        match opener.unwrap_or_else(|problems| panic!("{problems}")) {
            SourceOpener::Pull(factory) => factory,
            SourceOpener::Push { .. } => panic!("it is a source that is read"),
        }
    }

    async fn produce(&mut self, count: usize) {
        // Each in a transaction of its own.
        let name = format!("t{}", self.count);
        self.server.psql(&format!(
            "DO $$ BEGIN FOR i IN 1..{count} LOOP INSERT INTO {name} (text) VALUES ('row ' || i); COMMIT; END LOOP; END $$"
        ));
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capture_keeps_the_contract_of_sources() {
    // Each check of the suite has a slot of its own.
    let settings = [("wal_level", "logical"), ("max_replication_slots", "100")];
    let server = Postgres::start_with(&settings);
    let _canary = server.canary("postgres", "public");
    check_source(&mut Table { server, count: 0 }).await;
}
