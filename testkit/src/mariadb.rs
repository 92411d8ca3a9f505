//! MariaDB servers for tests: dedicated, or shared by all tests in a binary.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::LazyLock,
};

use crate::{
    DatabaseServer, ScopedTestDatabase, SourceCanary,
    daemon::{ServerDaemon, ServerProgram, run_setup_command},
    free_port,
};

/// A test server's data is disposable, so it is killed instead of shut down gracefully.
static PROGRAM: ServerProgram = ServerProgram {
    title: "MariaDB",
    user: Some("mysql"),
    package: "mariadb-server",
    stop_signal: "KILL",
};

/// A running MariaDB server with its own data directory. The binlog has full row images and column
/// names. The user is `root` with no password, and the database is `test`.
pub struct MariaDbTestServer {
    daemon: ServerDaemon,
    port: u16,
    settings: Vec<String>,
}

impl MariaDbTestServer {
    /// Returns the server shared by all tests in a binary. It starts on first use and stops when
    /// the test process exits for any reason.
    ///
    /// A test that kills the server or changes its settings must start its own.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn shared() -> &'static Self {
        // Statics are never dropped, so the watchdog stops the server.
        static SERVER: LazyLock<MariaDbTestServer> = LazyLock::new(MariaDbTestServer::start);
        &SERVER
    }

    /// Starts a server and waits until it accepts connections.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server with additional settings, named as in option files.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter();
        let mut mariadb = Self {
            daemon: ServerDaemon::new(&PROGRAM),
            port: free_port(),
            settings: settings
                .map(|(name, value)| format!("--{name}={value}"))
                .collect(),
        };
        let mut command = mariadb.daemon.command(find_binary("mariadb-install-db"));
        command
            .args(["--no-defaults", "--auth-root-authentication-method=normal"])
            .arg("--skip-name-resolve")
            .arg(format!("--datadir={}", mariadb.data_dir().display()));
        run_setup_command(&mut command);
        mariadb.launch();
        mariadb
    }

    /// Creates a database for one test.
    ///
    /// # Panics
    /// If the server rejects the request.
    pub fn database(&self) -> ScopedTestDatabase<'_, Self> {
        ScopedTestDatabase::new(self)
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the URL of the `test` database.
    pub fn url(&self) -> String {
        self.address("test")
    }

    /// Returns the data directory. Certificate files can be placed there before
    /// [`MariaDbTestServer::restart`].
    pub fn data_dir(&self) -> PathBuf {
        self.daemon.dir().join("data")
    }

    /// Transfers ownership of a file in the data directory to the server's user.
    ///
    /// # Panics
    /// If the file does not exist.
    pub fn give(&self, path: &Path) {
        self.daemon.chown_to_server(path);
    }

    /// Runs SQL in the `test` database with `mariadb`, an independent client, and returns
    /// tab-separated rows.
    ///
    /// # Panics
    /// If the SQL fails.
    pub fn sql(&self, sql: &str) -> String {
        let result = self.run("test", sql);
        result.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts a canary on a database's tables. It assumes that every user other than `root` is
    /// Hermod.
    pub fn canary(&self, database: &str) -> SourceCanary {
        SourceCanary::mysql(&connect(&find_binary("mariadb"), self.port), database, true)
    }

    /// Kills the server with SIGKILL, simulating a crash.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Restarts the server with the same port and data.
    ///
    /// # Panics
    /// If it fails to start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        let directory = self.daemon.dir();
        // Defaults come first, so that the test's settings override them.
        let mut arguments = vec![
            "--no-defaults".to_owned(),
            format!("--datadir={}", self.data_dir().display()),
            format!("--socket={}", directory.join("socket").display()),
            format!("--pid-file={}", directory.join("mariadbd.pid").display()),
            format!("--port={}", self.port),
        ];
        let defaults = [
            "--bind-address=127.0.0.1",
            "--skip-name-resolve",
            "--server-id=1",
            "--log-bin=binlog",
            "--binlog-format=ROW",
            "--binlog-row-image=FULL",
            "--binlog-row-metadata=FULL",
        ];
        arguments.extend(defaults.map(str::to_owned));
        arguments.extend_from_slice(&self.settings);
        let (client, port) = (find_binary("mariadb"), self.port);
        self.daemon
            .launch(&find_binary("mariadbd"), &arguments, || {
                query(&client, port, "test", "SELECT 1").status.success()
            });
    }
}

impl DatabaseServer for MariaDbTestServer {
    fn address(&self, database: &str) -> String {
        format!("mysql://root@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let output = query(&find_binary("mariadb"), self.port, database, sql);
        if !output.status.success() {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(format!("mariadb: {errors}"));
        }
        let rows = String::from_utf8_lossy(&output.stdout);
        Ok(rows.trim_end().to_owned())
    }

    fn create(&self, database: &str) {
        self.sql(&format!("CREATE DATABASE {database}"));
    }

    fn remove(&self, database: &str) {
        self.run("test", &format!("DROP DATABASE {database}")).ok();
    }
}

fn connect(client: &Path, port: u16) -> Command {
    let mut command = Command::new(client);
    command
        .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
        .args(["--user=root", "--default-character-set=utf8mb4"])
        .args(["--batch", "--skip-column-names"])
        .arg(format!("--port={port}"));
    command
}

fn query(client: &Path, port: u16, database: &str, sql: &str) -> Output {
    connect(client, port)
        .arg(format!("--execute={sql}"))
        .arg(database)
        .stdin(Stdio::null())
        .output()
        .expect("failed to run `mariadb`")
}

/// Locates a MariaDB binary. The server is in `/usr/sbin`, which is only on root's `PATH`.
fn find_binary(name: &str) -> PathBuf {
    PROGRAM.find(name, ["/usr/sbin".into()]).join(name)
}
