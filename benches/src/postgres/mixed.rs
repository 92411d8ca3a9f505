//! Compares CDC-style updates and deletes with the same statements in `pgbench`: prepared,
//! pipelined, and one transaction per batch.
//!
//! Both apply the same changes in the same order, so the tables must end up identical.

use std::{fmt::Write as _, path::Path, process::Command, time::Instant};

use anyhow::{Context as _, ensure};
use hermod_engine::DeliveryPlan;
use hermod_sdk::{
    Batch, BatchToken, Column, ColumnKind, Message, Operation, RowMetadata, RowSchema, SinkRecord,
    Text,
};
use hermod_testkit::PostgresTestServer;
use serde_json::json;

use super::{factory, write};
use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

const PGBENCH: &str = "pgbench";

/// One in this many changes is a delete.
const DELETE_EVERY: usize = 5;
/// Approximate number of changes per row.
const CHANGES_PER_ROW: usize = 4;
/// Spreads the changes over the rows.
const STRIDE: usize = 7_919;
const FILL: &str = "a row of a hundred characters or so, as tables have them, with a number at its end that changes: ";

/// Runs the `mixed` workload.
pub(super) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let batch_size = DeliveryPlan::default().batch.messages;
    let batch_count = options.pick(50, 300);
    let rows = batch_count * batch_size / CHANGES_PER_ROW;
    let changes = changes(batch_count, batch_size, rows);
    let dir = report.fresh_dir()?;
    let script = dir.path().canonicalize()?.join("changes.sql");
    std::fs::write(&script, statements(batch_size, rows))?;
    let server = PostgresTestServer::start();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let count = (batch_count * batch_size) as f64;
    let mut case = BenchCase::new("mixed", "rows/s", PGBENCH);
    for _ in 0..options.runs {
        server.psql(&format!(
            "DROP TABLE IF EXISTS theirs, ours, hermod_tokens; \
             CREATE TABLE theirs (id bigint PRIMARY KEY, note text); \
             INSERT INTO theirs SELECT n, 'old' FROM generate_series(0, {rows} - 1) n; \
             CREATE TABLE ours (LIKE theirs INCLUDING ALL); INSERT INTO ours SELECT * FROM theirs"
        ));
        server.psql("VACUUM ANALYZE theirs, ours");
        server.psql("CHECKPOINT");
        let started = Instant::now();
        pgbench(&server, &script, batch_count)?;
        case.sample(PGBENCH, count / started.elapsed().as_secs_f64());
        server.psql("CHECKPOINT");
        let factory = factory(&server, &json!({"mapping": "auto"}))?;
        let started = Instant::now();
        runtime.block_on(write(&*factory, &changes))?;
        case.sample("hermod", count / started.elapsed().as_secs_f64());
        let counts = server.psql(
            "SELECT (SELECT count(*) FROM theirs), (SELECT count(*) FROM ours), \
             (SELECT count(*) FROM theirs JOIN ours USING (id, note))",
        );
        let counts: Vec<_> = counts.split('|').collect();
        ensure!(
            counts.iter().all(|count| *count == counts[0]),
            "the tables differ; row counts: {counts:?}"
        );
    }
    report.add(&case)
}

/// Deletes are at the same offsets in every batch, so that one script can reproduce all batches.
fn is_delete(number: usize) -> bool {
    number % DELETE_EVERY == DELETE_EVERY - 1
}

fn changes(batch_count: usize, batch_size: usize, rows: usize) -> Vec<Batch> {
    let mut key = Column::new("id", ColumnKind::Integer);
    (key.key, key.nullable, key.size) = (true, false, Some(64));
    let schema = RowSchema::new(vec![key, Column::new("note", ColumnKind::Text)]);
    let record = |number: usize| {
        let id = number * STRIDE % rows;
        let (operation, payload) = if is_delete(number % batch_size) {
            (Operation::Delete, format!(r#"{{"id":{id}}}"#))
        } else {
            let payload = format!(r#"{{"id":{id},"note":"{FILL}{number}"}}"#);
            (Operation::Update, payload)
        };
        SinkRecord {
            seq: number as u64,
            message: Message::new(id.to_string(), payload)
                .with_operation(operation)
                .with_table("ours")
                .with_row(RowMetadata::new(schema.clone())),
        }
    };
    let batch = |first: usize| Batch {
        records: (first..first + batch_size).map(record).collect(),
        token: BatchToken {
            stream: Text::from_static("bench/1"),
            epoch: 1,
            first: first as u64,
            last: (first + batch_size - 1) as u64,
            position: None,
        },
    };
    (0..batch_count)
        .map(|index| batch(index * batch_size))
        .collect()
}

/// Returns a `pgbench` script for one batch, which advances the counter in `:first`.
fn statements(batch_size: usize, rows: usize) -> String {
    let mut script = String::from("\\startpipeline\nBEGIN;\n");
    for index in 0..batch_size {
        let id = format!("(:first::bigint + {index}) * {STRIDE} % {rows}");
        let result = if is_delete(index) {
            writeln!(script, "DELETE FROM theirs WHERE id = {id};")
        } else {
            writeln!(
                script,
                "INSERT INTO theirs VALUES ({id}, '{FILL}' || :first::bigint + {index}) ON CONFLICT (id) DO UPDATE SET note = EXCLUDED.note;"
            )
        };
        // Writing to a `String` cannot fail.
        result.ok();
    }
    script + &format!("COMMIT;\n\\endpipeline\n\\set first :first + {batch_size}\n")
}

fn pgbench(server: &PostgresTestServer, script: &Path, batches: usize) -> anyhow::Result<()> {
    let output = Command::new("pgbench")
        .args(["--no-vacuum", "--protocol=prepared", "--define=first=0"])
        .args(["--host=127.0.0.1", "--username=postgres"])
        .arg(format!("--port={}", server.port()))
        .arg(format!("--transactions={batches}"))
        .arg(format!("--file={}", script.display()))
        .arg("postgres")
        .output()
        .context("cannot run `pgbench`")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "pgbench: {stderr}");
    Ok(())
}
