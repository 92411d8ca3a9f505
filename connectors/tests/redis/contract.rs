//! The contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory, SourceFactory,
    testkit::{Effect, SinkDriver, SourceDriver, check_sink, check_source},
};
use hermod_testkit::Redis;
use serde_json::{Value, json};

use super::{config, key, sink_factory, source_factory};

/// Lists id and payload of all entries as hexadecimal digits: both may be any bytes.
const LIST: &str = "local hex = function(text) return (text:gsub('.', function(c) return string.format('%02x', c:byte()) end)) end \
    local lines = {} \
    for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do \
      local f = {} for i = 1, #entry[2], 2 do f[entry[2][i]] = entry[2][i + 1] end \
      lines[#lines + 1] = hex(f.id) .. ' ' .. hex(f.payload) \
    end return lines";

fn bytes(hex: &str) -> Vec<u8> {
    let digits: Vec<char> = hex.chars().collect();
    let byte = |pair: &[char]| u8::from_str_radix(&String::from_iter(pair), 16).unwrap();
    digits.chunks(2).map(byte).collect()
}

/// A stream of a server of the suite's own, which it kills.
struct Target {
    server: Redis,
    stream: String,
    more: Value,
}

#[async_trait]
impl SinkDriver for Target {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.stream = key("suite");
        sink_factory(&config(&self.server, &self.stream, &self.more))
    }

    async fn effects(&mut self) -> Vec<Effect> {
        let lines = self.server.cli(&["EVAL", LIST, "1", &self.stream]);
        let lines = lines.lines().map(|line| line.split_once(' ').unwrap());
        lines
            .map(|(id, payload)| Effect {
                id: String::from_utf8(bytes(id)).unwrap().into(),
                payload: bytes(payload),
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
    let mut target = Target {
        server: Redis::start_durable(),
        stream: String::new(),
        more: json!({}),
    };
    check_sink(&mut target).await;
    target.more = json!({"deduplicate": false});
    check_sink(&mut target).await;
}

/// Streams that the suite fills by turns.
struct Origin {
    server: Redis,
    streams: Vec<String>,
    more: Value,
    made: usize,
}

#[async_trait]
impl SourceDriver for Origin {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        for stream in &mut self.streams {
            *stream = key("suite");
        }
        source_factory(&config(&self.server, &self.streams.join(","), &self.more))
    }

    async fn produce(&mut self, count: usize) {
        let add = "for i = 1, ARGV[2] do redis.call('XADD', KEYS[i % #KEYS + 1], '*', 'payload', ARGV[1] + i) end";
        let (count, from) = (count.to_string(), self.made.to_string());
        let number = self.streams.len().to_string();
        let mut command = vec!["EVAL", add, &number];
        command.extend(self.streams.iter().map(String::as_str));
        command.extend([&*from, &*count]);
        self.server.cli(&command);
        self.made += count.parse::<usize>().unwrap();
    }

    async fn restart(&mut self) -> bool {
        // A group gives again what was not acknowledged, so the suite would see it twice.
        if self.more.get("group").is_some() {
            return false;
        }
        self.server.restart();
        true
    }

    async fn forget(&mut self) -> bool {
        if self.more.get("group").is_some() {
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
    let mut origin = Origin {
        server: Redis::start_durable(),
        streams: vec![String::new()],
        more: json!({}),
        made: 0,
    };
    check_source(&mut origin).await;
    origin.more = json!({"group": "readers"});
    check_source(&mut origin).await;
}
