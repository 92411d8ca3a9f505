//! Single inserts into PostgreSQL, until a client of the target can see them.

use std::{
    future::poll_fn,
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
    sync::Arc,
    thread,
};

use anyhow::Context as _;
use hermod_testkit::{KafkaTestBroker, PostgresTestServer};
use serde_json::{Value, json};
use tokio_postgres::{AsyncMessage, Client, NoTls};

use super::probe::{Arrivals, LatencyProbe};
use crate::{
    binary,
    cdc::{debezium::DebeziumRunner, postgres::debezium_settings},
    replication::copy::RunningHermod,
    report::BenchReport,
};

const TABLE: &str = "CREATE TABLE orders (sent bigint PRIMARY KEY, note text)";

/// A notification is delivered once its transaction has committed.
const NOTIFIER: &str = "\
    CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS \
    $$ BEGIN PERFORM pg_notify('arrived', '\"sent\":' || NEW.sent); RETURN NULL; END $$; \
    CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce(); \
    ALTER TABLE orders ENABLE ALWAYS TRIGGER announce";

const TOPIC: &str = "bench.public.orders";

const WRITERS: usize = 4;

pub(super) fn to_postgres(
    probe: &mut LatencyProbe<'_>,
    report: &BenchReport,
) -> anyhow::Result<()> {
    let target = PostgresTestServer::start_with(&[("wal_retrieve_retry_interval", "50ms")]);
    target.psql(&format!("{TABLE}; {NOTIFIER}"));
    let listener = probe
        .runtime
        .block_on(connect(&target, probe.arrivals.clone()))?;
    probe
        .runtime
        .block_on(listener.batch_execute("LISTEN arrived"))?;

    let source = start_source();
    target.psql(&format!(
        "CREATE SUBSCRIPTION theirs CONNECTION '{}' PUBLICATION bench",
        source.url()
    ));
    measure(probe, "subscription", &source)?;
    target.psql("DROP SUBSCRIPTION theirs");
    target.psql("TRUNCATE orders");
    drop(source);

    measure_hermod(
        probe,
        report,
        ("postgres", &json!({"connection_string": target.url()})),
    )
}

pub(super) fn to_kafka(probe: &mut LatencyProbe<'_>, report: &BenchReport) -> anyhow::Result<()> {
    let broker = KafkaTestBroker::start_fast();
    broker.create(TOPIC, 1, &[]);
    let _consumer = Consumer::start(&broker, probe.arrivals.clone())?;

    if let Some(debezium) = DebeziumRunner::find() {
        let source = start_source();
        let dir = report.fresh_dir()?;
        let _connect =
            debezium.connect(dir.path(), &broker.address(), &debezium_settings(&source))?;
        measure(probe, "debezium", &source)?;
    }
    measure_hermod(
        probe,
        report,
        (
            "kafka",
            &json!({"brokers": [broker.address()], "topic": TOPIC}),
        ),
    )
}

fn start_source() -> PostgresTestServer {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql(&format!(
        "{TABLE}; CREATE PUBLICATION bench FOR TABLE orders"
    ));
    source
}

fn measure_hermod(
    probe: &mut LatencyProbe<'_>,
    report: &BenchReport,
    sink: (&str, &Value),
) -> anyhow::Result<()> {
    let source = start_source();
    let dir = report.fresh_dir()?;
    let config = json!({"connection_string": source.url(), "tables": ["public.orders"]});
    let _hermod = RunningHermod::start(
        &binary::find()?,
        dir.path(),
        ("postgres_cdc", &config),
        sink,
    )?;
    measure(probe, "hermod", &source)
}

fn measure(
    probe: &mut LatencyProbe<'_>,
    subject: &'static str,
    source: &PostgresTestServer,
) -> anyhow::Result<()> {
    let mut writers = Vec::new();
    for _ in 0..WRITERS {
        let client = probe
            .runtime
            .block_on(connect(source, probe.arrivals.clone()))?;
        let insert = probe
            .runtime
            .block_on(client.prepare("INSERT INTO orders VALUES ($1, repeat('x', 100))"))?;
        writers.push((Arc::new(client), insert));
    }

    probe.measure(subject, |number, stamp| {
        let (client, insert) = writers[number % WRITERS].clone();
        async move {
            client.execute(&insert, &[&stamp]).await?;
            Ok(())
        }
    })
}

/// Opens a connection whose notifications are arrivals.
async fn connect(server: &PostgresTestServer, arrivals: Arrivals) -> anyhow::Result<Client> {
    let (client, mut connection) = tokio_postgres::connect(&server.url(), NoTls).await?;
    tokio::runtime::Handle::current().spawn(async move {
        while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
            if let AsyncMessage::Notification(notification) = message {
                arrivals.record(notification.payload());
            }
        }
    });
    Ok(client)
}

/// A `kcat` process that reads committed records, killed on drop.
struct Consumer(Child);

impl Consumer {
    fn start(broker: &KafkaTestBroker, arrivals: Arrivals) -> anyhow::Result<Self> {
        let mut child = Command::new("kcat")
            .args(["-C", "-u", "-q", "-b", &broker.address(), "-t", TOPIC])
            .args(["-X", "isolation.level=read_committed"])
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot run `kcat`")?;
        let output = child.stdout.take().context("`kcat` has no output")?;
        thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                arrivals.record(&line);
            }
        });
        Ok(Self(child))
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}
