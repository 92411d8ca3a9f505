//! The `redis` sink, which appends messages to streams and deduplicates them.
//!
//! Each batch is one transaction, or one per hash tag in a cluster.
//! The entries and their deduplication records share one `MULTI`
//! block in the append-only file, and the server discards the whole block if a crash truncates it.
//! A message is therefore never recorded as written unless it was, and failed writes are safe to
//! retry.

mod append;
mod config;
mod entries;
mod placement;
mod scan;

use async_trait::async_trait;
use hermod_connectors_kit::outcome::write_result;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, PreflightFinding, Sink, SinkCapabilities, SinkConnector,
    SinkContext, SinkDurability, SinkWriteResult, TargetScan, Text,
};

use self::{
    append::{StreamAppender, check_permissions},
    entries::{RedisEntryBatch, RedisEntryEncoder},
};
use super::{
    client::{RedisConnection, RedisMode},
    config::RedisServer,
    entry::field,
    nodes::{RedisNodes, RedisRoute},
    preflight,
    protocol::cmd,
    slot::hash_tag,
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
        let seed = nodes.node(RedisRoute::default());
        self.encoder.value_bytes_max = value_bytes_max(&seed.connection).await?;
        self.expect_duplicates = true;

        if self.encoder.route.is_fixed() || seed.connection.mode() != RedisMode::Cluster {
            let stream = self.encoder.route.fixed();
            check_permissions(seed, &self.encoder, stream.as_deref().unwrap_or("attempt")).await?;
        }
        Ok(nodes)
    }

    async fn write_to(
        &mut self,
        nodes: &mut RedisNodes,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let entries = RedisEntryBatch::encode(&self.encoder, batch);
        let mut outcomes = entries.outcomes();
        let mut appender = StreamAppender {
            nodes,
            encoder: &self.encoder,
            checks_first: self.expect_duplicates || entries.len() < ALWAYS_CHECK_BELOW,
            outcomes: &mut outcomes,
            duplicates: &mut self.duplicates,
        };

        if appender.nodes.is_cluster() {
            for group in entries.split_by(hash_tag) {
                appender.append(group).await?;
            }
        } else if !entries.is_empty() {
            appender.append(entries).await?;
        }
        nodes.confirm().await?;
        self.expect_duplicates = !self.duplicates.is_empty();

        Ok(write_result(outcomes))
    }
}

/// Returns the server's maximum value size, or the default if it cannot be read.
async fn value_bytes_max(connection: &RedisConnection) -> Result<usize, ConnectorError> {
    const SETTING: &str = "proto-max-bulk-len";
    const DEFAULT_BYTES_MAX: usize = 512 << 20;

    let mut command = cmd("CONFIG");
    command.arg("GET").arg(SETTING);
    let reply = connection.try_query(command, "reading a setting").await?;

    let configured = reply
        .ok()
        .and_then(|reply| field(&reply, SETTING)?.parse().ok());
    Ok(configured.unwrap_or(DEFAULT_BYTES_MAX))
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
