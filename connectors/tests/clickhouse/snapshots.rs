//! A new snapshot of a table that has readers.

use std::sync::{Arc, atomic::AtomicBool};

use hermod_sdk::{Message, TableEvent, internal::SnapshotEnds};
use serde_json::json;

use super::{SourceTable, Target, in_source_table};

fn row(id: u32, value: &str) -> Message {
    SourceTable::new("*id:integer v:text").insert(&json!({"id": id, "v": value}).to_string())
}

fn begin() -> Message {
    let ends = SnapshotEnds::marked(Arc::new(AtomicBool::new(true)));
    let truncate = ends.promise(TableEvent::truncate_before_snapshot());
    in_source_table(Message::of_table("begin", truncate))
}

fn end() -> Message {
    in_source_table(Message::of_table("end", TableEvent::SnapshotEnd))
}

#[tokio::test]
async fn i12_old_rows_stay_until_the_end_of_a_snapshot_also_across_failures() {
    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), row(2, "a"), row(3, "a")]).await;

    target.lose_response("INSERT INTO `$`.`hermod_tokens`");
    writer.try_write(&[begin()]).await.unwrap_err();
    writer.write(&[begin(), row(1, "b")]).await;
    assert_eq!(target.current("id, v"), "1,b 2,a 3,a");

    let mut successor = target.open_as("w", "other", 2).await;
    successor.write(&[row(3, "b"), row(4, "b")]).await;
    target.lose_response("FROM `$`.`t` FINAL WHERE");
    successor.try_write(&[end()]).await.unwrap_err();
    successor.write(&[end(), row(2, "c"), end()]).await;
    assert_eq!(target.current("id, v"), "1,b 2,c 3,b 4,b");

    successor
        .write(&[begin(), row(1, "d"), begin(), row(4, "d"), end()])
        .await;
    assert_eq!(target.current("id, v"), "4,d");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_a_table_with_another_key_or_none_is_emptied_first() {
    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer.write(&[row(1, "a"), row(2, "a")]).await;

    let rekeyed = SourceTable::new("id:integer *v:text").insert(r#"{"id":1,"v":"b"}"#);
    writer.write(&[begin(), rekeyed]).await;
    assert_eq!(target.current("id, v"), "1,b");

    let keyless = SourceTable::new("id:integer v:text").insert(r#"{"id":1,"v":"c"}"#);
    for _ in 0..2 {
        writer.write(&[begin(), keyless.clone()]).await;
        assert_eq!(target.current("id, v"), "1,c");
    }
}
