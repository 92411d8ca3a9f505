//! Object Lock, SSE-KMS, content encodings, Hive partitions and signed HTTP requests.

use flate2::{
    Compression,
    write::{DeflateEncoder, ZlibEncoder},
};
use hermod_sdk::{Message, SinkContext, SinkOwnership};
use hermod_testkit::S3TestServer;
use serde_json::json;

use super::{
    S3TestReader, all_lines, batch_from, create_bucket, flush, numbered_batch, open, shared_config,
    write,
};

#[tokio::test]
async fn writes_encrypted_objects_under_object_lock() {
    let server = S3TestServer::shared();
    server.request_with(
        "PUT",
        "/locked",
        &["x-amz-bucket-object-lock-enabled: true"],
        b"",
    );
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    server.request_with("PUT", "/locked?object-lock=", &[], rule.as_bytes());
    let mut sink = open(&shared_config(
        "locked",
        &json!({"kms_key_id": S3TestServer::KMS_KEY}),
    ))
    .await;
    write(&mut *sink, &numbered_batch(0..3)).await;
    flush(&mut *sink).await;
    assert_eq!(all_lines("locked").len(), 3);
    let head = server.request_with(
        "HEAD",
        &format!("/locked/{}", server.list("locked")[0]),
        &[],
        b"",
    );
    let head = String::from_utf8(head).unwrap();
    assert!(
        head.contains("aws:kms") && head.contains("GOVERNANCE"),
        "{head}"
    );
    let mut reader =
        S3TestReader::open(&shared_config("locked", &json!({"mode": "once"})), None).await;
    assert_eq!(reader.read_to_end().await.len(), 3);
}

#[tokio::test]
async fn reads_objects_stored_with_a_content_encoding() {
    let (server, bucket, line) = (S3TestServer::shared(), create_bucket(), b"{\"a\":1}\n");
    let (mut zlib, mut raw) = (
        ZlibEncoder::new(Vec::new(), Compression::fast()),
        DeflateEncoder::new(Vec::new(), Compression::fast()),
    );
    let mut brotli = brotli::CompressorWriter::new(Vec::new(), 4096, 1, 22);
    for encoder in [&mut zlib as &mut dyn std::io::Write, &mut raw, &mut brotli] {
        encoder.write_all(line).unwrap();
    }
    let objects = [
        ("deflate", zlib.finish().unwrap()),
        ("deflate", raw.finish().unwrap()),
        ("br", brotli.into_inner()),
        ("utf-8", line.to_vec()),
    ];
    for (index, (encoding, body)) in objects.iter().enumerate() {
        server.request_with(
            "PUT",
            &format!("/{bucket}/{index}.json"),
            &[&format!("content-encoding: {encoding}")],
            body,
        );
    }
    let mut reader =
        S3TestReader::open(&shared_config(&bucket, &json!({"mode": "once"})), None).await;
    assert_eq!(reader.read_to_end().await, ["{\"a\":1}"; 4]);
}

#[tokio::test]
async fn hive_partition_values_become_fields() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    server.put(
        &bucket,
        "t/day=2026-12-01/city=S%C3%A3o%20Paulo/tag=__HIVE_DEFAULT_PARTITION__/n=9/a=b.json",
        b"{\"n\":1}",
    );
    let mut reader = S3TestReader::open(
        &shared_config(&bucket, &json!({"mode": "once", "hive_partitions": true})),
        None,
    )
    .await;
    assert_eq!(
        reader.read_to_end().await,
        ["{\"n\":1,\"day\":\"2026-12-01\",\"city\":\"S\u{e3}o Paulo\",\"tag\":null}"]
    );
}

#[tokio::test]
async fn written_partition_values_are_read_back_unchanged() {
    let bucket = create_bucket();
    let values = ["%41", "a/b", "a=b", "x?\\y"];
    let messages = values.map(|value| Message::new(value, json!({"p": value}).to_string()));
    let mut sink = open(&shared_config(
        &bucket,
        &json!({"key_prefix": "t/q={payload.p}/"}),
    ))
    .await;
    write(&mut *sink, &batch_from(0, messages)).await;
    flush(&mut *sink).await;
    let config = shared_config(&bucket, &json!({"mode": "once", "hive_partitions": true}));
    let mut rows = S3TestReader::open(&config, None).await.read_to_end().await;
    rows.sort();
    assert_eq!(
        rows,
        values.map(|value| json!({"p": value, "q": value}).to_string())
    );
}

#[tokio::test]
async fn uncommitted_output_of_a_spark_job_is_not_read() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    for key in [
        "t/_temporary/0/a.json",
        "t/.spark-staging-1/a.json",
        "t/.a.json.crc",
        "t/_SUCCESS",
        "t/_a.json",
    ] {
        server.put(&bucket, key, json!({"key": key}).to_string().as_bytes());
    }
    let mut reader =
        S3TestReader::open(&shared_config(&bucket, &json!({"mode": "once"})), None).await;
    assert_eq!(reader.read_to_end().await, [r#"{"key":"t/_a.json"}"#]);
}

/// MinIO verifies the signature, which covers the path, the query and the compressed body.
#[tokio::test]
async fn http_sink_signs_with_sigv4_and_compresses() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    let (access_key, secret_key) = S3TestServer::KEY;
    let write_with = async |secret_key: &str| {
        let identity = json!({"type": "aws", "access_key": access_key, "secret_key": secret_key, "region": "us-east-1", "service": "s3"});
        let url = format!("{}/{bucket}/a%20b.gz?x-id=Put+Object", server.url());
        let config = json!({"url": url, "method": "PUT", "identity": identity, "compression": "gzip", "headers": {"x-amz-meta-a": "b"}});
        let context = SinkContext {
            workflow: "w".into(),
            sink: "s".into(),
            stream: "n/1".into(),
            epoch: 1,
            tenure: SinkOwnership::Owner,
        };
        let mut sink = hermod_connectors::sink("http")
            .unwrap()
            .configure(&config)
            .unwrap()
            .open(context)
            .await
            .unwrap();
        sink.write(&batch_from(1, [Message::new("1", "{\"a\":1}")]))
            .await
    };
    assert!(write_with("wrong").await.unwrap_err().is_denied());
    write_with(secret_key).await.unwrap();
    assert_eq!(all_lines(&bucket), ["{\"a\":1}"]);
}
