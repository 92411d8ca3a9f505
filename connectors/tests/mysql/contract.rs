//! Runs the sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::MariaDbTestServer;
use serde_json::json;

use super::{config, factory};

/// Creates tables on a dedicated server that the suite kills.
struct MysqlSinkDriver {
    server: MariaDbTestServer,
    resets: usize,
}

#[async_trait]
impl SinkDriver for MysqlSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.resets += 1;
        self.server.sql("DROP TABLE IF EXISTS hermod_tokens");
        let table = format!("suite_{}", self.resets);
        factory(&config(&self.server.url(), json!({"table": table})))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let rows = self.server.sql(&format!(
            "SELECT id, HEX(data) FROM suite_{} ORDER BY id",
            self.resets
        ));
        let decode_hex = |hex: &str| -> Vec<u8> {
            let pairs = (0..hex.len()).step_by(2);
            let byte = |offset: usize| u8::from_str_radix(&hex[offset..offset + 2], 16).unwrap();
            pairs.map(byte).collect()
        };
        rows.lines()
            .map(|line| {
                let (id, hex) = line.split_once('\t').unwrap_or((line, ""));
                TargetEffect {
                    id: id.to_owned().into(),
                    payload: decode_hex(hex),
                }
            })
            .collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        std::str::from_utf8(payload).ok()?;
        Some(payload.to_vec())
    }

    fn keeps_order(&self) -> bool {
        false
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn sink_mysql() {
    let mut driver = MysqlSinkDriver {
        server: MariaDbTestServer::start(),
        resets: 0,
    };
    check_sink(&mut driver).await;
}
