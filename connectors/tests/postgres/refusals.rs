//! Whether a row or the table is at fault, and what follows from it.

use hermod_sdk::{ErrorKind, Outcome, Policy, Sink, Written};
use hermod_testkit::Postgres;
use serde_json::json;

use super::{batch, config, letters, message, open, rows, schema, shared, write};

/// Makes a trigger that does something for each row, or with `each = "STATEMENT"` for each statement.
fn on_insert(server: &Postgres, table: &str, each: &str, body: &str) {
    server.psql(&format!(
        "CREATE OR REPLACE FUNCTION {table}_judge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body} RETURN NEW; END $$; \
         CREATE TRIGGER judge BEFORE INSERT ON {table} FOR EACH {each} EXECUTE FUNCTION {table}_judge()"
    ));
}

/// Writes five messages as the engine does: refused ones become dead letters. Returns their ids.
async fn deliver(sink: &mut Box<dyn Sink>, start: u64) -> Vec<String> {
    let mut left: Vec<_> = (start..)
        .zip(["a", "b", "c", "d", "e"].map(|id| message(id, "1")))
        .collect();
    let mut dead = Vec::new();
    for _ in 0..5 {
        let Some((first, _)) = left.first() else {
            break;
        };
        let batch = batch(*first, left.iter().map(|(_, message)| message.clone()));
        let outcomes = write(sink, &batch).await;
        let mut rest = Vec::new();
        for (one, outcome) in left.into_iter().zip(outcomes) {
            match outcome {
                Outcome::Written => {}
                Outcome::Rejected { .. } => dead.push(one.1.id.to_string()),
                Outcome::Retry { .. } => rest.push(one),
            }
        }
        left = rest;
    }
    assert!(left.is_empty(), "{left:?}");
    dead
}

#[tokio::test]
async fn one_row_that_a_trigger_refuses_is_found_whatever_state_it_raises() {
    let schema = schema();
    for (at, body) in [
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
        let table = format!("{schema}.t{at}");
        let mut sink = open(&config(shared(), &table, json!({}))).await;
        let start = 1 + 100 * at as u64;
        on_insert(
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
async fn a_row_that_row_level_security_keeps_out_is_refused_and_a_missing_right_pauses() {
    let schema = schema();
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
    // Alone, it is refused too.
    let alone = batch(6, [message("c", "1")]);
    assert_eq!(letters(&write(&mut sink, &alone).await), "x");

    shared().psql(&format!("REVOKE INSERT ON {table} FROM {schema}_tenant"));
    let error = sink
        .write(&batch(7, [message("f", "1")]))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Auth);
    assert!(
        error.report().contains("give the user the rights"),
        "{}",
        error.report()
    );
    shared().psql(&format!("GRANT INSERT ON {table} TO {schema}_tenant"));
    assert_eq!(
        letters(&write(&mut sink, &batch(7, [message("f", "1")])).await),
        "w"
    );
}

#[tokio::test]
async fn rows_that_a_trigger_makes_the_same_are_written_one_after_the_other() {
    let schema = schema();
    let table = format!("{schema}.t");
    let mut sink = open(&config(shared(), &table, json!({}))).await;
    on_insert(shared(), &table, "ROW", "NEW.id = lower(NEW.id);");
    // Together they are refused: one statement may not touch a row twice (21000).
    let messages = [message("A", "1"), message("a", "2"), message("b", "3")];
    assert_eq!(letters(&write(&mut sink, &batch(1, messages)).await), "www");
    assert_eq!(rows(&table), "a=2 b=3");
}

// A thread of its own ends the connections of failed writes while `psql` waits for their locks.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn i3_a_table_that_is_out_of_order_pauses_and_dead_letters_nothing() {
    let schema = schema();
    let cases = [
        // (what breaks it, what mends it, a word of the message)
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
            "no row goes through",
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
        Written::All
    );
    for (at, (breaks, mends, word)) in cases.into_iter().enumerate() {
        let batch = batch(4 + 3 * at as u64, messages());
        run(breaks);
        for _ in 0..2 {
            let error = sink.write(&batch).await.expect_err(breaks);
            assert_eq!(error.kind().policy(), Policy::Pause, "{}", error.report());
            assert!(error.report().contains(word), "{word}: {}", error.report());
        }
        run(mends);
        assert_eq!(sink.write(&batch).await.unwrap(), Written::All, "{mends}");
    }
}

#[tokio::test]
async fn a_row_without_a_partition_is_refused() {
    let schema = schema();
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
async fn a_transient_state_that_a_trigger_raises_rejects_no_row() {
    for state in ["40001", "40P01", "55P03"] {
        let table = format!("{}.t", schema());
        let mut sink = open(&config(shared(), &table, json!({}))).await;
        let body = format!(
            "IF NEW.id = 'b' THEN RAISE EXCEPTION 'again' USING ERRCODE = '{state}'; END IF;"
        );
        on_insert(shared(), &table, "ROW", &body);
        let messages = ["a", "b", "c"].map(|id| message(id, "1"));
        let error = sink.write(&batch(1, messages)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{state}");
    }
}
