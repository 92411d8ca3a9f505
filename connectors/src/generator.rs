//! The `generator` source: synthetic messages at a configurable rate, for demos, tests and
//! benchmarks.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, Message, Position, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceBatch, SourceConnector, SourceContext, Text, TypedPosition,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

/// Configuration for the `generator` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GeneratorConfig {
    /// Messages per second. Set to 0 to generate them as fast as they are consumed.
    #[serde(default = "default_rate")]
    #[schemars(range(max = 10_000_000), extend("x-unit" = "messages/s"))]
    pub rate: u64,
    /// Size of each payload. The fixed fields take up to about 80 bytes; smaller sizes produce
    /// payloads without padding.
    #[serde(default = "default_size")]
    #[schemars(range(max = 8_388_608), extend("x-unit" = "bytes"))]
    pub size: usize,
    /// Total number of messages to generate. Set to 0 for no limit.
    #[serde(default)]
    pub count: u64,
    /// Number of distinct ordering keys. Set to 0 to generate messages without a key.
    #[serde(default = "default_keys")]
    pub keys: u64,
    /// Seed for keys and padding. The same seed produces the same messages on any node.
    #[serde(default)]
    pub seed: u64,
}

fn default_rate() -> u64 {
    10
}

fn default_size() -> usize {
    256
}

fn default_keys() -> u64 {
    100
}

impl Default for GeneratorConfig {
    fn default() -> Self {
        Self {
            rate: default_rate(),
            size: default_size(),
            count: 0,
            keys: default_keys(),
            seed: 0,
        }
    }
}

impl ConnectorConfig for GeneratorConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.rate == 0 && self.size == 0 && self.count == 0 {
            problems.add(
                "/rate",
                "an unbounded stream of empty messages requires a `rate`",
            );
        }
    }

    fn example() -> Value {
        json!({"rate": 1000, "size": 1024, "count": 100_000, "keys": 64, "seed": 7})
    }
}

/// The number of messages generated so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GeneratorPosition {
    /// Index of the next message.
    pub next: u64,
}

impl TypedPosition for GeneratorPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.next >= other.next
    }
}

/// A source whose messages depend only on the seed and their index.
///
/// Message `n` has the ID `gen-SEED-n` and the payload `{"index": n, "key": "k-…", "pad": "…"}`;
/// its position is `n + 1`.
pub struct GeneratorSource {
    config: GeneratorConfig,
    generation: u64,
    next: u64,
    pacer: GeneratorPacer,
    padding: Vec<u8>,
}

impl GeneratorSource {
    fn message(&self, index: u64) -> Message {
        let random = mix(self.config.seed ^ mix(index));
        let key = random
            .checked_rem(self.config.keys)
            .map(|number| format!("k-{number}"));
        let mut payload = format!("{{\"index\":{index}");
        if let Some(key) = &key {
            payload.push_str(",\"key\":\"");
            payload.push_str(key);
            payload.push('"');
        }
        let mut payload = payload.into_bytes();
        self.pad(&mut payload, random);
        payload.push(b'}');
        let position = Position::encode(self.generation, &GeneratorPosition { next: index + 1 });
        let mut message = Message::new(
            Text::from(format!("gen-{}-{index}", self.config.seed)),
            payload,
        )
        .with_table("generator")
        .with_position(position);
        message.key = key.map(Into::into);
        message
    }

    /// Appends a `pad` field that brings the finished payload to the configured size.
    fn pad(&self, payload: &mut Vec<u8>, random: u64) {
        let frame = b",\"pad\":\"\"";
        let Some(pad_len) = self
            .config
            .size
            .checked_sub(payload.len() + frame.len() + 1)
        else {
            return;
        };
        payload.reserve(pad_len + frame.len() + 1);
        payload.extend_from_slice(&frame[..frame.len() - 1]);
        let mut offset = random as usize % self.padding.len();
        let mut remaining = pad_len;
        while remaining > 0 {
            let chunk_len = remaining.min(self.padding.len() - offset);
            payload.extend_from_slice(&self.padding[offset..offset + chunk_len]);
            remaining -= chunk_len;
            offset = 0;
        }
        payload.push(b'"');
    }
}

#[async_trait]
impl Source for GeneratorSource {
    /// # Cancel safety
    /// State changes only while the batch is built, which happens after the last await point.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let remaining = match self.config.count {
            0 => u64::MAX,
            count => count.saturating_sub(self.next),
        };
        if remaining == 0 {
            return Ok(ReadOutcome::End);
        }
        let due = self.pacer.due(self.next).await;
        let max_messages = due.min(remaining).min(limit.messages.max(1) as u64);
        let mut messages = Vec::with_capacity(max_messages as usize);
        let mut bytes = 0;
        for index in self.next..self.next.saturating_add(max_messages) {
            let message = self.message(index);
            bytes += message.size();
            if bytes > limit.bytes && !messages.is_empty() {
                break;
            }
            messages.push(message);
        }
        self.next += messages.len() as u64;
        let position = Position::encode(self.generation, &GeneratorPosition { next: self.next });
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SourceConnector for GeneratorSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "generator",
        title: "Generator",
        summary: "Generates synthetic messages from a seed at a configurable rate and size.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = GeneratorConfig;
    type At = GeneratorPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let next = match position {
            Some(position) => position.decode::<GeneratorPosition>()?.next,
            None => 0,
        };
        Ok(Self {
            pacer: GeneratorPacer::new(config.rate, next),
            padding: padding(config.seed),
            generation: cx.generation,
            config,
            next,
        })
    }

    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

/// Rate limiter that decides when each message is due. After backpressure it catches up by at most
/// one second.
struct GeneratorPacer {
    rate: u64,
    started_at: Instant,
    first_index: u64,
}

impl GeneratorPacer {
    fn new(rate: u64, first_index: u64) -> Self {
        Self {
            rate,
            started_at: Instant::now(),
            first_index,
        }
    }

    /// Waits until message `next` is due and returns the number of messages due.
    async fn due(&mut self, next: u64) -> u64 {
        if self.rate == 0 {
            return u64::MAX;
        }
        loop {
            let scaled_elapsed = self.started_at.elapsed().as_nanos() * u128::from(self.rate);
            let elapsed_messages = (scaled_elapsed / 1_000_000_000) as u64;
            let due = (self.first_index + elapsed_messages + 1).saturating_sub(next);
            if due > self.rate + 1 {
                *self = Self::new(self.rate, next);
            } else if due > 0 {
                return due;
            } else {
                let scaled_count = u128::from(next - self.first_index) * 1_000_000_000;
                let due_nanos = scaled_count.div_ceil(u128::from(self.rate)) as u64;
                tokio::time::sleep_until(self.started_at + Duration::from_nanos(due_nanos)).await;
            }
        }
    }
}

/// Builds the fixed alphanumeric block that all padding is sliced from, so that padding a payload
/// is only a copy.
fn padding(seed: u64) -> Vec<u8> {
    const SYMBOLS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    (0..65_536_u64 / 8)
        .flat_map(|block| mix(seed.wrapping_add(block)).to_le_bytes())
        .map(|byte| SYMBOLS[usize::from(byte % 64)])
        .collect()
}

/// The output function of SplitMix64. Source: Steele, Lea, Flood, "Fast splittable pseudorandom number
/// generators", OOPSLA 2014.
fn mix(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests;
