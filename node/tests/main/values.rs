//! Supplies the servers for the table of edge values in `tests/values` (I12).

use std::{path::Path, process::Command};

use hermod_testkit::{
    ClickHouseTestServer, MongodbTestServer, MySqlTestServer, PostgresTestServer, S3TestServer,
    is_long_run,
};

use crate::process::{HERMOD_BINARY, text};

#[test]
fn i12_values_are_exact_or_refused_in_postgres_mysql_8_4_sqlite_clickhouse_mongodb_and_s3() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let python = Command::new(root.join("scripts/pypi"))
        .arg("clients")
        .output()
        .unwrap();
    assert!(python.status.success(), "{}", text(&python.stderr));

    let postgres = PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_replication_slots", "50"),
        ("max_wal_senders", "50"),
    ]);
    let mysql = MySqlTestServer::start_with(&[]);
    let clickhouse = ClickHouseTestServer::start();
    let mongodb = MongodbTestServer::start();
    let s3 = S3TestServer::start();
    let (key, secret) = S3TestServer::KEY;
    s3.make("values");

    let servers = [
        format!("postgres={}", postgres.url()),
        format!("mysql={}", mysql.url()),
        format!("clickhouse={}", clickhouse.url()),
        format!("mongodb=mongodb://127.0.0.1:{}", mongodb.port()),
        format!(
            "parquet=http://{key}:{secret}@127.0.0.1:{}/values",
            s3.port()
        ),
    ];
    let output = Command::new(text(&python.stdout).trim())
        .arg("-B")
        .arg(root.join("tests/values/run.py"))
        .arg(HERMOD_BINARY)
        .args(servers.map(|server| format!("--server={server}")))
        .args(is_long_run().then_some("--depth=long"))
        .output()
        .unwrap();

    let report = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{report}");
}
