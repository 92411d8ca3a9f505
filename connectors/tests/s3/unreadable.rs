//! Objects that are listed but cannot be read.

use std::fmt::Write as _;

use hermod_sdk::ErrorKind;
use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::json;

use super::{LIMIT, S3TestReader, config};

/// Starts a mock bucket in which each object's name determines the error it returns.
fn mock_bucket(names: &'static [&'static str]) -> MockHttpServer {
    MockHttpServer::start_with(move |received| {
        if received.target.contains("list-type=2") {
            let mut listing = "<ListBucketResult><IsTruncated>false</IsTruncated>".to_owned();
            for name in names {
                let details = "<LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>\"1\"</ETag><Size>2</Size>";
                write!(listing, "<Contents><Key>{name}</Key>{details}</Contents>").unwrap();
            }
            return MockHttpAction::status(200).with_body(listing + "</ListBucketResult>");
        }
        let (status, code) = match received.target.rsplit('-').next().unwrap() {
            "archived" => (403, "InvalidObjectState"),
            "forbidden" => (403, "AccessDenied"),
            "encrypted" => (400, "InvalidRequest"),
            "gone" => (404, "NoSuchKey"),
            _ => {
                return MockHttpAction::status(if received.header("range").is_some() {
                    206
                } else {
                    200
                })
                .with_header("Content-Range", "bytes 0-1/2")
                .with_header("ETag", "\"1\"")
                .with_header("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
                .with_body("7\n");
            }
        };
        MockHttpAction::status(status).with_body(format!("<Error><Code>{code}</Code></Error>"))
    })
}

#[tokio::test]
async fn i13_an_archived_forbidden_or_deleted_object_is_one_dead_letter() {
    let server = mock_bucket(&[
        "1-forbidden",
        "2-archived",
        "3-fine",
        "4-gone",
        "5-encrypted",
        "6-fine",
        "7-forbidden",
    ]);
    let config = config(&server.url(""), "b", &json!({"mode": "once"}));
    let mut reader = S3TestReader::open(&config, None).await;
    let expected = [
        "!1-forbidden",
        "!2-archived",
        "7",
        "!4-gone",
        "!5-encrypted",
        "7",
        "!7-forbidden",
    ];
    assert_eq!(reader.read_to_end().await, expected);
    assert!(
        S3TestReader::open(&config, reader.position)
            .await
            .read_to_end()
            .await
            .is_empty()
    );
}

#[tokio::test]
async fn a_missing_permission_on_all_objects_pauses_the_source() {
    let server = mock_bucket(&["1-forbidden", "2-forbidden"]);
    let mut reader = S3TestReader::open(&config(&server.url(""), "b", &json!({})), None).await;
    assert_eq!(
        reader.read_batch(LIMIT).await.unwrap_err().kind(),
        ErrorKind::ACTION_REQUIRED
    );
}
