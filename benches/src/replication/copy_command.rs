//! `hermod copy` into an empty PostgreSQL database, beside PostgreSQL's own tools.

use std::{
    ffi::OsStr,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::ensure;
use hermod_testkit::{DatabaseServer as _, PostgresTestServer};

use super::{
    copy::{SnapshotResult, check_copies, query},
    polling::PolledServer as _,
    postgres::{CHECKSUM, ORDERS, order_rows},
};
use crate::{tool, verify::wait_for_peak_kib};

const LARGE_TABLES: u64 = 4;
const SMALL_TABLES: u64 = 100;
const SMALL_TABLE_ROWS: u64 = 100;

/// The rows in all small tables together.
pub(super) const SMALL_ROWS: u64 = SMALL_TABLES * SMALL_TABLE_ROWS;

const SETTINGS: [(&str, &str); 4] = [
    ("max_wal_size", "16GB"),
    // Otherwise the second copy would reuse the WAL files that the first had to create.
    ("wal_recycle", "off"),
    // Otherwise the reference's finished copy would be vacuumed in Hermod's time.
    ("autovacuum", "off"),
    ("wal_level", "logical"),
];

/// The table that Hermod infers from the CSV file.
const INFERRED_ORDERS: &str = "CREATE TABLE orders (id bigint, quantity bigint, \
    amount numeric(18,2), placed timestamptz, note text, detail text)";

const INDEX_COUNT: &str =
    "SELECT count(*) FROM pg_indexes WHERE schemaname = 'public' AND tablename LIKE 'orders%'";

/// Copies a database of `rows` rows with its indexes, beside `pg_dump` and `pg_restore`.
pub(super) fn database(binary: &Path, dir: &Path, rows: u64) -> anyhow::Result<SnapshotResult> {
    let source = PostgresTestServer::start_with(&SETTINGS);
    let tables = create_tables(&source, rows);
    source.psql("VACUUM ANALYZE");
    source.psql("CHECKPOINT");
    let target = start_target();

    let dump = dir.join("dump");
    let started = Instant::now();
    tool::run(
        Command::new("pg_dump")
            .args(["--format=directory", "--jobs=2", "--compress=0", "--file"])
            .arg(&dump)
            .arg(source.url()),
    )?;
    tool::run(
        Command::new("pg_restore")
            .args(["--jobs=2", "--dbname", &target.address("theirs")])
            .arg(&dump),
    )?;
    let theirs = started.elapsed();

    let result = copy(binary, dir, source.url().as_ref(), &target, theirs)?;
    let checksums: Vec<_> = tables
        .iter()
        .map(|table| CHECKSUM.replace("orders", table))
        .collect();
    let checksums = checksums.join("; ");
    check_copies(&target, &checksums, &source.psql(&checksums))?;
    check_copies(&target, INDEX_COUNT, &source.psql(INDEX_COUNT))?;
    Ok(result)
}

/// Loads a CSV file of `rows` rows, beside `\copy`.
pub(super) fn csv(binary: &Path, dir: &Path, rows: u64) -> anyhow::Result<SnapshotResult> {
    let target = start_target();
    let file = std::path::absolute(dir.join("orders.csv"))?;
    let psql_copy = |database, direction| {
        let path = file.display();
        let command = format!("\\copy orders {direction} '{path}' (FORMAT csv, HEADER)");
        tool::run(target.client(database).args(["-c", &command]))
    };
    target.psql(&format!(
        "{ORDERS}; INSERT INTO orders {}",
        order_rows(rows)
    ));
    psql_copy("postgres", "TO")?;
    query(&target, "theirs", INFERRED_ORDERS)?;
    target.psql("CHECKPOINT");

    let started = Instant::now();
    psql_copy("theirs", "FROM")?;
    let theirs = started.elapsed();

    let result = copy(binary, dir, file.as_os_str(), &target, theirs)?;
    check_copies(&target, CHECKSUM, &target.psql(CHECKSUM))?;
    Ok(result)
}

/// Starts a server with the empty databases `theirs` and `ours`.
fn start_target() -> PostgresTestServer {
    let target = PostgresTestServer::start_with(&SETTINGS[..3]);
    target.create("theirs");
    target.create("ours");
    target
}

/// Creates tables that have a primary key and two more indexes, and returns their names.
fn create_tables(server: &PostgresTestServer, total_rows: u64) -> Vec<String> {
    let mut tables = Vec::new();
    for index in 0..LARGE_TABLES + SMALL_TABLES {
        let table = format!("orders_{index:03}");
        let rows = if index < LARGE_TABLES {
            (total_rows - SMALL_ROWS) / LARGE_TABLES
        } else {
            SMALL_TABLE_ROWS
        };
        server.psql(&format!(
            "{}; INSERT INTO {table} {}; \
             CREATE INDEX ON {table} (placed); CREATE INDEX ON {table} (note)",
            ORDERS.replace("orders", &table),
            order_rows(rows)
        ));
        tables.push(table);
    }
    tables
}

/// Runs `hermod copy` into the database `ours`. `theirs` is the time that the reference took.
fn copy(
    binary: &Path,
    dir: &Path,
    from: &OsStr,
    target: &PostgresTestServer,
    theirs: Duration,
) -> anyhow::Result<SnapshotResult> {
    target.psql("CHECKPOINT");
    let log = dir.join("log");
    let output = std::fs::File::create(&log)?;

    let started = Instant::now();
    let mut child = Command::new(binary)
        .arg("copy")
        .arg(from)
        .arg(target.address("ours"))
        .arg("--data-dir")
        .arg(dir.join("data"))
        .stdout(output.try_clone()?)
        .stderr(output)
        .spawn()?;
    let peak_kib = wait_for_peak_kib(&mut child)?;
    let ours = started.elapsed();

    ensure!(
        child.wait()?.success(),
        "`hermod copy` failed: {}",
        std::fs::read_to_string(log)?
    );
    Ok(SnapshotResult {
        theirs,
        ours,
        peak_mb: peak_kib as f64 * 1024.0 / 1e6,
    })
}
