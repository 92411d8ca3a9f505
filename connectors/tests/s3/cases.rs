//! What users of other products met.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use hermod_sdk::{Message, Policy, ReadLimit, Uncommitted};
use hermod_testkit::{Answer, Http, S3, Seen, Wire};
use serde_json::json;

use super::{
    LIMIT, Reader, all_lines, bucket, config, counted, flush, lines, numbered, open, open_of,
    payload, shared, sink_factory, write,
};

/// One name with an empty folder in it fails a whole listing elsewhere, at every look.
#[tokio::test]
async fn case_odd_key_is_reported_and_holds_nothing_back() {
    let (server, bucket) = (S3::shared(), bucket());
    server.put(&bucket, "in/a.json", b"{\"a\":1}");
    server.put(&bucket, "in//b.json", b"{\"b\":1}");
    server.put(&bucket, "in/", b"");
    server.put(&bucket, "in/c d%2F&e.json", b"{\"c\":1}");
    let config = shared(&bucket, &json!({"key_prefix": "in/", "mode": "once"}));
    let mut reader = Reader::open(&config, None).await;
    assert_eq!(reader.rest().await, ["{\"a\":1}", "{\"c\":1}"]);
    let warning = reader.source.report().warning.expect("b is told of");
    assert!(warning.contains("`in//b.json`"), "{warning}");
}

#[tokio::test]
async fn case_same_second_an_object_beside_one_that_is_read_is_read_too() {
    let (server, bucket) = (S3::shared(), bucket());
    let config = shared(&bucket, &json!({"poll_interval_ms": 5}));
    let mut reader = Reader::open(&config, None).await;
    // Many of them have the same time, and some a name before one that is read.
    for n in 0..20 {
        let name = format!("{}.json", 97 * (n + 1) % 100);
        server.put(&bucket, &name, format!("{n}").as_bytes());
        assert_eq!(reader.payloads(1).await, [n.to_string()]);
        if n % 5 == 0 {
            reader = Reader::open(&config, reader.position).await;
        }
    }
}

#[tokio::test]
async fn case_lower_key_is_read_unless_names_only_grow() {
    for (order, expected) in [("time", ["5", "3"]), ("name", ["5", "7"])] {
        let (server, bucket) = (S3::shared(), bucket());
        let more = json!({"poll_interval_ms": 5, "order": order, "key_prefix": "p/"});
        let mut reader = Reader::open(&shared(&bucket, &more), None).await;
        server.put(&bucket, "p/5", b"5");
        assert_eq!(reader.payloads(1).await, expected[..1]);
        server.put(&bucket, "p/3", b"3");
        if order == "name" {
            server.put(&bucket, "p/7", b"7");
        }
        assert_eq!(reader.payloads(1).await, expected[1..]);
    }
}

/// Two versions were mixed elsewhere, or the second one was never read.
#[tokio::test]
async fn case_overwritten_while_read_the_new_version_comes_from_its_start() {
    let (server, bucket) = (S3::shared(), bucket());
    // More than is asked for at a time.
    let version = |name: &str, count: usize| -> String {
        let line = format!("{name}{}\n", "x".repeat(9999));
        line.repeat(count)
    };
    server.put(&bucket, "a.txt", version("old", 1000).as_bytes());
    let more = json!({"poll_interval_ms": 5, "format": "raw"});
    let mut reader = Reader::open(&shared(&bucket, &more), None).await;
    reader.payloads(10).await;
    server.put(&bucket, "a.txt", version("new", 900).as_bytes());
    let (mut old, mut new) = (10, 0);
    while new < 900 {
        for message in reader.batch(LIMIT).await.unwrap().unwrap() {
            if payload(&message).starts_with("old") {
                assert_eq!(new, 0, "the versions are mixed");
                old += 1;
            } else {
                new += 1;
            }
        }
    }
    assert!(
        old < 1000 && new == 900,
        "{old} of the old, {new} of the new version"
    );
}

#[tokio::test]
async fn case_two_shapes_in_turn_make_two_objects() {
    let bucket = bucket();
    let mut sink = open(&shared(&bucket, &json!({"format": "csv"}))).await;
    let message = |n: u64| {
        let text = match n % 2 {
            0 => format!("{{\"id\":{n},\"v\":1}}"),
            _ => format!("{{\"id\":{n},\"v\":2,\"more\":\"x\"}}"),
        };
        Message::new(n.to_string(), text)
    };
    write(&mut *sink, &numbered(0, (0..1000).map(message))).await;
    flush(&mut *sink).await;
    let names = S3::shared().list(&bucket);
    let [first, second] = &names[..] else {
        panic!("{} objects", names.len());
    };
    assert_eq!(lines(&bucket, first)[..2], ["id,v", "0,1"]);
    assert_eq!(lines(&bucket, second)[..2], ["id,v,more", "1,2,x"]);
    assert_eq!(all_lines(&bucket).len(), 1002);
}

/// Others wrote an object once the next message came. The engine flushes by the age that the sink tells it.
#[tokio::test]
async fn case_quiet_stream_is_written_after_the_age_limit() {
    let more = json!({"object_age_ms": 1234, "object_bytes": 5000});
    let factory = sink_factory(&shared("none", &more));
    assert_eq!(
        factory.terms().confirms_later,
        Some(Uncommitted::new(5000, 1234))
    );
}

#[tokio::test]
async fn case_failure_in_the_middle_leaves_no_object() {
    let bucket = bucket();
    let wire = Arc::new(Wire::to(S3::shared().port()).await);
    let url = format!("http://127.0.0.1:{}", wire.port());
    let mut sink = open(&config(&url, &bucket, &json!({"timeout_ms": 200}))).await;
    // Three parts, of which the connection breaks again and again.
    let text = "x".repeat(10_000);
    let message = |n: u64| Message::new(n.to_string(), format!("{n} {text}"));
    write(&mut *sink, &numbered(0, (0..2400).map(message))).await;
    let cutting = async {
        loop {
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
            wire.cut();
        }
    };
    let error = tokio::select! {
        flushed = sink.flush() => flushed.unwrap_err(),
        () = cutting => unreachable!("it is cut for ever"),
    };
    assert_eq!(error.kind().policy(), Policy::Pause, "{}", error.report());
    assert!(S3::shared().list(&bucket).is_empty());
    // All of it comes again.
    let mut sink = open(&shared(&bucket, &json!({}))).await;
    write(&mut *sink, &numbered(0, (0..2400).map(message))).await;
    flush(&mut *sink).await;
    assert_eq!(all_lines(&bucket).len(), 2400);
}

#[tokio::test]
async fn case_file11_an_object_that_is_deleted_before_it_is_read_holds_nothing_back() {
    let (server, bucket) = (S3::shared(), bucket());
    for n in 0..3 {
        server.put(&bucket, &format!("{n}"), format!("{n}\n").as_bytes());
    }
    let config = shared(&bucket, &json!({"poll_interval_ms": 5, "order": "name"}));
    let mut reader = Reader::open(&config, None).await;
    let limit = ReadLimit {
        messages: 1,
        ..LIMIT
    };
    assert_eq!(reader.batch(limit).await.unwrap().unwrap().len(), 1);
    server.delete(&bucket, "1");
    assert_eq!(reader.payloads(2).await, ["!1", "2"]);
}

/// Plays S3 for one object: how a write is answered, and what is there afterwards.
fn store(answers: impl Fn(&Seen, usize) -> Answer + Send + 'static) -> Http {
    let count = AtomicUsize::new(0);
    Http::start_with(move |seen| answers(seen, count.fetch_add(1, Ordering::Relaxed)))
}

/// Of two writes that meet, S3 takes one and refuses the other as it refuses one whose name is taken.
#[tokio::test]
async fn a_conflict_of_writes_is_no_object_that_is_there() {
    let service = store(|seen, count| match (&*seen.method, count) {
        ("PUT", 0..3) => {
            Answer::status(409).with_body("<Error><Code>ConditionalRequestConflict</Code></Error>")
        }
        ("PUT", _) => Answer::status(200).with_header("etag", "\"1\""),
        _ => Answer::status(404),
    });
    let mut sink = open(&config(&service.url(""), "b", &json!({}))).await;
    write(&mut *sink, &counted(0..3)).await;
    flush(&mut *sink).await;
    let seen = service.seen();
    let puts: Vec<_> = seen.iter().filter(|seen| seen.method == "PUT").collect();
    assert_eq!(puts.len(), 2);
    assert!(puts.iter().all(|put| put.target == puts[0].target));
    assert_eq!(puts[1].header("if-none-match"), Some("*"));
    assert_eq!(puts[1].text(), "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n");
}

/// The answer to a write got lost, and the object is there.
#[tokio::test]
async fn a_write_whose_answer_got_lost_counts_once_it_is_found() {
    let bucket = bucket();
    let real = S3::shared().url();
    let mut sink = open(&config(&real, &bucket, &json!({}))).await;
    write(&mut *sink, &counted(0..3)).await;
    flush(&mut *sink).await;
    let before = S3::shared().list(&bucket);
    // The engine knows of nothing, and gives it again.
    let mut sink = open_of(&shared(&bucket, &json!({})), 2).await;
    write(&mut *sink, &counted(0..3)).await;
    flush(&mut *sink).await;
    assert_eq!(S3::shared().list(&bucket), before);
}

/// Positions were stored elsewhere though the service had not put the parts together.
#[tokio::test]
async fn case_file10_parts_that_are_not_put_together_are_no_object() {
    let service = store(|seen, _| {
        let answer = Answer::status(200).with_header("etag", "\"1\"");
        match &*seen.method {
            "HEAD" => Answer::status(404),
            "POST" if seen.target.ends_with("?uploads=") => {
                answer.with_body("<R><UploadId>u</UploadId></R>")
            }
            // A refusal may come after a success has been told.
            "POST" => answer.with_body("<Error><Code>SlowDown</Code></Error>"),
            _ => answer,
        }
    });
    let mut sink = open(&config(&service.url(""), "b", &json!({}))).await;
    let text = "x".repeat(100_000);
    let messages = (0..200).map(|n| Message::new(n.to_string(), text.clone()));
    write(&mut *sink, &numbered(0, messages)).await;
    let error = sink.flush().await.unwrap_err();
    assert_eq!(error.kind().policy(), Policy::Pause, "{}", error.report());
    let aborted = service.seen().iter().any(|seen| seen.method == "DELETE");
    assert!(aborted, "the parts are taken away");
}
