//! Handling of request bodies.

use std::time::Duration;

use super::harness::TestApi;
use crate::raw_http::RawHttpClient;

#[tokio::test]
async fn unread_body_does_not_close_connection() {
    let api = TestApi::start().await;
    let mut client = RawHttpClient::connect(api.server.address).await;
    for _ in 0..3 {
        let head = "GET /api/setup HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\n";
        client.send(head).await;
        // Simulates a client that writes the head and the body separately.
        tokio::time::sleep(Duration::from_millis(30)).await;
        client.send("{}").await;
        assert_eq!(client.read_response().await.status, 200);
    }
    let long = "x".repeat(100 << 10);
    let response = client.request("GET", "/api/setup", &long).await;
    assert_eq!(
        (response.status, response.header("connection")),
        (200, Some("close"))
    );
}
