//! The sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{
    SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::ClickHouseTestServer;
use serde_json::json;

use super::factory;

struct ClickHouseSinkDriver {
    server: ClickHouseTestServer,
    database: String,
}

#[async_trait]
impl SinkDriver for ClickHouseSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.database = self.server.create_database();
        factory(
            &json!({"url": self.server.url(), "database": self.database, "table": "t", "compression": "zstd"}),
        )
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        self.server
            .query(&format!(
                "SELECT id, base64Encode(data) FROM {}.t",
                self.database
            ))
            .lines()
            .map(|line| line.split_once('\t').unwrap())
            .map(|(id, data)| TargetEffect {
                id: id.into(),
                payload: BASE64_STANDARD.decode(data).unwrap(),
            })
            .collect()
    }

    fn keeps_order(&self) -> bool {
        false
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_clickhouse() {
    let mut driver = ClickHouseSinkDriver {
        server: ClickHouseTestServer::start(),
        database: String::new(),
    };
    check_sink(&mut driver).await;
}
