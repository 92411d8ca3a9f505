//! Compares the `clickhouse` sink with ready-made RowBinary inserts of the same rows into an equal
//! table, in batches of the sink's default size. The sink starts from JSON, and commits its offsets.
//!
//! A separate run of the binary, from a file to the table, measures the whole node's memory.

use std::{
    fs,
    io::{BufWriter, Read as _, Write as _},
    net::TcpStream,
    ops::Range,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow, ensure};
use hermod_sdk::{
    Batch, BatchToken, Column, ColumnKind, Message, Operation, RowMetadata, RowSchema, SinkContext,
    SinkOwnership, SinkRecord, SinkWriteResult, temporal::format_instant,
};
use hermod_testkit::ClickHouseTestServer;
use serde_json::json;

use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
    verify::wait_for_peak_kib,
};

const REFERENCE: &str = "ready-made RowBinary";
const BATCH_ROWS: u64 = 100_000;

/// The name, kind and size of each column.
const COLUMNS: [(&str, ColumnKind, u32); 6] = [
    ("id", ColumnKind::Integer, 64),
    ("customer", ColumnKind::Integer, 32),
    ("total", ColumnKind::Decimal, 12),
    ("placed_at", ColumnKind::Instant, 6),
    ("status", ColumnKind::Text, 10),
    ("note", ColumnKind::Text, 80),
];

/// Runs the workloads `changes`, `events` and `node`.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let batches = options.pick(2, 10);
    let server = ClickHouseTestServer::start();
    let runtime = tokio::runtime::Runtime::new()?;

    for (workload, operation) in [("changes", Operation::Create), ("events", Operation::Event)] {
        if !options.is_selected(workload) {
            continue;
        }

        let mut case = BenchCase::new(workload, "rows/s", REFERENCE);
        for _ in 0..options.runs {
            let mut checksums = Vec::new();
            for (subject, compression) in [
                (REFERENCE, None),
                ("hermod", Some("none")),
                ("hermod, zstd", Some("zstd")),
            ] {
                let elapsed = runtime.block_on(load(&server, operation, compression, batches))?;
                case.sample(
                    subject,
                    (batches * BATCH_ROWS) as f64 / elapsed.as_secs_f64(),
                );
                checksums.push(server.query("SELECT count(), sum(cityHash64(id, customer, total, placed_at, status, note)) FROM bench.orders"));
            }
            checksums.dedup();
            ensure!(checksums.len() == 1, "the tables differ: {checksums:?}");
        }
        report.add(&case)?;
    }

    if options.is_selected("node") {
        runtime.block_on(load(&server, Operation::Event, None, 0))?;
        run_node(&server, report, 2 * batches * BATCH_ROWS)?;
    }
    Ok(())
}

/// Fills a new table through the sink, or directly if there is no `compression`. Returns the time
/// spent writing.
async fn load(
    server: &ClickHouseTestServer,
    operation: Operation,
    compression: Option<&str>,
    batches: u64,
) -> anyhow::Result<Duration> {
    server.query("DROP DATABASE IF EXISTS bench SYNC");
    let factory = hermod_connectors::sink("clickhouse")
        .context("unknown sink type `clickhouse`")?
        .configure(&json!({"url": server.url(), "database": "bench", "compression": compression}))
        .map_err(|problems| anyhow!("{problems}"))?;
    let context = SinkContext {
        workflow: "bench".into(),
        sink: "out".into(),
        stream: "bench".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };

    // The first row creates the table.
    let mut sink = factory.open(context).await?;
    sink.write(&batch(0..1, operation)).await?;

    // The input is built first, so that the server has no idle time for its merges.
    let ranges = (0..batches).map(|index| index * BATCH_ROWS + 1..(index + 1) * BATCH_ROWS + 1);
    if compression.is_none() {
        let bodies: Vec<_> = ranges.map(|ids| row_binary(ids, operation)).collect();
        let started = Instant::now();
        for (index, body) in bodies.iter().enumerate() {
            insert(server.port(), index, body)?;
        }
        return Ok(started.elapsed());
    }

    let input: Vec<_> = ranges.map(|ids| batch(ids, operation)).collect();
    let started = Instant::now();
    for batch in &input {
        ensure!(
            sink.write(batch).await? == SinkWriteResult::All,
            "a row was rejected"
        );
    }
    sink.flush().await?;
    Ok(started.elapsed())
}

/// Without a `token`, the table's deduplication would slow the insert down by hashing its rows.
fn insert(port: u16, token: usize, body: &[u8]) -> anyhow::Result<()> {
    let head = format!(
        "POST /?async_insert=0&insert_deduplication_token={token}\
         &query=INSERT+INTO+bench.orders+FORMAT+RowBinary HTTP/1.1\r\n\
         host: 127.0.0.1\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_nodelay(true)?;
    stream.write_all(head.as_bytes())?;
    stream.write_all(body)?;

    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    ensure!(response.starts_with("HTTP/1.1 200"), "{response}");
    Ok(())
}

fn run_node(server: &ClickHouseTestServer, report: &BenchReport, rows: u64) -> anyhow::Result<()> {
    let hermod = binary::find()?;
    let dir = report.fresh_dir()?;
    let mut input = BufWriter::new(fs::File::create(dir.path().join("orders.ndjson"))?);
    for id in 1..=rows {
        writeln!(input, "{}", BenchOrder::new(id).json())?;
    }
    input.flush()?;

    let workflow = json!({
        "id": "node",
        "source": {"type": "file", "local_path": "orders.ndjson", "mode": "once"},
        "sink": {"type": "clickhouse", "url": server.url(), "table": "bench.orders"},
    });
    fs::write(dir.path().join("bench.json"), workflow.to_string())?;

    let started = Instant::now();
    let mut child = Command::new(hermod)
        .args(["run", "bench.json", "--port", "0", "--data-dir", "data"])
        .current_dir(dir.path())
        .stdout(Stdio::null())
        .spawn()?;
    let peak_mib = wait_for_peak_kib(&mut child)? / 1024;
    let rate = rows as f64 / started.elapsed().as_secs_f64();

    let count = server.query("SELECT count() FROM bench.orders WHERE id > 0");
    ensure!(count == rows.to_string(), "{count} of {rows} rows arrived");
    print_line(&format!(
        "from a file through a node: {rate:.0} rows/s, peak memory {peak_mib} MiB"
    ))
}

/// A row of about 120 bytes in RowBinary.
struct BenchOrder {
    id: u64,
    customer: u32,
    cents: u64,
    micros: u64,
    status: &'static str,
    note: String,
}

impl BenchOrder {
    fn new(id: u64) -> Self {
        let random = id.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self {
            id,
            customer: (random >> 44) as u32,
            cents: random % 1_000_000,
            micros: 1_790_000_000_000_000 + id * 1237,
            status: ["new", "paid", "shipped"][(random % 3) as usize],
            note: format!(
                "parcel {random:016x}, leave at the door, reference {:020}",
                random.rotate_left(29)
            ),
        }
    }

    fn json(&self) -> String {
        format!(
            r#"{{"id":{},"customer":{},"total":{}.{:02},"placed_at":"{}","status":"{}","note":"{}"}}"#,
            self.id,
            self.customer,
            self.cents / 100,
            self.cents % 100,
            format_instant(i128::from(self.micros) * 1000),
            self.status,
            self.note
        )
    }
}

fn batch(ids: Range<u64>, operation: Operation) -> Batch {
    let columns = COLUMNS.map(|(name, kind, size)| {
        let mut column = Column::new(name, kind);
        column.key = name == "id" && operation != Operation::Event;
        column.size = Some(size);
        column.scale = (kind == ColumnKind::Decimal).then_some(2);
        column
    });
    let template = Message::new("", "")
        .with_table("orders")
        .with_operation(operation)
        .with_row(RowMetadata::new(RowSchema::new(columns.into())));

    Batch {
        token: BatchToken {
            stream: "bench".into(),
            epoch: 1,
            first: ids.start,
            last: ids.end - 1,
            position: None,
        },
        records: ids
            .map(|seq| SinkRecord {
                seq,
                message: Message {
                    payload: BenchOrder::new(seq).json().into(),
                    ..template.clone()
                },
            })
            .collect(),
    }
}

fn row_binary(ids: Range<u64>, operation: Operation) -> Vec<u8> {
    const NOT_NULL: u8 = 0;

    let mut body = Vec::new();
    for order in ids.map(BenchOrder::new) {
        if operation == Operation::Event {
            body.push(NOT_NULL);
        }
        body.extend(order.id.to_le_bytes());
        for number in [
            &order.customer.to_le_bytes()[..],
            &order.cents.to_le_bytes(),
            &order.micros.to_le_bytes(),
        ] {
            body.push(NOT_NULL);
            body.extend(number);
        }
        for text in [order.status, &order.note] {
            body.extend([NOT_NULL, text.len() as u8]);
            body.extend(text.as_bytes());
        }

        // The version and the mark of a deleted row.
        if operation != Operation::Event {
            body.extend(u128::from(order.id).to_le_bytes());
            body.push(0);
        }
    }
    body
}
