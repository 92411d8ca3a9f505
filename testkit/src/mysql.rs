//! A MySQL 8.4 server from conda-forge.

use std::{
    path::PathBuf,
    process::{Command, Stdio},
};

use crate::{
    DatabaseServer, SourceCanary, conda,
    daemon::{ServerDaemon, ServerProgram, run_setup_command},
    free_port, process,
};

static PROGRAM: ServerProgram = ServerProgram {
    title: "MySQL",
    user: None,
    package: "mysql-server",
    stop_signal: "KILL",
};

/// Keeps the server's memory and files small.
const LOW_FOOTPRINT_ARGS: [&str; 2] = [
    "--innodb-redo-log-capacity=16M",
    "--innodb-buffer-pool-size=32M",
];

/// A running MySQL 8.4 server with its own data directory. The user is `root` with no password, and
/// the database is `test`.
///
/// It uses default settings (so GTIDs are off), except that the binlog includes column names, as
/// CDC requires.
pub struct MySqlTestServer {
    daemon: ServerDaemon,
    bin_dir: PathBuf,
    port: u16,
}

impl MySqlTestServer {
    /// Starts a server with additional settings, named as in option files, and waits until it
    /// accepts connections.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        let mut mysql = Self {
            daemon: ServerDaemon::new(&PROGRAM),
            bin_dir: conda::bin_dir("mysql-8.4"),
            port: free_port(),
        };
        let (server, directory) = (mysql.bin_dir.join("mysqld"), mysql.daemon.dir());
        let mut arguments = vec![
            "--no-defaults".to_owned(),
            format!("--datadir={}", directory.join("data").display()),
        ];
        arguments.extend(LOW_FOOTPRINT_ARGS.map(str::to_owned));
        arguments.extend(process::is_root().then(|| "--user=root".to_owned()));
        let mut initialize = mysql.daemon.command(&server);
        run_setup_command(initialize.args(&arguments).arg("--initialize-insecure"));
        arguments.extend([
            format!("--socket={}", directory.join("socket").display()),
            format!("--port={}", mysql.port),
            "--bind-address=127.0.0.1".to_owned(),
            "--mysqlx=OFF".to_owned(),
            "--binlog-row-metadata=FULL".to_owned(),
        ]);
        let settings = settings.iter();
        arguments.extend(settings.map(|(name, value)| format!("--{name}={value}")));
        let mut probe = mysql.client("mysql");
        probe.arg("--execute=CREATE DATABASE IF NOT EXISTS test");
        mysql.daemon.launch(&server, &arguments, || {
            probe.output().is_ok_and(|output| output.status.success())
        });
        mysql
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the URL of the `test` database.
    pub fn url(&self) -> String {
        self.address("test")
    }

    /// Runs SQL in the `test` database with `mysql`, an independent client, and returns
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
        SourceCanary::mysql(&self.client("mysql"), database, false)
    }

    fn client(&self, database: &str) -> Command {
        let mut client = Command::new(self.bin_dir.join("mysql"));
        client
            .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
            .args(["--user=root", "--default-character-set=utf8mb4"])
            .args(["--batch", "--skip-column-names", "--ssl-mode=DISABLED"])
            .arg(format!("--port={}", self.port))
            .arg(format!("--database={database}"))
            .stdin(Stdio::null());
        client
    }
}

impl DatabaseServer for MySqlTestServer {
    fn address(&self, database: &str) -> String {
        format!("mysql://root@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let mut client = self.client(database);
        let output = client.arg(format!("--execute={sql}")).output();
        let output = output.expect("failed to run `mysql`");
        if !output.status.success() {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(format!("mysql: {errors}"));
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
