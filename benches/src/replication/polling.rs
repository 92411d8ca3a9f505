//! Waits for the result of a query, on one connection.
//!
//! Starting a client for each query would take a good part of a core from the copy.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use hermod_testkit::{DatabaseServer, MariaDbTestServer, PostgresTestServer};

pub(super) const TIMEOUT: Duration = Duration::from_mins(15);

const INTERVAL: Duration = Duration::from_millis(100);

/// A server with a command-line client.
pub(crate) trait PolledServer: DatabaseServer {
    /// Returns a client that prints each statement's rows at once, and exits on an error.
    fn client(&self, database: &str) -> Command;
}

impl PolledServer for PostgresTestServer {
    fn client(&self, database: &str) -> Command {
        let mut command = Command::new("psql");
        command.args(["-XAtq", "-v", "ON_ERROR_STOP=1", &self.address(database)]);
        command
    }
}

impl PolledServer for MariaDbTestServer {
    fn client(&self, database: &str) -> Command {
        let mut command = mysql_client("mysql", self);
        command.args(["--skip-column-names", "--unbuffered", database]);
        command
    }
}

pub(super) fn mysql_client(program: &str, server: &MariaDbTestServer) -> Command {
    let mut command = Command::new(program);
    command
        .args(["--no-defaults", "--host=127.0.0.1", "--user=root"])
        .arg(format!("--port={}", server.port()));
    command
}

/// Repeats a query that returns one row, until that is `expected`.
pub(crate) fn wait_for(
    server: &impl PolledServer,
    database: &str,
    sql: &str,
    expected: &str,
) -> anyhow::Result<()> {
    wait_for_each(server, database, &[(sql, expected)])
}

/// Waits for one query after another, given each with its expected row. They share a client, because
/// starting a second one would count toward the time being measured.
pub(super) fn wait_for_each(
    server: &impl PolledServer,
    database: &str,
    queries: &[(&str, &str)],
) -> anyhow::Result<()> {
    let mut client = server
        .client(database)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let result = poll(&mut client, queries);
    client.wait()?;
    result.with_context(|| format!("in the database `{database}`"))
}

fn poll(client: &mut Child, queries: &[(&str, &str)]) -> anyhow::Result<()> {
    let mut statements = client.stdin.take().context("the client has no input")?;
    let output = client.stdout.take().context("the client has no output")?;
    let mut rows = BufReader::new(output).lines();

    let started = Instant::now();
    for (sql, expected) in queries {
        loop {
            writeln!(statements, "{sql};")?;
            let row = rows
                .next()
                .with_context(|| format!("the client exited at `{sql}`"))??;
            if row == *expected {
                break;
            }

            ensure!(
                started.elapsed() < TIMEOUT,
                "`{sql}` never returned {expected}"
            );
            std::thread::sleep(INTERVAL);
        }
    }
    Ok(())
}
