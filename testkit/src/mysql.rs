//! A MySQL 8.4 server from conda-forge.

use std::{
    path::PathBuf,
    process::{Command, Stdio},
};

use crate::{
    Canary, Databases, conda,
    daemon::{Daemon, Program, prepare},
    free_port, process,
};

static PROGRAM: Program = Program {
    title: "MySQL",
    user: None,
    package: "mysql-server",
    end: "KILL",
};

/// Keeps the server's memory and files small.
const SMALL: [&str; 2] = [
    "--innodb-redo-log-capacity=16M",
    "--innodb-buffer-pool-size=32M",
];

/// A running MySQL 8.4 with its own data directory; user `root` without a password, database `test`.
///
/// Its settings are the stock ones (so GTIDs are off), except that the binlog names its columns, as CDC requires.
pub struct MySql {
    daemon: Daemon,
    programs: PathBuf,
    port: u16,
}

impl MySql {
    /// Starts a server with further settings, named as in its option files, and waits until it accepts connections.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        let mut mysql = Self {
            daemon: Daemon::new(&PROGRAM),
            programs: conda::programs("mysql-8.4"),
            port: free_port(),
        };
        let (server, folder) = (mysql.programs.join("mysqld"), mysql.daemon.folder());
        let mut arguments = vec![
            "--no-defaults".to_owned(),
            format!("--datadir={}", folder.join("data").display()),
        ];
        arguments.extend(SMALL.map(str::to_owned));
        arguments.extend(process::is_root().then(|| "--user=root".to_owned()));
        let mut initialize = mysql.daemon.command(&server);
        prepare(initialize.args(&arguments).arg("--initialize-insecure"));
        arguments.extend([
            format!("--socket={}", folder.join("socket").display()),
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

    /// Returns the address of the database `test`.
    pub fn url(&self) -> String {
        self.address("test")
    }

    /// Runs SQL in the database `test` with `mysql`, an independent client, and returns its rows with tabs between columns.
    ///
    /// # Panics
    /// If the SQL fails.
    pub fn sql(&self, sql: &str) -> String {
        let answer = self.run("test", sql);
        answer.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts a canary on the tables of a database. It takes every user other than `root` for Hermod.
    pub fn canary(&self, database: &str) -> Canary {
        Canary::mysql(&self.client("mysql"), database, false)
    }

    fn client(&self, database: &str) -> Command {
        let mut client = Command::new(self.programs.join("mysql"));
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

impl Databases for MySql {
    fn address(&self, database: &str) -> String {
        format!("mysql://root@127.0.0.1:{}/{database}", self.port)
    }

    fn run(&self, database: &str, sql: &str) -> Result<String, String> {
        let mut client = self.client(database);
        let output = client.arg(format!("--execute={sql}")).output();
        let output = output.expect("`mysql` can be run");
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
