//! Webhook ingest: HTTP messages are acknowledged after fsync and written to a file.
//!
//! `wrk` sends 1 KiB JSON bodies with unique IDs from one thread over 64 keep-alive connections.
//! The reference and upper bound is nginx, which discards the body and returns 200. The peer is
//! webdis in front of Redis with `appendfsync always`, the fastest durable system in the
//! comparison, though it has no sink. The benchmark fails unless the sink's file holds at least as
//! many distinct IDs as were acknowledged.

mod load;
mod subjects;

use anyhow::ensure;

use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
};

use load::LoadGenerator;
use subjects::IngestSubject;

/// Name of the reference subject.
const NGINX: &str = "nginx";

/// Runs the `durable` workload.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::build()?;
    let load = LoadGenerator::new(report.fresh_dir()?, options.pick(2, 10))?;
    let mut case = BenchCase::new("durable", "requests/s", NGINX);
    let with_redis = subjects::redis_is_installed();
    if !with_redis {
        print_line("redis-server or webdis is not installed; skipping `redis`")?;
    }
    for _ in 0..options.runs {
        let nginx = subjects::nginx(report.fresh_dir()?)?;
        case.sample(NGINX, load.run(&nginx)?.rate);
        drop(nginx);
        if with_redis {
            let redis = subjects::redis(report.fresh_dir()?)?;
            case.sample("redis", load.run(&redis)?.rate);
        }
        let mut hermod = subjects::hermod(report.fresh_dir()?, &binary)?;
        let measured = load.run(&hermod.subject)?;
        case.sample("hermod", measured.rate);
        let delivered = hermod.drain(measured.acknowledged)?;
        ensure!(
            delivered >= measured.acknowledged,
            "{} messages were acknowledged, but the sink's file contains {delivered}",
            measured.acknowledged
        );
    }
    report.add(&case)
}
