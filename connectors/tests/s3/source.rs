//! Object formats and read order of the source.

use std::io::Write as _;

use flate2::{Compression, write::GzEncoder};
use hermod_sdk::{Dataset, ReadLimit};
use hermod_testkit::S3TestServer;
use serde_json::{Value, json};

use super::{S3TestReader, create_bucket, payload, shared_config, source_factory};

fn once_config(bucket: &str, overrides: &Value) -> Value {
    let mut config = shared_config(bucket, overrides);
    config["mode"] = "once".into();
    config
}

#[tokio::test]
async fn reads_objects_with_any_compression() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    let text = "id;name\n1;Ann\n2;\"Be\nn\"\n";
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).unwrap();
    server.put(&bucket, "in/1.csv", text.as_bytes());
    server.put(&bucket, "in/2.csv.gz", &encoder.finish().unwrap());
    server.put(
        &bucket,
        "in/3.csv.zst",
        &zstd::encode_all(text.as_bytes(), 1).unwrap(),
    );
    server.put(&bucket, "in/4.csv", b"");
    server.put(&bucket, "in/5.csv", b"id;name\n");
    server.put(&bucket, "other/6.csv", text.as_bytes());
    let config = once_config(&bucket, &json!({"key_prefix": "in/", "format": "csv"}));
    let mut reader = S3TestReader::open(&config, None).await;
    let payloads = reader.read_to_end().await;
    let rows = [r#"{"id":"1","name":"Ann"}"#, r#"{"id":"2","name":"Be\nn"}"#];
    assert_eq!(payloads, [rows, rows, rows].concat());

    // Only the new object is read.
    server.put(&bucket, "in/0.csv", text.as_bytes());
    let mut reader = S3TestReader::open(&config, reader.position).await;
    assert_eq!(reader.read_to_end().await, rows);
}

#[tokio::test]
async fn resumes_in_middle_of_compressed_object() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    let lines: Vec<_> = (0..5000).map(|n| format!("{{\"n\":{n}}}\n")).collect();
    let lines = lines.concat();
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(lines.as_bytes()).unwrap();
    server.put(&bucket, "a.gz", &encoder.finish().unwrap());
    let config = once_config(&bucket, &json!({}));
    let mut reader = S3TestReader::open(&config, None).await;
    let mut payloads = reader.payloads(1234).await;
    let mut reader = S3TestReader::open(&config, reader.position).await;
    payloads.extend(reader.read_to_end().await);
    assert_eq!(payloads.len(), 5000);
    assert!(
        payloads
            .iter()
            .enumerate()
            .all(|(n, text)| *text == format!("{{\"n\":{n}}}"))
    );
}

#[tokio::test]
async fn unreadable_object_stops_source_or_is_skipped() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    server.put(&bucket, "1.json", b"{\"n\":1}\n");
    let mut corrupt = GzEncoder::new(Vec::new(), Compression::fast());
    corrupt.write_all(b"{\"n\":2}\n").unwrap();
    let mut corrupt = corrupt.finish().unwrap();
    corrupt.truncate(corrupt.len() - 6);
    server.put(&bucket, "2.json.gz", &corrupt);
    server.put(&bucket, "3.json", b"{\"n\":3}\n");
    let config = once_config(&bucket, &json!({"order": "name", "on_trouble": "stop"}));
    let mut reader = S3TestReader::open(&config, None).await;
    // Records before the corruption are intact.
    assert_eq!(reader.payloads(2).await, ["{\"n\":1}", "{\"n\":2}"]);
    let error = reader.read_batch(super::LIMIT).await.unwrap_err();
    let report = error.report();
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Corrupt, "{report}");
    assert!(
        report.contains("`2.json.gz`") && report.contains("on_trouble"),
        "{report}"
    );

    let config = once_config(&bucket, &json!({"order": "name", "on_trouble": "skip"}));
    let mut reader = S3TestReader::open(&config, reader.position).await;
    assert_eq!(reader.read_to_end().await, ["!2.json.gz", "{\"n\":3}"]);
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("`2.json.gz`"), "{warning}");
}

#[tokio::test]
async fn discovers_and_samples_objects_and_folders() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    server.put(&bucket, "in/a.csv", b"id,total\n7,1.50\n8,2\n");
    server.put(&bucket, "in/b/c.csv", b"id,total\n9,3\n");
    let factory = source_factory(&shared_config(
        &bucket,
        &json!({"key_prefix": "in/", "format": "csv"}),
    ));
    factory.probe().await.unwrap();
    let datasets = factory.discover().await.unwrap();
    let names: Vec<_> = datasets
        .iter()
        .map(|datasets| (&*datasets.kind, &*datasets.name))
        .collect();
    assert_eq!(names, [("folder", "in/b/"), ("object", "in/a.csv")]);
    let sample = factory.sample(&datasets[1], 1).await.unwrap();
    assert_eq!(
        sample.iter().map(payload).collect::<Vec<_>>(),
        [r#"{"id":"7","total":"1.50"}"#]
    );
    let folder_dataset = Dataset::new("folder", "", "in/b/");
    assert_eq!(factory.sample(&folder_dataset, 5).await.unwrap().len(), 1);
    let findings = factory.check().await.unwrap();
    assert!(
        findings[0].text.contains("found 2 objects to read"),
        "{findings:?}"
    );
}

#[tokio::test]
async fn message_ids_do_not_depend_on_batch_size() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    server.put(&bucket, "a.json", b"{\"k\":1}\n{\"k\":2}\n{\"k\":3}\n");
    let config = once_config(&bucket, &json!({"key_field": "k"}));
    let mut runs = Vec::new();
    for messages in [1, 100] {
        let mut reader = S3TestReader::open(&config, None).await;
        let limit = ReadLimit {
            messages,
            bytes: 1 << 20,
        };
        let mut ids = Vec::new();
        while let Some(batch) = reader.read_batch(limit).await.unwrap() {
            for message in batch {
                assert_eq!(&*message.table, "a.json");
                ids.push((message.id.to_string(), message.key.unwrap()));
            }
        }
        runs.push(ids);
    }
    assert_eq!(runs[0].len(), 3);
    assert_eq!(runs[0], runs[1]);
}
