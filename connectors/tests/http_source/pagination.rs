//! Every supported pagination style.

use std::io::Write as _;

use flate2::{Compression, write::GzEncoder};
use hermod_sdk::{ErrorKind, ErrorPolicy};
use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

use super::{config, open, parameter, reply};

const PAGES: [&str; 3] = ["[1,2]", "[3]", "[4]"];

/// Starts a server with three pages, linked in the pagination style `kind`.
fn serve(kind: &'static str) -> MockHttpServer {
    MockHttpServer::start_with(move |request| {
        let page_number = parameter(request, "page").or_else(|| {
            let body: Value = serde_json::from_slice(&request.body).ok()?;
            Some(body["after"]["page"].to_string())
        });
        let page_number: usize = page_number.and_then(|text| text.parse().ok()).unwrap_or(0);
        let records: Value = PAGES
            .get(page_number)
            .map_or(json!([]), |page| page.parse().unwrap());
        let next = (page_number + 1 < PAGES.len()).then_some(page_number + 1);
        match kind {
            "link" => {
                let response = reply(&records);
                match next {
                    Some(next) => {
                        let link = format!(
                            "</orders?page=0>; rel=\"first\", </orders?page={next}>; rel=\"next\""
                        );
                        response.with_header("Link", &link)
                    }
                    None => response,
                }
            }
            "next" => {
                let next = next.map(|next| format!("?page={next}"));
                reply(&json!({"items": records, "paging": {"next": next}}))
            }
            "number" => reply(&records),
            _ => reply(&json!({"items": records, "token": next})),
        }
    })
}

#[tokio::test]
async fn every_pagination_style_reads_all_pages() {
    let items = |pages| json!({"data_path": "items", "pages": pages});
    for (kind, overrides) in [
        ("link", json!({"pages": {"type": "link"}})),
        (
            "next",
            items(json!({"type": "next", "path": "paging.next"})),
        ),
        (
            "cursor",
            items(json!({"type": "cursor", "path": "token", "parameter": "page"})),
        ),
        (
            "number",
            json!({"pages": {"type": "number", "parameter": "page", "first": 0}}),
        ),
    ] {
        let server = serve(kind);
        let mut reader = open(&config(&server, &overrides), None).await;
        // Without an ID or a change field, every poll reads all records.
        let payloads = reader.payloads(8).await;
        assert_eq!(
            payloads[..8],
            ["1", "2", "3", "4", "1", "2", "3", "4"],
            "{kind}"
        );
    }
}

#[tokio::test]
async fn post_request_carries_page_token_in_body() {
    let server = serve("cursor");
    let overrides = json!({
        "method": "POST", "body": {"query": "open", "after": {"size": 2}}, "data_path": "items",
        "pages": {"type": "cursor", "path": "token", "parameter": "/after/page"},
    });
    let mut reader = open(&config(&server, &overrides), None).await;
    assert_eq!(reader.payloads(4).await[..4], ["1", "2", "3", "4"]);
    let requests = server.seen();
    assert_eq!(requests[0].text(), r#"{"query":"open","after":{"size":2}}"#);
    assert_eq!(
        requests[1].text(),
        r#"{"query":"open","after":{"size":2,"page":1}}"#
    );
    assert_eq!(requests[1].header("content-type"), Some("application/json"));
}

#[tokio::test]
async fn detects_server_that_ignores_page_parameter() {
    for pages in [
        json!({"type": "number", "parameter": "p"}),
        json!({"type": "offset", "parameter": "p"}),
    ] {
        let server = MockHttpServer::start_with(|_| reply(&json!([1, 2, 3])));
        let mut reader = open(&config(&server, &json!({"pages": pages})), None).await;
        let error = reader.read_error().await;
        assert!(
            error.report().contains("appears to ignore `p`"),
            "{}",
            error.report()
        );
        assert_eq!(server.seen().len(), 2);
    }
}

#[tokio::test]
async fn i9_poll_limits_page_count_and_body_size() {
    let endless = MockHttpServer::start_with(|request| {
        let page_number: u64 = parameter(request, "at").map_or(0, |text| text.parse().unwrap());
        reply(&json!({"items": [page_number], "next": page_number + 1}))
    });
    let pages = json!({"type": "cursor", "path": "next", "parameter": "at"});
    let overrides = json!({"data_path": "items", "pages": pages, "pages_max": 5});
    let mut reader = open(&config(&endless, &overrides), None).await;
    let error = reader.read_error().await;
    assert!(error.report().contains("`pages_max`"), "{}", error.report());
    assert_eq!(endless.seen().len(), 5);

    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(&vec![b' '; 1 << 20]).unwrap();
    let compressed = compressed.finish().unwrap();
    for response in [
        MockHttpAction::status(200).with_body(vec![b' '; 5000]),
        MockHttpAction::status(200)
            .with_header("Content-Encoding", "gzip")
            .with_body(compressed),
    ] {
        let oversized = MockHttpServer::start_with(move |_| response.clone());
        let overrides = json!({"body_bytes_max": 2048});
        let mut reader = open(&config(&oversized, &overrides), None).await;
        let error = reader.read_error().await;
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(
            error.report().contains("exceeds 2048 bytes"),
            "{}",
            error.report()
        );
    }
}

#[tokio::test]
async fn requests_and_decompresses_gzip_responses() {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(b"[1.50]").unwrap();
    let compressed = compressed.finish().unwrap();
    let server = MockHttpServer::start_with(move |request| {
        assert!(request.header("accept-encoding").unwrap().contains("gzip"));
        MockHttpAction::status(200)
            .with_header("Content-Encoding", "gzip")
            .with_body(compressed.clone())
    });
    let mut reader = open(&config(&server, &json!({})), None).await;
    assert_eq!(reader.payloads(1).await[0], "1.50");
}

#[tokio::test]
async fn next_page_on_another_origin_is_not_requested() {
    let other_origin = MockHttpServer::start();
    let address = other_origin.url("/steal");
    let server =
        MockHttpServer::start_with(move |_| reply(&json!({"items": [1], "next": address})));
    let overrides = json!({
        "data_path": "items", "pages": {"type": "next", "path": "next"},
        "auth": {"type": "bearer", "token": "secret-token"},
    });
    let mut reader = open(&config(&server, &overrides), None).await;
    let error = reader.read_error().await;
    assert_eq!(error.kind().policy(), ErrorPolicy::Pause);
    assert!(
        error.report().contains("never sent to another origin"),
        "{}",
        error.report()
    );
    assert!(other_origin.seen().is_empty());
}
