//! A PostgreSQL server of the test's own, and one that all tests of a binary share.

use std::{
    fmt::Write as _,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::LazyLock,
};

use crate::{
    Canary, Database, Databases, conda,
    daemon::{Daemon, Program, WITHIN, prepare},
    free_port, process, wait_until,
};

/// `QUIT` is its immediate shutdown: it gives shared memory back, which a killed one leaves.
static PROGRAM: Program = Program {
    title: "PostgreSQL",
    user: Some("postgres"),
    package: "postgresql",
    end: "QUIT",
};

/// Settings of the shared server: logical replication, and capacity for many tests at once.
const SHARED: &[(&str, &str)] = &[
    ("wal_level", "logical"),
    ("max_replication_slots", "50"),
    ("max_wal_senders", "50"),
    ("max_connections", "300"),
];

/// A client that is stopped in the middle of its work, with its connection open; it ends when it is dropped.
pub struct Frozen(Child);

impl Drop for Frozen {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// A running PostgreSQL with its own data directory; trust authentication, user and database `postgres`.
pub struct Postgres {
    daemon: Daemon,
    programs: PathBuf,
    port: u16,
}

impl Postgres {
    /// Returns the server that all tests of a binary share, with logical replication; it is started at the first
    /// call and ends with the process of the tests, however that ends.
    ///
    /// A test that kills a server or changes its settings starts one of its own.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn shared() -> &'static Self {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<Postgres> = LazyLock::new(|| Postgres::start_with(SHARED));
        &SERVER
    }

    /// Starts a server and waits until it takes connections.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server with further settings of `postgresql.conf`. It is the machine's own, unless `HERMOD_TEST_POSTGRES` names
    /// a major version.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        match std::env::var("HERMOD_TEST_POSTGRES") {
            Ok(major) => Self::start_version(major.parse().expect("a major version"), settings),
            Err(_) => Self::start_from(programs(), settings),
        }
    }

    /// Starts a major version from conda-forge, with further settings of `postgresql.conf`.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_version(major: u32, settings: &[(&str, &str)]) -> Self {
        Self::start_from(conda::programs(&format!("postgresql-{major}")), settings)
    }

    /// Starts a canary on the tables of a schema.
    pub fn canary(&self, database: &str, schema: &str) -> Canary {
        let mut client = Command::new(self.programs.join("psql"));
        client.args(["-X", "-A", "-t", "-q", "-d", &self.address(database)]);
        Canary::postgres(&client, schema)
    }

    fn start_from(programs: PathBuf, settings: &[(&str, &str)]) -> Self {
        let mut postgres = Self {
            programs,
            daemon: Daemon::new(&PROGRAM),
            port: free_port(),
        };
        postgres.initialize(settings);
        postgres.launch();
        postgres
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

    /// Returns the address of the database `postgres`.
    pub fn url(&self) -> String {
        self.address("postgres")
    }

    /// Returns the folder in which the server's certificate files may be put before [`Postgres::restart`].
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

    /// Runs SQL with `psql`, an independent client, and returns its rows: columns parted by `|`.
    ///
    /// # Panics
    /// If the SQL fails.
    pub fn psql(&self, sql: &str) -> String {
        let answer = self.run("postgres", sql);
        answer.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs SQL in a session of its own that ends in a `COPY … FROM STDIN`, and stops the client there.
    ///
    /// # Panics
    /// If the server never gets to wait for its rows.
    pub fn freeze(&self, sql: &str) -> Frozen {
        let mut client = Command::new(self.programs.join("psql"))
            .args(["-X", "-q", "-v", "ON_ERROR_STOP=1"])
            .arg(self.url())
            .env("PGAPPNAME", "frozen")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .expect("`psql` can be run");
        let input = client.stdin.as_mut().expect("it was asked for");
        writeln!(input, "{sql}").expect("`psql` reads");
        let waiting = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'frozen' \
                       AND query LIKE 'COPY%' AND wait_event = 'ClientRead'";
        wait_until(
            WITHIN,
            || self.psql(waiting) == "1",
            || "the session does not wait for rows".to_owned(),
        );
        process::signal("STOP", &[client.id()]);
        Frozen(client)
    }

    /// Kills the postmaster and all of its children with SIGKILL, as a crash would.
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

    fn initialize(&self, settings: &[(&str, &str)]) {
        let mut command = self.daemon.command(self.programs.join("initdb"));
        command
            .args(["-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C"])
            .env("TZ", "UTC")
            .args(["--no-sync", "-D"])
            .arg(self.data_dir());
        prepare(&mut command);
        let mut conf = format!(
            "\nlisten_addresses = '127.0.0.1'\nport = {}\nunix_socket_directories = ''\n",
            self.port
        );
        for (name, value) in settings {
            writeln!(conf, "{name} = '{}'", value.replace('\'', "''"))
                .expect("text can be written to");
        }
        let path = self.data_dir().join("postgresql.conf");
        let mut whole = fs::read_to_string(&path).expect("initdb wrote the settings");
        whole.push_str(&conf);
        fs::write(&path, whole).expect("the settings can be written");
    }

    fn launch(&mut self) {
        let (client, url) = (self.programs.join("psql"), self.url());
        let arguments = ["-D".to_owned(), self.data_dir().display().to_string()];
        self.daemon
            .launch(&self.programs.join("postgres"), &arguments, || {
                query(&client, &url, "SELECT 1").status.success()
            });
    }
}

impl Databases for Postgres {
    fn address(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let output = query(&self.programs.join("psql"), &self.address(database), sql);
        if !output.status.success() {
            return Err(format!("psql: {}", String::from_utf8_lossy(&output.stderr)));
        }
        let rows = String::from_utf8_lossy(&output.stdout);
        Ok(rows.trim_end().to_owned())
    }

    fn create(&self, database: &str) {
        self.psql(&format!("CREATE DATABASE {database}"));
    }

    fn remove(&self, database: &str) {
        // A slot that is read keeps its database; one that is not goes with it.
        let readers = format!(
            "SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots \
             WHERE active AND database = '{database}'"
        );
        self.run("postgres", &readers).ok();
        let drop = format!("DROP DATABASE {database} WITH (FORCE)");
        self.run("postgres", &drop).ok();
    }
}

fn query(client: &Path, url: &str, sql: &str) -> Output {
    Command::new(client)
        .args(["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c", sql])
        .arg(url)
        .stdin(Stdio::null())
        .output()
        .expect("`psql` can be run")
}

/// Finds the folder of the server's programs: the newest of Debian's, else the one in `PATH`.
fn programs() -> PathBuf {
    let debian = fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path().join("bin"))
        .filter(|bin| bin.join("initdb").exists())
        .max_by_key(|bin| version(bin));
    PROGRAM.find("initdb", debian)
}

fn version(bin: &Path) -> u32 {
    bin.parent()
        .and_then(Path::file_name)
        .and_then(|name| name.to_str()?.parse().ok())
        .unwrap_or(0)
}
