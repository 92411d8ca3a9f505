//! Parquet files, as others read them and as we read theirs.

use hermod_sdk::{Column, ColumnKind, Message, Row, Shape};
use hermod_testkit::S3;
use serde_json::{Value, json};

use super::{Reader, bucket, flush, numbered, open, shared, write};

fn reading(bucket: &str) -> Value {
    shared(bucket, &json!({"format": "parquet", "mode": "once"}))
}

#[tokio::test]
async fn rows_come_out_of_a_parquet_file_as_they_went_in() {
    let bucket = bucket();
    let mut sink = open(&shared(&bucket, &json!({"format": "parquet"}))).await;
    let texts = [
        r#"{"id":1,"total":0.5,"name":"Ann","tags":["a","b"],"is":true,"none":null}"#,
        r#"{"id":9007199254740993,"total":12,"name":null,"tags":{"x":1.10},"later":"new"}"#,
        r#"{"id":-3,"total":1e3,"name":"é \u0000 東京","big":123456789012345678901234567890}"#,
    ];
    let refused = write(
        &mut *sink,
        &numbered(0, texts.map(|text| Message::new(text, text))),
    )
    .await;
    assert_eq!(refused, [None, None, None]);
    let refused = write(
        &mut *sink,
        &numbered(3, ["17", "{}"].map(|text| Message::new(text, text))),
    )
    .await;
    assert!(refused.iter().all(Option::is_some));
    flush(&mut *sink).await;
    let names = S3::shared().list(&bucket);
    assert!(
        names.len() == 1 && names[0].ends_with(".parquet"),
        "{names:?}"
    );
    let rows = Reader::open(&reading(&bucket), None).await.rest().await;
    let expected = [
        r#"{"id":1,"total":0.5,"name":"Ann","tags":["a","b"],"is":true,"none":null,"later":null,"big":null}"#,
        r#"{"id":9007199254740993,"total":12,"name":null,"tags":{"x":1.10},"is":null,"none":null,"later":"new","big":null}"#,
        r#"{"id":-3,"total":1000,"name":"é \u0000 東京","tags":null,"is":null,"none":null,"later":null,"big":123456789012345678901234567890}"#,
    ];
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn columns_of_a_table_have_the_types_of_the_database() {
    let bucket = bucket();
    let mut sink = open(&shared(&bucket, &json!({"format": "parquet"}))).await;
    let mut amount = Column::new("amount", ColumnKind::Decimal);
    (amount.size, amount.scale) = (Some(12), Some(2));
    let shape = Shape::new(vec![
        Column::new("id", ColumnKind::Integer),
        amount,
        Column::new("day", ColumnKind::Date),
        Column::new("at", ColumnKind::Instant),
        Column::new("raw", ColumnKind::Bytes),
        Column::new("odd", ColumnKind::Date),
    ]);
    let text = r#"{"id":1,"amount":12.50,"day":"2026-12-20","at":"2026-12-20T10:00:00.25Z","raw":"/wA=","odd":"infinity"}"#;
    let message = Message::new("1", text).with_row(Row::new(shape.clone()));
    // Rows of another shape have a file of their own.
    let other = Shape::new(vec![Column::new("id", ColumnKind::Text)]);
    let second = Message::new("2", r#"{"id":"a"}"#).with_row(Row::new(other));
    write(&mut *sink, &numbered(0, [message.clone(), second, message])).await;
    flush(&mut *sink).await;
    assert_eq!(S3::shared().list(&bucket).len(), 2);
    let rows = Reader::open(&reading(&bucket), None).await.rest().await;
    assert_eq!(rows, [text, text, r#"{"id":"a"}"#]);
}

#[tokio::test]
async fn a_file_is_entered_in_its_middle() {
    let bucket = bucket();
    let mut sink = open(&shared(&bucket, &json!({"format": "parquet"}))).await;
    let message = |n: u64| Message::new(n.to_string(), format!("{{\"n\":{n}}}"));
    write(&mut *sink, &numbered(0, (0..500).map(message))).await;
    flush(&mut *sink).await;
    let mut reader = Reader::open(&reading(&bucket), None).await;
    let mut rows = reader.payloads(123).await;
    let mut reader = Reader::open(&reading(&bucket), reader.position).await;
    rows.extend(reader.rest().await);
    let expected: Vec<String> = (0..500).map(|n| format!("{{\"n\":{n}}}")).collect();
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn what_is_no_parquet_file_stops_the_source_with_its_name() {
    let bucket = bucket();
    S3::shared().put(&bucket, "a.parquet", b"{\"n\":1}\n");
    let mut config = reading(&bucket);
    config["on_trouble"] = "stop".into();
    let mut reader = Reader::open(&config, None).await;
    let report = reader.batch(super::LIMIT).await.unwrap_err().report();
    assert!(
        report.contains("`a.parquet` cannot be read as Parquet"),
        "{report}"
    );
}

/// Returns a file with one column of 12 bytes, and one row.
fn file_with(annotation: &str) -> Vec<u8> {
    use parquet::{
        data_type::FixedLenByteArrayType, file::writer::SerializedFileWriter,
        schema::parser::parse_message_type,
    };

    let schema = format!("message m {{ required fixed_len_byte_array(12) took {annotation}; }}");
    let schema = parse_message_type(&schema).unwrap().into();
    let mut writer =
        SerializedFileWriter::new(Vec::new(), schema, std::sync::Arc::default()).unwrap();
    let mut group = writer.next_row_group().unwrap();
    let mut column = group.next_column().unwrap().unwrap();
    column
        .typed::<FixedLenByteArrayType>()
        .write_batch(&[vec![0; 12].into()], None, None)
        .unwrap();
    column.close().unwrap();
    group.close().unwrap();
    writer.into_inner().unwrap()
}

#[tokio::test]
async fn i13_an_unsupported_or_oversized_file_is_one_dead_letter() {
    let (server, bucket) = (S3::shared(), bucket());
    server.put(&bucket, "1", &file_with("(INTERVAL)"));
    // The header of the first page claims 2 GiB.
    let mut bomb = file_with("");
    bomb[7..12].copy_from_slice(&[0xfe, 0xff, 0xff, 0xff, 0x0f]);
    server.put(&bucket, "2", &bomb);
    server.put(&bucket, "3", &file_with(""));
    let mut reader = Reader::open(&reading(&bucket), None).await;
    for cause in ["`took` has the type INTERVAL", "more than 512 MiB"] {
        let batch = reader.batch(super::LIMIT).await.unwrap().unwrap();
        let reason = batch[0].unreadable().unwrap();
        assert!(reason.contains(cause), "{reason}");
    }
    assert_eq!(reader.rest().await, [r#"{"took":"AAAAAAAAAAAAAAAA"}"#]);
}
