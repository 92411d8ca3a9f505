//! Compares database replication by `hermod run` with each pair's usual tool.
//!
//! | workload | input | reference |
//! |---|---|---|
//! | `snapshot` | existing rows, from PostgreSQL to PostgreSQL | `CREATE SUBSCRIPTION` |
//! | `catch-up` | a backlog of pgbench transactions | the same |
//! | `pipe` | as `snapshot` | binary `COPY`, piped from `psql` to `psql` |
//! | `mysql-to-postgres` | existing rows | `pgloader` |
//! | `mysql-to-mysql` | existing rows | `mysqldump` piped to `mysql` |
//!
//! Both write to existing tables on the same target server, in the databases `theirs` and `ours`.

mod copy;
mod mysql;
mod polling;
mod postgres;

use std::path::Path;

use self::{copy::SnapshotResult, postgres::SubscriptionRace};
use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
};

const SUBSCRIPTION: &str = "subscription";

/// Copies a number of rows, given the binary and a directory for it.
type SnapshotWorkload = fn(&Path, &Path, u64) -> anyhow::Result<SnapshotResult>;

const SNAPSHOTS: [(&str, &str, SnapshotWorkload); 4] = [
    ("snapshot", SUBSCRIPTION, |binary, dir, rows| {
        SubscriptionRace::new(binary, dir).snapshot(rows, SubscriptionRace::subscribe)
    }),
    ("pipe", "psql", |binary, dir, rows| {
        SubscriptionRace::new(binary, dir).snapshot(rows, SubscriptionRace::pipe)
    }),
    ("mysql-to-postgres", "pgloader", mysql::to_postgres),
    ("mysql-to-mysql", "mysqldump", mysql::to_mysql),
];

/// Runs the selected workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::build()?;

    let rows = options.pick(100_000, 2_000_000);
    for (workload, reference, snapshot) in SNAPSHOTS {
        if !options.is_selected(workload) {
            continue;
        }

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
