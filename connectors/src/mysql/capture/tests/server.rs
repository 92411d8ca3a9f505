//! The tests' servers, each with an account for Hermod, by which a canary tells it from the application.

use std::{
    ops::{Deref, DerefMut},
    sync::LazyLock,
};

use hermod_testkit::Canary;

/// What the tests need of MySQL and MariaDB alike.
pub(super) trait Server: Sync {
    /// Runs SQL as the application.
    fn run(&self, sql: &str) -> String;

    /// Returns the application's address.
    fn root_url(&self) -> String;

    fn canary_on(&self, database: &str) -> Canary;
}

/// The account has the documented privileges and no others.
const ACCOUNT: &str = "SET sql_log_bin = 0; CREATE USER capture; \
    GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO capture";

pub(super) struct MariaDb(hermod_testkit::MariaDb);

impl MariaDb {
    /// Returns the server that all tests share that do not harm it.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<MariaDb> = LazyLock::new(|| MariaDb::start_with(&[]));
        &SERVER
    }

    /// Returns a shared server for tests of values: its time zone is not ours, and it takes zero dates.
    pub(super) fn lenient() -> &'static Self {
        const SETTINGS: &[(&str, &str)] = &[("default-time-zone", "+08:00"), ("sql-mode", "")];
        static SERVER: LazyLock<MariaDb> = LazyLock::new(|| MariaDb::start_with(SETTINGS));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        let server = hermod_testkit::MariaDb::start_with(settings);
        server.sql(&format!("{ACCOUNT}; GRANT SLAVE MONITOR ON *.* TO capture"));
        Self(server)
    }

    /// Returns the path of the server's Unix socket.
    pub(super) fn socket(&self) -> String {
        self.sql("SELECT @@socket")
    }
}

impl Deref for MariaDb {
    type Target = hermod_testkit::MariaDb;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for MariaDb {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Server for MariaDb {
    fn run(&self, sql: &str) -> String {
        self.sql(sql)
    }

    fn root_url(&self) -> String {
        self.url()
    }

    fn canary_on(&self, database: &str) -> Canary {
        self.canary(database)
    }
}

/// A real MySQL 8.4.
pub(super) struct MySql(hermod_testkit::MySql);

impl MySql {
    /// Returns the server that all tests share that do not harm it. Its GTIDs are off.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<MySql> = LazyLock::new(|| MySql::start_with(&[]));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        let server = hermod_testkit::MySql::start_with(settings);
        server.sql(ACCOUNT);
        Self(server)
    }
}

impl Server for MySql {
    fn run(&self, sql: &str) -> String {
        self.0.sql(sql)
    }

    fn root_url(&self) -> String {
        self.0.url()
    }

    fn canary_on(&self, database: &str) -> Canary {
        self.0.canary(database)
    }
}

/// Returns a table expression with the numbers from 1 to `count` (at most 100,000) as `seq`, which works on both servers.
pub(super) fn numbers(count: u32) -> String {
    let digits: Vec<_> = (0..10).map(|digit| format!("SELECT {digit} d")).collect();
    let digits = digits.join(" UNION ALL ");
    let places = 0..=(count - 1).max(1).ilog10();
    let sum = places
        .clone()
        .map(|at| format!("p{at}.d * {}", 10_u32.pow(at)));
    let from = places.map(|at| format!("({digits}) p{at}"));
    let (sum, from) = (sum.collect::<Vec<_>>(), from.collect::<Vec<_>>());
    format!(
        "(SELECT seq FROM (SELECT 1 + {} AS seq FROM {}) every WHERE seq <= {count}) numbers",
        sum.join(" + "),
        from.join(", ")
    )
}
