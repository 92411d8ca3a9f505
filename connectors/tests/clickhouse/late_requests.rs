//! A request that reaches the server after its own retry does no harm.

use hermod_sdk::Message;
use serde_json::json;

use super::{
    HELD_REQUESTS, SourceTable, Target, Writer, assert_contains,
    events::{COUNTS, PLAIN, TRACEABLE, numbers},
    factory,
    schema::{altered, renamed},
    truncate,
};

/// Writes messages, of which one statement fails for the sink and stays on its way.
async fn write_despite_delay(
    target: &Target,
    writer: &mut Writer,
    pattern: &str,
    messages: &[Message],
) {
    target.server.hold_request(&target.expand(pattern));
    writer.try_write(messages).await.unwrap_err();
    writer.write(messages).await;
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i4_a_late_rename_does_not_hit_the_next_column_of_that_name() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::new(json!({}));
    let old = SourceTable::new("*id:integer first:text");
    let new = SourceTable::new("*id:integer second:text");

    let mut writer = target.open().await;
    let log = [
        old.insert(r#"{"id":1,"first":"a"}"#),
        altered(&new, &[renamed("first", "second")]),
        altered(&old, &[renamed("second", "first")]),
    ];
    write_despite_delay(&target, &mut writer, "RENAME COLUMN `first`", &log).await;

    target.server.release_requests();
    assert_eq!(target.current("first"), "a");
    assert!(!target.query("SHOW CREATE $.t").contains("CONSTRAINT"));
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i4_a_late_truncate_or_insert_leaves_an_appended_table_alone() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::with_table(PLAIN);

    let mut writer = target.open().await;
    write_despite_delay(&target, &mut writer, "INTO `$`.`t`", &numbers(1..=3)).await;
    write_despite_delay(
        &target,
        &mut writer,
        "`$`.`t` DROP CONSTRAINT",
        &[truncate()],
    )
    .await;
    writer.write(&numbers(4..=5)).await;

    target.server.release_requests();
    assert_eq!(target.query("SELECT n FROM $.t ORDER BY n"), "4 5");

    // The constraint that refuses late inserts outlives the epochs that it refers to.
    target.query("DROP TABLE $.hermod_tokens");
    target.open().await.write(&numbers(6..=6)).await;
    assert_eq!(target.query(COUNTS), "3,3");
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i4_a_late_insert_does_not_bring_rows_back_under_a_new_key() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::new(json!({}));
    let old = SourceTable::new("*a:integer b:integer");
    let new = SourceTable::new("*a:integer *b:integer");

    // These two tables have the same columns, so only the key tells them apart.
    let mut writer = target.open().await;
    writer.write(&[new.insert(r#"{"a":0,"b":0}"#)]).await;
    write_despite_delay(
        &target,
        &mut writer,
        "INTO `$`.`t`",
        &[new.insert(r#"{"a":1,"b":1}"#)],
    )
    .await;
    for table in [&old, &new] {
        writer
            .write(&[truncate(), table.insert(r#"{"a":2,"b":2}"#)])
            .await;
    }

    target.server.release_requests();
    assert_eq!(target.current("a, b"), "2,2");
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i5_nobody_writes_while_an_earlier_request_is_running() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::with_table(TRACEABLE);
    let mut writer = target.open().await;
    target.server.stall_request(&target.expand("INTO `$`.`t`"));
    writer.try_write(&numbers(1..=3)).await.unwrap_err();

    let error = writer.try_write(&numbers(1..=3)).await.unwrap_err();
    assert_contains(&error.report(), "waiting for an earlier request");

    let mut successor = writer.cx.clone();
    successor.stream = "other".into();
    successor.epoch += 1;
    let error = factory(&target.config).open(successor).await.err().unwrap();
    assert_contains(&error.report(), "waiting for an earlier request");

    target.server.release_requests();
    let writer = target.open_as("w", "other", 2).await;
    assert_eq!(writer.sink.committed()[0].last, 3);
    assert_eq!(target.query(COUNTS), "3,3");
}
