//! Compares database replication by `hermod run` and `hermod copy` with each pair's usual tool.
//!
//! | workload | input | reference |
//! |---|---|---|
//! | `snapshot` | existing rows, from PostgreSQL to PostgreSQL | `CREATE SUBSCRIPTION` |
//! | `catch-up` | a backlog of pgbench transactions | the same |
//! | `pipe` | as `snapshot` | binary `COPY`, piped from `psql` to `psql` |
//! | `mysql-to-postgres` | existing rows | `pgloader` |
//! | `mysql-to-mysql` | existing rows | `mysqldump` piped to `mysql` |
//! | `copy-database` | 104 tables with indexes, into an empty database | `pg_dump` and `pg_restore` |
//! | `copy-csv` | a CSV file, into a new table | `\copy` |
//!
//! Both write to the same target server, in the databases `theirs` and `ours`.

pub(crate) mod copy;
mod copy_command;
mod mysql;
pub(crate) mod polling;
pub(crate) mod postgres;

use std::path::Path;

use self::{copy::SnapshotResult, copy_command::SMALL_ROWS, postgres::SubscriptionRace};
use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
};

const SUBSCRIPTION: &str = "subscription";

/// Copies a number of rows, given the binary and a directory for it.
type SnapshotWorkload = fn(&Path, &Path, u64) -> anyhow::Result<SnapshotResult>;

const SNAPSHOT_ROWS: u64 = 2_000_000;

/// A quick run copies this many times fewer rows.
const QUICK_DIVISOR: u64 = 20;

/// Each workload with its reference and its number of rows.
const SNAPSHOTS: [(&str, &str, u64, SnapshotWorkload); 6] = [
    (
        "snapshot",
        SUBSCRIPTION,
        SNAPSHOT_ROWS,
        |binary, dir, rows| {
            SubscriptionRace::new(binary, dir).snapshot(rows, SubscriptionRace::subscribe)
        },
    ),
    ("pipe", "psql", SNAPSHOT_ROWS, |binary, dir, rows| {
        SubscriptionRace::new(binary, dir).snapshot(rows, SubscriptionRace::pipe)
    }),
    (
        "mysql-to-postgres",
        "pgloader",
        SNAPSHOT_ROWS,
        mysql::to_postgres,
    ),
    (
        "mysql-to-mysql",
        "mysqldump",
        SNAPSHOT_ROWS,
        mysql::to_mysql,
    ),
    (
        "copy-database",
        "pg_restore",
        1_600_000 + SMALL_ROWS,
        copy_command::database,
    ),
    ("copy-csv", "psql", 1_000_000, copy_command::csv),
];

/// Runs the selected workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::find()?;

    for (workload, reference, rows, snapshot) in SNAPSHOTS {
        if !options.is_selected(workload) {
            continue;
        }

        let rows = options.pick(rows / QUICK_DIVISOR, rows);
        let mut case = BenchCase::new(workload, "rows/s", reference);
        let mut peak_mb = 0.0;
        for _ in 0..options.runs {
            let result = snapshot(&binary, report.fresh_dir()?.path(), rows)?;
            case.sample(reference, rows as f64 / result.theirs.as_secs_f64());
            case.sample("hermod", rows as f64 / result.ours.as_secs_f64());
            peak_mb = result.peak_mb.max(peak_mb);

            let SnapshotResult { theirs, ours, .. } = result;
            print_line(&format!("{reference} {theirs:.2?}, hermod {ours:.2?}"))?;
        }
        report.add(&case)?;
        print_line(&format!("peak memory of hermod: {peak_mb:.0} MB"))?;
    }

    if options.is_selected("catch-up") {
        let mut case = BenchCase::new("catch-up", "tx/s", SUBSCRIPTION);
        for _ in 0..options.runs {
            let dir = report.fresh_dir()?;
            let [theirs, ours] = SubscriptionRace::new(&binary, dir.path())
                .catch_up(options.pick(4_000, 100_000))?;
            case.sample(SUBSCRIPTION, theirs);
            case.sample("hermod", ours);
        }
        report.add(&case)?;
    }
    Ok(())
}
