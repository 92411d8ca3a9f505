//! The source contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceEntry, SourceFactory, SourceOpener,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::PostgresTestServer;
use serde_json::json;

use super::PostgresCdcSource;

struct PostgresSourceDriver {
    server: PostgresTestServer,
    count: usize,
}

#[async_trait]
impl SourceDriver for PostgresSourceDriver {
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
        let opener = SourceEntry::of::<PostgresCdcSource>().configure(&config);
        match opener.unwrap_or_else(|problems| panic!("{problems}")) {
            SourceOpener::Pull(factory) => factory,
            SourceOpener::Push { .. } => panic!("expected a pull source"),
        }
    }

    async fn produce(&mut self, count: usize) {
        // Each row is inserted in its own transaction.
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
async fn satisfies_source_contract() {
    // Each check in the suite uses its own slot.
    let settings = [("wal_level", "logical"), ("max_replication_slots", "100")];
    let server = PostgresTestServer::start_with(&settings);
    let _canary = server.canary("postgres", "public");
    check_source(&mut PostgresSourceDriver { server, count: 0 }).await;
}
