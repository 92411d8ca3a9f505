//! PostgreSQL servers for tests: dedicated, or shared by all tests in a binary.

use std::{
    fmt::Write as _,
    fs,
    io::Write as _,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::LazyLock,
    time::UNIX_EPOCH,
};

use crate::{
    DatabaseServer, ScopedTestDatabase, SourceCanary, conda,
    daemon::{START_STOP_TIMEOUT, ServerDaemon, ServerProgram, run_setup_command},
    free_port, process, template, wait_until,
};

/// `QUIT` triggers an immediate shutdown, which releases the shared memory that SIGKILL would leak.
static PROGRAM: ServerProgram = ServerProgram {
    title: "PostgreSQL",
    user: Some("postgres"),
    package: "postgresql",
    stop_signal: "QUIT",
};

/// Settings of the shared server: logical replication, and capacity for many concurrent tests.
const SHARED_SETTINGS: &[(&str, &str)] = &[
    ("wal_level", "logical"),
    ("max_replication_slots", "50"),
    ("max_wal_senders", "50"),
    ("max_connections", "300"),
];

/// A client suspended mid-statement with its connection open. It is killed on drop.
pub struct FrozenPostgresClient(Child);

impl Drop for FrozenPostgresClient {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// A running PostgreSQL server with its own data directory and trust authentication. The user and
/// database are `postgres`.
pub struct PostgresTestServer {
    daemon: ServerDaemon,
    bin_dir: PathBuf,
    port: u16,
}

impl PostgresTestServer {
    /// Returns the server shared by all tests in a binary, with logical replication enabled. It
    /// starts on first use and stops when the test process exits for any reason.
    ///
    /// A test that kills the server or changes its settings must start its own.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn shared() -> &'static Self {
        // Statics are never dropped, so the watchdog stops the server.
        static SERVER: LazyLock<PostgresTestServer> =
            LazyLock::new(|| PostgresTestServer::start_with(SHARED_SETTINGS));
        &SERVER
    }

    /// Starts a server and waits until it accepts connections.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server with additional `postgresql.conf` settings. Uses the system's installation
    /// unless `HERMOD_TEST_POSTGRES` names a major version.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        match std::env::var("HERMOD_TEST_POSTGRES") {
            Ok(major) if !major.is_empty() => Self::start_version(
                major
                    .parse()
                    .expect("`HERMOD_TEST_POSTGRES` must be a major version number"),
                settings,
            ),
            _ => Self::start_from(find_bin_dir(), settings),
        }
    }

    /// Starts the given major version, with additional `postgresql.conf` settings. It comes from
    /// conda-forge unless Debian's package of that version is installed.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn start_version(major: u32, settings: &[(&str, &str)]) -> Self {
        let debian_dir = PathBuf::from(format!("/usr/lib/postgresql/{major}/bin"));
        if debian_dir.join("initdb").exists() {
            return Self::start_from(debian_dir, settings);
        }
        Self::start_from(conda::bin_dir(&format!("postgresql-{major}")), settings)
    }

    /// Returns the server's major version, such as 15.
    ///
    /// # Panics
    /// If the server is not running.
    pub fn major_version(&self) -> u32 {
        let major = self.psql("SELECT current_setting('server_version_num')::int / 10000");
        major.parse().expect("the version is a number")
    }

    /// Starts a canary on the tables of a schema.
    pub fn canary(&self, database: &str, schema: &str) -> SourceCanary {
        let mut client = Command::new(self.bin_dir.join("psql"));
        client.args(["-X", "-A", "-t", "-q", "-d", &self.address(database)]);
        SourceCanary::postgres(&client, schema)
    }

    fn start_from(bin_dir: PathBuf, settings: &[(&str, &str)]) -> Self {
        let mut postgres = Self {
            bin_dir,
            daemon: ServerDaemon::new(&PROGRAM),
            port: free_port(),
        };
        postgres.initialize(settings);
        postgres.launch();
        postgres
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

    /// Returns the URL of the `postgres` database.
    pub fn url(&self) -> String {
        self.address("postgres")
    }

    /// Returns the data directory. Certificate files can be placed there before
    /// [`PostgresTestServer::restart`].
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

    /// Runs SQL with `psql`, an independent client, and returns the rows with columns separated by
    /// `|`.
    ///
    /// # Panics
    /// If the SQL fails.
    pub fn psql(&self, sql: &str) -> String {
        let result = self.run("postgres", sql);
        result.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs SQL that ends in `COPY … FROM STDIN` in a new session, and suspends the client at that
    /// point.
    ///
    /// # Panics
    /// If the server never starts waiting for rows.
    pub fn freeze(&self, sql: &str) -> FrozenPostgresClient {
        let mut client = Command::new(self.bin_dir.join("psql"))
            .args(["-X", "-q", "-v", "ON_ERROR_STOP=1"])
            .arg(self.url())
            .env("PGAPPNAME", "frozen")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .expect("failed to run `psql`");
        let input = client.stdin.as_mut().expect("stdin is piped");
        writeln!(input, "{sql}").expect("failed to write to `psql`");
        let waiting_query = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'frozen' \
                       AND query LIKE 'COPY%' AND wait_event = 'ClientRead'";
        wait_until(
            START_STOP_TIMEOUT,
            || self.psql(waiting_query) == "1",
            || "the session never started waiting for rows".to_owned(),
        );
        process::signal("STOP", &[client.id()]);
        FrozenPostgresClient(client)
    }

    /// Kills the postmaster and all its children with SIGKILL, simulating a crash.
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

    /// Copies the data directory, with its slots, as a snapshot of the disk would. The server restarts.
    ///
    /// # Panics
    /// If it cannot be copied, or the server fails to start.
    pub fn back_up(&mut self) {
        self.replace_dir(&self.daemon.dir().join("backup"), &self.data_dir());
    }

    /// Restarts the server from the latest [backup](Self::back_up), on the same timeline.
    ///
    /// # Panics
    /// If there is none, or the server fails to start.
    pub fn restore(&mut self) {
        self.replace_dir(&self.data_dir(), &self.daemon.dir().join("backup"));
    }

    fn replace_dir(&mut self, target: &Path, source: &Path) {
        self.kill();
        if target.exists() {
            fs::remove_dir_all(target).expect("failed to remove a data directory");
        }
        run_setup_command(Command::new("cp").arg("-a").args([source, target]));
        self.launch();
    }

    /// Gives a copied data directory its own system identifier, by which clients tell servers apart.
    ///
    /// It is the first field of `pg_control`. `pg_resetwal` then writes a matching checksum and WAL.
    fn assign_system_identifier(&self) {
        let now = UNIX_EPOCH.elapsed().expect("the clock is past 1970");
        let identifier = (now.as_secs() << 32) | u64::from(self.port);
        fs::OpenOptions::new()
            .write(true)
            .open(self.data_dir().join("global/pg_control"))
            .and_then(|file| file.write_all_at(&identifier.to_ne_bytes(), 0))
            .expect("failed to write `pg_control`");

        let mut command = self.daemon.command(self.bin_dir.join("pg_resetwal"));
        run_setup_command(command.arg("--force").arg(self.data_dir()));
    }

    fn initialize(&self, settings: &[(&str, &str)]) {
        let installer = self.bin_dir.join("initdb");
        template::copy_data_dir(&self.daemon, &installer, |daemon, data_dir| {
            let mut command = daemon.command(&installer);
            command
                .args(["-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C"])
                .env("TZ", "UTC")
                .args(["--no-sync", "-D"])
                .arg(data_dir);
            run_setup_command(&mut command);
        });
        self.assign_system_identifier();

        let mut conf = format!(
            "\nlisten_addresses = '127.0.0.1'\nport = {}\nunix_socket_directories = ''\n",
            self.port
        );
        for (name, value) in settings {
            writeln!(conf, "{name} = '{}'", value.replace('\'', "''"))
                .expect("writing to a string cannot fail");
        }
        let path = self.data_dir().join("postgresql.conf");
        let mut contents = fs::read_to_string(&path).expect("failed to read `postgresql.conf`");
        contents.push_str(&conf);
        fs::write(&path, contents).expect("failed to write `postgresql.conf`");
    }

    fn launch(&mut self) {
        let (client, url) = (self.bin_dir.join("psql"), self.url());
        let arguments = ["-D".to_owned(), self.data_dir().display().to_string()];
        self.daemon
            .launch(&self.bin_dir.join("postgres"), &arguments, || {
                query(&client, &url, "SELECT 1").status.success()
            });
    }
}

impl DatabaseServer for PostgresTestServer {
    fn address(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let output = query(&self.bin_dir.join("psql"), &self.address(database), sql);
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
        // An active replication slot prevents dropping its database; an inactive one is dropped
        // with it.
        let terminate_readers = format!(
            "SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots \
             WHERE active AND database = '{database}'"
        );
        self.run("postgres", &terminate_readers).ok();
        let drop_database = format!("DROP DATABASE {database} WITH (FORCE)");
        self.run("postgres", &drop_database).ok();
    }
}

fn query(client: &Path, url: &str, sql: &str) -> Output {
    Command::new(client)
        .args(["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c", sql])
        .arg(url)
        .stdin(Stdio::null())
        .output()
        .expect("failed to run `psql`")
}

/// Locates the server's binaries: the newest Debian installation, or else the one on `PATH`.
fn find_bin_dir() -> PathBuf {
    let debian_dir = fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path().join("bin"))
        .filter(|bin| bin.join("initdb").exists())
        .max_by_key(|bin| version(bin));
    PROGRAM.find("initdb", debian_dir)
}

fn version(bin: &Path) -> u32 {
    bin.parent()
        .and_then(Path::file_name)
        .and_then(|name| name.to_str()?.parse().ok())
        .unwrap_or(0)
}
