//! Runs the source contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceFactory,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::json;
use tempfile::TempDir;

use super::{config, factory, sqlite, sqlite_url};

/// The database that the suite fills and, if it is a server, kills.
enum SqlTestBackend {
    Postgres(PostgresTestServer),
    MariaDb(MariaDbTestServer),
    Sqlite(TempDir),
}

/// A table in which every four rows share a timestamp.
struct SqlQueryDriver {
    backend: SqlTestBackend,
    resets: usize,
    rows: usize,
}

impl SqlQueryDriver {
    fn new(backend: SqlTestBackend) -> Self {
        Self {
            backend,
            resets: 0,
            rows: 0,
        }
    }

    fn sql(&self, sql: &str) {
        match &self.backend {
            SqlTestBackend::Postgres(server) => drop(server.psql(sql)),
            SqlTestBackend::MariaDb(server) => drop(server.sql(sql)),
            SqlTestBackend::Sqlite(dir) => drop(sqlite(&dir.path().join("suite.db"), sql)),
        }
    }
}

#[async_trait]
impl SourceDriver for SqlQueryDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.resets += 1;
        self.rows = 0;
        let table = format!("suite_{}", self.resets);
        self.sql(&format!(
            "CREATE TABLE {table} (id integer PRIMARY KEY, at timestamp NOT NULL, note varchar(20))"
        ));
        let url = match &self.backend {
            SqlTestBackend::Postgres(server) => server.url(),
            SqlTestBackend::MariaDb(server) => server.url(),
            SqlTestBackend::Sqlite(dir) => sqlite_url(&dir.path().join("suite.db")),
        };
        factory(&config(
            &url,
            json!({"table": table, "incremental_column": "at"}),
        ))
    }

    async fn produce(&mut self, count: usize) {
        let row = |index: usize| {
            let second = index / 4;
            format!(
                "({index}, '2026-12-20 10:{:02}:{:02}', 'row {index}')",
                second / 60,
                second % 60
            )
        };
        let rows: Vec<_> = (self.rows..self.rows + count).map(row).collect();
        self.rows += count;
        self.sql(&format!(
            "INSERT INTO suite_{} VALUES {}",
            self.resets,
            rows.join(", ")
        ));
    }

    async fn restart(&mut self) -> bool {
        match &mut self.backend {
            SqlTestBackend::Postgres(server) => server.restart(),
            SqlTestBackend::MariaDb(server) => server.restart(),
            SqlTestBackend::Sqlite(_) => return false,
        }
        true
    }
}

#[tokio::test]
async fn source_sql_query_postgres() {
    let server = PostgresTestServer::start();
    check_source(&mut SqlQueryDriver::new(SqlTestBackend::Postgres(server))).await;
}

#[tokio::test]
#[ignore = "long: repeats the scenario with another server"]
async fn source_sql_query_mariadb() {
    let server = MariaDbTestServer::start();
    check_source(&mut SqlQueryDriver::new(SqlTestBackend::MariaDb(server))).await;
}

#[tokio::test]
async fn source_sql_query_sqlite() {
    let dir = tempfile::tempdir().unwrap();
    check_source(&mut SqlQueryDriver::new(SqlTestBackend::Sqlite(dir))).await;
}
