//! Loading snapshot blocks without parsing them.

use std::iter::empty;

use hermod_sdk::{
    Batch, BlockColumn,
    BlockEncoding::{self, PostgresBinary, PostgresText},
    BlockWriteResult::{Declined, Written},
    ErrorKind, Operation, RowBlock,
};
use hermod_testkit::wait_for;
use serde_json::json;

use super::{
    batch, context, create_schema, minimal_config, note_change, open, open_as, outcome_codes,
    select, shared, write,
};

/// Builds a batch for the table `t` with a block for each list of IDs. Every note is `a `.
fn blocks(encoding: BlockEncoding, first: u64, ids: &[&[i64]]) -> Batch {
    let row = |id: &i64| match encoding {
        PostgresBinary => [&b"\0\x02\0\0\0\x08"[..], &id.to_be_bytes(), b"\0\0\0\x02a "].concat(),
        _ => format!("{id}\ta \n").into_bytes(),
    };
    let messages = ids.iter().map(|ids| {
        let bigint_and_text = vec![BlockColumn::new(20, -1), BlockColumn::new(25, -1)];
        let block = RowBlock::new(
            encoding,
            ids.len() as u32,
            bigint_and_text,
            ids.iter().flat_map(row).collect(),
        );
        note_change("shop", "t", Operation::Snapshot, 0, "").with_block(block)
    });

    let mut blocks = batch(first, messages);
    let mut next = first;
    for record in &mut blocks.records {
        record.seq = next;
        next += record.message.row_count() as u64;
    }
    blocks.token.last = next - 1;
    blocks
}

fn ids_and_offset(schema: &str) -> String {
    select(&format!(
        "SELECT ARRAY(SELECT id FROM {schema}.t WHERE note = 'a ' ORDER BY id), max(sequence) FROM {schema}.hermod_tokens"
    ))
}

#[tokio::test]
async fn i3_blocks_create_their_table_and_commit_all_rows_or_none() {
    for encoding in [PostgresText, PostgresBinary] {
        let schema = create_schema();
        let mut sink = open(&minimal_config(&schema, json!({}))).await;
        let first = blocks(encoding, 1, &[&[1, 2], &[3]]);
        assert_eq!(
            sink.write_blocks(&first, &mut empty()).await.unwrap(),
            Written
        );

        select(&format!("ALTER TABLE {schema}.t ADD CHECK (id < 9)"));
        for violation in [9, 3] {
            let failing = blocks(encoding, 4, &[&[4], &[violation]]);
            assert_eq!(
                sink.write_blocks(&failing, &mut empty()).await.unwrap(),
                Declined
            );
            assert_eq!(ids_and_offset(&schema), "{1,2,3}|3");
        }

        let rows = [4, 3].map(|id| note_change("shop", "t", Operation::Snapshot, id, "a "));
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(4, rows)).await),
            "ww"
        );
        assert_eq!(
            sink.write_blocks(&blocks(encoding, 6, &[&[5]]), &mut empty())
                .await
                .unwrap(),
            Written
        );
        assert_eq!(ids_and_offset(&schema), "{1,2,3,4,5}|6");
    }
}

#[tokio::test]
async fn i3_streamed_blocks_commit_together_with_the_last_offset_or_not_at_all() {
    for encoding in [PostgresText, PostgresBinary] {
        let schema = create_schema();
        select(&format!(
            "CREATE TABLE {schema}.t (id bigint PRIMARY KEY CHECK (id < 9), note text)"
        ));
        let mut sink = open(&minimal_config(&schema, json!({}))).await;
        let first = blocks(encoding, 1, &[&[1, 2]]);
        let stream = |id| {
            [
                blocks(encoding, 3, &[&[id]]),
                blocks(encoding, 4, &[&[4, 5]]),
            ]
            .into_iter()
        };

        let result = sink.write_blocks(&first, &mut stream(9)).await;
        assert_eq!(result.unwrap(), Declined);
        assert_eq!(ids_and_offset(&schema), "{}|");

        let not_a_block = batch(3, [note_change("shop", "t", Operation::Snapshot, 3, "a ")]);
        let result = sink
            .write_blocks(&first, &mut [not_a_block].into_iter())
            .await;
        assert_eq!(result.unwrap(), Declined);
        assert_eq!(ids_and_offset(&schema), "{}|");

        let result = sink.write_blocks(&first, &mut stream(3)).await;
        assert_eq!(result.unwrap(), Written);
        assert_eq!(ids_and_offset(&schema), "{1,2,3,4,5}|5");
        let transactions = format!("SELECT count(DISTINCT xmin::text) FROM {schema}.t");
        assert_eq!(select(&transactions), "1");

        // A row of the last block is known to be committed.
        let repeated = batch(5, [note_change("shop", "t", Operation::Snapshot, 6, "a ")]);
        write(&mut sink, &repeated).await;
        assert_eq!(ids_and_offset(&schema), "{1,2,3,4,5}|5");
    }
}

#[tokio::test]
async fn i5_blocks_are_neither_repeated_nor_loaded_by_a_fenced_owner() {
    let schema = create_schema();
    select(&format!(
        "CREATE TABLE {schema}.t (note varchar, own int, id bigint)"
    ));
    let config = minimal_config(&schema, json!({}));
    let mut sink = open(&config).await;

    let first = blocks(PostgresBinary, 1, &[&[1, 2]]);
    assert_eq!(
        sink.write_blocks(&first, &mut empty()).await.unwrap(),
        Written
    );
    for repeated in [first, blocks(PostgresBinary, 2, &[&[2, 3]])] {
        assert_eq!(
            sink.write_blocks(&repeated, &mut empty()).await.unwrap(),
            Declined
        );
    }

    open_as(&config, context(2)).await.unwrap();
    let error = sink
        .write_blocks(&blocks(PostgresBinary, 4, &[&[4]]), &mut empty())
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    assert_eq!(ids_and_offset(&schema), "{1,2}|2");
}

#[tokio::test]
async fn i12_blocks_are_declined_unless_the_table_stores_them_unchanged() {
    for (columns, mut overrides) in [
        ("id bigint, note varchar(1)", json!({})),
        ("id double precision, note text", json!({})),
        ("id bigint", json!({"on_new_column": "ignore"})),
        ("id bigint, note text", json!({"on_delete": "mark"})),
        ("id bigint, note text", json!({"history": {}})),
    ] {
        let schema = create_schema();
        select(&format!("CREATE TABLE {schema}.t ({columns})"));
        overrides["on_schema_change"] = "ignore".into();
        let mut sink = open(&minimal_config(&schema, overrides)).await;

        for encoding in [PostgresText, PostgresBinary] {
            let result = sink
                .write_blocks(&blocks(encoding, 1, &[&[1]]), &mut empty())
                .await;
            assert_eq!(result.unwrap(), Declined, "{columns}");
        }
    }
}

#[tokio::test]
async fn i12_binary_block_is_not_loaded_into_a_column_whose_type_has_changed() {
    let schema = create_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    assert_eq!(
        sink.write_blocks(&blocks(PostgresBinary, 1, &[&[1]]), &mut empty())
            .await
            .unwrap(),
        Written
    );

    select(&format!(
        "ALTER TABLE {schema}.t ALTER id TYPE double precision"
    ));
    assert_eq!(
        sink.write_blocks(&blocks(PostgresBinary, 2, &[&[2]]), &mut empty())
            .await
            .unwrap(),
        Declined
    );
    assert_eq!(ids_and_offset(&schema), "{1}|1");
}

#[tokio::test]
async fn replica_loads_blocks_before_the_rows_that_they_reference() {
    let schema = create_schema();
    select(&format!(
        "CREATE TABLE {schema}.parent (id bigint PRIMARY KEY); \
         CREATE TABLE {schema}.t (id bigint PRIMARY KEY REFERENCES {schema}.parent, note text)"
    ));

    for (mode, expected) in [("client", Declined), ("replica", Written)] {
        let mut sink = open(&minimal_config(&schema, json!({"apply_as": mode}))).await;
        assert_eq!(
            sink.write_blocks(&blocks(PostgresBinary, 1, &[&[1]]), &mut empty())
                .await
                .unwrap(),
            expected
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn second_session_lasts_only_while_blocks_load_and_is_dispensable() {
    const SESSION: &str = "FROM pg_stat_activity WHERE datname = current_database() \
                           AND query = 'SELECT txid_current()'";

    let database = shared().database();
    let mut sink = open(&json!({"connection_string": database.url(), "sslmode": "disable"})).await;
    let mut next = 1_u32;
    let mut load = async || {
        let id = i64::from(next);
        let pair = blocks(PostgresBinary, next.into(), &[&[id], &[id + 1]]);
        assert_eq!(
            sink.write_blocks(&pair, &mut empty()).await.unwrap(),
            Written
        );
        next += 2;
        assert!(next < 500, "no second session has opened");
    };
    let count = format!("SELECT count(*) {SESSION}");

    while database.sql(&count) != "1" {
        load().await;
    }
    wait_for("the session ends", || database.sql(&count) == "0");

    while database.sql(&format!("SELECT pg_terminate_backend(pid) {SESSION}")) != "t" {
        load().await;
    }
    load().await;
}

#[tokio::test]
async fn i12_key_of_a_new_table_is_built_after_its_rows_in_the_same_transaction() {
    for (alteration, last_id, result, is_rebuilt) in [
        ("", 3, Written, true),
        ("", 1, Declined, false),
        (
            "CREATE TABLE child (id bigint REFERENCES t)",
            3,
            Written,
            false,
        ),
        (
            "ALTER TABLE t ALTER note TYPE varchar(2)",
            3,
            Declined,
            false,
        ),
    ] {
        let schema = create_schema();
        let mut cx = context(1);
        cx.sink = hermod_connectors::internal::COPY_SINK_ID.into();
        let mut sink = open_as(&minimal_config(&schema, json!({})), cx)
            .await
            .unwrap();
        sink.write_blocks(&blocks(PostgresText, 1, &[&[1]]), &mut empty())
            .await
            .unwrap();
        select(&format!("SET search_path = {schema}; {alteration}"));
        let key = format!(
            "SELECT indexrelid FROM pg_index WHERE indisprimary AND indexrelid = '{schema}.t_pkey'::regclass"
        );
        let earlier_key = select(&key);

        let mut more = [blocks(PostgresText, 3, &[&[last_id]])].into_iter();
        let written = sink
            .write_blocks(&blocks(PostgresText, 2, &[&[2]]), &mut more)
            .await;
        assert_eq!(written.unwrap(), result, "{alteration}");
        assert_eq!(select(&key) != earlier_key, is_rebuilt, "{alteration}");
        let expected = if result == Written {
            "{1,2,3}|3"
        } else {
            "{1}|1"
        };
        assert_eq!(ids_and_offset(&schema), expected);
    }
}
