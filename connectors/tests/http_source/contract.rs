//! The source contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SourceFactory,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::MockHttpServer;
use serde_json::{Value, json};

use super::{MockRecords, config, parameter, reply};
use crate::reader::source;

/// Drives the source against a list with up to seven records per page. Every four records share a
/// timestamp.
struct HttpSourceDriver {
    records: MockRecords,
    server: MockHttpServer,
    overrides: Value,
}

impl HttpSourceDriver {
    fn new(overrides: Value) -> Self {
        let records = MockRecords::default();
        Self {
            server: serve(&records),
            records,
            overrides,
        }
    }
}

fn serve(records: &MockRecords) -> MockHttpServer {
    let records = records.clone();
    MockHttpServer::start_with(move |request| {
        let since = parameter(request, "since").unwrap_or_default();
        let is_recent = |record: &Value| record["at"].as_str() >= Some(&*since);
        let matching: Vec<_> = records.all().into_iter().filter(is_recent).collect();
        let number = |name| parameter(request, name).and_then(|text| text.parse::<usize>().ok());
        let offset = number("skip").unwrap_or(0);
        let page: Vec<_> = matching.iter().skip(offset).take(7).collect();
        let next = (offset + 7 < matching.len()).then(|| (offset + 7).to_string());
        reply(&json!({"data": page, "next": next}))
    })
}

#[async_trait]
impl SourceDriver for HttpSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.records = MockRecords::default();
        self.server = serve(&self.records);
        let mut config = config(&self.server, &self.overrides);
        config["data_path"] = "data".into();
        source("http", &config)
    }

    async fn produce(&mut self, count: usize) {
        for _ in 0..count {
            let number = self.records.all().len();
            let second = number / 4;
            let timestamp = format!("2026-12-20T10:{:02}:{:02}Z", second / 60, second % 60);
            self.records.add(json!({"id": number, "at": timestamp}));
        }
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn source_http_with_change_tracking() {
    let changes = json!({"field": "at", "parameter": "since", "lag_ms": 1000});
    let cursor = json!({"type": "cursor", "path": "next", "parameter": "skip"});
    let overrides = json!({"id": "id", "changes": changes, "pages": cursor});
    check_source(&mut HttpSourceDriver::new(overrides)).await;
}

#[tokio::test]
async fn source_http_with_ascending_change_tracking() {
    let changes = json!({"field": "at", "parameter": "since", "ascending": true});
    let offset = json!({"type": "offset", "parameter": "skip"});
    let overrides = json!({"id": "id", "changes": changes, "pages": offset});
    check_source(&mut HttpSourceDriver::new(overrides)).await;
}

#[tokio::test]
async fn source_http_with_id_tracking() {
    let cursor = json!({"type": "cursor", "path": "next", "parameter": "skip"});
    check_source(&mut HttpSourceDriver::new(
        json!({"id": "id", "pages": cursor}),
    ))
    .await;
}
