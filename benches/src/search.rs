//! Compares the `elasticsearch` sink with handwritten bulk requests to a local OpenSearch: 1 KiB
//! documents with unique IDs, 5,000 per request.
//!
//! The reference requests are built before timing starts and carry no versions, and only the first
//! bytes of each response are checked. Both indexes must end up with every document.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    time::Instant,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use hermod_sdk::{
    Batch, BatchToken, Message, SinkContext, SinkFactory, SinkOwnership, SinkRecord,
    SinkWriteResult, Text,
};
use hermod_testkit::OpenSearchTestServer;
use serde_json::json;

use crate::{case::BenchCase, options::BenchOptions, records::RECORD_BYTES, report::BenchReport};

const REFERENCE: &str = "requests by hand";

/// Number of messages that the engine passes to the sink per batch.
const BATCH_SIZE: usize = 5000;

/// Runs the `bulk` workload.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let count = options.pick(20_000, 100_000);
    let server = OpenSearchTestServer::start_for_speed();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let (batches, requests) = (batches(count), requests(count));
    let mut case = BenchCase::new("bulk", "documents/s", REFERENCE);
    // The first repetition warms up the JIT compiler.
    for repetition in 0..=options.runs {
        for index in ["theirs", "ours"] {
            server.try_ask("DELETE", &format!("/{index}"), "")?;
            let body = json!({
                "settings": {"number_of_replicas": 0, "refresh_interval": "-1"},
                "mappings": {"properties": {"n": {"type": "long"}, "fill": {"type": "keyword", "index": false, "doc_values": false}}},
            });
            server.ask("PUT", &format!("/{index}"), &body.to_string());
        }
        let started = Instant::now();
        send(server.port(), &requests)?;
        let reference_elapsed = started.elapsed();
        let started = Instant::now();
        runtime.block_on(write(&*factory(&server)?, &batches))?;
        let hermod_elapsed = started.elapsed();
        for index in ["theirs", "ours"] {
            server.ask("POST", &format!("/{index}/_refresh"), "");
            let response = server.ask("GET", &format!("/{index}/_count?filter_path=count"), "");
            ensure!(
                response == format!("{{\"count\":{count}}}"),
                "`{index}` has {response} of {count} documents"
            );
        }
        if repetition > 0 {
            case.sample(REFERENCE, count as f64 / reference_elapsed.as_secs_f64());
            case.sample("hermod", count as f64 / hermod_elapsed.as_secs_f64());
        }
    }
    report.add(&case)
}

fn factory(server: &OpenSearchTestServer) -> anyhow::Result<std::sync::Arc<dyn SinkFactory>> {
    let entry =
        hermod_connectors::sink("elasticsearch").context("unknown sink type `elasticsearch`")?;
    let config = json!({"url": server.url(), "index": "ours"});
    entry
        .configure(&config)
        .map_err(|problems| anyhow!("{problems}"))
}

async fn write(factory: &dyn SinkFactory, batches: &[Batch]) -> anyhow::Result<()> {
    let text = Text::from_static;
    let context = SinkContext {
        workflow: text("bench"),
        sink: text("elasticsearch"),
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

fn batches(count: usize) -> Vec<Batch> {
    let batch = |first: usize| {
        let record = |n: usize| SinkRecord {
            seq: n as u64,
            message: Message::new(id(n), document(n)),
        };
        let records: Vec<_> = (first..count.min(first + BATCH_SIZE)).map(record).collect();
        let token = BatchToken {
            stream: Text::from_static("bench/1"),
            epoch: 1,
            first: first as u64,
            last: (first + records.len() - 1) as u64,
            position: None,
        };
        Batch { records, token }
    };
    (0..count).step_by(BATCH_SIZE).map(batch).collect()
}

/// Returns the same documents as bulk request bodies.
fn requests(count: usize) -> Vec<String> {
    let line = |n: usize| {
        format!(
            "{{\"index\":{{\"_index\":\"theirs\",\"_id\":\"{}\"}}}}\n{}\n",
            id(n),
            document(n)
        )
    };
    let request = |first: usize| (first..count.min(first + BATCH_SIZE)).map(line).collect();
    (0..count).step_by(BATCH_SIZE).map(request).collect()
}

/// Sends the requests sequentially over one connection.
fn send(port: u16, requests: &[String]) -> anyhow::Result<()> {
    let mut stream = BufReader::new(TcpStream::connect(("127.0.0.1", port))?);
    stream.get_ref().set_nodelay(true)?;
    for request in requests {
        let head = format!(
            "POST /_bulk HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/x-ndjson\r\ncontent-length: {}\r\n\r\n",
            request.len()
        );
        stream.get_mut().write_all(head.as_bytes())?;
        stream.get_mut().write_all(request.as_bytes())?;
        let mut length = 0;
        loop {
            let mut line = String::new();
            stream.read_line(&mut line)?;
            let line = line.trim_end().to_lowercase();
            if line.is_empty() {
                break;
            }
            if let Some(value) = line.strip_prefix("content-length:") {
                length = value.trim().parse()?;
            }
        }
        let mut response = vec![0; length];
        stream.read_exact(&mut response)?;
        let response = String::from_utf8_lossy(&response[..length.min(100)]).into_owned();
        ensure!(
            response.contains("\"errors\":false"),
            "unexpected bulk response: {response}"
        );
    }
    Ok(())
}

/// Returns an ID that is not ordered by `n`, like the IDs of real messages.
fn id(n: usize) -> String {
    format!("{:016x}", (n as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

fn document(n: usize) -> String {
    let mut text = format!(r#"{{"n":{n},"fill":""#);
    // Pseudorandom letters, so that the text does not compress away.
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
