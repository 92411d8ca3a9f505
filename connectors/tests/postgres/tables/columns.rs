//! Columns derived from the source schema, and the values written to them.

use std::sync::Arc;

use hermod_sdk::{ColumnKind, Operation, RowMetadata, RowSchema, SinkWriteResult};
use serde_json::{Value, json};

use super::{
    batch, change, column, create_schema, key, minimal_config, note, notes_schema, open,
    outcome_codes, select, shared, write,
};

/// Returns a row schema with many column types.
fn all_types_schema(schema: &str) -> Arc<RowSchema> {
    let mood = format!("{schema}.mood");
    let kinds = [
        ("big", ColumnKind::Unsigned, "bigint unsigned", 64),
        ("price", ColumnKind::Decimal, "numeric(12,2)", 12),
        ("ratio", ColumnKind::Float, "double precision", 64),
        ("code", ColumnKind::Text, "character varying(5)", 5),
        ("raw", ColumnKind::Bytes, "bytea", 0),
        ("at", ColumnKind::Instant, "timestamp with time zone", 6),
        ("day", ColumnKind::Date, "date", 0),
        ("doc", ColumnKind::Json, "jsonb", 0),
        ("mood", ColumnKind::Text, &mood, 0),
        ("span", ColumnKind::Other, "int4range", 0),
        ("strange", ColumnKind::Other, "enum('a','b')", 0),
        ("numbers", ColumnKind::Integer, "integer[]", 32),
        ("blobs", ColumnKind::Bytes, "bytea[]", 0),
    ];
    let columns = kinds.map(|(name, kind, native, size)| {
        let mut column = column(name, kind, native);
        column.size = Some(size).filter(|size| *size > 0);
        column.scale = (kind == ColumnKind::Decimal).then_some(2);
        column.list = native.ends_with("[]");
        column
    });
    RowSchema::new([vec![key("id")], columns.to_vec()].concat())
}

#[tokio::test]
async fn creates_tables_with_source_types_and_preserves_values() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TYPE {schema}.mood AS ENUM ('glad', 'sad')"
    ));
    let row_schema = all_types_schema(&schema);
    let row = r#"{"id":9007199254740993,"big":18446744073709551615,"price":12.50,"ratio":0.1,"code":"a\"\\\n,","raw":"AP8=",
        "at":"2026-12-20T10:00:00.25Z","day":"0044-03-15 BC","doc":{"a":[0.10,"é"]},"mood":"sad","span":"[1,3)","strange":"b",
        "numbers":[1,null,3],"blobs":["AP8=",null]}"#;
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let message = |operation| {
        let mut message = change(&schema, "all", operation, &row_schema, &json!({}));
        message.payload = row.to_owned().into();
        message
    };
    // The first write uses `COPY`, the second a statement with array parameters.
    for (first, operation) in [(1, Operation::Snapshot), (2, Operation::Update)] {
        let written = sink.write(&batch(first, [message(operation)])).await;
        assert_eq!(written.unwrap(), SinkWriteResult::All);
        assert_eq!(
            shared().psql(&format!("SELECT id, big, price, ratio, code = E'a\"\\\\\\n,', raw, at, day, doc, mood, span, strange, numbers, blobs FROM {schema}.all")),
            r#"9007199254740993|18446744073709551615|12.50|0.1|t|\x00ff|2026-12-20 10:00:00.25+00|0044-03-15 BC|{"a": [0.10, "é"]}|sad|[1,3)|b|{1,NULL,3}|{"\\x00ff",NULL}"#
        );
    }
    let types = shared().psql(&format!(
        "SELECT string_agg(format_type(atttypid, atttypmod), ' ' ORDER BY attnum) FROM pg_attribute \
         WHERE attrelid = '{schema}.all'::regclass AND attnum > 0"
    ));
    assert_eq!(
        types,
        format!(
            "bigint numeric(20,0) numeric(12,2) double precision character varying(5) bytea timestamp with time zone date jsonb {schema}.mood int4range text integer[] bytea[]"
        )
    );
}

#[tokio::test]
async fn unchanged_column_keeps_its_value_and_json_null_is_not_sql_null() {
    let schema = create_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let row_schema = RowSchema::new(vec![
        key("id"),
        column("big", ColumnKind::Text, "text"),
        column("doc", ColumnKind::Json, "jsonb"),
    ]);
    let event = |operation, row: Value| change(&schema, "t", operation, &row_schema, &row);
    let unchanged = |row: Value| {
        let row = event(Operation::Update, row);
        row.with_row(RowMetadata::new(row_schema.clone()).with_unchanged([1]))
    };
    let first = [
        event(Operation::Create, json!({"id": 1, "big": "one", "doc": 1})),
        event(
            Operation::Create,
            json!({"id": 2, "big": "two", "doc": null}),
        ),
        // The value comes from the earlier change in the same batch.
        unchanged(json!({"id": 2, "doc": 5})),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "www"
    );
    shared().psql(&format!("ALTER TABLE {schema}.t ALTER big SET NOT NULL"));
    let json_null = event(Operation::Update, json!({"id": 2, "big": "2", "doc": null}));
    let json_null = json_null.with_row(RowMetadata::new(row_schema.clone()).with_json_nulls([2]));
    let second = [unchanged(json!({"id": 1, "doc": 7})), json_null];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, second)).await),
        "ww"
    );
    let rows = select(&format!(
        "SELECT id, big, doc, doc IS NULL FROM {schema}.t ORDER BY id"
    ));
    assert_eq!(rows, "1|one|7|f 2|2|null|f");
}

#[tokio::test]
async fn narrow_column_is_reported_and_rejects_only_that_row() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.t (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, note varchar(3))"
    ));
    let row_schema = notes_schema();
    let config = minimal_config(&schema, json!({"on_schema_change": "ignore"}));
    let mut sink = open(&config).await;
    let row = |id, note: &str| {
        change(
            &schema,
            "t",
            Operation::Create,
            &row_schema,
            &json!({"id": id, "note": note}),
        )
    };
    let rows = [row(7, "abc"), row(8, "abcd"), row(9, "x")];
    let outcomes = write(&mut sink, &batch(1, rows.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "wxr");
    let reason = format!("{:?}", outcomes[1]);
    assert!(
        reason.contains("`note`") && reason.contains("too long"),
        "{reason}"
    );
    assert!(!reason.contains("abcd"), "{reason}");
    let rest = batch(3, [rows[2].clone()]);
    assert_eq!(outcome_codes(&write(&mut sink, &rest).await), "w");
    assert_eq!(
        select(&format!("SELECT * FROM {schema}.t ORDER BY id")),
        "7|abc 9|x"
    );
}

#[tokio::test]
async fn on_new_column_adds_ignores_or_pauses() {
    let (old_schema, new_schema) = (
        notes_schema(),
        RowSchema::new(vec![key("id"), note(None), key("more")]),
    );
    for (rule, expected) in [
        ("add", "1|a|;2|b|5"),
        ("ignore", "1|a;2|b"),
        ("refuse", "1|a"),
    ] {
        let schema = create_schema();
        let mut sink = open(&minimal_config(&schema, json!({"on_new_column": rule}))).await;
        let first = change(
            &schema,
            "t",
            Operation::Create,
            &old_schema,
            &json!({"id": 1, "note": "a"}),
        );
        let mut new_column = key("more");
        new_column.key = false;
        let row_schema =
            RowSchema::new([new_schema.columns()[..2].to_vec(), vec![new_column]].concat());
        let second = json!({"id": 2, "note": "b", "more": 5});
        let second = change(&schema, "t", Operation::Create, &row_schema, &second);
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(1, [first])).await),
            "w"
        );
        let written = sink.write(&batch(2, [second])).await;
        if let Err(error) = written {
            assert_eq!(rule, "refuse");
            let fix = format!("ALTER TABLE \"{schema}\".\"t\" ADD COLUMN \"more\" bigint");
            assert_eq!(error.remedy(), Some(&*fix));
        }
        let rows = shared().psql(&format!("SELECT * FROM {schema}.t ORDER BY id"));
        assert_eq!(rows.replace('\n', ";"), expected, "{rule}");
    }
}

#[tokio::test]
async fn writes_transformed_values_and_adds_columns_for_new_fields() {
    for (rule, expected) in [
        ("add", r#"1|{"a": 1}||5|x|t 2|null|b|||"#),
        ("ignore", r#"1|{"a": 1}| 2|null|b"#),
    ] {
        let schema = create_schema();
        let mut sink = open(&minimal_config(&schema, json!({"on_new_column": rule}))).await;
        let columns = [
            key("id"),
            column("doc", ColumnKind::Json, "jsonb"),
            note(None),
        ];
        let row_schema = RowSchema::new(columns.to_vec());
        // Both documents were null in the source. The workflow replaced the first and added new
        // fields.
        let rows = [
            json!({"id": 1, "doc": {"a": 1}, "points": 5, "class": "x", "is_new": true, "nothing": null}),
            json!({"id": 2, "doc": null, "note": "b"}),
        ];
        let rows = rows.map(|row| {
            let message = change(&schema, "t", Operation::Create, &row_schema, &row);
            message.with_row(RowMetadata::new(row_schema.clone()).with_json_nulls([1]))
        });
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(1, rows)).await),
            "ww"
        );
        let rows = select(&format!("SELECT * FROM {schema}.t ORDER BY id"));
        assert_eq!(rows, expected, "{rule}");
    }
}

#[tokio::test]
async fn column_limit_is_not_reported_as_missing_privilege() {
    let schema = create_schema();
    let columns =
        (1..1600).map(|number| column(&format!("c{number}"), ColumnKind::Boolean, "boolean"));
    let row_schema = RowSchema::new(std::iter::once(key("id")).chain(columns).collect());
    let row = || {
        [change(
            &schema,
            "wide",
            Operation::Create,
            &row_schema,
            &json!({"id": 1, "c1599": true}),
        )]
    };
    let soft_delete = minimal_config(&schema, json!({"on_delete": "mark"}));
    let outcomes = write(&mut open(&soft_delete).await, &batch(1, row())).await;
    let reason = format!("{outcomes:?}");
    assert_eq!(outcome_codes(&outcomes), "x");
    assert!(
        reason.contains("1600 columns") && !reason.contains("GRANT"),
        "{reason}"
    );
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    assert_eq!(
        sink.write(&batch(1, row())).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(
        select(&format!("SELECT id, c1, c1599 FROM {schema}.wide")),
        "1||t"
    );
}

#[tokio::test]
async fn new_field_in_several_rows_adds_one_column() {
    let schema = create_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let rows = [
        json!({"id": 1, "note": "a", "points": 5}),
        json!({"id": 2, "note": "b", "points": 6, "class": "x"}),
    ];
    let rows = rows.map(|row| change(&schema, "t", Operation::Create, &notes_schema(), &row));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, rows)).await),
        "ww"
    );
    let rows = select(&format!("SELECT * FROM {schema}.t ORDER BY id"));
    assert_eq!(rows, "1|a|5| 2|b|6|x");
}
