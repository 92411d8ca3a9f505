//! A MariaDB server of the test's own, and one that all tests of a binary share.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::LazyLock,
};

use crate::{
    Canary, Database, Databases,
    daemon::{Daemon, Program, prepare},
    free_port,
};

/// Nothing of a server that ends with its tests is to be kept, so none waits for an orderly end.
static PROGRAM: Program = Program {
    title: "MariaDB",
    user: Some("mysql"),
    package: "mariadb-server",
    end: "KILL",
};

/// A running MariaDB with its own data directory, and a binary log of whole rows with the names of their columns;
/// user `root` without a password, database `test`.
pub struct MariaDb {
    daemon: Daemon,
    port: u16,
    settings: Vec<String>,
}

impl MariaDb {
    /// Returns the server that all tests of a binary share; it is started at the first call and ends with the
    /// process of the tests, however that ends.
    ///
    /// A test that kills a server or changes its settings starts one of its own.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn shared() -> &'static Self {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<MariaDb> = LazyLock::new(MariaDb::start);
        &SERVER
    }

    /// Starts a server and waits until it takes connections.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server with further settings, named as in its option files.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter();
        let mut mariadb = Self {
            daemon: Daemon::new(&PROGRAM),
            port: free_port(),
            settings: settings
                .map(|(name, value)| format!("--{name}={value}"))
                .collect(),
        };
        let mut command = mariadb.daemon.command(program("mariadb-install-db"));
        command
            .args(["--no-defaults", "--auth-root-authentication-method=normal"])
            .arg("--skip-name-resolve")
            .arg(format!("--datadir={}", mariadb.data_dir().display()));
        prepare(&mut command);
        mariadb.launch();
        mariadb
    }

    /// Makes a database for one test.
    ///
    /// # Panics
    /// If the server refuses it.
    pub fn database(&self) -> Database<'_, Self> {
        Database::new(self)
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the address of the database `test`.
    pub fn url(&self) -> String {
        self.address("test")
    }

    /// Returns the folder of the server's data, where its certificate files may be put before
    /// [`MariaDb::restart`].
    pub fn data_dir(&self) -> PathBuf {
        self.daemon.folder().join("data")
    }

    /// Gives a file in the data directory to the user that the server runs as.
    ///
    /// # Panics
    /// If the file is not there.
    pub fn give(&self, path: &Path) {
        self.daemon.give(path);
    }

    /// Runs SQL in the database `test` with `mariadb`, an independent client, and returns its rows: columns
    /// parted by tabs.
    ///
    /// # Panics
    /// If the SQL fails.
    pub fn sql(&self, sql: &str) -> String {
        let answer = self.run("test", sql);
        answer.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts a canary on the tables of a database. It takes every user other than `root` for Hermod.
    pub fn canary(&self, database: &str) -> Canary {
        Canary::mysql(&connect(&program("mariadb"), self.port), database, true)
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Starts the killed or stopped server again on the same port and data.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        let folder = self.daemon.folder();
        // Its defaults come first, so that a test's own settings win.
        let mut arguments = vec![
            "--no-defaults".to_owned(),
            format!("--datadir={}", self.data_dir().display()),
            format!("--socket={}", folder.join("socket").display()),
            format!("--pid-file={}", folder.join("mariadbd.pid").display()),
            format!("--port={}", self.port),
        ];
        let fixed = [
            "--bind-address=127.0.0.1",
            "--skip-name-resolve",
            "--server-id=1",
            "--log-bin=binlog",
            "--binlog-format=ROW",
            "--binlog-row-image=FULL",
            "--binlog-row-metadata=FULL",
        ];
        arguments.extend(fixed.map(str::to_owned));
        arguments.extend_from_slice(&self.settings);
        let (client, port) = (program("mariadb"), self.port);
        self.daemon.launch(&program("mariadbd"), &arguments, || {
            query(&client, port, "test", "SELECT 1").status.success()
        });
    }
}

impl Databases for MariaDb {
    fn address(&self, database: &str) -> String {
        format!("mysql://root@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let output = query(&program("mariadb"), self.port, database, sql);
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
        .expect("`mariadb` can be run")
}

/// The server stands where only root's `PATH` leads.
fn program(name: &str) -> PathBuf {
    PROGRAM.find(name, ["/usr/sbin".into()]).join(name)
}
