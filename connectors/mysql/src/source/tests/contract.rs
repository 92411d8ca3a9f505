//! The source contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceFactory,
    testkit::{SourceDriver, check_source},
};
use serde_json::json;

use super::{CdcReader, SourceServer, WatchedFactory, create_database, factory};

struct MysqlSourceDriver {
    server: SourceServer,
    database: String,
    /// Keeps the canary running.
    watched: Option<WatchedFactory>,
}

#[async_trait]
impl SourceDriver for MysqlSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.database = create_database(&self.server);
        let name = &self.database;
        self.server.sql(&format!(
            "SET sql_log_bin = 0; CREATE TABLE {name}.t (id int AUTO_INCREMENT PRIMARY KEY, text text)"
        ));
        let watched = factory(&self.server, name, &json!({"snapshot": "log"}));
        Arc::clone(&self.watched.insert(watched).factory)
    }

    async fn produce(&mut self, count: usize) {
        // Each row is inserted in its own transaction.
        let name = &self.database;
        let insert = format!("INSERT INTO {name}.t (text) VALUES ('row'); ");
        self.server.sql(&insert.repeat(count));
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn satisfies_source_contract() {
    let mut driver = MysqlSourceDriver {
        server: SourceServer::start_with(&[]),
        database: String::new(),
        watched: None,
    };
    check_source(&mut driver).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_phase_immediately_after_open() {
    let server = SourceServer::shared();
    let name = create_database(server);
    server.sql(&format!("CREATE TABLE {name}.t (id int PRIMARY KEY)"));
    let reader = CdcReader::open(&factory(server, &name, &json!({})), None).await;
    // A source whose first report is empty is never polled for another one.
    assert_ne!(reader.source.report().phase, "");
    reader.close().await;
}
