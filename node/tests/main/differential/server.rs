//! A database server of either kind, as a source or as a target.

use hermod_testkit::{DatabaseServer, MariaDbTestServer, PostgresTestServer, SourceCanary};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
}

impl Dialect {
    pub(super) fn quote(self, name: &str) -> String {
        match self {
            Self::Postgres => format!("\"{name}\""),
            Self::Mysql => format!("`{name}`"),
        }
    }
}

pub(super) enum TestDatabaseServer {
    Postgres(PostgresTestServer),
    Mysql(MariaDbTestServer),
}

impl TestDatabaseServer {
    pub(super) fn start(dialect: Dialect) -> Self {
        if dialect == Dialect::Postgres {
            return Self::Postgres(PostgresTestServer::start_with(&[("wal_level", "logical")]));
        }
        let server = MariaDbTestServer::start();
        // The canary tells Hermod from the application by its user.
        server.sql(
            "CREATE USER reader IDENTIFIED BY 'reads'; \
             GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader",
        );
        Self::Mysql(server)
    }

    pub(super) fn dialect(&self) -> Dialect {
        match self {
            Self::Postgres(_) => Dialect::Postgres,
            Self::Mysql(_) => Dialect::Mysql,
        }
    }

    pub(super) fn server(&self) -> &dyn DatabaseServer {
        match self {
            Self::Postgres(server) => server,
            Self::Mysql(server) => server,
        }
    }

    /// Runs SQL with the server's own client, in UTC. MySQL accepts zero dates.
    pub(super) fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        match self {
            Self::Postgres(server) => server.run(database, sql),
            Self::Mysql(server) => {
                let sql = format!("SET time_zone = '+00:00', sql_mode = ''; {sql}");
                server.run(database, &sql)
            }
        }
    }

    /// Kills the server and starts it again.
    pub(super) fn restart(&mut self) {
        match self {
            Self::Postgres(server) => server.restart(),
            Self::Mysql(server) => server.restart(),
        }
    }

    pub(super) fn canary(&self, database: &str) -> SourceCanary {
        match self {
            Self::Postgres(server) => server.canary(database, "public"),
            Self::Mysql(server) => server.canary(database),
        }
    }

    /// Returns the name under which a source reports a table.
    pub(super) fn qualified_name(&self, database: &str, table: &str) -> String {
        match self {
            Self::Postgres(_) => format!("public.{table}"),
            Self::Mysql(_) => format!("{database}.{table}"),
        }
    }

    /// Returns a source that captures the tables whose names start with `t`.
    pub(super) fn source_document(&self, id: &str, database: &str) -> Value {
        let url = self.server().address(database);
        let (kind, url) = match self {
            Self::Postgres(_) => ("postgres_cdc", url),
            Self::Mysql(_) => ("mysql_cdc", url.replace("root@", "reader:reads@")),
        };
        let tables = [self.qualified_name(database, "t*")];
        let mut config = json!({"connection_string": url, "tables": tables});
        if self.dialect() == Dialect::Postgres {
            // A verification waits for the source's next position.
            config["heartbeat_ms"] = json!(1_000);
        }
        json!({"id": id, "type": kind, "config": config})
    }

    pub(super) fn sink_document(&self, id: &str, database: &str) -> Value {
        let kind = match self {
            Self::Postgres(_) => "postgres",
            Self::Mysql(_) => "mysql",
        };
        let url = self.server().address(database);
        json!({"id": id, "type": kind, "config": {"connection_string": url, "table": "{table}"}})
    }
}
