//! Webhook ingest: HTTP messages are acknowledged after fsync and written to a file.
//!
//! `wrk` sends 1 KiB JSON bodies with unique IDs from one thread over 64 keep-alive connections.
//! The reference and upper bound is nginx, which discards the body and returns 200. The peer is
//! webdis in front of Redis with `appendfsync always`, the fastest durable system in the
//! comparison, though it has no sink. The benchmark fails unless the sink's file holds at least as
//! many distinct IDs as were acknowledged.

mod subjects;

use anyhow::ensure;

use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
    wrk::{Wrk, WrkResult},
};

use subjects::IngestSubject;

/// Name of the reference subject.
const NGINX: &str = "nginx";

/// Runs the `durable` workload.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::find()?;
    let wrk = Wrk::new(report.fresh_dir()?)?;
    let load = |subject: &IngestSubject| measure(&wrk, subject, options.pick(2, 10));
    let mut case = BenchCase::new("durable", "requests/s", NGINX);
    let with_redis = subjects::redis_is_installed();
    if !with_redis {
        print_line("redis-server or webdis is not installed; skipping `redis`")?;
    }
    for _ in 0..options.runs {
        let nginx = subjects::nginx(report.fresh_dir()?)?;
        case.sample(NGINX, load(&nginx)?.rate);
        drop(nginx);
        if with_redis {
            let redis = subjects::redis(report.fresh_dir()?)?;
            case.sample("redis", load(&redis)?.rate);
        }
        let mut hermod = subjects::hermod(report.fresh_dir()?, &binary)?;
        let measured = load(&hermod.subject)?;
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

/// Warms the subject up for one second, then measures it. Only the rate excludes the warm-up.
fn measure(wrk: &Wrk, subject: &IngestSubject, seconds: u64) -> anyhow::Result<WrkResult> {
    let request = (subject.method, subject.path);
    let warm_up = wrk.run(subject.port(), request, 1, "warm")?;
    let mut result = wrk.run(subject.port(), request, seconds, "main")?;
    let failed = warm_up.failed + result.failed;
    ensure!(
        failed == 0,
        "{failed} requests to `{}` failed",
        subject.name
    );
    result.acknowledged += warm_up.acknowledged;
    Ok(result)
}
