//! Compares `hermod verify` of two equal PostgreSQL tables with `psql \copy` of one of them.

use std::{
    fs,
    path::Path,
    process::{Child, Command},
    thread,
    time::Duration,
    time::Instant,
};

use anyhow::ensure;
use hermod_testkit::PostgresTestServer;
use serde_json::json;

use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
};

const PSQL: &str = "psql \\copy";

pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let rows: u64 = options.pick(300_000, 10_000_000);
    let (hermod, dir) = (binary::find()?, report.fresh_dir()?);
    let server = PostgresTestServer::start();
    server.psql(&format!(
        "CREATE TABLE orders AS SELECT n::bigint AS id, n AS quantity, (n / 7.0)::numeric(12,2) AS total, \
         now() + n * interval '1 s' AS placed, repeat(md5(n::text), 2) AS note, \
         jsonb_build_object('n', n, 'kind', 'order') AS detail FROM generate_series(1, {rows}) n; \
         CREATE SCHEMA copy; CREATE TABLE copy.orders AS TABLE orders; \
         ALTER TABLE orders ADD PRIMARY KEY (id); ALTER TABLE copy.orders ADD PRIMARY KEY (id); \
         CREATE PUBLICATION bench FOR TABLE orders"
    ));
    server.psql("VACUUM ANALYZE");
    let source =
        json!({"connection_string": server.url(), "tables": [], "publication_name": "bench"});
    let sink = json!({"connection_string": server.url(), "table": "copy.{table}"});
    let bundle = json!({
        "workflow": {
            "id": "bench",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "shop"},
                {"id": "out", "type": "sink", "ref_id": "copy"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "shop", "type": "postgres_cdc", "config": source}],
        "sinks": [{"id": "copy", "type": "postgres", "config": sink}],
    });
    fs::write(dir.path().join("bench.json"), bundle.to_string())?;
    let (mut case, mut peak_kib) = (BenchCase::new("equal", "rows/s", PSQL), 0);
    for _ in 0..options.runs {
        let started = Instant::now();
        server.psql("\\copy orders TO '/dev/null'");
        case.sample(PSQL, rows as f64 / started.elapsed().as_secs_f64());
        let started = Instant::now();
        peak_kib = peak_kib.max(verify(&hermod, dir.path(), rows)?);
        case.sample("hermod", rows as f64 / started.elapsed().as_secs_f64());
    }
    report.add(&case)?;
    print_line(&format!("peak memory of hermod: {} MiB", peak_kib / 1024))
}

/// Runs the verification, and returns its peak resident memory in KiB.
fn verify(hermod: &Path, dir: &Path, rows: u64) -> anyhow::Result<u64> {
    let output = dir.join("output.json");
    let mut child = Command::new(hermod.canonicalize()?)
        .args(["verify", "bench.json", "--output", "json"])
        .current_dir(dir)
        .stdout(fs::File::create(&output)?)
        .spawn()?;
    let peak_kib = wait_for_peak_kib(&mut child)?;
    let result: serde_json::Value = serde_json::from_slice(&fs::read(output)?)?;
    ensure!(
        result["outcome"] == "equal" && result["rows"] == rows,
        "the tables were not found equal: {result}"
    );
    Ok(peak_kib)
}

/// Waits for a process to end, and returns its peak resident memory in KiB.
pub(crate) fn wait_for_peak_kib(child: &mut Child) -> anyhow::Result<u64> {
    let mut peak_kib = 0;
    while child.try_wait()?.is_none() {
        let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let peak = peak.and_then(|peak| peak.trim_end_matches("kB").trim().parse().ok());
        peak_kib = peak.unwrap_or(peak_kib);
        thread::sleep(Duration::from_millis(20));
    }
    Ok(peak_kib)
}
