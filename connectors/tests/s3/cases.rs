//! Regression tests for problems that users of other products have reported.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use hermod_sdk::{ErrorPolicy, Message, ReadLimit, UnflushedLimits};
use hermod_testkit::{
    MockHttpAction, MockHttpServer, RecordedHttpRequest, S3TestServer, SeverableTcpProxy,
};
use serde_json::json;

use super::{
    LIMIT, S3TestReader, all_lines, batch_from, config, create_bucket, flush, lines,
    numbered_batch, open, open_at_epoch, payload, shared_config, sink_factory, write,
};

/// In other tools, one key with an empty path segment fails every listing.
#[tokio::test]
async fn malformed_key_is_reported_and_does_not_block_others() {
    // Amazon S3 allows such keys, but MinIO does not.
    let server = hermod_testkit::MockHttpServer::start_with(|request| {
        let time =
            "<LastModified>2026-01-01T00:00:00Z</LastModified><ETag>\"1\"</ETag><Size>7</Size>";
        let keys = ["in/", "in//b.json", "in/a.json", "in/c d%2F&amp;e.json"];
        let listing = keys
            .map(|key| format!("<Contents><Key>{key}</Key>{time}</Contents>"))
            .concat();
        let action = hermod_testkit::MockHttpAction::status;
        let object = |body| {
            action(206)
                .with_header("content-range", "bytes 0-6/7")
                .with_header("etag", "\"1\"")
                .with_body(body)
        };
        match &*request.target {
            "/b/in/a.json" => object("{\"a\":1}"),
            "/b/in/c%20d%252F%26e.json" => object("{\"c\":1}"),
            path if path.contains("list-type") => {
                action(200).with_body(format!("<ListBucketResult>{listing}</ListBucketResult>"))
            }
            _ => action(404),
        }
    });
    let config = config(
        &server.url(""),
        "b",
        &json!({"key_prefix": "in/", "mode": "once"}),
    );
    let mut reader = S3TestReader::open(&config, None).await;
    assert_eq!(reader.read_to_end().await, ["{\"a\":1}", "{\"c\":1}"]);
    let warning = reader.source.report().warning.expect("a warning about b");
    assert!(warning.contains("`in//b.json`"), "{warning}");
}

#[tokio::test]
async fn reads_objects_with_same_timestamp_as_one_already_read() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    let config = shared_config(&bucket, &json!({"poll_interval_ms": 5}));
    let mut reader = S3TestReader::open(&config, None).await;
    // Many objects share a timestamp, and some sort before one that was already read.
    for n in 0..20 {
        let name = format!("{}.json", 97 * (n + 1) % 100);
        server.put(&bucket, &name, format!("{n}").as_bytes());
        assert_eq!(reader.payloads(1).await, [n.to_string()]);
        if n % 5 == 0 {
            reader = S3TestReader::open(&config, reader.position).await;
        }
    }
}

#[tokio::test]
async fn lower_key_is_read_unless_ordered_by_name() {
    for (order, expected) in [("time", ["5", "3"]), ("name", ["5", "7"])] {
        let (server, bucket) = (S3TestServer::shared(), create_bucket());
        let overrides = json!({"poll_interval_ms": 5, "order": order, "key_prefix": "p/"});
        let mut reader = S3TestReader::open(&shared_config(&bucket, &overrides), None).await;
        server.put(&bucket, "p/5", b"5");
        assert_eq!(reader.payloads(1).await, expected[..1]);
        server.put(&bucket, "p/3", b"3");
        if order == "name" {
            server.put(&bucket, "p/7", b"7");
        }
        assert_eq!(reader.payloads(1).await, expected[1..]);
    }
}

/// Other tools mixed the two versions or never read the second.
#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn object_overwritten_mid_read_is_reread_from_start() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    // Larger than a single range request.
    let version = |name: &str, count: usize| -> String {
        let line = format!("{name}{}\n", "x".repeat(9999));
        line.repeat(count)
    };
    server.put(&bucket, "a.txt", version("old", 1000).as_bytes());
    let overrides = json!({"poll_interval_ms": 5, "format": "raw"});
    let mut reader = S3TestReader::open(&shared_config(&bucket, &overrides), None).await;
    reader.payloads(10).await;
    server.put(&bucket, "a.txt", version("new", 900).as_bytes());
    let (mut old_rows, mut new_rows) = (10, 0);
    while new_rows < 900 {
        for message in reader.read_batch(LIMIT).await.unwrap().unwrap() {
            if payload(&message).starts_with("old") {
                assert_eq!(new_rows, 0, "the versions are mixed");
                old_rows += 1;
            } else {
                new_rows += 1;
            }
        }
    }
    assert!(
        old_rows < 1000 && new_rows == 900,
        "{old_rows} old-version and {new_rows} new-version rows"
    );
}

#[tokio::test]
async fn two_alternating_schemas_produce_two_objects() {
    let bucket = create_bucket();
    let mut sink = open(&shared_config(&bucket, &json!({"format": "csv"}))).await;
    let message = |n: u64| {
        let text = match n % 2 {
            0 => format!("{{\"id\":{n},\"v\":1}}"),
            _ => format!("{{\"id\":{n},\"v\":2,\"more\":\"x\"}}"),
        };
        Message::new(n.to_string(), text)
    };
    write(&mut *sink, &batch_from(0, (0..1000).map(message))).await;
    flush(&mut *sink).await;
    let names = S3TestServer::shared().list(&bucket);
    let [first, second] = &names[..] else {
        panic!("{} objects", names.len());
    };
    assert_eq!(lines(&bucket, first)[..2], ["id,v", "0,1"]);
    assert_eq!(lines(&bucket, second)[..2], ["id,v,more", "1,2,x"]);
    assert_eq!(all_lines(&bucket).len(), 1002);
}

/// Other tools wrote an object only when the next message arrived. The engine flushes at the age
/// limit that the sink declares.
#[tokio::test]
async fn idle_stream_is_flushed_at_age_limit() {
    let overrides = json!({"object_age_ms": 1234, "object_bytes": 5000});
    let factory = sink_factory(&shared_config("none", &overrides));
    assert_eq!(
        factory.terms().confirms_later,
        Some(UnflushedLimits::new(5000, 1234))
    );
}

#[tokio::test]
async fn failed_upload_leaves_no_object() {
    let bucket = create_bucket();
    let proxy = Arc::new(SeverableTcpProxy::to(S3TestServer::shared().port()).await);
    let url = format!("http://127.0.0.1:{}", proxy.port());
    let mut sink = open(&config(&url, &bucket, &json!({"timeout_ms": 2000}))).await;
    // A three-part upload over a connection that keeps breaking.
    let text = "x".repeat(10_000);
    let message = |n: u64| Message::new(n.to_string(), format!("{n} {text}"));
    write(&mut *sink, &batch_from(0, (0..2400).map(message))).await;
    let cut_forever = async {
        loop {
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
            proxy.cut();
        }
    };
    let error = tokio::select! {
        flushed = sink.flush() => flushed.unwrap_err(),
        () = cut_forever => unreachable!("the cutting loop never ends"),
    };
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "{}",
        error.report()
    );
    assert!(S3TestServer::shared().list(&bucket).is_empty());
    // The engine redelivers everything.
    let mut sink = open(&shared_config(&bucket, &json!({}))).await;
    write(&mut *sink, &batch_from(0, (0..2400).map(message))).await;
    flush(&mut *sink).await;
    assert_eq!(all_lines(&bucket).len(), 2400);
}

#[tokio::test]
async fn object_deleted_before_read_does_not_block_others() {
    let (server, bucket) = (S3TestServer::shared(), create_bucket());
    for n in 0..3 {
        server.put(&bucket, &format!("{n}"), format!("{n}\n").as_bytes());
    }
    let config = shared_config(&bucket, &json!({"poll_interval_ms": 5, "order": "name"}));
    let mut reader = S3TestReader::open(&config, None).await;
    let limit = ReadLimit {
        messages: 1,
        ..LIMIT
    };
    assert_eq!(reader.read_batch(limit).await.unwrap().unwrap().len(), 1);
    server.delete(&bucket, "1");
    assert_eq!(reader.payloads(2).await, ["!1", "2"]);
}

/// Starts a mock S3 service whose handler receives each request and its index.
fn mock_store(
    respond: impl Fn(&RecordedHttpRequest, usize) -> MockHttpAction + Send + 'static,
) -> MockHttpServer {
    let count = AtomicUsize::new(0);
    MockHttpServer::start_with(move |received| {
        respond(received, count.fetch_add(1, Ordering::Relaxed))
    })
}

/// When two writes race, S3 accepts one and rejects the other as if the object already existed.
#[tokio::test]
async fn write_conflict_is_retried_instead_of_treated_as_existing_object() {
    // The conflict outlasts the client library's own retries, until the sink looks for the object again.
    let lookups = AtomicUsize::new(0);
    let service = mock_store(move |received, _| match &*received.method {
        "PUT" if lookups.load(Ordering::Relaxed) < 2 => MockHttpAction::status(409)
            .with_body("<Error><Code>ConditionalRequestConflict</Code></Error>"),
        "PUT" => MockHttpAction::status(200).with_header("etag", "\"1\""),
        _ => {
            lookups.fetch_add(1, Ordering::Relaxed);
            MockHttpAction::status(404)
        }
    });
    let mut sink = open(&config(&service.url(""), "b", &json!({}))).await;
    write(&mut *sink, &numbered_batch(0..3)).await;
    flush(&mut *sink).await;
    let received = service.seen();
    let puts: Vec<_> = received
        .iter()
        .filter(|received| received.method == "PUT")
        .collect();
    let methods: Vec<_> = received.iter().map(|request| &*request.method).collect();
    assert!(methods.ends_with(&["PUT", "HEAD", "PUT"]), "{methods:?}");
    assert!(puts.iter().all(|put| put.target == puts[0].target));
    let last = puts.last().unwrap();
    assert_eq!(last.header("if-none-match"), Some("*"));
    assert_eq!(last.text(), "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n");
}

/// The response to a write was lost, but the object exists.
#[tokio::test]
async fn write_with_lost_response_is_not_duplicated() {
    let bucket = create_bucket();
    let url = S3TestServer::shared().url();
    let mut sink = open(&config(&url, &bucket, &json!({}))).await;
    write(&mut *sink, &numbered_batch(0..3)).await;
    flush(&mut *sink).await;
    let before = S3TestServer::shared().list(&bucket);
    // The engine never saw the confirmation, so it redelivers the batch.
    let mut sink = open_at_epoch(&shared_config(&bucket, &json!({})), 2).await;
    write(&mut *sink, &numbered_batch(0..3)).await;
    flush(&mut *sink).await;
    assert_eq!(S3TestServer::shared().list(&bucket), before);
}

/// Other tools stored positions even though the multipart upload was never completed.
#[tokio::test]
async fn incomplete_multipart_upload_is_not_confirmed() {
    let service = mock_store(|received, _| {
        let response = MockHttpAction::status(200).with_header("etag", "\"1\"");
        match &*received.method {
            "HEAD" => MockHttpAction::status(404),
            "POST" if received.target.ends_with("?uploads=") => {
                response.with_body("<R><UploadId>u</UploadId></R>")
            }
            // S3 can return an error in the body of a 200 response.
            "POST" => response.with_body("<Error><Code>SlowDown</Code></Error>"),
            _ => response,
        }
    });
    let mut sink = open(&config(&service.url(""), "b", &json!({}))).await;
    let text = "x".repeat(100_000);
    let messages = (0..200).map(|n| Message::new(n.to_string(), text.clone()));
    write(&mut *sink, &batch_from(0, messages)).await;
    let error = sink.flush().await.unwrap_err();
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "{}",
        error.report()
    );
    let aborted = service
        .seen()
        .iter()
        .any(|received| received.method == "DELETE");
    assert!(aborted, "the upload is aborted");
}
