//! Runs the sink and source contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::RedisTestServer;
use serde_json::{Value, json};

use super::{config, sink_factory, source_factory, unique_key};

/// Lists the ID and payload of every entry in hexadecimal, because both may be binary.
const LIST_ENTRIES_SCRIPT: &str = "local hex = function(text) return (text:gsub('.', function(c) return string.format('%02x', c:byte()) end)) end \
    local lines = {} \
    for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do \
      local f = {} for i = 1, #entry[2], 2 do f[entry[2][i]] = entry[2][i + 1] end \
      lines[#lines + 1] = hex(f.id) .. ' ' .. hex(f.payload) \
    end return lines";

fn decode_hex(hex: &str) -> Vec<u8> {
    let digits: Vec<char> = hex.chars().collect();
    let byte = |pair: &[char]| u8::from_str_radix(&String::from_iter(pair), 16).unwrap();
    digits.chunks(2).map(byte).collect()
}

/// Creates streams on a dedicated server that the suite kills.
struct RedisSinkDriver {
    server: RedisTestServer,
    stream: String,
    overrides: Value,
}

#[async_trait]
impl SinkDriver for RedisSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.stream = unique_key("suite");
        sink_factory(&config(&self.server, &self.stream, &self.overrides))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let lines = self
            .server
            .cli(&["EVAL", LIST_ENTRIES_SCRIPT, "1", &self.stream]);
        let lines = lines.lines().map(|line| line.split_once(' ').unwrap());
        lines
            .map(|(id, payload)| TargetEffect {
                id: String::from_utf8(decode_hex(id)).unwrap().into(),
                payload: decode_hex(payload),
            })
            .collect()
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn sink_redis() {
    let mut driver = RedisSinkDriver {
        server: RedisTestServer::start_durable(),
        stream: String::new(),
        overrides: json!({}),
    };
    check_sink(&mut driver).await;
    driver.overrides = json!({"deduplicate": false});
    check_sink(&mut driver).await;
}

/// Fills its streams round-robin.
struct RedisSourceDriver {
    server: RedisTestServer,
    streams: Vec<String>,
    overrides: Value,
    produced: usize,
}

#[async_trait]
impl SourceDriver for RedisSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        for stream in &mut self.streams {
            *stream = unique_key("suite");
        }
        source_factory(&config(
            &self.server,
            &self.streams.join(","),
            &self.overrides,
        ))
    }

    async fn produce(&mut self, count: usize) {
        let script = "for i = 1, ARGV[2] do redis.call('XADD', KEYS[i % #KEYS + 1], '*', 'payload', ARGV[1] + i) end";
        let (count, first) = (count.to_string(), self.produced.to_string());
        let key_count = self.streams.len().to_string();
        let mut command = vec!["EVAL", script, &key_count];
        command.extend(self.streams.iter().map(String::as_str));
        command.extend([&*first, &*count]);
        self.server.cli(&command);
        self.produced += count.parse::<usize>().unwrap();
    }

    async fn restart(&mut self) -> bool {
        // A group redelivers unacknowledged entries, so the suite would see duplicates.
        if self.overrides.get("group").is_some() {
            return false;
        }
        self.server.restart();
        true
    }

    async fn forget(&mut self) -> bool {
        if self.overrides.get("group").is_some() {
            return false;
        }
        for stream in &self.streams {
            self.server.cli(&["XTRIM", stream, "MAXLEN", "0"]);
        }
        true
    }
}

#[tokio::test]
async fn source_redis() {
    let mut driver = RedisSourceDriver {
        server: RedisTestServer::start_durable(),
        streams: vec![String::new()],
        overrides: json!({}),
        produced: 0,
    };
    check_source(&mut driver).await;
    driver.overrides = json!({"group": "readers"});
    check_source(&mut driver).await;
}
