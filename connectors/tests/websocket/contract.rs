//! Runs the sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use serde_json::json;

use super::{MockWebSocketServer, ReplyFn, no_reply, sink};

/// Drives the sink against a server that records what it receives.
struct WebSocketSinkDriver {
    server: Option<MockWebSocketServer>,
    reply: ReplyFn,
    require_ack: bool,
}

#[async_trait]
impl SinkDriver for WebSocketSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        let server = self
            .server
            .insert(MockWebSocketServer::start(self.reply).await);
        sink(&json!({"url": server.url(), "require_ack": self.require_ack}))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let server = self.server.as_ref().unwrap();
        let received = server.received.lock().unwrap();
        let effect = |payload: &Vec<u8>| TargetEffect {
            id: "".into(),
            payload: payload.clone(),
        };
        received.messages.iter().map(effect).collect()
    }

    async fn restart(&mut self) -> bool {
        let server = self.server.take().unwrap();
        let (address, received) = server.stop().await;
        self.server = Some(MockWebSocketServer::start_at(address, self.reply, received).await);
        true
    }
}

#[tokio::test]
async fn sink_websocket() {
    for (reply, require_ack) in [
        (no_reply as ReplyFn, false),
        (|_: &str| Some("ok".to_owned()), true),
    ] {
        // Start the server up front, because the suite counts leaked tasks.
        let server = Some(MockWebSocketServer::start(reply).await);
        check_sink(&mut WebSocketSinkDriver {
            server,
            reply,
            require_ack,
        })
        .await;
    }
}
