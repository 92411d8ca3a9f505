//! Changes keep a table equal to its source.

use hermod_sdk::{ErrorKind, Message, Operation, RowMetadata, SinkRecord, TableNoticeKind};
use serde_json::json;

use super::{HELD_REQUESTS, SourceTable, Target, assert_contains, truncate};

fn source() -> SourceTable {
    SourceTable::new("*id:integer v:text")
}

fn row(id: u32, value: &str) -> Message {
    source()
        .insert(&json!({"id": id, "v": value}).to_string())
        .with_key(id.to_string())
}

#[tokio::test]
async fn i4_rows_that_were_deleted_and_inserted_again_survive_a_redelivery() {
    let target = Target::new(json!({}));
    let log = [row(1, "a"), source().delete(r#"{"id":1}"#), row(1, "b")];
    target.lose_response("INTO `$`.`t`");
    target.open().await.try_write(&log).await.unwrap_err();

    target.open_as("w", "s", 2).await.write(&log).await;
    target.open_as("w", "s", 3).await.write(&log[..2]).await;
    assert_eq!(target.current("id, v"), "1,b");
}

#[tokio::test]
async fn i4_later_writers_win_even_with_lower_epochs_and_numbers() {
    let target = Target::new(json!({}));
    let mut first = target.open_as("w", "s", 1 << 41).await;
    first.next = 1 << 60;
    first.write(&[row(1, "first")]).await;

    target
        .open_as("copy", "s", 1)
        .await
        .write(&[row(1, "copy")])
        .await;
    assert_eq!(target.current("v"), "copy");

    first.write(&[row(1, "again")]).await;
    assert_eq!(target.current("v"), "again");

    target.query("DROP TABLE $.hermod_tokens");
    target.open().await.write(&[row(1, "recreated")]).await;
    assert_eq!(target.current("v"), "recreated");
}

#[tokio::test]
async fn i4_records_with_one_sequence_number_keep_their_order() {
    let target = Target::new(json!({}));
    let bad = source().insert(r#"{"id":"x"}"#).with_key("1");
    let messages = [
        row(1, "a"),
        source().delete(r#"{"id":1}"#),
        bad,
        row(1, "b"),
    ];

    let records = messages.map(|message| SinkRecord { seq: 7, message });
    let rejected = target.open().await.deliver(records.into()).await.unwrap();
    assert_eq!(rejected.len(), 1);
    assert_eq!(target.current("id, v"), "1,b");
}

#[tokio::test]
async fn i4_neither_an_insert_nor_a_truncate_does_harm_if_it_lands_late() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::new(json!({}));
    let mut writer = target.open().await;

    for messages in [[row(1, "old"), row(2, "old")], [truncate(), row(2, "new")]] {
        target.server.hold_request(&target.expand("INTO `$`.`t`"));
        writer.try_write(&messages).await.unwrap_err();
        writer.write(&messages).await;
    }
    target.server.release_requests();
    assert_eq!(target.current("id, v"), "2,new");
}

#[tokio::test]
async fn i12_unchanged_values_come_from_the_batch_or_the_target() {
    let target = Target::new(json!({}));
    let table = SourceTable::new("*id:integer *k:text n:integer big:text");
    let whole = |id| {
        table.insert(&json!({"id": id, "k": "'\n", "n": 0, "big": "x\n".repeat(5000)}).to_string())
    };
    let partial = |id, n| json!({"id": id, "k": "'\n", "n": n}).to_string();

    let mut writer = target.open().await;
    writer.write(&[whole(1), whole(2), whole(3)]).await;
    let changes = [
        table.update(&partial(1, 1)),
        table.update(&partial(1, 2)),
        table.update(r#"{"id":2,"k":"'\n","n":0,"big":null}"#),
        table.update(&partial(2, 3)),
        table.update_from(&partial(3, 0), &partial(9, 4)),
        whole(3),
        table.update(&partial(3, 5)),
    ];
    target.lose_response("INTO `$`.`t`");
    writer.try_write(&changes).await.unwrap_err();
    writer.write(&changes).await;

    assert_eq!(
        target.current("id, n, length(big)"),
        "1,2,10000 2,3,\\N 3,5,10000 9,4,10000"
    );
}

#[tokio::test]
async fn i12_an_unchanged_value_that_the_target_lacks_is_reported_until_a_snapshot() {
    let target = Target::new(json!({}));
    let partial = |id: u32| {
        source()
            .update(&json!({"id": id}).to_string())
            .with_row(RowMetadata::new(source().0).with_unchanged([1]))
    };

    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), partial(1)]).await;
    writer.write(&[partial(1)]).await;
    assert_eq!(writer.divergences(), "");

    writer.write(&[partial(2)]).await;
    assert_contains(&writer.divergences(), "column `v`");

    let mut writer = target.open_as("w", "other", 2).await;
    writer
        .write(&[row(2, "b").with_operation(Operation::Snapshot)])
        .await;
    assert_eq!(writer.sink.take_notices()[0].kind, TableNoticeKind::Reset);

    // The snapshot has yet to reach this row.
    let mut writer = target.open_as("w", "third", 3).await;
    writer.write(&[partial(3)]).await;
    assert_eq!(writer.divergences(), "");
}

#[tokio::test]
async fn i12_a_change_to_a_table_without_a_key_affects_one_row() {
    let target = Target::new(json!({}));
    let table = SourceTable::new("a:float v:text");
    let old = r#"{"a":"NaN","v":null}"#;
    let mut writer = target.open().await;
    writer.write(&vec![table.insert(old); 4]).await;

    let changes = [
        table.delete(old),
        table.update_from(old, r#"{"a":1}"#),
        table.insert(old),
        table.delete(old),
    ];
    target.lose_response("INTO `$`.`t`");
    writer.try_write(&changes).await.unwrap_err();
    writer.write(&changes).await;
    assert_eq!(target.current("a"), "1 nan nan");

    let rejected = writer
        .try_write(&[table.delete(r#"{"a":2,"v":null}"#)])
        .await
        .unwrap();
    assert_contains(&rejected[0], "no row has the old values");
}

#[tokio::test]
async fn i12_a_table_that_would_merge_different_rows_is_refused_by_name() {
    let keyless = SourceTable::new("id:integer v:text").insert(r#"{"id":1,"v":"a"}"#);
    for (engine, message) in [
        ("(ver, del) ORDER BY v", row(1, "a")),
        ("(ver, del) ORDER BY (id, v)", row(1, "a")),
        ("(ver, del) ORDER BY intDiv(id, 10)", row(1, "a")),
        ("ORDER BY id", row(1, "a")),
        ("(ver, del) ORDER BY id", keyless),
    ] {
        let target = Target::with_table(&format!(
            "(id Int64, v String, ver UInt128, del UInt8) ENGINE = ReplacingMergeTree {engine}"
        ));
        let error = target.open().await.try_write(&[message]).await.unwrap_err();

        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert_contains(&error.report(), &target.expand("`$.t`"));
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_a_ttl_never_brings_deleted_rows_back() {
    let table = SourceTable::new("*id:integer at:instant");
    let row = |id: u32| table.insert(&json!({"id": id, "at": "2090-01-01T00:00:00Z"}).to_string());
    let target = Target::with_table(
        "(id Int64, at DateTime, ver UInt128, del UInt8) ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    let mut writer = target.open().await;

    for (ttl, is_safe) in [
        ("at + INTERVAL 1 YEAR", false),
        ("at WHERE del = 0", true),
        ("at WHERE del = 1", false),
        ("at WHERE NOT (id > 0 AND del = 0)", false),
        ("at WHERE id > 0 AND NOT del", true),
        (
            "at RECOMPRESS CODEC(ZSTD), toDateTime(4000000000 + id)",
            true,
        ),
    ] {
        target.query(&format!("ALTER TABLE $.t MODIFY TTL {ttl}"));
        let changes = [row(1), row(2), table.delete(r#"{"id":1}"#)];
        if is_safe {
            writer.write(&changes[..2]).await;
            writer.write(&changes[2..]).await;
            target.query("ALTER TABLE $.t MATERIALIZE TTL SETTINGS mutations_sync = 1");
            assert_eq!(target.current("id"), "2", "{ttl}");
        } else {
            let error = writer.try_write(&changes).await.unwrap_err();
            assert_contains(&error.report(), "`WHERE del = 0`");
            let rejected = writer.try_write(&[truncate()]).await.unwrap();
            assert_contains(&rejected[0], "`WHERE del = 0`");
        }
    }
}

#[tokio::test]
async fn i12_different_text_keys_never_become_one_row() {
    let table = SourceTable::new("*id:text v:text");
    let uuid = "0a000000-0000-0000-0000-000000000000";
    for (type_name, key, other) in [
        ("Int32", "7", "007"),
        ("Int32", "7", "+7"),
        ("UUID", uuid, uuid.to_uppercase().as_str()),
    ] {
        let target = Target::with_table(&format!(
            "(id {type_name}, v String, ver UInt128, del UInt8) ENGINE = ReplacingMergeTree(ver, del) ORDER BY id"
        ));
        let row = |id: &str| json!({"id": id, "v": id}).to_string();
        let changes = [
            table.insert(&row(key)),
            table.insert(&row(other)),
            table.delete(&row(other)),
        ];

        let rejected = target.open().await.try_write(&changes).await.unwrap();
        assert_eq!(rejected.len(), 2);
        assert_contains(&rejected[0], "column `id`");
        assert_eq!(target.current("v"), key);
    }
}

#[tokio::test]
async fn a_users_partitioned_table_follows_changes() {
    let target = Target::with_table(
        "(id UInt8, v LowCardinality(String), ver UInt128, del UInt8) \
         ENGINE = ReplacingMergeTree(ver, del) PARTITION BY v ORDER BY id",
    );
    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), row(2, "a"), row(3, "a")]).await;
    writer
        .write(&[
            row(1, "b"),
            source().delete(r#"{"id":2}"#),
            source().update(r#"{"id":3}"#),
        ])
        .await;
    assert_eq!(target.current("id, v"), "1,b 3,a");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_source_tables_with_one_name_stay_apart_unless_merged() {
    let other = Message {
        schema: "other".into(),
        ..row(2, "b")
    };
    let log = [row(1, "a"), other, truncate()];

    let target = Target::new(json!({}));
    target.open().await.write(&log).await;
    assert_eq!(target.current("id"), "");
    assert_eq!(target.query("SELECT id FROM $.other_t FINAL"), "2");

    let target = Target::new(json!({"merge_tables": true}));
    let rejected = target.open().await.try_write(&log).await.unwrap();
    assert_contains(&rejected[0], "was not truncated");
    assert_eq!(target.current("id"), "1 2");
}

#[tokio::test]
async fn i12_what_the_target_loses_is_reported() {
    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer.write(&[row(1, "a")]).await;
    assert_eq!(writer.divergences(), "");

    for statement in ["ALTER TABLE $.t DROP COLUMN v", "DROP TABLE $.t"] {
        target.query(statement);
        writer.write(&[row(2, "a")]).await;
        assert_contains(&writer.divergences(), "was dropped");
    }

    target.query("TRUNCATE TABLE $.hermod_tokens");
    writer.try_write(&[row(3, "a")]).await.unwrap_err();
    writer.write(&[row(3, "a")]).await;
    assert_contains(&writer.divergences(), "restored");
}

#[tokio::test]
async fn i12_a_truncate_by_another_client_is_reported() {
    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), truncate(), row(1, "a")]).await;
    assert_eq!(writer.doubts(), "");

    target.query("TRUNCATE TABLE $.t");
    writer.write(&[source().update(r#"{"id":1}"#)]).await;
    assert_contains(&writer.doubts(), "was emptied");

    // A new snapshot misses nothing.
    target.query("TRUNCATE TABLE $.t");
    writer.write(&[truncate(), row(1, "a")]).await;
    assert_eq!(writer.doubts(), "");
}

#[tokio::test]
async fn i12_rows_that_precede_the_first_snapshot_are_reported() {
    let target = Target::with_table(
        "(id Int64, v String, ver UInt128, del UInt8) ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    target.query("INSERT INTO $.t SELECT 9, 'stale', 0, 0");
    let snapshot = [row(1, "a").with_operation(Operation::Snapshot)];

    let mut writer = target.open().await;
    writer.write(&snapshot).await;
    assert_contains(&writer.doubts(), "before its first snapshot");

    let mut writer = target.open_as("w", "other", 2).await;
    writer.write(&snapshot).await;
    assert_eq!(writer.doubts(), "");
}

#[tokio::test]
async fn i4_the_last_of_two_inserts_with_one_key_wins() {
    let target = Target::new(json!({}));
    target
        .open()
        .await
        .write(&[row(1, "a"), row(2, "b"), row(1, "c")])
        .await;
    assert_eq!(target.current("id, v"), "1,c 2,b");
}

#[tokio::test]
async fn a_distributed_table_follows_changes() {
    let target = Target::new(json!({}));
    target.query(
        "CREATE TABLE $.shard (id Int64, v String, ver UInt128, del UInt8) \
         ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    target.query("CREATE TABLE $.t AS $.shard ENGINE = Distributed(single, $, shard, id)");

    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), truncate(), row(2, "b")]).await;
    writer.write(&[source().update(r#"{"id":2}"#)]).await;
    assert_eq!(target.current("id, v"), "2,b");
}

#[tokio::test]
async fn i9_a_batch_is_split_if_its_unchanged_values_are_large() {
    let target = Target::with_table(
        "(id Int64, v String, ver UInt128, del UInt8) ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    target.query("INSERT INTO $.t SELECT number, repeat('x', 1000000), 0, 0 FROM numbers(26)");

    let updates: Vec<_> = (0..26)
        .map(|id| source().update(&json!({"id": id}).to_string()))
        .collect();
    target.open().await.write(&updates).await;

    let insert = target.expand("INSERT INTO `$`.`t`");
    let statements = target.server.statements();
    assert_eq!(
        statements
            .iter()
            .filter(|sql| sql.starts_with(&insert))
            .count(),
        2
    );
    assert_eq!(
        target.current("countIf(ver > 0), min(length(v))"),
        "26,1000000"
    );
}
