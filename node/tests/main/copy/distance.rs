//! The sequential round trips that a copy and its verification cost.

use std::time::Duration;

use hermod_testkit::{DelayingProxy, MariaDbTestServer, PostgresTestServer};

use super::CopyDirectory;

const TABLES: u64 = 100;

/// Returns statements that create small tables. Every tenth is empty.
fn small_tables() -> String {
    let tables: Vec<_> = (0..TABLES)
        .map(|table| {
            format!(
                "CREATE TABLE t{table} (id serial PRIMARY KEY, code varchar(20) UNIQUE, amount int DEFAULT 7); \
                 CREATE INDEX ON t{table} (amount); \
                 INSERT INTO t{table} (code) SELECT n FROM generate_series(1, {}) n",
                table % 10 * 5
            )
        })
        .collect();
    tables.join("; ")
}

/// Copies the small tables, and checks the round trips to the target.
fn copy_small_tables(target_url: &str, target_port: u16) {
    let source = PostgresTestServer::shared().database();
    source.sql(&small_tables());
    let proxy = DelayingProxy::to(target_port, Duration::from_millis(4));
    let far_url = target_url.replace(&format!(":{target_port}/"), &format!(":{}/", proxy.port()));
    let sides = format!("{} {far_url}", source.url());
    let directory = CopyDirectory::new();

    directory.copy(&sides, 0, "2,250 delivered");
    let copying = proxy.round_trips();
    // A complete copy is only verified.
    directory.copy(&sides, 0, "equal");
    let verifying = proxy.round_trips() - copying;

    println!("{copying} round trips to copy, {verifying} to verify");
    assert!(copying <= 12 * TABLES, "{copying} round trips to copy");
    assert!(verifying <= 6 * TABLES, "{verifying} round trips to verify");
    assert!(proxy.connections() < TABLES / 2, "{}", proxy.connections());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with many copies"]
async fn small_tables_cost_few_round_trips_to_postgres() {
    let server = PostgresTestServer::shared();
    let target = server.database();

    copy_small_tables(&target.url(), server.port());

    let indexes = "SELECT count(*) FROM pg_indexes WHERE tablename ~ '^t[0-9]'";
    assert_eq!(target.sql(indexes), "300");
    target.sql("INSERT INTO t99 DEFAULT VALUES");
    assert_eq!(target.sql("SELECT max(id), min(amount) FROM t99"), "46|7");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the server syncs each of 400 DDL statements"]
async fn small_tables_cost_few_round_trips_to_mysql() {
    let server = MariaDbTestServer::shared();
    let target = server.database();

    copy_small_tables(&target.url(), server.port());

    let indexes = "SELECT count(*) FROM information_schema.statistics \
                   WHERE table_schema = database() AND table_name REGEXP '^t[0-9]'";
    assert_eq!(target.sql(indexes).trim(), "300");
}
