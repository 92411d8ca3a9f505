//! Message inspection: the live tap on an edge, and tracing a message through a graph.

use std::{sync::Arc, time::Duration};

use hermod_api::platform::{PlatformError, PlatformErrorKind, TapPollResponse, TappedMessage};
use hermod_storage::{MemoryStore, registry::AccessRole};
use serde_json::{Value, json};

use super::{
    harness::{TestApi, TestCaller, api_options},
    operations::event,
};
use crate::raw_http::RawHttpClient;

const TAP: &str = "/api/workflows/w/tap?edge=e";

fn tap_batch(seen: u64, messages: &[u64]) -> TapPollResponse {
    let message = json!({"id": "m", "operation": "event", "payload": "{\"n\": 1E400}"});
    let messages = messages.iter().map(|seq| TappedMessage {
        seq: *seq,
        number: 40 + seq,
        epoch: 7,
        at_ms: 1,
        message: serde_json::from_value(message.clone()).unwrap(),
        entered: None,
    });
    TapPollResponse {
        epoch: 7,
        messages: messages.collect(),
        seen,
        dropped: 1,
    }
}

async fn open_stream(api: &TestApi, caller: &TestCaller, path: &str) -> RawHttpClient {
    let mut client = RawHttpClient::connect(api.server.address).await;
    client.send(caller.head("GET", path) + "\r\n").await;
    let head = client.read_response().await;
    assert_eq!(head.status, 200);
    assert_eq!(head.header("content-type"), Some("text/event-stream"));
    client
}

/// Waits for the empty chunk that terminates the response.
async fn wait_for_end(client: &mut RawHttpClient) {
    while client.read_line().await != "0" {}
}

#[tokio::test]
async fn tap_streams_messages_counts_and_end_reason() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    api.platform.taps.lock().unwrap().extend([
        Ok(tap_batch(2, &[1])),
        Err(PlatformError::new(
            PlatformErrorKind::Unavailable,
            "the node is slow",
        )),
        Ok(tap_batch(5, &[4, 5])),
        Err(PlatformError::new(
            PlatformErrorKind::Conflict,
            "the workflow does not run",
        )),
    ]);
    let mut client = open_stream(&api, &ann, &format!("{TAP}&contains=ord%207")).await;
    let first = event(&mut client, "messages").await;
    assert_eq!(first[0]["seq"], 1);
    assert_eq!(first[0]["message"]["payload"], "{\"n\": 1E400}");
    let count = event(&mut client, "count").await;
    assert_eq!(count, json!({"seen": 2, "shown": 1, "dropped": 1}));
    let second = event(&mut client, "messages").await;
    assert_eq!(second.as_array().unwrap().len(), 2);
    let count = event(&mut client, "count").await;
    assert_eq!(count, json!({"seen": 5, "shown": 3, "dropped": 1}));
    let end = event(&mut client, "end").await;
    assert_eq!(end, json!({"reason": "the workflow does not run"}));
    wait_for_end(&mut client).await;
    let calls = api.platform.calls.lock().unwrap().clone();
    assert_eq!(calls[0], "tap w e Some(\"ord 7\") None");
    assert_eq!(calls[1], "tap w e Some(\"ord 7\") Some(7)");
}

#[tokio::test]
async fn tap_ends_after_max_duration() {
    let mut options = api_options();
    options.tap_duration_max = Duration::ZERO;
    let api = TestApi::with_store(options, Arc::new(MemoryStore::new())).await;
    api.add_user("ann", AccessRole::Administrator).await;
    let ann = api.log_in("ann").await;
    api.create_fixtures(&ann).await;
    let mut client = open_stream(&api, &ann, TAP).await;
    let end = event(&mut client, "end").await;
    assert!(end["reason"].is_string(), "{end}");
    wait_for_end(&mut client).await;
}

#[tokio::test]
async fn invalid_tap_is_rejected_before_stream_starts() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let missing = PlatformError::new(PlatformErrorKind::Missing, "there is no such edge");
    api.platform.taps.lock().unwrap().push_back(Err(missing));
    assert_eq!(api.get(&ann, TAP).await.status, 404);
    assert_eq!(api.get(&ann, "/api/workflows/w/tap").await.status, 400);
    let unknown_workflow = "/api/workflows/nowhere/tap?edge=e";
    assert_eq!(api.get(&ann, unknown_workflow).await.status, 404);
}

fn trace_request(payload: &str) -> Value {
    json!({
        "workflow": {"nodes": [{"id": "in", "type": "source"}], "edges": []},
        "message": {"id": "m", "payload": payload},
    })
}

#[tokio::test]
async fn traces_message_through_unsaved_graph() {
    let (api, ann) = TestApi::start_with_admin().await;
    let path = "/api/workflows/trace";
    let response = api
        .post(&ann, path, &trace_request("{ \"n\": 0.10 }"))
        .await;
    assert_eq!(response.status, 200, "{}", response.json());
    assert_eq!(response.json()["sinks"], json!(["m"]));
    let calls = api.platform.calls.lock().unwrap().clone();
    assert_eq!(calls, [r#"trace b"{ \"n\": 0.10 }""#]);

    let mut invalid = trace_request("{}");
    invalid["workflow"]["nodes"][0]["type"] = json!("wrong");
    let rejected = api.post(&ann, path, &invalid).await;
    let pointer = rejected.json()["errors"][0]["pointer"].clone();
    assert_eq!(
        (rejected.status, pointer),
        (422, json!("/workflow/nodes/0/type"))
    );
    let mut invalid = trace_request("?");
    invalid["message"]["encoding"] = json!("base64");
    let rejected = api.post(&ann, path, &invalid).await;
    let pointer = rejected.json()["errors"][0]["pointer"].clone();
    assert_eq!((rejected.status, pointer), (422, json!("/message/payload")));
}

#[tokio::test]
async fn i10_viewer_cannot_see_payloads() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    let tap = api.get(&eve, TAP).await;
    assert_eq!((tap.status, tap.code()), (403, "HMD-0120".to_owned()));
    let trace = api
        .post(&eve, "/api/workflows/trace", &trace_request("{}"))
        .await;
    assert_eq!((trace.status, trace.code()), (403, "HMD-0120".to_owned()));
    assert!(api.platform.calls.lock().unwrap().is_empty());
}
