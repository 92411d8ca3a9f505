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

fn is_mariadb_selected() -> bool {
    let selected = std::env::var("HERMOD_TEST_MYSQL").unwrap_or_default();
    matches!(&*selected, "" | "mariadb")
}

/// MariaDB, or the version of MySQL that `HERMOD_TEST_MYSQL` selects.
pub(super) struct SourceServer(hermod_testkit::MariaDbTestServer);

impl SourceServer {
    /// Returns the server shared by all tests that do not disrupt it.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<SourceServer> = LazyLock::new(|| SourceServer::start_with(&[]));
        &SERVER
    }

    /// Returns the shared server for value tests, which has a different time zone and accepts zero
    /// dates.
    pub(super) fn lenient() -> &'static Self {
        const SETTINGS: &[(&str, &str)] = &[("default-time-zone", "+08:00"), ("sql-mode", "")];
        static SERVER: LazyLock<SourceServer> =
            LazyLock::new(|| SourceServer::start_with(SETTINGS));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        Self::with_account(hermod_testkit::MariaDbTestServer::start_with(settings))
    }

    /// Starts a server with the settings for its product.
    pub(super) fn start_either(mariadb: &[(&str, &str)], mysql: &[(&str, &str)]) -> Self {
        Self::start_with(if is_mariadb_selected() {
            mariadb
        } else {
            mysql
        })
    }

    /// Returns a shared MariaDB server, for features that MySQL lacks.
    pub(super) fn shared_mariadb() -> &'static Self {
        static SERVER: LazyLock<SourceServer> = LazyLock::new(|| SourceServer::start_mariadb(&[]));
        if is_mariadb_selected() {
            Self::shared()
        } else {
            &SERVER
        }
    }

    pub(super) fn start_mariadb(settings: &[(&str, &str)]) -> Self {
        Self::with_account(hermod_testkit::MariaDbTestServer::start_mariadb(settings))
    }

    fn with_account(server: hermod_testkit::MariaDbTestServer) -> Self {
        let server = Self(server);
        let privilege = server.dialect("SLAVE MONITOR", "XA_RECOVER_ADMIN");
        server.sql(&format!("{ACCOUNT}; GRANT {privilege} ON *.* TO capture"));
        server
    }

    /// Returns the SQL for this server's product.
    pub(super) fn dialect<'a>(&self, mariadb: &'a str, mysql: &'a str) -> &'a str {
        if self.is_mariadb() { mariadb } else { mysql }
    }

    /// Removes all binlog files, so that their names are used again.
    pub(super) fn reset_binlog(&self) {
        self.sql(self.dialect("RESET MASTER", "RESET BINARY LOGS AND GTIDS"));
    }

    /// Kills all connections of an account.
    pub(super) fn disconnect(&self, user: &str) {
        let sql = format!("SELECT ID FROM information_schema.PROCESSLIST WHERE USER = '{user}'");
        for id in self.sql(&sql).lines() {
            // The connection may have ended by itself.
            hermod_testkit::DatabaseServer::run(&self.0, "test", &format!("KILL {id}")).ok();
        }
    }

    /// Returns the path of the server's Unix socket.
    pub(super) fn socket(&self) -> String {
        self.sql("SELECT @@socket")
    }
}

impl Deref for SourceServer {
    type Target = hermod_testkit::MariaDbTestServer;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for SourceServer {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl TestServer for SourceServer {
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

/// MySQL 8.4, or 9.x if `HERMOD_TEST_MYSQL` selects it.
pub(super) struct MySql(hermod_testkit::MySqlTestServer);

impl MySql {
    /// Returns the server shared by all tests that do not disrupt it.
    pub(super) fn shared() -> &'static Self {
        static SERVER: LazyLock<MySql> = LazyLock::new(|| MySql::start_with(&[]));
        &SERVER
    }

    pub(super) fn start_with(settings: &[(&str, &str)]) -> Self {
        Self::with_account(hermod_testkit::MySqlTestServer::start_with(settings))
    }

    pub(super) fn start_version_9() -> Self {
        Self::with_account(hermod_testkit::MySqlTestServer::start_version("9", &[]))
    }

    fn with_account(server: hermod_testkit::MySqlTestServer) -> Self {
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

/// Returns a table expression with the numbers from 1 to `count` (at most 100,000) as `seq`, which
/// works on both servers.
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
