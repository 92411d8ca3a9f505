//! The `redis_keys` sink, which sets, deletes and expires keys, for example to keep a cache current.
//!
//! A batch is reduced to one write per key. Each write states the key's final state, so a batch can
//! be repeated, and its writes need no order and no transaction.

mod change;
mod config;

use std::collections::HashMap;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::outcome::write_result;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    DeliveryGuarantee, RecordOutcome, Sink, SinkCapabilities, SinkConnector, SinkContext,
    SinkDurability, SinkWriteResult, Text,
};

use self::change::{KeyChange, KeyMapper, KeyWrite};
use super::{
    nodes::RedisNodes,
    protocol::{RedisPipeline, RespValue, cmd},
    replication::WriteEffect,
    slot::hash_tag,
    topology,
};

pub use config::RedisKeySinkConfig;

/// Writes messages to Redis keys.
///
/// # Durability
/// Confirms at the `accepted` level: the server has the writes, and its persistence settings
/// determine whether they survive a crash.
pub struct RedisKeySink {
    config: RedisKeySinkConfig,
    mapper: KeyMapper,
    /// Dropped after an error, which may mean that the topology has changed.
    nodes: Option<RedisNodes>,
}

/// The changes of each key, in order.
type ChangesByKey = HashMap<Text, Vec<KeyChange>>;

impl RedisKeySink {
    async fn connect(&self) -> Result<RedisNodes, ConnectorError> {
        let mut nodes = RedisNodes::connect(&self.config.server, self.config.wait_replicas).await?;
        nodes.load_owners().await?;
        Ok(nodes)
    }
}

/// Applies changes, and waits for the replicas.
async fn write_keys(nodes: &mut RedisNodes, changes: ChangesByKey) -> Result<(), ConnectorError> {
    const OPERATION: &str = "writing keys";

    let stored = read_incomplete(nodes, &changes).await?;
    let mut names = Vec::with_capacity(changes.len());
    let mut writes = Vec::with_capacity(changes.len());
    for (key, changes) in changes {
        writes.push(KeyWrite::combine(stored.get(&key), changes));
        names.push(key);
    }

    let keys: Vec<&str> = names.iter().map(|key| &**key).collect();
    let replies = nodes
        .run_each(
            &keys,
            |index, commands| writes[index].encode(keys[index], commands),
            OPERATION,
        )
        .await?;

    // Only the last write of each node decides what its replicas are asked for.
    for reply in replies.into_iter().rev() {
        let value = reply.result.map_err(|error| error.to_error(OPERATION))?;
        nodes.node(reply.route).unconfirmed.get_or_insert_with(|| {
            if writes[reply.index].has_changed(&value) {
                return WriteEffect::Changed;
            }
            WriteEffect::Unchanged {
                probe: probe_next_to(keys[reply.index]),
            }
        });
    }
    nodes.confirm().await
}

/// Returns commands that create and delete a key. It has the prefix of `key`, which the user's
/// permissions are likely to cover, and its cluster slot.
fn probe_next_to(key: &str) -> RedisPipeline {
    let name = format!("{key}:hermod-probe:{{{}}}", hash_tag(key));

    // The key expires in case the connection is lost between the commands.
    let mut commands = cmd("SET");
    commands.arg(&name).arg("").arg("PX").number(1000_u64);
    commands.cmd("DEL").arg(&name);
    commands
}

/// Returns the values of the keys for which an update omits columns.
async fn read_incomplete(
    nodes: &mut RedisNodes,
    changes: &ChangesByKey,
) -> Result<HashMap<Text, Bytes>, ConnectorError> {
    const OPERATION: &str = "reading the values that updates omit";

    let keys: Vec<&str> = changes
        .iter()
        .filter(|(_, changes)| changes.iter().any(KeyChange::is_incomplete))
        .map(|(key, _)| &**key)
        .collect();
    let replies = nodes
        .run_each(
            &keys,
            |index, commands| {
                commands.cmd("GET").arg(keys[index]);
            },
            OPERATION,
        )
        .await?;

    let mut stored = HashMap::new();
    for reply in replies {
        match reply.result {
            Ok(RespValue::Text(value)) => {
                stored.insert(keys[reply.index].into(), value);
            }
            Err(error) if error.code != "WRONGTYPE" => return Err(error.to_error(OPERATION)),
            _ => {}
        }
    }
    Ok(stored)
}

#[async_trait]
impl Sink for RedisKeySink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut nodes = match self.nodes.take() {
            Some(nodes) => nodes,
            None => self.connect().await?,
        };

        let mut by_key = ChangesByKey::new();
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            outcomes.push(match self.mapper.changes(&record.message) {
                Ok(changes) => {
                    for (key, change) in changes {
                        by_key.entry(key).or_default().push(change);
                    }
                    RecordOutcome::Written
                }
                Err(error) => RecordOutcome::Rejected {
                    reason: error.to_string(),
                },
            });
        }

        write_keys(&mut nodes, by_key).await?;
        self.nodes = Some(nodes);

        Ok(write_result(outcomes))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: `write` waits for the replies.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.nodes = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for RedisKeySink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "redis_keys",
        title: "Redis keys",
        summary: "Sets, deletes and expires Redis keys, for example to keep a cache current.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Redis 7.0");
    type Config = RedisKeySinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(1000, 1 << 20));

    async fn open(config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let mut sink = Self {
            mapper: KeyMapper::new(&config),
            config,
            nodes: None,
        };
        sink.nodes = Some(sink.connect().await?);
        Ok(sink)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = topology::connect(&config.server).await?;
        connection.query(cmd("PING"), "pinging the server").await?;
        Ok(())
    }

    fn terms(_config: &Self::Config) -> SinkCapabilities {
        // One writer, because rows with different message keys can share a Redis key.
        SinkCapabilities::new().replacing_rows()
    }
}
