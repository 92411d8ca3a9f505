//! PostgreSQL CDC benchmarks: streaming from a replication slot, and the initial snapshot.

use hermod_testkit::PostgresTestServer;
use serde_json::json;

use super::{
    DEBEZIUM,
    debezium::DebeziumRunner,
    workflow::{CdcWorkflow, time_client},
};
use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

const RECEIVER: &str = "pg_recvlogical";
const PSQL: &str = "psql \\copy";

const SETTINGS: &[(&str, &str)] = &[
    ("wal_level", "logical"),
    ("max_wal_size", "16GB"),
    ("max_wal_senders", "10"),
    ("max_replication_slots", "10"),
];

const TABLE: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric(12,2), \
                     placed timestamptz, note text); CREATE PUBLICATION bench FOR TABLE orders";

/// Inserts rows of about 100 bytes, 1,000 per transaction.
fn insert(server: &PostgresTestServer, rows: u64) {
    server.psql(&format!(
        "DO $$ BEGIN FOR part IN 0..{} LOOP \
           INSERT INTO orders SELECT n, 'customer-' || n % 1000, n % 100000 / 100.0, \
             timestamptz '2026-01-01' + n * interval '1 second', md5(n::text) || md5((n + 1)::text) \
           FROM generate_series(part * 1000 + 1, part * 1000 + 1000) n; COMMIT; \
         END LOOP; END $$",
        rows / 1000 - 1
    ));
}

pub(crate) fn debezium_settings(server: &PostgresTestServer) -> Vec<(&'static str, String)> {
    vec![
        (
            "connector.class",
            "io.debezium.connector.postgresql.PostgresConnector".to_owned(),
        ),
        ("database.hostname", "127.0.0.1".to_owned()),
        ("database.port", server.port().to_string()),
        ("database.user", "postgres".to_owned()),
        ("database.password", "none".to_owned()),
        ("database.dbname", "postgres".to_owned()),
        ("plugin.name", "pgoutput".to_owned()),
        ("publication.name", "bench".to_owned()),
        ("publication.autocreate.mode", "disabled".to_owned()),
        ("table.include.list", "public.orders".to_owned()),
    ]
}

fn cdc_workflow<'a>(
    server: &PostgresTestServer,
    runtime: &'a tokio::runtime::Runtime,
    dir: &'a std::path::Path,
    snapshot: &str,
) -> CdcWorkflow<'a> {
    CdcWorkflow {
        runtime,
        kind: "postgres_cdc",
        config: json!({
            "connection_string": server.url(), "sslmode": "disable", "tables": ["public.orders"],
            "publication_name": "bench", "slot_name": "ours", "snapshot": snapshot,
        }),
        dir,
    }
}

/// Measures reading a backlog of changes from a replication slot.
pub(super) fn stream(
    options: &BenchOptions,
    report: &mut BenchReport,
    debezium: Option<&DebeziumRunner>,
) -> anyhow::Result<()> {
    let rows: u64 = options.pick(100_000, 1_000_000);
    let runtime = tokio::runtime::Runtime::new()?;
    let mut case = BenchCase::new("postgres-stream", "rows/s", RECEIVER);
    for _ in 0..options.runs {
        let server = PostgresTestServer::start_with(SETTINGS);
        server.psql(TABLE);
        let (dir, debezium_dir) = (report.fresh_dir()?, report.fresh_dir()?);
        // Each reader captures one change first, so that its slot exists and streaming has started.
        let workflow = cdc_workflow(&server, &runtime, dir.path(), "never");
        let insert_row = |id: i32| server.psql(&format!("INSERT INTO orders VALUES ({id})"));
        workflow.capture(1, || {
            while server.psql("SELECT count(*) FROM pg_replication_slots WHERE active") == "0" {}
            insert_row(-1);
        })?;
        let mut settings = debezium_settings(&server);
        settings.extend([
            ("slot.name", "peer".to_owned()),
            ("snapshot.mode", "initial".to_owned()),
        ]);
        if let Some(debezium) = debezium {
            debezium.capture(debezium_dir.path(), &settings, 1)?;
        }
        server.psql("SELECT pg_create_logical_replication_slot('theirs', 'pgoutput')");
        insert(&server, rows);
        let end_lsn = server.psql("SELECT pg_current_wal_lsn()");
        let rate = |elapsed: std::time::Duration| rows as f64 / elapsed.as_secs_f64();
        let url = server.url();
        let elapsed = time_client(
            RECEIVER,
            &[
                "--dbname",
                &url,
                "--slot",
                "theirs",
                "--start",
                "--endpos",
                &end_lsn,
                "--file",
                "/dev/null",
                "--option",
                "proto_version=1",
                "--option",
                "publication_names=bench",
            ],
        )?;
        case.sample(RECEIVER, rate(elapsed));
        case.sample("hermod", rate(workflow.capture(rows, || {})?));
        if let Some(debezium) = debezium {
            case.sample(
                DEBEZIUM,
                debezium.rate(debezium_dir.path(), &settings, rows)?,
            );
        }
    }
    report.add(&case)
}

/// Measures the initial snapshot of existing rows.
pub(super) fn snapshot(
    options: &BenchOptions,
    report: &mut BenchReport,
    debezium: Option<&DebeziumRunner>,
) -> anyhow::Result<()> {
    let rows: u64 = options.pick(300_000, 5_000_000);
    let runtime = tokio::runtime::Runtime::new()?;
    let server = PostgresTestServer::start_with(SETTINGS);
    server.psql(TABLE);
    insert(&server, rows);
    server.psql("VACUUM ANALYZE orders");
    let mut case = BenchCase::new("postgres-copy", "rows/s", PSQL);
    for _ in 0..options.runs {
        let rate = |elapsed: std::time::Duration| rows as f64 / elapsed.as_secs_f64();
        let elapsed = time_client("psql", &[&server.url(), "-c", "\\copy orders TO STDOUT"])?;
        case.sample(PSQL, rate(elapsed));
        let dir = report.fresh_dir()?;
        let workflow = cdc_workflow(&server, &runtime, dir.path(), "initial");
        case.sample("hermod", rate(workflow.capture(rows, || {})?));
        if let Some(debezium) = debezium {
            let debezium_dir = report.fresh_dir()?;
            let mut settings = debezium_settings(&server);
            settings.extend([
                ("slot.name", "peer".to_owned()),
                ("snapshot.mode", "initial".to_owned()),
            ]);
            case.sample(
                DEBEZIUM,
                debezium.rate(debezium_dir.path(), &settings, rows)?,
            );
        }
        server.psql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
    }
    report.add(&case)
}
