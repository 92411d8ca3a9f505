//! Compares CDC into a null sink with the databases' own clients.
//!
//! | workload | input | reference |
//! |---|---|---|
//! | `postgres-stream` | a backlog of changes in a slot | `pg_recvlogical` on a slot at the same LSN, into `/dev/null` |
//! | `postgres-copy` | an initial snapshot of existing rows | `psql \copy … TO STDOUT`, into `/dev/null` |
//! | `mariadb-stream` | a backlog of changes in the binlog | `mariadb-binlog -vv` on the same files, into `/dev/null` |
//!
//! Hermod runs with its WAL on disk and the default workflow settings. Debezium, if it has been
//! built, runs embedded with JSON output and file-based offsets, and is timed from the first row.

pub(crate) mod debezium;
mod mariadb;
pub(crate) mod postgres;
mod workflow;

use crate::{options::BenchOptions, report::BenchReport};

/// Subject name under which Debezium is reported.
const DEBEZIUM: &str = "debezium";

/// Runs the three workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let debezium = debezium::DebeziumRunner::find();
    if options.is_selected("postgres-stream") {
        postgres::stream(options, report, debezium.as_ref())?;
    }
    if options.is_selected("postgres-copy") {
        postgres::snapshot(options, report, debezium.as_ref())?;
    }
    if options.is_selected("mariadb-stream") {
        mariadb::stream(options, report, debezium.as_ref())?;
    }
    Ok(())
}
