//! The indexes and defaults of the tables that a copy creates.

use std::time::Duration;

use hermod_testkit::{DelayingProxy, PostgresTestServer, ScopedTestDatabase, wait_for};
use rustix::process::Signal;

use super::CopyDirectory;

type Database<'a> = ScopedTestDatabase<'a, PostgresTestServer>;

const INDEXES: &str = "SELECT count(*) FROM pg_indexes WHERE indexname LIKE '%\\_n'";

const WAITING_BUILDS: &str = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event IN ('PgSleep', 'advisory')";

fn add_tables(source: &Database<'_>) {
    for table in ["a", "b"] {
        source.sql(&format!(
            "CREATE TABLE {table} (id serial PRIMARY KEY, n int); CREATE UNIQUE INDEX {table}_n ON {table} (n); \
             INSERT INTO {table} (n) SELECT generate_series(1, 10000)"
        ));
    }
}

/// Returns a source with two tables, and a gated target.
fn gated_sides() -> (Database<'static>, Database<'static>) {
    let source = PostgresTestServer::shared().database();
    add_tables(&source);
    (source, gated_target())
}

/// Returns a target that builds no index until `gate` has a row.
fn gated_target() -> Database<'static> {
    let target = PostgresTestServer::shared().database();
    target.sql(
        "CREATE TABLE gate (); CREATE FUNCTION wait() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN \
         WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.05); END LOOP; END $$; \
         CREATE EVENT TRIGGER wait ON ddl_command_start WHEN TAG IN ('CREATE INDEX') EXECUTE FUNCTION wait()",
    );
    target
}

fn wait_for_all_rows_and_a_build(target: &Database<'_>) {
    wait_for("the second table's rows", || {
        target.sql("SELECT to_regclass('b') IS NOT NULL") == "t"
            && target.sql("SELECT count(*) FROM b") == "10000"
    });
    wait_for("the first table's index", || {
        target.sql(&format!("SELECT count(*) {WAITING_BUILDS}")) != "0"
    });
    assert_eq!(target.sql(INDEXES), "0");
}

fn wait_for_builds(target: &Database<'_>, count: u32) {
    wait_for("the builds", || {
        target
            .sql(&format!("SELECT count(*) {WAITING_BUILDS}"))
            .parse::<u32>()
            .unwrap()
            >= count
    });
}

fn assert_complete(target: &Database<'_>) {
    assert_eq!(target.sql(INDEXES), "2");
    let all = "SELECT count(*) FROM pg_indexes WHERE tablename IN ('a', 'b')";
    assert_eq!(target.sql(all), "4");

    target.sql("INSERT INTO a DEFAULT VALUES");
    assert_eq!(target.sql("SELECT max(id) FROM a"), "10001");
}

#[test]
fn next_table_loads_while_an_index_is_built_and_the_copy_waits_for_it() {
    let (source, target) = gated_sides();
    let directory = CopyDirectory::new();

    let copy = directory.start(&format!("{} {}", source.url(), target.url()));
    wait_for_all_rows_and_a_build(&target);
    wait_for_builds(&target, 2);
    target.sql("INSERT INTO gate DEFAULT VALUES");

    copy.end(0, "20,000 delivered");
    assert_complete(&target);
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn index_whose_build_was_killed_is_built_when_the_copy_resumes() {
    let (source, target) = gated_sides();
    let sides = format!("{} {}", source.url(), target.url());
    let directory = CopyDirectory::new();

    let copy = directory.start(&sides);
    wait_for_all_rows_and_a_build(&target);
    wait_for_builds(&target, 2);
    drop(copy);
    target.sql(&format!(
        "SELECT pg_terminate_backend(pid) {WAITING_BUILDS}"
    ));
    target.sql("INSERT INTO gate DEFAULT VALUES");

    directory.copy(&sides, 0, "resuming");
    assert_complete(&target);
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn interrupted_build_is_no_success_and_is_not_duplicated() {
    let (source, target) = gated_sides();
    let sides = format!("{} {}", source.url(), target.url());
    let directory = CopyDirectory::new();

    let mut copy = directory.start(&sides);
    wait_for_all_rows_and_a_build(&target);
    wait_for_builds(&target, 2);
    wait_for("the copy to stop", || {
        copy.signal(Signal::INT);
        copy.exit_status()
    });
    assert!(!copy.exit_status().unwrap().success());

    // The server continues the build, and the one that replaces it has to wait.
    let copy = directory.start(&sides);
    wait_for_builds(&target, 3);
    target.sql("INSERT INTO gate DEFAULT VALUES");

    copy.end(0, "equal");
    assert_complete(&target);
}

#[test]
fn i12_cutover_waits_for_indexes_before_it_advances_sequences() {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    let source = server.database();
    add_tables(&source);
    let target = gated_target();
    let directory = CopyDirectory::new();

    let copy = directory.start(&format!("{} {} --follow", source.url(), target.url()));
    wait_for_all_rows_and_a_build(&target);
    source.sql("SELECT setval('b_id_seq', 50000)");
    copy.signal(Signal::INT);
    copy.wait_for_text("cutting over");
    target.sql("INSERT INTO gate DEFAULT VALUES");

    copy.end(0, "the target has caught up");
    assert_complete(&target);
    target.sql("INSERT INTO b DEFAULT VALUES");
    assert_eq!(target.sql("SELECT max(id) FROM b"), "50001");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn build_that_loses_its_connection_is_repeated_in_the_same_run() {
    let (source, target) = gated_sides();
    let directory = CopyDirectory::new();

    let copy = directory.start(&format!("{} {}", source.url(), target.url()));
    wait_for_all_rows_and_a_build(&target);
    wait_for_builds(&target, 2);
    target.sql(&format!(
        "SELECT pg_terminate_backend(pid) {WAITING_BUILDS}"
    ));
    copy.wait_for_text("built later");
    target.sql("INSERT INTO gate DEFAULT VALUES");

    copy.end(0, "20,000 delivered");
    assert_complete(&target);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with many copies"]
async fn i14_build_whose_answer_is_lost_does_not_stall_the_copy() {
    let (source, target) = gated_sides();
    let port = PostgresTestServer::shared().port();
    let proxy = DelayingProxy::to(port, Duration::ZERO);
    let far_url = target
        .url()
        .replace(&format!(":{port}/"), &format!(":{}/", proxy.port()));
    let directory = CopyDirectory::new();

    let sides = format!("{} {far_url}", source.url());
    let copy = directory.start(&format!("{sides} --tables a --to-option timeout_ms=4000"));
    wait_for("the index", || {
        target.sql(&format!("SELECT count(*) {WAITING_BUILDS}")) == "1"
    });
    proxy.silence_open_connections();
    target.sql("INSERT INTO gate DEFAULT VALUES");

    copy.end(0, "10,000 delivered");
    assert_eq!(target.sql(INDEXES), "1");
    target.sql("INSERT INTO a DEFAULT VALUES");
}

#[test]
fn i9_indexes_are_built_with_the_connections_that_the_user_and_the_server_allow() {
    let source = PostgresTestServer::shared().database();
    add_tables(&source);
    for (role, option) in [
        ("one_job", "--to-option jobs=1"),
        ("few_connections", "--to-option jobs=8"),
    ] {
        let target = PostgresTestServer::shared().database();
        target.sql(&format!(
            "CREATE ROLE {role} LOGIN CONNECTION LIMIT 3; GRANT ALL ON SCHEMA public TO {role}"
        ));
        let url = target.url().replace("postgres@", &format!("{role}@"));

        CopyDirectory::new().copy(
            &format!("{} {url} {option}", source.url()),
            0,
            "20,000 delivered",
        );
        assert_complete(&target);
        assert_eq!(
            target.sql("SELECT tableowner FROM pg_tables WHERE tablename = 'a'"),
            role
        );
    }
}
