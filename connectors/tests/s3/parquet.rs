//! Writing and reading Parquet files.

use hermod_sdk::{Column, ColumnKind, Message, RowMetadata, RowSchema};
use hermod_testkit::S3TestServer;
use serde_json::{Value, json};

use super::{S3TestReader, batch_from, create_bucket, flush, open, shared_config, write};

fn source_config(bucket: &str) -> Value {
    shared_config(bucket, &json!({"format": "parquet", "mode": "once"}))
}

#[tokio::test]
async fn rows_round_trip_through_parquet() {
    let bucket = create_bucket();
    let mut sink = open(&shared_config(&bucket, &json!({"format": "parquet"}))).await;
    let payloads = [
        r#"{"id":1,"total":0.5,"name":"Ann","tags":["a","b"],"is":true,"none":null}"#,
        r#"{"id":9007199254740993,"total":12,"name":null,"tags":{"x":1.10},"later":"new"}"#,
        r#"{"id":-3,"total":1e3,"name":"é \u0000 東京","big":123456789012345678901234567890}"#,
    ];
    let rejections = write(
        &mut *sink,
        &batch_from(0, payloads.map(|text| Message::new(text, text))),
    )
    .await;
    assert_eq!(rejections, [None, None, None]);
    let rejections = write(
        &mut *sink,
        &batch_from(3, ["17", "{}"].map(|text| Message::new(text, text))),
    )
    .await;
    assert!(rejections.iter().all(Option::is_some));
    flush(&mut *sink).await;
    let names = S3TestServer::shared().list(&bucket);
    assert!(
        names.len() == 1 && names[0].ends_with(".parquet"),
        "{names:?}"
    );
    let rows = S3TestReader::open(&source_config(&bucket), None)
        .await
        .read_to_end()
        .await;
    let expected = [
        r#"{"id":1,"total":0.5,"name":"Ann","tags":["a","b"],"is":true,"none":null,"later":null,"big":null}"#,
        r#"{"id":9007199254740993,"total":12,"name":null,"tags":{"x":1.10},"is":null,"none":null,"later":"new","big":null}"#,
        r#"{"id":-3,"total":1000,"name":"é \u0000 東京","tags":null,"is":null,"none":null,"later":null,"big":123456789012345678901234567890}"#,
    ];
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn parquet_columns_use_source_column_types() {
    let bucket = create_bucket();
    let mut sink = open(&shared_config(&bucket, &json!({"format": "parquet"}))).await;
    let mut amount = Column::new("amount", ColumnKind::Decimal);
    (amount.size, amount.scale) = (Some(12), Some(2));
    let row_schema = RowSchema::new(vec![
        Column::new("id", ColumnKind::Integer),
        amount,
        Column::new("day", ColumnKind::Date),
        Column::new("at", ColumnKind::Instant),
        Column::new("raw", ColumnKind::Bytes),
        Column::new("odd", ColumnKind::Date),
    ]);
    let text = r#"{"id":1,"amount":12.50,"day":"2026-12-20","at":"2026-12-20T10:00:00.25Z","raw":"/wA=","odd":"infinity"}"#;
    let message = Message::new("1", text).with_row(RowMetadata::new(row_schema.clone()));
    // Rows with a different schema go to a separate file.
    let other_schema = RowSchema::new(vec![Column::new("id", ColumnKind::Text)]);
    let second = Message::new("2", r#"{"id":"a"}"#).with_row(RowMetadata::new(other_schema));
    write(
        &mut *sink,
        &batch_from(0, [message.clone(), second, message]),
    )
    .await;
    flush(&mut *sink).await;
    assert_eq!(S3TestServer::shared().list(&bucket).len(), 2);
    let rows = S3TestReader::open(&source_config(&bucket), None)
        .await
        .read_to_end()
        .await;
    assert_eq!(rows, [text, text, r#"{"id":"a"}"#]);
}

#[tokio::test]
async fn resumes_in_middle_of_file() {
    let bucket = create_bucket();
    let mut sink = open(&shared_config(&bucket, &json!({"format": "parquet"}))).await;
    let message = |n: u64| Message::new(n.to_string(), format!("{{\"n\":{n}}}"));
    write(&mut *sink, &batch_from(0, (0..500).map(message))).await;
    flush(&mut *sink).await;
    let mut reader = S3TestReader::open(&source_config(&bucket), None).await;
    let mut rows = reader.payloads(123).await;
    let mut reader = S3TestReader::open(&source_config(&bucket), reader.position).await;
    rows.extend(reader.read_to_end().await);
    let expected: Vec<String> = (0..500).map(|n| format!("{{\"n\":{n}}}")).collect();
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn non_parquet_object_stops_source_and_is_named_in_error() {
    let bucket = create_bucket();
    S3TestServer::shared().put(&bucket, "a.parquet", b"{\"n\":1}\n");
    let mut config = source_config(&bucket);
    config["on_trouble"] = "stop".into();
    let mut reader = S3TestReader::open(&config, None).await;
    let report = reader.read_batch(super::LIMIT).await.unwrap_err().report();
    assert!(
        report.contains("cannot read object `a.parquet` as Parquet"),
        "{report}"
    );
}

/// Builds a Parquet file with one row and one 12-byte column.
fn parquet_file(annotation: &str) -> Vec<u8> {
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
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    server.put(&bucket, "1", &parquet_file("(INTERVAL)"));
    // The header of the first page claims 2 GiB.
    let mut bomb = parquet_file("");
    bomb[7..12].copy_from_slice(&[0xfe, 0xff, 0xff, 0xff, 0x0f]);
    server.put(&bucket, "2", &bomb);
    server.put(&bucket, "3", &parquet_file(""));
    let mut reader = S3TestReader::open(&source_config(&bucket), None).await;
    for cause in ["`took` has unsupported type INTERVAL", "more than 512 MiB"] {
        let batch = reader.read_batch(super::LIMIT).await.unwrap().unwrap();
        let reason = batch[0].unreadable().unwrap();
        assert!(reason.contains(cause), "{reason}");
    }
    assert_eq!(
        reader.read_to_end().await,
        [r#"{"took":"AAAAAAAAAAAAAAAA"}"#]
    );
}
