//! MariaDB CDC benchmark: streaming from the binlog.

use std::path::PathBuf;

use hermod_testkit::MariaDbTestServer;
use serde_json::json;

use super::{
    DEBEZIUM,
    debezium::DebeziumRunner,
    workflow::{CdcWorkflow, time_client},
};
use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

const READER: &str = "mariadb-binlog";

const TABLE: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, customer varchar(100), amount decimal(12,2), \
                     placed datetime, note text)";

/// Inserts rows of about 100 bytes, 1,000 per transaction.
fn insert(server: &MariaDbTestServer, rows: u64) {
    server.sql(&format!(
        "DELIMITER //\nBEGIN NOT ATOMIC FOR part IN 0..{} DO \
           INSERT INTO orders SELECT n, concat('customer-', n % 1000), n % 100000 / 100, \
             timestampadd(SECOND, n, '2026-01-01'), concat(md5(n), md5(n + 1)) \
           FROM (SELECT part * 1000 + seq AS n FROM seq_1_to_1000) AS numbers; \
         END FOR; END//",
        rows / 1000 - 1
    ));
}

/// Measures reading a backlog of changes from the binlog.
pub(super) fn stream(
    options: &BenchOptions,
    report: &mut BenchReport,
    debezium: Option<&DebeziumRunner>,
) -> anyhow::Result<()> {
    let rows: u64 = options.pick(100_000, 1_000_000);
    let runtime = tokio::runtime::Runtime::new()?;
    let mut case = BenchCase::new("mariadb-stream", "rows/s", READER);
    for _ in 0..options.runs {
        let server = MariaDbTestServer::start();
        server.sql(TABLE);
        let (dir, debezium_dir) = (report.fresh_dir()?, report.fresh_dir()?);
        let workflow = CdcWorkflow {
            runtime: &runtime,
            kind: "mysql_cdc",
            config: json!({
                "connection_string": server.url(), "sslmode": "disable", "tables": ["orders"], "snapshot": "initial",
            }),
            dir: dir.path(),
        };
        // Each reader captures one row first, to establish its starting position.
        server.sql("INSERT INTO orders (id) VALUES (-1)");
        workflow.capture(1, || {})?;
        let settings = [
            (
                "connector.class",
                "io.debezium.connector.mariadb.MariaDbConnector".to_owned(),
            ),
            ("database.hostname", "127.0.0.1".to_owned()),
            ("database.port", server.port().to_string()),
            ("database.user", "root".to_owned()),
            ("database.password", String::new()),
            ("database.server.id", "77".to_owned()),
            ("database.ssl.mode", "disable".to_owned()),
            ("snapshot.mode", "initial".to_owned()),
            ("database.include.list", "test".to_owned()),
            ("table.include.list", "test.orders".to_owned()),
            ("include.schema.changes", "false".to_owned()),
        ];
        if let Some(debezium) = debezium {
            debezium.capture(debezium_dir.path(), &settings, 1)?;
        }
        server.sql("FLUSH BINARY LOGS");
        let first_file = binlog_files(&server).len() - 1;
        insert(&server, rows);
        let files = binlog_files(&server).split_off(first_file);
        let rate = |elapsed: std::time::Duration| rows as f64 / elapsed.as_secs_f64();
        let mut arguments = vec!["-vv", "--base64-output=decode-rows"];
        arguments.extend(files.iter().filter_map(|file| file.to_str()));
        case.sample(READER, rate(time_client(READER, &arguments)?));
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

/// Returns the binlog files in order.
fn binlog_files(server: &MariaDbTestServer) -> Vec<PathBuf> {
    let listing = server.sql("SHOW BINARY LOGS");
    let names = listing.lines().filter_map(|line| line.split('\t').next());
    names.map(|name| server.data_dir().join(name)).collect()
}
