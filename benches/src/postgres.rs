//! Compares the PostgreSQL sink with `psql \copy` on the same rows: an ID and 1 KiB of `jsonb`,
//! written to a table with a primary key.
//!
//! The sink writes batches of the engine's default size, each in its own transaction along with its
//! committed offset. `\copy` is a single statement in one transaction and stores no offset. Both
//! tables must end up identical.

mod mixed;

use std::{
    fs::File,
    io::{BufWriter, Write as _},
    path::Path,
    time::Instant,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use hermod_engine::DeliveryPlan;
use hermod_sdk::{
    Batch, BatchToken, Message, Operation, SinkContext, SinkFactory, SinkOwnership, SinkRecord,
    SinkWriteResult, Text,
};
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use crate::{case::BenchCase, options::BenchOptions, records::RECORD_BYTES, report::BenchReport};

const PSQL: &str = "psql \\copy";

/// Runs the `copy` and `mixed` workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    if options.is_selected("copy") {
        copy(options, report)?;
    }
    if options.is_selected("mixed") {
        mixed::run(options, report)?;
    }
    Ok(())
}

fn copy(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let rows = options.pick(50_000, 200_000);
    let dir = report.fresh_dir()?;
    let file = dir.path().canonicalize()?.join("rows.tsv");
    write_rows(&file, rows)?;
    let batches = batches(rows);
    let server = PostgresTestServer::start();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let mut case = BenchCase::new("copy", "rows/s", PSQL);
    for _ in 0..options.runs {
        server.psql(
            "DROP TABLE IF EXISTS theirs, ours, hermod_tokens; \
             CREATE TABLE theirs (id text PRIMARY KEY, data jsonb)",
        );
        server.psql("CHECKPOINT");
        let started = Instant::now();
        server.psql(&format!("\\copy theirs from '{}'", file.display()));
        case.sample(PSQL, rows as f64 / started.elapsed().as_secs_f64());
        server.psql("CHECKPOINT");
        let started = Instant::now();
        runtime.block_on(write(&*factory(&server, &json!({}))?, &batches))?;
        case.sample("hermod", rows as f64 / started.elapsed().as_secs_f64());
        let count_query = "SELECT (SELECT count(*) FROM theirs JOIN ours USING (id, data)), \
                     (SELECT count(*) FROM ours)";
        let counts = server.psql(count_query);
        ensure!(
            counts == format!("{rows}|{rows}"),
            "the tables differ: {counts} of {rows} rows"
        );
    }
    report.add(&case)
}

/// Configures the sink as a workflow definition would.
fn factory(
    server: &PostgresTestServer,
    overrides: &Value,
) -> anyhow::Result<std::sync::Arc<dyn SinkFactory>> {
    let entry = hermod_connectors::sink("postgres").context("unknown sink type `postgres`")?;
    let mut config = json!({
        "connection_string": server.url(), "table": "ours", "sslmode": "disable",
    });
    for (name, value) in overrides.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    entry
        .configure(&config)
        .map_err(|problems| anyhow!("{problems}"))
}

async fn write(factory: &dyn SinkFactory, batches: &[Batch]) -> anyhow::Result<()> {
    let text = Text::from_static;
    let context = SinkContext {
        workflow: text("bench"),
        sink: text("postgres"),
        stream: text("bench/1"),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let mut sink = factory.open(context).await?;
    for batch in batches {
        match sink.write(batch).await? {
            SinkWriteResult::All => {}
            SinkWriteResult::Each(outcomes) => {
                bail!("not all messages were written: {:?}", outcomes.first())
            }
        }
    }
    sink.flush().await?;
    Ok(sink.close().await?)
}

/// Builds batches of the engine's default size.
fn batches(rows: usize) -> Vec<Batch> {
    let size = DeliveryPlan::default().batch.messages;
    let batch = |first: usize| {
        let record = |n: usize| {
            let message = Message::new(id(n), document(n)).with_operation(Operation::Create);
            SinkRecord {
                seq: n as u64,
                message,
            }
        };
        let records: Vec<_> = (first..rows.min(first + size)).map(record).collect();
        let token = BatchToken {
            stream: Text::from_static("bench/1"),
            epoch: 1,
            first: first as u64,
            last: (first + records.len() - 1) as u64,
            position: None,
        };
        Batch { records, token }
    };
    (0..rows).step_by(size).map(batch).collect()
}

/// Writes the same rows in `COPY` text format.
fn write_rows(file: &Path, rows: usize) -> anyhow::Result<()> {
    let mut out = BufWriter::new(File::create(file)?);
    for n in 0..rows {
        writeln!(out, "{}\t{}", id(n), document(n))?;
    }
    Ok(out.flush()?)
}

/// Returns an ID that is not ordered by `n`, like the IDs of real messages.
fn id(n: usize) -> String {
    format!("{:016x}", (n as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

fn document(n: usize) -> String {
    let mut text = format!(r#"{{"n": {n}, "fill": ""#);
    // Pseudorandom letters, so that compression does not make the server store far less than it
    // receives.
    let mut rng_state = n as u64 + 1;
    while text.len() < RECORD_BYTES - 2 {
        rng_state = rng_state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        text.push(char::from(b'a' + (rng_state >> 33) as u8 % 26));
    }
    text.push_str("\"}");
    text
}
