//! The sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    Message, OutputFormat, SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::MockHttpServer;
use serde_json::{json, value::RawValue};

use super::factory;

/// Drives the sink against a server that records its requests.
struct HttpSinkDriver {
    server: MockHttpServer,
    mode: &'static str,
}

#[async_trait]
impl SinkDriver for HttpSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.server = MockHttpServer::start();
        factory(&json!({"url": self.server.url("/in"), "mode": self.mode}))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let mut effects = Vec::new();
        for request in self.server.seen() {
            let id = match self.mode {
                "single" => request.header("idempotency-key").unwrap().to_owned(),
                _ => String::new(),
            };
            let payloads: Vec<Vec<u8>> = match self.mode {
                "single" => vec![request.body],
                "ndjson" => {
                    let body = request.body.strip_suffix(b"\n").unwrap();
                    body.split(|byte| *byte == b'\n')
                        .map(<[u8]>::to_vec)
                        .collect()
                }
                _ => {
                    let items: Vec<Box<RawValue>> = serde_json::from_slice(&request.body).unwrap();
                    items
                        .iter()
                        .map(|item| item.get().as_bytes().to_vec())
                        .collect()
                }
            };
            effects.extend(payloads.into_iter().map(|payload| TargetEffect {
                id: id.clone().into(),
                payload,
            }));
        }
        effects
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        match self.mode {
            "single" => Some(payload.to_vec()),
            "ndjson" => {
                let message = Message::new("x", payload.to_vec());
                OutputFormat::Payload.line(&message).ok().map(Vec::from)
            }
            _ => {
                let json: &RawValue = serde_json::from_slice(payload).ok()?;
                Some(json.get().as_bytes().to_vec())
            }
        }
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn sink_http() {
    for mode in ["single", "ndjson", "json_array"] {
        let server = MockHttpServer::start();
        check_sink(&mut HttpSinkDriver { server, mode }).await;
    }
}
