//! Telling row-level errors from table-level errors, and handling each.

use hermod_sdk::{ErrorKind, ErrorPolicy, RecordOutcome, Sink, SinkWriteResult};
use hermod_testkit::PostgresTestServer;
use serde_json::json;

use super::{batch, config, create_schema, message, open, outcome_codes, rows, shared, write};

/// Creates an insert trigger that runs `body` once per `"ROW"` or once per `"STATEMENT"`.
fn create_insert_trigger(server: &PostgresTestServer, table: &str, granularity: &str, body: &str) {
    server.psql(&format!(
        "CREATE OR REPLACE FUNCTION {table}_judge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body} RETURN NEW; END $$; \
         CREATE TRIGGER judge BEFORE INSERT ON {table} FOR EACH {granularity} EXECUTE FUNCTION {table}_judge()"
    ));
}

/// Writes five messages as the engine does, and returns the IDs of those that would be
/// dead-lettered.
async fn deliver(sink: &mut Box<dyn Sink>, start: u64) -> Vec<String> {
    let mut remaining: Vec<_> = (start..)
        .zip(["a", "b", "c", "d", "e"].map(|id| message(id, "1")))
        .collect();
    let mut dead_letters = Vec::new();
    for _ in 0..5 {
        let Some((first, _)) = remaining.first() else {
            break;
        };
        let batch = batch(*first, remaining.iter().map(|(_, message)| message.clone()));
        let outcomes = write(sink, &batch).await;
        let mut rest = Vec::new();
        for (entry, outcome) in remaining.into_iter().zip(outcomes) {
            match outcome {
                RecordOutcome::Written => {}
                RecordOutcome::Rejected { .. } => dead_letters.push(entry.1.id.to_string()),
                RecordOutcome::Retry { .. } => rest.push(entry),
            }
        }
        remaining = rest;
    }
    assert!(remaining.is_empty(), "{remaining:?}");
    dead_letters
}

#[tokio::test]
async fn isolates_row_rejected_by_trigger_for_any_sqlstate() {
    let schema = create_schema();
    for (index, body) in [
        "RAISE EXCEPTION 'no';",
        "RAISE EXCEPTION 'no' USING ERRCODE = '45000';",
        "RAISE EXCEPTION 'no' USING ERRCODE = 'ABCDE';",
        "RAISE EXCEPTION 'no' USING ERRCODE = '55000';",
        "RAISE EXCEPTION 'no' USING ERRCODE = '53100';",
        "RAISE EXCEPTION 'no' USING ERRCODE = '42501';",
        "RAISE cardinality_violation;",
        "ASSERT false;",
        "INSERT INTO a_partition_that_nobody_made VALUES (1);",
    ]
    .into_iter()
    .enumerate()
    {
        let table = format!("{schema}.t{index}");
        let mut sink = open(&config(shared(), &table, json!({}))).await;
        let start = 1 + 100 * index as u64;
        create_insert_trigger(
            shared(),
            &table,
            "ROW",
            &format!("IF NEW.id = 'c' THEN {body} END IF;"),
        );
        assert_eq!(deliver(&mut sink, start).await, ["c"], "{body}");
        assert_eq!(rows(&table), "a=1 b=1 d=1 e=1", "{body}");
    }
}

#[tokio::test]
async fn row_level_security_rejects_row_but_missing_privilege_pauses() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE ROLE {schema}_tenant LOGIN; GRANT ALL ON SCHEMA {schema} TO {schema}_tenant; \
         CREATE TABLE {table} (id text PRIMARY KEY, data jsonb); GRANT ALL ON {table} TO {schema}_tenant; \
         ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON {table} USING (id <> 'c')"
    ));
    let user = format!("{schema}_tenant@");
    let connection = shared().url().replace("postgres@", &user);
    let config = json!({"connection_string": connection, "table": table});
    let mut sink = open(&config).await;
    assert_eq!(deliver(&mut sink, 1).await, ["c"]);
    assert_eq!(rows(&table), "a=1 b=1 d=1 e=1");
    // It is also rejected in a batch of its own.
    let single = batch(6, [message("c", "1")]);
    assert_eq!(outcome_codes(&write(&mut sink, &single).await), "x");

    shared().psql(&format!("REVOKE INSERT ON {table} FROM {schema}_tenant"));
    let error = sink
        .write(&batch(7, [message("f", "1")]))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(
        error.report().contains("grant the user SELECT, INSERT"),
        "{}",
        error.report()
    );
    shared().psql(&format!("GRANT INSERT ON {table} TO {schema}_tenant"));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(7, [message("f", "1")])).await),
        "w"
    );
}

#[tokio::test]
async fn rows_that_collide_after_trigger_are_written_individually() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let mut sink = open(&config(shared(), &table, json!({}))).await;
    create_insert_trigger(shared(), &table, "ROW", "NEW.id = lower(NEW.id);");
    // They fail as a batch, because one statement cannot affect a row twice (21000).
    let messages = [message("A", "1"), message("a", "2"), message("b", "3")];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "www"
    );
    assert_eq!(rows(&table), "a=2 b=3");
}

// A worker thread closes the connections of failed writes while `psql` waits for their locks.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn i3_broken_table_pauses_without_dead_letters() {
    let schema = create_schema();
    let cases = [
        // (SQL that breaks the table, SQL that fixes it, expected error text)
        (
            "ALTER TABLE t REPLICA IDENTITY NOTHING; CREATE PUBLICATION t_p FOR TABLE t",
            "DROP PUBLICATION t_p",
            "55000",
        ),
        (
            "ALTER TABLE t RENAME data TO info",
            "ALTER TABLE t RENAME info TO data",
            "column",
        ),
        (
            "ALTER TABLE t RENAME TO gone",
            "ALTER TABLE gone RENAME TO t",
            "does not exist",
        ),
        (
            "ALTER TABLE t ADD more int NOT NULL DEFAULT 1; ALTER TABLE t ALTER more DROP DEFAULT",
            "ALTER TABLE t DROP more",
            "`more`",
        ),
        (
            "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'closed'; END $$; \
             CREATE TRIGGER closed BEFORE INSERT ON t FOR EACH STATEMENT EXECUTE FUNCTION f()",
            "DROP TRIGGER closed ON t",
            "closed",
        ),
        (
            "CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NEW; END $$; \
             CREATE TRIGGER audits BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION g()",
            "DROP TRIGGER audits ON t",
            "no rows are being accepted",
        ),
    ];
    let run = |sql: &str| shared().psql(&format!("SET search_path = {schema}; {sql}"));
    let table = format!("{schema}.t");
    let config = config(shared(), &table, json!({"create_table": false}));
    run("CREATE TABLE t (id text PRIMARY KEY, data jsonb)");
    run(
        "CREATE TABLE hermod_tokens (workflow text NOT NULL, sink text NOT NULL, stream text NOT NULL, epoch bigint NOT NULL, \
         sequence bigint, position bytea, updated_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (workflow, sink, stream))",
    );
    let mut sink = open(&config).await;
    let messages = || ["a", "b", "c"].map(|id| message(id, "1"));
    assert_eq!(
        sink.write(&batch(1, messages())).await.unwrap(),
        SinkWriteResult::All
    );
    for (index, (break_sql, fix_sql, expected)) in cases.into_iter().enumerate() {
        let batch = batch(4 + 3 * index as u64, messages());
        run(break_sql);
        for _ in 0..2 {
            let error = sink.write(&batch).await.expect_err(break_sql);
            assert_eq!(
                error.kind().policy(),
                ErrorPolicy::Pause,
                "{}",
                error.report()
            );
            assert!(
                error.report().contains(expected),
                "{expected}: {}",
                error.report()
            );
        }
        run(fix_sql);
        let result = sink.write(&batch).await.unwrap();
        assert_eq!(result, SinkWriteResult::All, "{fix_sql}");
    }
}

#[tokio::test]
async fn rejects_row_without_partition() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id text PRIMARY KEY, data jsonb) PARTITION BY LIST (id); \
         CREATE TABLE {schema}.p PARTITION OF {table} FOR VALUES IN ('a', 'b', 'd', 'e')"
    ));
    let mut sink = open(&config(shared(), &table, json!({}))).await;
    assert_eq!(deliver(&mut sink, 1).await, ["c"]);
    assert_eq!(rows(&table), "a=1 b=1 d=1 e=1");
}

#[tokio::test]
async fn transient_sqlstate_from_trigger_rejects_no_rows() {
    for state in ["40001", "40P01", "55P03"] {
        let table = format!("{}.t", create_schema());
        let mut sink = open(&config(shared(), &table, json!({}))).await;
        let body = format!(
            "IF NEW.id = 'b' THEN RAISE EXCEPTION 'again' USING ERRCODE = '{state}'; END IF;"
        );
        create_insert_trigger(shared(), &table, "ROW", &body);
        let messages = ["a", "b", "c"].map(|id| message(id, "1"));
        let error = sink.write(&batch(1, messages)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{state}");
    }
}
