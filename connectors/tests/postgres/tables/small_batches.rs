//! Batches of a few rows, whose statements are prepared once they repeat.

use hermod_sdk::{Batch, ErrorKind, Operation, Sink};
use hermod_testkit::{PostgresTestServer, ScopedTestDatabase, wait_for};
use serde_json::json;
use tokio::runtime::Handle;

use super::{batch, note_change, open, outcome_codes, shared, write};

/// A sink that writes one row at a time to the table `t`, which records how each was written.
///
/// It has its own database, because a new schema discards the plans of all sessions.
struct BusySink {
    sink: Box<dyn Sink>,
    database: ScopedTestDatabase<'static, PostgresTestServer>,
    last_id: u64,
}

impl BusySink {
    async fn open() -> Self {
        let database = shared().database();
        database.sql(
            "CREATE FUNCTION plans() RETURNS bigint LANGUAGE sql AS $$ SELECT max(generic_plans) \
             FROM pg_prepared_statements WHERE statement = current_query() $$; \
             CREATE TABLE t (id bigint PRIMARY KEY, note text, \
             query text DEFAULT current_query(), plans bigint DEFAULT plans())",
        );
        let config = json!({"connection_string": database.url(), "sslmode": "disable", "apply_as": "replica"});
        Self {
            sink: open(&config).await,
            database,
            last_id: 0,
        }
    }

    fn next_batch(&mut self, table: &str, note: &str) -> Batch {
        self.last_id += 1;
        let id = self.last_id;
        batch(
            id,
            [note_change("public", table, Operation::Create, id, note)],
        )
    }

    async fn insert(&mut self, note: &str) -> String {
        let batch = self.next_batch("t", note);
        outcome_codes(&write(&mut self.sink, &batch).await)
    }

    /// Inserts rows until one is written together with the offset, by a plan that the server keeps.
    async fn reach_single_statement(&mut self) {
        for _ in 0..100 {
            assert_eq!(self.insert("a").await, "w");
            let id = self.last_id;
            let query =
                format!("SELECT query LIKE '%hermod_tokens%' AND plans > 0 FROM t WHERE id = {id}");
            if self.sql(&query) == "t" {
                return;
            }
        }
        panic!("the insert has not become a single statement");
    }

    fn sql(&self, sql: &str) -> String {
        self.database.sql(sql)
    }

    /// Returns the stored note of the last batch, in quotes.
    fn last_note(&self) -> String {
        let id = self.last_id;
        self.sql(&format!(
            "SELECT quote_literal(note) FROM t WHERE id = {id}"
        ))
    }

    fn assert_complete(&self) {
        assert_eq!(
            self.sql("SELECT count(*), max(id), (SELECT max(sequence) FROM hermod_tokens) FROM t"),
            format!("{0}|{0}|{0}", self.last_id)
        );
    }
}

/// Returns a sink that has just begun to send its transactions at once, and one that has reached a
/// single statement.
async fn sinks_of_both_kinds() -> [BusySink; 2] {
    let mut pipelined = BusySink::open().await;
    pipelined.insert("a").await;
    pipelined.insert("a").await;

    let mut single = BusySink::open().await;
    single.reach_single_statement().await;
    [pipelined, single]
}

#[tokio::test]
async fn i3_single_statement_returns_after_maintenance_and_misses_no_row() {
    let mut busy = BusySink::open().await;
    busy.reach_single_statement().await;

    for maintenance in [
        "ANALYZE t",
        "VACUUM FULL hermod_tokens",
        "CREATE INDEX ON t (note)",
    ] {
        busy.sql(maintenance);
        busy.reach_single_statement().await;
        busy.assert_complete();
    }
}

#[tokio::test]
async fn i12_small_batch_notices_a_column_that_would_cut_its_value() {
    for alteration in [
        "ALTER TABLE t ALTER note TYPE varchar(1)",
        "ALTER TABLE t RENAME TO old; CREATE TABLE t (id bigint PRIMARY KEY, note varchar(1))",
    ] {
        for mut busy in sinks_of_both_kinds().await {
            busy.sql(alteration);

            // The server would silently drop the trailing spaces.
            assert_eq!(busy.insert("b  ").await, "w");
            assert_eq!(busy.last_note(), "'b  '");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_small_batch_that_waits_for_an_alteration_cuts_no_value() {
    const LOCKS: &str = "FROM pg_locks WHERE relation = 't'::regclass \
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";

    for mut busy in sinks_of_both_kinds().await {
        let batch = busy.next_batch("t", "b  ");
        let BusySink { sink, database, .. } = &mut busy;
        let narrow = format!(
            "BEGIN; ALTER TABLE t ALTER note TYPE varchar(1); \
             DO $$ BEGIN WHILE NOT EXISTS (SELECT {LOCKS} AND NOT granted) \
             LOOP PERFORM pg_sleep(0.01); END LOOP; END $$; COMMIT"
        );
        let held = format!("SELECT count(*) {LOCKS} AND mode = 'AccessExclusiveLock' AND granted");

        std::thread::scope(|scope| {
            scope.spawn(|| database.sql(&narrow));
            wait_for("the table's lock", || database.sql(&held) == "1");
            tokio::task::block_in_place(|| Handle::current().block_on(write(sink, &batch)));
        });
        assert_eq!(busy.last_note(), "'b  '");
    }
}

#[tokio::test]
async fn i3_small_batch_is_not_written_behind_the_offset() {
    for mut busy in sinks_of_both_kinds().await {
        busy.sql("UPDATE hermod_tokens SET sequence = sequence + 1 WHERE stream <> ''");

        busy.insert("committed before").await;
        busy.insert("new").await;
        assert_eq!(busy.sql("SELECT note FROM t WHERE note <> 'a'"), "new");
    }
}

#[tokio::test]
async fn i5_small_batch_is_not_written_after_fencing() {
    for mut busy in sinks_of_both_kinds().await {
        busy.sql("UPDATE hermod_tokens SET epoch = epoch + 1");

        let batch = busy.next_batch("t", "fenced");
        let error = busy.sink.write(&batch).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Fenced);
        assert_eq!(busy.sql("SELECT count(*) FROM t WHERE note <> 'a'"), "0");
    }
}

#[tokio::test]
async fn i3_row_that_fails_at_the_commit_of_a_single_statement_is_rejected() {
    let mut busy = BusySink::open().await;
    busy.sql(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS \
         $$ BEGIN RAISE check_violation; END $$; \
         CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON t INITIALLY DEFERRED \
         FOR EACH ROW WHEN (NEW.note = 'bad') EXECUTE FUNCTION refuse(); \
         ALTER TABLE t ENABLE ALWAYS TRIGGER refuse",
    );
    busy.reach_single_statement().await;

    assert_eq!(busy.insert("bad").await, "x");
    assert_eq!(
        busy.sql("SELECT max(sequence) FROM hermod_tokens"),
        (busy.last_id - 1).to_string()
    );
    assert_eq!(busy.insert("a").await, "w");
}

#[tokio::test]
async fn table_with_a_rule_is_written_in_transactions() {
    let mut busy = BusySink::open().await;
    busy.reach_single_statement().await;
    busy.sql(
        "CREATE TABLE seen (id bigint); \
         CREATE RULE seen AS ON INSERT TO t DO ALSO INSERT INTO seen VALUES (NEW.id); \
         ALTER TABLE t ENABLE ALWAYS RULE seen",
    );

    for _ in 0..20 {
        assert_eq!(busy.insert("a").await, "w");
    }
    busy.assert_complete();
    assert_eq!(busy.sql("SELECT count(*) FROM seen"), "20");
}

#[tokio::test]
async fn i5_single_statement_that_writes_nothing_fires_no_statement_trigger() {
    let mut busy = BusySink::open().await;
    busy.reach_single_statement().await;
    let earlier_batches = busy.last_id;
    busy.sql(
        "CREATE TABLE fired (); CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS \
         $$ BEGIN INSERT INTO fired DEFAULT VALUES; RETURN NULL; END $$; \
         CREATE TRIGGER fire AFTER INSERT ON t EXECUTE FUNCTION fire(); \
         ALTER TABLE t ENABLE ALWAYS TRIGGER fire",
    );
    busy.reach_single_statement().await;
    let later_batches = busy.last_id - earlier_batches;

    busy.sql("UPDATE hermod_tokens SET epoch = epoch + 1");
    let batch = busy.next_batch("t", "fenced");
    busy.sink.write(&batch).await.unwrap_err();

    assert_eq!(
        busy.sql("SELECT count(*) FROM fired"),
        later_batches.to_string()
    );
}

#[tokio::test]
async fn single_statement_fires_no_trigger_after_the_session_has_changed_its_role() {
    let mut busy = BusySink::open().await;
    busy.sql(
        "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$; \
         CREATE TRIGGER skip BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION skip(); \
         ALTER TABLE t ADD CHECK \
         (note <> 'reset' OR set_config('session_replication_role', 'origin', false) IS NOT NULL)",
    );
    busy.reach_single_statement().await;

    busy.insert("reset").await;
    busy.insert("a").await;
    busy.assert_complete();
}
