//! Tables follow the source's schema.

use hermod_sdk::{ColumnChange, Message, TableEvent};
use serde_json::{Value, json};

use super::{SourceTable, Target, assert_contains, in_source_table, truncate};

pub(super) fn altered(table: &SourceTable, changes: &[ColumnChange]) -> Message {
    in_source_table(Message::of_table(
        "ddl",
        TableEvent::schema_change_with(&table.0, changes.to_vec(), None),
    ))
}

pub(super) fn renamed(from: &str, to: &str) -> ColumnChange {
    ColumnChange::Renamed {
        from: from.into(),
        to: to.into(),
    }
}

fn added(column: &str, value: impl Into<Value>) -> ColumnChange {
    ColumnChange::Added {
        column: column.into(),
        value: value.into(),
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_existing_rows_get_the_default_of_a_new_or_reused_column() {
    let target = Target::new(json!({}));
    let old = SourceTable::new("*id:integer a:text b:text");
    let new = SourceTable::new("*id:integer a:text b:float c:bytes d:instant:3");
    let changes = [
        added("a", "new"),
        added("b", 0.1),
        added("c", "/wA="),
        added("d", "9999-12-31T01:00:00.5Z"),
    ];

    let log = [
        old.insert(r#"{"id":1,"a":"old","b":"old"}"#),
        altered(&new, &changes),
        new.insert(r#"{"id":2,"a":null,"b":null,"c":null,"d":null}"#),
    ];
    target.open().await.write(&log).await;
    assert_eq!(
        target.current("id, a, b, b_dropped, hex(c), d"),
        r"1,new,0.1,old,FF00,9999-12-31 01:00:00.500 2,\N,\N,\N,\N,\N"
    );
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i12_an_interrupted_swap_of_names_is_applied_once() {
    let target = Target::new(json!({}));
    let table = SourceTable::new("*id:integer left:text right:text");
    let log = [
        table.insert(r#"{"id":1,"left":"A","right":"B"}"#),
        altered(
            &table,
            &[
                renamed("left", "spare"),
                renamed("right", "left"),
                renamed("spare", "right"),
            ],
        ),
    ];

    for column in ["left", "right", "spare"] {
        target.lose_response(&format!("RENAME COLUMN `{column}`"));
        target.open().await.try_write(&log).await.unwrap_err();
    }
    target.open().await.write(&log).await;
    assert_eq!(target.current("`left`, `right`"), "B,A");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_a_key_column_is_renamed_and_widened() {
    let target = Target::new(json!({}));
    let old = SourceTable::new("*id:integer:16 n:decimal:4:1");
    let new = SourceTable::new("*k`ey:integer:64 n:decimal:30:2");
    let log = [
        old.insert(r#"{"id":1,"n":1.5}"#),
        old.insert(r#"{"id":2,"n":2.5}"#),
        old.delete(r#"{"id":2}"#),
        altered(&new, &[renamed("id", "k`ey")]),
        new.insert(r#"{"k`ey":3000000000,"n":12345.25}"#),
    ];

    let mut writer = target.open().await;
    target.lose_response("EXCHANGE TABLES `$`");
    writer.try_write(&log).await.unwrap_err();
    writer.write(&log).await;

    assert_eq!(target.current("\"k`ey\", n"), "1,1.5 3000000000,12345.25");
    assert_eq!(target.query("SHOW TABLES FROM $"), "hermod_tokens t");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn a_new_snapshot_can_change_the_key_and_the_types() {
    let target = Target::new(json!({}));
    let mut writer = target.open().await;

    for (columns, row, expected) in [
        ("*a:integer b:integer", r#"{"a":1,"b":2}"#, "1,2"),
        ("a:integer *b:text", r#"{"a":null,"b":"x"}"#, r"\N,x"),
        ("a:boolean b:text", r#"{"a":true,"b":null}"#, r"true,\N"),
    ] {
        let table = SourceTable::new(columns);
        writer
            .write(&[altered(&table, &[]), truncate(), table.insert(row)])
            .await;
        assert_eq!(target.current("a, b"), expected);
    }
    assert_eq!(writer.divergences(), "");
}

#[tokio::test]
async fn i12_fields_that_a_step_adds_get_columns_that_hold_them() {
    let target = Target::new(json!({}));
    let table = SourceTable::new("*id:integer");
    let mut writer = target.open().await;

    writer
        .write(&[table.insert(r#"{"id":1,"a":1,"b":9007199254740993}"#)])
        .await;
    writer
        .write(&[table.insert(r#"{"id":2,"a":1.5,"b":1.5}"#)])
        .await;
    assert_eq!(target.current("a * 2, b"), "2,9007199254740993 3,1.5");
}

#[tokio::test]
async fn policies_keep_the_table_as_it_is() {
    let log = [
        SourceTable::new("*id:integer").insert(r#"{"id":1}"#),
        SourceTable::new("*id:integer v:text").insert(r#"{"id":2,"v":"a"}"#),
    ];

    for config in [
        json!({"on_schema_change": "stop"}),
        json!({"on_new_column": "refuse"}),
    ] {
        let error = Target::new(config)
            .open()
            .await
            .try_write(&log)
            .await
            .unwrap_err();
        assert_contains(&error.report(), "add column `v`");
    }

    let mut writer = Target::new(json!({"on_schema_change": "ignore"}))
        .open()
        .await;
    assert_contains(&writer.try_write(&log).await.unwrap()[0], "field `v`");
    assert_contains(&writer.divergences(), "add column `v`");
}

#[tokio::test]
async fn i12_new_rows_do_not_get_the_default_of_a_dropped_column() {
    let target = Target::new(json!({}));
    let narrow = SourceTable::new("*id:integer");
    let wide = SourceTable::new("*id:integer a:integer b:float c:bytes");
    let dropped = ["a", "b", "c"].map(|name| ColumnChange::Dropped {
        column: name.into(),
    });

    let mut writer = target.open().await;
    writer.write(&[narrow.insert(r#"{"id":1}"#)]).await;
    target.query("ALTER TABLE $.t ADD COLUMN own Nullable(Int8) DEFAULT 3");
    let log = [
        altered(
            &wide,
            &[added("a", 5), added("b", -0.5), added("c", "/wA=")],
        ),
        altered(&narrow, &dropped),
        narrow.insert(r#"{"id":2}"#),
    ];
    writer.write(&log).await;
    assert_eq!(
        target.current("id, a, b, hex(c), own"),
        r"1,5,-0.5,FF00,3 2,\N,\N,\N,3"
    );
}
