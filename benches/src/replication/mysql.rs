//! Snapshots from MySQL or MariaDB.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context as _, ensure};
use hermod_testkit::{DatabaseServer, MariaDbTestServer, PostgresTestServer};
use serde_json::json;

use super::{
    copy::{RunningHermod, SnapshotResult, check_copies, query},
    polling::mysql_client,
    postgres,
};
use crate::tool;

const ORDERS: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, quantity int, amount decimal(12,2), \
                      placed timestamp NULL, note text, detail json) CHARACTER SET utf8mb4";

/// Has the same result as [`postgres::CHECKSUM`] for the same rows.
const CHECKSUM: &str = "SELECT sum(CAST(conv(left(md5(concat_ws('|', id, quantity, amount, \
                        unix_timestamp(placed), note, detail)), 8), 16, 10) AS UNSIGNED)) FROM orders";

/// `pgloader` copies times without their zone.
const UTC: (&str, &str) = ("default-time-zone", "+00:00");

pub(super) fn to_postgres(binary: &Path, dir: &Path, rows: u64) -> anyhow::Result<SnapshotResult> {
    let source = start_source(rows);
    let target = PostgresTestServer::start_with(&[("max_wal_size", "16GB"), ("timezone", "UTC")]);
    create_tables(&target, postgres::ORDERS)?;

    let script = dir.join("orders.load");
    fs::write(
        &script,
        format!(
            "LOAD DATABASE FROM {} INTO {} WITH data only ALTER SCHEMA 'test' RENAME TO 'public';",
            source.url(),
            target.address("theirs")
        ),
    )?;
    let started = Instant::now();
    tool::run(
        Command::new("pgloader")
            .arg("--root-dir")
            .arg(dir.canonicalize()?.join("pgloader/"))
            .arg(&script),
    )?;
    let theirs = started.elapsed();
    query(&target, "theirs", postgres::STOP_AUTOVACUUM)?;

    let result = start_hermod(binary, dir, &source, "postgres", &target)?
        .finish_snapshot(&target, rows, theirs)?;
    check_copies(&target, postgres::CHECKSUM, &source.sql(CHECKSUM))?;
    Ok(result)
}

pub(super) fn to_mysql(binary: &Path, dir: &Path, rows: u64) -> anyhow::Result<SnapshotResult> {
    let source = start_source(rows);
    let target = MariaDbTestServer::start_with(&[UTC]);
    create_tables(&target, ORDERS)?;

    let started = Instant::now();
    let mut dump = mysql_client("mysqldump", &source)
        .args(["--single-transaction", "--no-create-info", "test", "orders"])
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot run `mysqldump`")?;
    let statements = dump.stdout.take().context("`mysqldump` has no output")?;
    let loaded = mysql_client("mysql", &target)
        .arg("theirs")
        .stdin(statements)
        .status();
    ensure!(
        dump.wait()?.success() && loaded?.success(),
        "`mysqldump | mysql` failed"
    );
    let theirs = started.elapsed();

    let result = start_hermod(binary, dir, &source, "mysql", &target)?
        .finish_snapshot(&target, rows, theirs)?;
    check_copies(&target, CHECKSUM, &source.sql(CHECKSUM))?;
    Ok(result)
}

fn start_source(rows: u64) -> MariaDbTestServer {
    let source = MariaDbTestServer::start_mariadb(&[UTC]);
    source.sql(&format!(
        "SET sql_log_bin = 0; {ORDERS}; INSERT INTO orders SELECT seq, seq % 100, seq % 100000 / 100, \
         timestampadd(SECOND, seq, '2026-01-01'), concat(md5(seq), md5(seq + 1)), \
         json_object('lot', seq % 1000) FROM seq_1_to_{rows}; ANALYZE TABLE orders"
    ));
    source
}

fn create_tables(target: &impl DatabaseServer, definition: &str) -> anyhow::Result<()> {
    for database in ["theirs", "ours"] {
        target.create(database);
        query(target, database, definition)?;
    }
    Ok(())
}

fn start_hermod(
    binary: &Path,
    dir: &Path,
    source: &MariaDbTestServer,
    sink_type: &str,
    target: &impl DatabaseServer,
) -> anyhow::Result<RunningHermod> {
    let source = json!({"connection_string": source.url(), "tables": ["orders"]});
    let sink = json!({"connection_string": target.address("ours")});
    RunningHermod::start(binary, dir, ("mysql_cdc", &source), (sink_type, &sink))
}
