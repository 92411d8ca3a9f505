//! The time from sending an insert or a webhook to its arrival, at a steady rate.
//!
//! | workload | target | reference |
//! |---|---|---|
//! | `postgres` | another PostgreSQL server | `CREATE SUBSCRIPTION` |
//! | `kafka` | a topic | Debezium in Kafka Connect |
//! | `webhook` | an HTTP service, through one node and through three | a request to the service itself |

mod changes;
mod probe;
mod webhook;

use anyhow::ensure;

use self::probe::LatencyProbe;
use crate::{options::BenchOptions, report::BenchReport};

type LatencyWorkload = fn(&mut LatencyProbe<'_>, &BenchReport) -> anyhow::Result<()>;

const WORKLOADS: [(&str, LatencyWorkload); 3] = [
    ("postgres", changes::to_postgres),
    ("kafka", changes::to_kafka),
    ("webhook", webhook::run),
];

/// Runs the selected workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    ensure!(
        WORKLOADS.iter().any(|(name, _)| options.is_selected(name)),
        "unknown workload in `ONLY`; expected postgres|kafka|webhook"
    );

    for (name, workload) in WORKLOADS {
        if !options.is_selected(name) {
            continue;
        }

        let mut probe = LatencyProbe::new(name, options)?;
        for _ in 0..options.runs {
            workload(&mut probe, report)?;
        }
        for case in &probe.cases {
            report.add(case)?;
        }
    }
    Ok(())
}
