//! The `redis` sink, which appends messages to streams and deduplicates them.
//!
//! Each batch is one transaction, or one per hash tag in a cluster.
//! The entries and their deduplication records share one `MULTI`
//! block in the append-only file, and the server discards the whole block if a crash truncates it.
//! A message is therefore never recorded as written unless it was, and failed writes are safe to
//! retry.

mod config;
mod entries;
mod nodes;
mod scan;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, PreflightFinding, RecordOutcome, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TargetScan, Text,
};

use self::{
    entries::{RedisEntryBatch, RedisEntryEncoder},
    nodes::RedisNodes,
};
use super::{
    client::RedisConnection,
    config::RedisServer,
    entry::unexpected_reply,
    error::RedisErrorReply,
    preflight,
    protocol::{RespValue, cmd},
    topology,
};

pub use config::{RedisFields, RedisSinkConfig};

/// Appends messages to Redis streams.
///
/// # Durability
/// Confirms at the `accepted` level: the server has the entries, and its persistence settings
/// determine whether they survive a crash. With `appendfsync always`, they are on disk.
pub struct RedisStreamSink {
    server: RedisServer,
    encoder: RedisEntryEncoder,
    wait_replicas: Option<u32>,
    nodes: Option<RedisNodes>,
    /// The IDs of the messages dropped as duplicates, until the engine takes them.
    duplicates: Vec<Text>,
    /// Whether the next batch may contain duplicates. Set on a new connection and for as long as
    /// duplicates keep appearing.
    expect_duplicates: bool,
}

/// Batches smaller than this are always checked for duplicates first. The check is cheap, and
/// readers never see a duplicate entry appear and disappear.
const ALWAYS_CHECK_BELOW: usize = 100;

impl RedisStreamSink {
    async fn connect(&mut self) -> Result<RedisNodes, ConnectorError> {
        let mut nodes = RedisNodes::connect(&self.server, self.wait_replicas).await?;
        self.encoder.value_bytes_max = nodes.value_bytes_max;
        self.expect_duplicates = true;
        let stream = self
            .encoder
            .route
            .fixed()
            .unwrap_or_else(|| "attempt".to_owned());
        if self.encoder.route.is_fixed() || !nodes.is_cluster() {
            nodes
                .node(&self.server, &stream)
                .await?
                .probe(&self.encoder, &stream)
                .await?;
        }
        Ok(nodes)
    }

    async fn write_to(
        &mut self,
        nodes: &mut RedisNodes,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let encoder = self.encoder.clone();
        let entries = RedisEntryBatch::encode(&encoder, batch);
        let mut outcomes = entries.outcomes();
        let check_first = self.expect_duplicates || entries.len() < ALWAYS_CHECK_BELOW;
        let groups = if nodes.is_cluster() {
            entries.split_by_hash_tag()
        } else {
            vec![entries]
        };
        for mut entries in groups.into_iter().filter(|entries| !entries.is_empty()) {
            let node = nodes.node(&self.server, entries.stream(0)).await?;
            node.probe(&encoder, entries.stream(0)).await?;
            node.needs_confirmation = true;
            if check_first {
                self.remove_duplicates(&node.connection, &mut entries)
                    .await?;
            }
            if entries.is_empty() {
                continue;
            }
            let errors = self.add(&node.connection, &entries).await?;
            for (entry_index, (index, error_reply)) in
                entries.batch_indexes().zip(errors).enumerate()
            {
                let Some(error_reply) = error_reply else {
                    continue;
                };
                let error = error_reply
                    .to_error(&format!("appending to `{}`", entries.stream(entry_index)));
                // With a templated stream name, a key of the wrong type affects only the messages
                // routed to it. Any other error also applies to all later messages.
                if error_reply.code != "WRONGTYPE" || encoder.route.is_fixed() {
                    return Err(error);
                }
                outcomes[index] = RecordOutcome::Rejected {
                    reason: error.report(),
                };
            }
        }
        for node in nodes.all() {
            if std::mem::take(&mut node.needs_confirmation) {
                node.replicas.confirm(&node.connection).await?;
            }
        }
        self.expect_duplicates = !self.duplicates.is_empty();
        let is_written = |outcome: &RecordOutcome| *outcome == RecordOutcome::Written;
        Ok(if outcomes.iter().all(is_written) {
            SinkWriteResult::All
        } else {
            SinkWriteResult::Each(outcomes)
        })
    }

    /// Removes the entries that have already been written.
    async fn remove_duplicates(
        &mut self,
        connection: &RedisConnection,
        entries: &mut RedisEntryBatch<'_>,
    ) -> Result<(), ConnectorError> {
        if let Some(command) = entries.duplicate_query() {
            let repeated =
                parse_indexes(&connection.query(command, "checking for duplicates").await?)?;
            self.duplicates.extend(entries.ids_at(&repeated));
            entries.remove_duplicates(&repeated);
        }
        Ok(())
    }

    /// Appends all entries and returns the error, if any, for each.
    async fn add(
        &mut self,
        connection: &RedisConnection,
        entries: &RedisEntryBatch<'_>,
    ) -> Result<Vec<Option<RedisErrorReply>>, ConnectorError> {
        let mut replies = connection
            .pipeline(entries.transaction(), APPEND_OPERATION)
            .await?;
        let mut results = match replies.pop().ok_or_else(unexpected_reply)? {
            Ok(RespValue::Array(results)) => results,
            Ok(_) => return Err(unexpected_reply()),
            // The transaction was aborted. The first command that failed to queue has the reason.
            Err(refusal) => {
                let first = replies.into_iter().find_map(Result::err);
                return Err(first.unwrap_or(refusal).to_error(APPEND_OPERATION));
            }
        };
        match results.get(entries.len()) {
            Some(RespValue::Error(refusal)) => {
                tracing::warn!(%refusal, "entries were added but not recorded for deduplication, so duplicates of them \
                 will not be detected");
            }
            Some(reply @ RespValue::Array(_)) => self
                .duplicates
                .extend(entries.ids_at(&parse_indexes(reply)?)),
            _ => {}
        }
        results.truncate(entries.len());
        let refusal = |value| match value {
            RespValue::Error(refusal) => Some(refusal),
            _ => None,
        };
        Ok(results.into_iter().map(refusal).collect())
    }
}

const APPEND_OPERATION: &str = "appending to streams";

/// Parses a reply that is an array of indexes.
fn parse_indexes(reply: &RespValue) -> Result<Vec<usize>, ConnectorError> {
    let indexes = reply.as_array().ok_or_else(unexpected_reply)?;
    let index = |value: &RespValue| match value {
        RespValue::Int(index) => usize::try_from(*index).map_err(|_| unexpected_reply()),
        _ => Err(unexpected_reply()),
    };
    indexes.iter().map(index).collect()
}

#[async_trait]
impl Sink for RedisStreamSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.duplicates.clear();
        // Connect first, because encoding depends on the server's limits.
        let mut nodes = match self.nodes.take() {
            Some(nodes) => nodes,
            None => self.connect().await?,
        };
        // After an error the connections are dropped, because the server may no longer be the
        // primary.
        let result = self.write_to(&mut nodes, batch).await?;
        self.nodes = Some(nodes);
        Ok(result)
    }

    fn take_duplicates(&mut self) -> Vec<Text> {
        std::mem::take(&mut self.duplicates)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: `write` waits for the reply.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.nodes = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for RedisStreamSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "redis",
        title: "Redis Streams",
        summary: "Appends messages to Redis streams, with deduplication.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Redis 7.0");
    type Config = RedisSinkConfig;
    // Keeps each script from blocking the server for more than a few milliseconds.
    const BATCH: Option<BatchSize> = Some(BatchSize::new(1000, 1 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let encoder = RedisEntryEncoder::new(&config, &cx)?;
        let mut sink = Self {
            server: config.server,
            encoder,
            wait_replicas: config.wait_replicas,
            nodes: None,
            duplicates: Vec::new(),
            expect_duplicates: true,
        };
        sink.nodes = Some(sink.connect().await?);
        Ok(sink)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = topology::connect(&config.server).await?;
        connection.query(cmd("PING"), "pinging the server").await?;
        Ok(())
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        let capabilities = SinkCapabilities::new().appending();
        if config.deduplicate {
            // Duplicate checks stop after the first batch without any, which is sound only if
            // batches are written sequentially.
            capabilities
        } else {
            capabilities.with_parallel_lanes()
        }
    }

    async fn scan(config: &Self::Config) -> Result<Option<Box<dyn TargetScan>>, ConnectorError> {
        Ok(Some(Box::new(scan::RedisStreamScan::open(config).await?)))
    }

    fn repeats(config: &Self::Config) -> DeliveryGuarantee {
        if config.deduplicate {
            DeliveryGuarantee::Idempotent
        } else {
            DeliveryGuarantee::AtLeastOnce
        }
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let connection = topology::connect_for(&config.server, &config.stream).await?;
        let mut findings = preflight::server(&connection).await?;
        findings.extend(preflight::durability(&connection).await?);
        if let Some(stream) = config.route().ok().and_then(|route| route.fixed()) {
            findings.extend(preflight::sink_stream(&connection, &stream).await?);
        }
        Ok(findings)
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover(&config.server).await
    }
}
