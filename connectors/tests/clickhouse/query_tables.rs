//! Tables that are shaped for queries.

use hermod_sdk::{
    CaptureMethod, ColumnChange, Message, RowOrigin, RowSchema, SourceSystem, TableEvent,
};
use serde_json::json;

use super::{SourceTable, Target, assert_contains, event, factory, in_source_table, truncate};

/// Returns a PostgreSQL table in which the columns in `required` are `NOT NULL`.
fn captured(columns: &str, required: &[&str]) -> SourceTable {
    let mut columns = SourceTable::new(columns).0.columns().to_vec();
    for column in &mut columns {
        column.nullable = !column.key && !required.contains(&&*column.name);
    }

    let origin = RowOrigin::new(SourceSystem::Postgres, CaptureMethod::Cdc);
    SourceTable(RowSchema::with_origin(columns, origin))
}

fn schema_change(table: &SourceTable, changes: Vec<ColumnChange>) -> Message {
    let change = TableEvent::schema_change_with(&table.0, changes, None);
    in_source_table(Message::of_table("change", change))
}

fn types(target: &Target) -> String {
    target.query(
        "SELECT type FROM system.columns WHERE database = '$' AND table = 't__current' \
         ORDER BY position",
    )
}

fn keys(target: &Target) -> String {
    target.query(
        "SELECT sorting_key, partition_key FROM system.tables WHERE database = '$' AND name = 't'",
    )
}

#[tokio::test]
async fn i12_a_row_moves_in_the_sort_key_only_with_its_old_values() {
    let target = Target::new(json!({"tables": [{"name": "public.t", "order_by": ["tenant"]}]}));
    let table = captured("*id:integer tenant:integer", &[]);
    let row = |id: u32, tenant: Option<u32>| json!({"id": id, "tenant": tenant}).to_string();
    let mut writer = target.open().await;

    writer
        .write(&[1, 2, 3].map(|id| table.insert(&row(id, None))))
        .await;
    writer
        .write(&[
            table.update_from(&row(1, None), &row(1, Some(7))),
            table.update_from(&row(1, Some(7)), &row(1, Some(8))),
            table.delete(&row(2, None)),
        ])
        .await;
    assert_eq!(keys(&target), "tenant, id,");
    assert_eq!(target.current("id, tenant"), r"1,8 3,\N");

    let blind = [table.update(&row(1, Some(9))), table.delete(r#"{"id":3}"#)];
    let rejected = writer.try_write(&blind).await.unwrap();
    assert_eq!(rejected.len(), 2);
    assert_contains(&rejected[0], "REPLICA IDENTITY FULL");
    assert_eq!(target.current("id, tenant"), r"1,8 3,\N");
}

#[tokio::test]
async fn a_table_without_a_key_can_be_sorted() {
    let target = Target::new(json!({"tables": [{"name": "t", "partition_by": "modulo(n, 2)"}]}));
    let table = captured("n:integer", &["n"]);
    let [one, two] = [r#"{"n":1}"#, r#"{"n":2}"#];
    let mut writer = target.open().await;

    writer.write(&[table.insert(one), table.insert(one)]).await;
    writer.write(&[table.update_from(one, two)]).await;

    assert_eq!(keys(&target), "n, _hermod_row_id,modulo(n, 2)");
    assert_eq!(target.current("n"), "1 2");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn table_settings_survive_both_kinds_of_rebuild() {
    let settings = json!({
        "name": "t",
        "order_by": ["kind"],
        "partition_by": "toYYYYMM(day)",
        "column_types": {"kind": "LowCardinality(String)"},
    });
    let target = Target::new(json!({"tables": [settings], "current_views": true}));
    let with_id = |id| captured(&format!("*id:{id} kind:text day:date"), &["kind", "day"]);
    let row = |id| json!({"id": id, "kind": "a", "day": "2026-01-05"}).to_string();
    let mut writer = target.open().await;

    writer.write(&[with_id("integer:32").insert(&row(1))]).await;
    writer.write(&[with_id("integer:64").insert(&row(2))]).await;
    assert_eq!(target.current("id"), "1 2");
    assert_eq!(keys(&target), "kind, id, day,toYYYYMM(day)");
    assert_eq!(types(&target), "Int64 LowCardinality(String) Date32");

    writer
        .write(&[truncate(), with_id("text").insert(&row(3))])
        .await;
    assert_eq!(target.query("SELECT id FROM $.t__current"), "3");
    assert_eq!(keys(&target), "kind, id, day,toYYYYMM(day)");
    assert_eq!(types(&target), "String LowCardinality(String) Date32");
}

#[tokio::test]
async fn a_renamed_sort_column_keeps_its_place_although_the_settings_are_outdated() {
    let target = Target::new(json!({"tables": [{"name": "t", "partition_by": "toYear(a)"}]}));
    let old = captured("*id:integer a:date", &["a"]);
    let new = captured("*id:integer b:date", &["b"]);
    let renamed = ColumnChange::Renamed {
        from: "a".into(),
        to: "b".into(),
    };

    let messages = [
        old.insert(r#"{"id":1,"a":"2026-01-05"}"#),
        schema_change(&new, vec![renamed]),
        truncate(),
        new.insert(r#"{"id":2,"b":"2026-01-05"}"#),
    ];
    target.open().await.write(&messages).await;

    assert_eq!(keys(&target), "id, b,toYear(b)");
    assert_eq!(target.current("id"), "2");
}

#[test]
fn table_settings_cannot_carry_other_sql() {
    for settings in [
        json!({"name": "t", "partition_by": "day TTL day"}),
        json!({"name": "t", "column_types": {"v": "String DEFAULT hostName()"}}),
    ] {
        let config = json!({"url": "http://127.0.0.1:1", "tables": [settings]});
        let sink = hermod_connectors::sink("clickhouse").unwrap();
        assert!(sink.configure(&config).is_err(), "{settings}");
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_strict_types_follow_the_source() {
    let target = Target::new(json!({"strict_types": true, "current_views": true}));
    let table = captured("*id:integer a:integer b:text tags:text[]", &["a", "b"]);
    let mut writer = target.open().await;

    let rows = [
        r#"{"id":1,"a":1,"b":"x","tags":["p",null]}"#,
        r#"{"id":2,"a":2,"b":"y","tags":null}"#,
        r#"{"id":3,"a":3,"b":"z","tags":[["p"]]}"#,
    ];
    let rejected = writer.try_write(&rows.map(|row| table.insert(row))).await;
    assert_contains(&rejected.unwrap()[0], "column `tags`");
    assert_eq!(types(&target), "Int64 Int64 String Array(Nullable(String))");
    assert_eq!(target.current("id, length(tags)"), "1,2 2,0");
    let notices = writer.sink.take_notices();
    assert!(notices.iter().any(|notice| notice.values == Some(1)));

    // The source drops `b`, adds `c`, and no longer requires `a`.
    let table = captured("*id:integer a:integer tags:text[] c:integer", &["a", "c"]);
    let added = ColumnChange::Added {
        column: "c".into(),
        value: json!(5),
    };
    let row = table.insert(r#"{"id":4,"a":null,"tags":[],"c":6}"#);
    writer
        .write(&[schema_change(&table, vec![added]), row])
        .await;
    assert_eq!(
        types(&target),
        "Int64 Nullable(Int64) Nullable(String) Array(Nullable(String)) Int64"
    );
    assert_eq!(
        target.query("SELECT a, b, c FROM $.t__current ORDER BY id"),
        r"1,x,5 2,y,5 \N,\N,6"
    );
}

#[tokio::test]
async fn i12_json_and_tuples_are_written_or_rejected() {
    let target = Target::with_table(
        "(n Int8, j JSON, p Tuple(x Int8, `y z` Array(Int8)), l Array(Tuple(Int8, JSON))) \
         ENGINE = MergeTree ORDER BY n",
    );
    let events = [
        r#"{"n":1,"j":{"at":"2026-01-05T10:00:00+02:00"},"p":{"y z":[2],"x":1},"l":[[3,{"a":4}]]}"#,
        r#"{"n":2,"p":[5,[]]}"#,
        r#"{"n":3,"j":[1]}"#,
        r#"{"n":4,"p":{"x":300}}"#,
        r#"{"n":5,"p":{"other":1}}"#,
        r#"{"n":6,"p":[1]}"#,
    ];
    let mut writer = target.open().await;

    let rejected = writer.try_write(&events.map(event)).await.unwrap();
    assert_eq!(rejected.len(), 4);
    assert_eq!(
        target.query("SELECT j, p, toJSONString(l) FROM $.t ORDER BY n"),
        r#"{"at":"2026-01-05T10:00:00+02:00"},(1,[2]),[[3,{"a":4}]] {},(5,[]),[]"#
    );

    let repeated_path = event(r#"{"n":7,"j":{"a.b":1,"a":{"b":2}}}"#);
    let error = writer.try_write(&[repeated_path]).await.unwrap_err();
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Rejected);
}

#[tokio::test]
async fn i12_an_update_keeps_a_json_value_that_it_omits() {
    let target = Target::new(json!({"tables": [{"name": "t", "column_types": {"j": "JSON"}}]}));
    let table = captured("*id:integer n:integer j:json", &[]);
    let mut writer = target.open().await;

    writer
        .write(&[table.insert(r#"{"id":1,"n":1,"j":{"a":1}}"#)])
        .await;
    writer.write(&[table.update(r#"{"id":1,"n":2}"#)]).await;

    assert_eq!(target.current("n, dynamicType(j.a)"), "2,Int64");
}

#[tokio::test]
async fn the_connection_test_names_what_weakens_exactly_once() {
    let mut target = Target::with_table("(n Int8) ENGINE = SummingMergeTree ORDER BY n");
    target.query("CREATE MATERIALIZED VIEW $.v ENGINE = Memory AS SELECT n FROM $.t");

    for table in ["t", "{table}"] {
        target.config["table"] = table.into();
        let findings = format!("{:?}", factory(&target.config).check().await.unwrap());
        assert_contains(&findings, "feeds a materialized view");
        assert_contains(&findings, "sums or collapses rows");
    }
}
