//! Test servers. Each has a separate account for Hermod, so that a canary can tell Hermod's
//! sessions from the application's.

use std::{
    ops::{Deref, DerefMut},
    sync::LazyLock,
};

use hermod_testkit::SourceCanary;

/// Operations that the tests need from both MySQL and MariaDB.
pub(super) trait TestServer: Sync {
    /// Runs SQL as the application.
    fn run(&self, sql: &str) -> String;

    /// Returns the URL that the application connects to.
    fn root_url(&self) -> String;

    fn canary_on(&self, database: &str) -> SourceCanary;
}

/// Creates Hermod's account with exactly the documented privileges.
const ACCOUNT: &str = "SET sql_log_bin = 0; CREATE USER capture; \
    GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO capture";

pub(super) struct MariaDb(hermod_testkit::MariaDbTestServer);

impl MariaDb {
    /// Returns the server shared by all tests that do not disrupt it.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<MariaDb> = LazyLock::new(|| MariaDb::start_with(&[]));
        &SERVER
    }

    /// Returns the shared server for value tests, which has a different time zone and accepts zero
    /// dates.
    pub(super) fn lenient() -> &'static Self {
        const SETTINGS: &[(&str, &str)] = &[("default-time-zone", "+08:00"), ("sql-mode", "")];
        static SERVER: LazyLock<MariaDb> = LazyLock::new(|| MariaDb::start_with(SETTINGS));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        let server = hermod_testkit::MariaDbTestServer::start_with(settings);
        server.sql(&format!("{ACCOUNT}; GRANT SLAVE MONITOR ON *.* TO capture"));
        Self(server)
    }

    /// Returns the path of the server's Unix socket.
    pub(super) fn socket(&self) -> String {
        self.sql("SELECT @@socket")
    }
}

impl Deref for MariaDb {
    type Target = hermod_testkit::MariaDbTestServer;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for MariaDb {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl TestServer for MariaDb {
    fn run(&self, sql: &str) -> String {
        self.sql(sql)
    }

    fn root_url(&self) -> String {
        self.url()
    }

    fn canary_on(&self, database: &str) -> SourceCanary {
        self.canary(database)
    }
}

/// A real MySQL 8.4 server.
pub(super) struct MySql(hermod_testkit::MySqlTestServer);

impl MySql {
    /// Returns the server shared by all tests that do not disrupt it. GTIDs are disabled.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<MySql> = LazyLock::new(|| MySql::start_with(&[]));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        let server = hermod_testkit::MySqlTestServer::start_with(settings);
        server.sql(ACCOUNT);
        Self(server)
    }
}

impl TestServer for MySql {
    fn run(&self, sql: &str) -> String {
        self.0.sql(sql)
    }

    fn root_url(&self) -> String {
        self.0.url()
    }

    fn canary_on(&self, database: &str) -> SourceCanary {
        self.0.canary(database)
    }
}

/// Returns a table expression with the numbers from 1 to `count` (at most 100,000) as `seq`, which works on both servers.
pub(super) fn numbers(count: u32) -> String {
    let digits: Vec<_> = (0..10).map(|digit| format!("SELECT {digit} d")).collect();
    let digits = digits.join(" UNION ALL ");
    let exponents = 0..=(count - 1).max(1).ilog10();
    let sum = exponents
        .clone()
        .map(|exponent| format!("p{exponent}.d * {}", 10_u32.pow(exponent)));
    let from = exponents.map(|exponent| format!("({digits}) p{exponent}"));
    let (sum, from) = (sum.collect::<Vec<_>>(), from.collect::<Vec<_>>());
    format!(
        "(SELECT seq FROM (SELECT 1 + {} AS seq FROM {}) every WHERE seq <= {count}) numbers",
        sum.join(" + "),
        from.join(", ")
    )
}
