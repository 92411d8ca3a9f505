//! Object contents and names written by the sink.

use hermod_sdk::Message;
use hermod_testkit::S3TestServer;
use serde_json::json;

use super::{
    all_lines, batch_from, create_bucket, flush, lines, numbered_batch, open, open_at_epoch,
    shared_config, write,
};

#[tokio::test]
async fn partitions_objects_by_event_time() {
    let bucket = create_bucket();
    let overrides = json!({
        "key_prefix": "{table}/dt={yyyy-MM-dd}/",
        "compression": "gzip",
    });
    let mut sink = open(&shared_config(&bucket, &overrides)).await;
    let message = |n: i64| {
        let mut message = Message::new(n.to_string(), n.to_string()).with_table("orders");
        message.event_time_ms = Some(1_766_275_199_000 + n * 600);
        message
    };
    let rejections = write(&mut *sink, &batch_from(7, (0..4).map(message))).await;
    assert_eq!(rejections, [const { None }; 4]);
    assert!(
        S3TestServer::shared().list(&bucket).is_empty(),
        "no object exists before the flush"
    );
    flush(&mut *sink).await;
    let names = S3TestServer::shared().list(&bucket);
    let [first, second] = &names[..] else {
        panic!("{names:?}");
    };
    assert!(first.starts_with("orders/dt=2025-12-20/shop-"), "{first}");
    assert!(
        first.ends_with("-00000000000000000007.ndjson.gz"),
        "{first}"
    );
    assert!(second.starts_with("orders/dt=2025-12-21/shop-"), "{second}");
    assert_eq!(lines(&bucket, first), ["0", "1"]);
    assert_eq!(lines(&bucket, second), ["2", "3"]);
}

#[tokio::test]
async fn redelivery_after_crash_does_not_duplicate_objects_for_any_batching() {
    for compression in ["none", "gzip", "zstd"] {
        let bucket = create_bucket();
        let config = shared_config(&bucket, &json!({"compression": compression}));
        let mut sink = open(&config).await;
        for range in [0..10, 10..25] {
            write(&mut *sink, &numbered_batch(range)).await;
            flush(&mut *sink).await;
        }
        let before = S3TestServer::shared().list(&bucket);
        assert_eq!(before.len(), 2);
        // Simulate a crash before any checkpoint. The messages are redelivered in different batches
        // and flushed at different points: before the end of the first object and inside the
        // second.
        let mut sink = open_at_epoch(&config, 2).await;
        for range in [0..4, 4..17, 17..20, 20..40] {
            write(&mut *sink, &numbered_batch(range)).await;
            flush(&mut *sink).await;
        }
        let after = S3TestServer::shared().list(&bucket);
        assert_eq!(after[..2], before[..], "{compression}");
        assert_eq!(after.len(), 3, "{compression}: {after:?}");
        if compression != "zstd" {
            let expected: Vec<String> = (0..40).map(|n| format!("{{\"n\":{n}}}")).collect();
            assert_eq!(all_lines(&bucket), expected);
        }
    }
}

/// A data directory restored from a backup reuses sequence numbers.
#[tokio::test]
async fn i3_reused_sequence_numbers_do_not_overwrite_objects() {
    let bucket = create_bucket();
    let config = shared_config(&bucket, &json!({}));
    let mut sink = open(&config).await;
    write(&mut *sink, &numbered_batch(0..10)).await;
    flush(&mut *sink).await;
    for length in [5, 10, 20] {
        let mut sink = open_at_epoch(&config, 2 + length).await;
        let others = (0..length).map(|n| Message::new(n.to_string(), format!("other {n}")));
        write(&mut *sink, &batch_from(0, others)).await;
        flush(&mut *sink).await;
    }
    let lines = all_lines(&bucket);
    let count = |text: &str| lines.iter().filter(|line| line.contains(text)).count();
    assert_eq!((count("\"n\""), count("other")), (10, 35), "{lines:?}");
}

#[tokio::test]
async fn large_objects_are_spooled_to_disk_and_uploaded_in_parts() {
    let bucket = create_bucket();
    let dir = tempfile::tempdir().unwrap();
    let overrides = json!({"object_bytes": 200 << 20, "spool_dir": dir.path()});
    let config = shared_config(&bucket, &overrides);
    let mut sink = open(&config).await;
    // 18 MB, which is too large for a single request.
    let text = "x".repeat(9000);
    let message = |n: u64| Message::new(n.to_string(), format!("{n} {text}"));
    for first in [0, 1000] {
        write(
            &mut *sink,
            &batch_from(first, (first..first + 1000).map(message)),
        )
        .await;
    }
    assert_eq!(
        std::fs::read_dir(dir.path()).unwrap().count(),
        0,
        "the temp file is unlinked"
    );
    flush(&mut *sink).await;
    let names = S3TestServer::shared().list(&bucket);
    assert_eq!(names.len(), 1);
    let stored_lines = lines(&bucket, &names[0]);
    assert_eq!(stored_lines.len(), 2000);
    assert!(
        stored_lines
            .iter()
            .enumerate()
            .all(|(n, line)| *line == format!("{n} {text}"))
    );

    // A redelivery is recognized as a duplicate.
    let mut sink = open_at_epoch(&config, 2).await;
    write(&mut *sink, &batch_from(0, (0..2000).map(message))).await;
    flush(&mut *sink).await;
    assert_eq!(S3TestServer::shared().list(&bucket), names);
}

#[tokio::test]
async fn rejects_only_messages_with_invalid_object_key() {
    let bucket = create_bucket();
    let config = shared_config(
        &bucket,
        &json!({"key_prefix": "{payload.kind}/", "format": "csv"}),
    );
    let mut sink = open(&config).await;
    let payloads = [
        r#"{"kind":"a","n":1}"#,
        r#"{"kind":"../..","n":2}"#,
        r#"{"n":3}"#,
        "[4]",
        r#"{"kind":"a","n":5}"#,
    ];
    let messages = payloads.map(|text| Message::new(text, text));
    let rejections = write(&mut *sink, &batch_from(0, messages)).await;
    let expected = [
        None,
        Some("is not a valid object key"),
        Some("no `kind`"),
        Some("no `kind`"),
        None,
    ];
    for (rejections, expected) in rejections.iter().zip(expected) {
        match (rejections, expected) {
            (Some(reason), Some(expected)) => assert!(reason.contains(expected), "{reason}"),
            (rejections, expected) => assert_eq!(rejections.as_deref(), expected),
        }
    }
    flush(&mut *sink).await;
    assert_eq!(all_lines(&bucket), ["kind,n", "a,1", "a,5"]);
}
