//! Runs the sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::{PgBouncerTestServer, PostgresTestServer, is_long_run};
use serde_json::{json, value::RawValue};

use super::{config, factory};

/// Creates tables on a dedicated server that the suite kills.
struct PostgresSinkDriver {
    server: PostgresTestServer,
    pooler: Option<PgBouncerTestServer>,
    data_type: &'static str,
    resets: usize,
}

impl PostgresSinkDriver {
    fn name(&self) -> String {
        format!("suite_{}_{}", self.data_type, self.resets)
    }

    /// Decodes hexadecimal output from `psql`.
    fn decode_hex(hex: &str) -> Vec<u8> {
        let digits: Vec<char> = hex.chars().collect();
        let byte = |pair: &[char]| u8::from_str_radix(&String::from_iter(pair), 16).unwrap();
        digits.chunks(2).map(byte).collect()
    }
}

#[async_trait]
impl SinkDriver for PostgresSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.resets += 1;
        self.server.psql("DROP TABLE IF EXISTS hermod_tokens");
        let overrides = json!({"data_type": self.data_type});
        let mut config = config(&self.server, &self.name(), overrides);
        if let Some(pooler) = &self.pooler {
            config["connection_string"] = pooler.url("postgres").into();
        }
        factory(&config)
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let bytes = match self.data_type {
            "bytea" => "data",
            _ => "convert_to(data::text, 'UTF8')",
        };
        let rows = self.server.psql(&format!(
            "SELECT id, encode({bytes}, 'hex') FROM {}",
            self.name()
        ));
        rows.lines()
            .map(|line| {
                let (id, hex) = line.split_once('|').unwrap();
                TargetEffect {
                    id: id.to_owned().into(),
                    payload: Self::decode_hex(hex),
                }
            })
            .collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let text = std::str::from_utf8(payload).ok();
        match self.data_type {
            "bytea" => Some(payload.to_vec()),
            "text" => text
                .filter(|text| !text.contains('\0'))
                .map(|text| text.as_bytes().to_vec()),
            "json" => serde_json::from_slice::<&RawValue>(payload)
                .is_ok()
                .then(|| payload.to_vec()),
            // `jsonb` normalizes documents, so ask the server for the normalized form.
            _ => {
                serde_json::from_slice::<&RawValue>(payload).ok()?;
                let text = text.filter(|text| !text.contains("\\u0000"))?;
                let sql = format!(
                    "SELECT encode(convert_to(($doc${text}$doc$::jsonb)::text, 'UTF8'), 'hex')"
                );
                Some(Self::decode_hex(&self.server.psql(&sql)))
            }
        }
    }

    fn keeps_order(&self) -> bool {
        false
    }

    async fn restart(&mut self) -> bool {
        // A restart takes seconds, so a regular run tries it with only one type.
        if self.data_type != "jsonb" && !is_long_run() {
            return false;
        }
        self.server.restart();
        true
    }
}

// A worker thread closes the connection of the fenced sink while `psql` waits for its locks.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn sink_postgres() {
    let mut driver = PostgresSinkDriver {
        server: PostgresTestServer::start(),
        pooler: None,
        data_type: "",
        resets: 0,
    };
    let data_types = ["jsonb", "bytea", "json", "text"];
    let count = if is_long_run() { data_types.len() } else { 2 };
    for data_type in data_types.into_iter().take(count) {
        driver.data_type = data_type;
        check_sink(&mut driver).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "long: repeats the contract suite through a pooler"]
async fn sink_postgres_through_pgbouncer() {
    let server = PostgresTestServer::start();
    let settings = [
        "default_pool_size = 2",
        // Each transaction finds a blank session, as if it were another one.
        "server_reset_query_always = 1",
        "server_login_retry = 0",
    ];
    let mut driver = PostgresSinkDriver {
        pooler: Some(PgBouncerTestServer::start(&server, &settings)),
        server,
        data_type: "jsonb",
        resets: 0,
    };
    check_sink(&mut driver).await;
}
