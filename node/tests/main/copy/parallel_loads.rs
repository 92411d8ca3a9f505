//! Several tables load at once, and are committed in order.

use hermod_testkit::{PostgresTestServer, ScopedTestDatabase, wait_for};
use rustix::process::Signal;

use super::{CopyDirectory, background::RunningCopy};

type Database = ScopedTestDatabase<'static, PostgresTestServer>;

const TABLES: [&str; 4] = ["a", "b", "c", "d"];

/// The sessions that have loaded `c` or `d`, and await their commit.
const WAITING_LOADS: &str = "FROM pg_stat_activity JOIN pg_locks USING (pid) \
    WHERE datname = current_database() AND state = 'idle in transaction' \
    AND mode = 'RowExclusiveLock' AND relation IN (to_regclass('c'), to_regclass('d'))";

/// A copy whose table `b` does not finish loading until the gate opens.
struct GatedCopy {
    source: Database,
    target: Database,
    directory: CopyDirectory,
}

impl GatedCopy {
    fn new() -> Self {
        let source = PostgresTestServer::shared().database();
        for table in TABLES {
            source.sql(&format!(
                "CREATE TABLE {table} (id int PRIMARY KEY, n int); CREATE INDEX ON {table} (n); \
                 INSERT INTO {table} SELECT n, n FROM generate_series(1, 12000) n"
            ));
        }

        let target = PostgresTestServer::shared().database();
        target.sql(
            "CREATE TABLE gate (); CREATE FUNCTION wait() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN \
             WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN true; END $$; \
             CREATE TABLE b (id int PRIMARY KEY, n int CHECK (n < 12000 OR wait()))",
        );
        Self {
            source,
            target,
            directory: CopyDirectory::new(),
        }
    }

    fn arguments(&self) -> String {
        format!("{} {}", self.source.url(), self.target.url())
    }

    /// Returns once this many of the later tables are loaded.
    fn start(&self, options: &str, loads: usize) -> RunningCopy {
        let copy = self.directory.start(&(self.arguments() + options));
        wait_for("the later tables' loads", || {
            self.target.sql(&format!("SELECT count(*) {WAITING_LOADS}")) == loads.to_string()
        });
        copy
    }

    fn open_gate(&self) {
        self.target.sql("INSERT INTO gate DEFAULT VALUES");
    }

    fn assert_equal(&self) {
        for table in TABLES {
            let contents = format!(
                "SELECT md5(string_agg(t::text, ',' ORDER BY id)) FROM {table} t; \
                 SELECT indexdef FROM pg_indexes WHERE tablename = '{table}' ORDER BY 1"
            );
            assert_eq!(
                self.target.sql(&contents),
                self.source.sql(&contents),
                "{table}"
            );
        }
    }
}

#[test]
fn i9_later_tables_load_meanwhile_within_the_limit_of_connections() {
    let gated = GatedCopy::new();
    let copy = gated.start(" --to-option jobs=3", 1);
    assert_eq!(gated.target.sql("SELECT to_regclass('d') IS NULL"), "t");

    gated.open_gate();
    copy.end(0, "48,000 delivered");
    gated.assert_equal();
}

#[test]
fn i3_copy_that_is_killed_with_several_open_loads_resumes() {
    let gated = GatedCopy::new();
    let mut copy = gated.start("", 2);
    copy.signal(Signal::KILL);
    copy.outlast();
    assert_eq!(
        gated
            .target
            .sql("SELECT count(*) FROM (TABLE c UNION ALL TABLE d) t"),
        "0"
    );

    gated.open_gate();
    gated.directory.output(&gated.arguments(), 0);
    gated.assert_equal();
}

#[test]
fn i3_load_whose_session_ends_before_its_commit_is_repeated() {
    let gated = GatedCopy::new();
    let copy = gated.start("", 2);
    gated
        .target
        .sql(&format!("SELECT pg_terminate_backend(pid) {WAITING_LOADS}"));

    gated.open_gate();
    copy.end(0, "48,000 delivered");
    gated.assert_equal();
}

#[test]
fn i13_rejected_row_in_a_later_table_is_the_only_dead_letter() {
    let gated = GatedCopy::new();
    gated
        .target
        .sql("CREATE TABLE c (id int PRIMARY KEY, n int CHECK (n <> 11000))");
    let copy = gated.start("", 1);

    gated.open_gate();
    copy.end(1, "1 row could not be copied");
    gated.source.sql("DELETE FROM c WHERE n = 11000");
    gated.assert_equal();
}

#[test]
fn table_that_another_client_fills_before_the_commit_gets_no_rows() {
    let gated = GatedCopy::new();
    gated
        .target
        .sql("CREATE TABLE c (id int PRIMARY KEY, n int)");
    let copy = gated.start("", 2);
    gated.target.sql("INSERT INTO c VALUES (-1, -1)");

    gated.open_gate();
    copy.end(1, "rows that this copy did not write");
    assert_eq!(gated.target.sql("SELECT id FROM c"), "-1");
}

#[test]
fn i12_target_that_was_set_back_during_a_load_fails_the_copy() {
    let gated = GatedCopy::new();
    let mut copy = gated.start("", 2);
    gated.target.sql("DELETE FROM a WHERE id > 4096; UPDATE hermod_tokens SET sequence = 4095 WHERE stream <> ''");

    gated.open_gate();
    copy.outlast();
    assert!(!copy.exit_status().unwrap().success());
}
