//! The server that holds the copies.

use hermod_testkit::ClickHouseTestServer;
use serde_json::{Value, json};

use super::server::{Dialect, TestDatabaseServer};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TargetKind {
    Sql(Dialect),
    ClickHouse,
}

/// A fault in the network between the sink and ClickHouse.
#[derive(Clone, Copy, Debug)]
pub(super) enum RequestFault {
    /// The next statement that contains this text runs, but its response is lost.
    LoseResponse(&'static str),
    /// The next such statement fails for the sink, but is still on its way.
    Delay(&'static str),
    /// The delayed statements arrive.
    Release,
}

pub(super) enum TargetServer {
    Sql(TestDatabaseServer),
    ClickHouse(ClickHouseTestServer),
}

impl TargetServer {
    pub(super) fn start(kind: TargetKind) -> Self {
        match kind {
            TargetKind::Sql(dialect) => Self::Sql(TestDatabaseServer::start(dialect)),
            TargetKind::ClickHouse => Self::ClickHouse(ClickHouseTestServer::start()),
        }
    }

    pub(super) fn sql_server(&self) -> &TestDatabaseServer {
        match self {
            Self::Sql(server) => server,
            Self::ClickHouse(_) => panic!("this test needs a PostgreSQL or MySQL target"),
        }
    }

    pub(super) fn create(&self, database: &str) {
        match self {
            Self::Sql(server) => server.server().create(database),
            Self::ClickHouse(server) => {
                server.query(&format!("CREATE DATABASE {database}"));
                // For tables this small, threads cost more than they save.
                server.query("SET max_threads = 1, max_final_threads = 1");
            }
        }
    }

    pub(super) fn remove(&self, database: &str) {
        match self {
            Self::Sql(server) => server.server().remove(database),
            Self::ClickHouse(server) => {
                server.clear_faults();
                server.release_requests();
                server.query(&format!("DROP DATABASE {database} SYNC"));
            }
        }
    }

    /// Runs SQL. ClickHouse takes one statement, whose table names must be qualified.
    pub(super) fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        match self {
            Self::Sql(server) => server.run(database, sql),
            Self::ClickHouse(server) => server.try_query(sql).map_err(|error| error.to_string()),
        }
    }

    /// Evaluates an expression over a table's current rows.
    pub(super) fn select(
        &self,
        database: &str,
        table: &str,
        expression: &str,
    ) -> Result<String, String> {
        let query = match self {
            Self::Sql(_) => format!("SELECT {expression} FROM {table}"),
            Self::ClickHouse(_) => format!("SELECT {expression} FROM {database}.{table} FINAL"),
        };
        self.run(database, &query)
    }

    /// Deletes a third of a table's rows, and gives another third wrong values.
    pub(super) fn damage(&self, database: &str, table: &str) -> Result<String, String> {
        if let Self::Sql(server) = self {
            let sql = format!(
                "DELETE FROM {table} WHERE n % 3 = 0; UPDATE {table} SET n = -n WHERE n % 3 = 1"
            );
            return server.run(database, &sql);
        }

        // A key column cannot be updated. Of two rows with the same version, the later one wins.
        let sql = format!(
            "INSERT INTO {database}.{table} \
             SELECT * REPLACE (if(n % 3 = 1, -n, n) AS n, n % 3 = 0 AS _hermod_deleted) \
             FROM {database}.{table} FINAL SETTINGS prefer_column_name_to_alias = 1"
        );
        self.run(database, &sql)
    }

    /// Kills the server and starts it again.
    pub(super) fn restart(&mut self) {
        match self {
            Self::Sql(server) => server.restart(),
            Self::ClickHouse(server) => server.restart(),
        }
    }

    /// Does nothing to a SQL server.
    pub(super) fn inject(&self, fault: RequestFault) {
        let Self::ClickHouse(server) = self else {
            return;
        };
        match fault {
            RequestFault::LoseResponse(pattern) => server.lose_response(pattern),
            RequestFault::Delay(pattern) => server.hold_request(pattern),
            RequestFault::Release => server.release_requests(),
        }
    }

    pub(super) fn sink_document(&self, id: &str, database: &str) -> Value {
        match self {
            Self::Sql(server) => server.sink_document(id, database),
            Self::ClickHouse(server) => json!({
                "id": id,
                "type": "clickhouse",
                "config": {"url": server.url(), "database": database},
                // The default would gather most of a run in a few batches.
                "batch": {"wait": "20ms"},
                // Faults come in runs, after which the default backoff would take many seconds.
                "retry": {"max_retries": 0, "interval": "20ms", "interval_max": "200ms"},
            }),
        }
    }
}
