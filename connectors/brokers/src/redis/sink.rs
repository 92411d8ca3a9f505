//! The `redis` sink, which appends messages to streams and deduplicates them.
//!
//! Each batch is one transaction. The entries and their deduplication records share one `MULTI`
//! block in the append-only file, and the server discards the whole block if a crash truncates it.
//! A message is therefore never recorded as written unless it was, and failed writes are safe to
//! retry.

mod config;
mod entries;
mod scan;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, PreflightFinding, RecordOutcome, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TargetScan,
};

use self::entries::{RedisEntryBatch, RedisEntryEncoder};
use super::{
    client::RedisConnection,
    config::RedisServer,
    entry::unexpected_reply,
    error::RedisErrorReply,
    preflight,
    protocol::{RespValue, cmd},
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
    connection: Option<RedisConnection>,
    /// Whether the next batch may contain duplicates. Set on a new connection and for as long as
    /// duplicates keep appearing.
    expect_duplicates: bool,
}

/// Batches smaller than this are always checked for duplicates first. The check is cheap, and
/// readers never see a duplicate entry appear and disappear.
const ALWAYS_CHECK_BELOW: usize = 100;

impl RedisStreamSink {
    async fn connection(&mut self) -> Result<RedisConnection, ConnectorError> {
        if let Some(connection) = &self.connection {
            return Ok(connection.clone());
        }
        let connection = RedisConnection::open(&self.server).await?;
        self.encoder.value_bytes_max = value_bytes_max(&connection).await?;
        if let Some(permission_check) = self.encoder.permission_probe() {
            // I3: check permissions up front. Failing after the entries were added would duplicate
            // them on every retry.
            let replies = connection
                .pipeline(permission_check, DEDUP_OPERATION)
                .await?;
            let errors = replies.into_iter().filter_map(Result::err);
            if let Some(error_reply) = errors
                .into_iter()
                .find(|error_reply| error_reply.code == "NOPERM")
            {
                return Err(error_reply.to_error(DEDUP_OPERATION));
            }
        }
        self.connection = Some(connection.clone());
        self.expect_duplicates = true;
        Ok(connection)
    }

    /// Removes the entries that have already been written.
    async fn remove_duplicates(
        &mut self,
        connection: &RedisConnection,
        entries: &mut RedisEntryBatch<'_>,
    ) -> Result<(), ConnectorError> {
        let check_duplicates = self.expect_duplicates || entries.len() < ALWAYS_CHECK_BELOW;
        let Some(command) = check_duplicates
            .then(|| entries.duplicate_query())
            .flatten()
        else {
            return Ok(());
        };
        let reply = connection.query(command, "checking for duplicates").await;
        let repeated = parse_indexes(&reply.inspect_err(|_| self.connection = None)?)?;
        self.expect_duplicates = !repeated.is_empty();
        if !repeated.is_empty() {
            tracing::debug!(
                repeated = repeated.len(),
                "skipping messages that were already written"
            );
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
        let replies = connection
            .pipeline(entries.transaction(), APPEND_OPERATION)
            .await;
        // The outcome is unknown, and the connection can no longer be used.
        let mut replies = replies.inspect_err(|_| self.connection = None)?;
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
            Some(RespValue::Array(duplicates)) => self.expect_duplicates |= !duplicates.is_empty(),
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
const DEDUP_OPERATION: &str = "recording message IDs for deduplication";

/// Parses a reply that is an array of indexes.
fn parse_indexes(reply: &RespValue) -> Result<Vec<usize>, ConnectorError> {
    let indexes = reply.as_array().ok_or_else(unexpected_reply)?;
    let index = |value: &RespValue| match value {
        RespValue::Int(index) => usize::try_from(*index).map_err(|_| unexpected_reply()),
        _ => Err(unexpected_reply()),
    };
    indexes.iter().map(index).collect()
}

/// Returns the server's maximum value size, or the default if it cannot be read.
async fn value_bytes_max(connection: &RedisConnection) -> Result<usize, ConnectorError> {
    // The Redis default.
    const DEFAULT_BYTES_MAX: usize = 512 << 20;
    let mut command = cmd("CONFIG");
    command.arg("GET").arg("proto-max-bulk-len");
    let reply = connection.try_query(command, "reading a setting").await?;
    let configured = match reply.as_ref().map(RespValue::as_array) {
        Ok(Some([_, RespValue::Text(text)])) => std::str::from_utf8(text).ok(),
        _ => None,
    };
    Ok(configured
        .and_then(|text| text.parse().ok())
        .unwrap_or(DEFAULT_BYTES_MAX))
}

#[async_trait]
impl Sink for RedisStreamSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        // Connect first, because encoding depends on the server's limits.
        let connection = self.connection().await?;
        let encoder = self.encoder.clone();
        let mut entries = RedisEntryBatch::encode(&encoder, batch);
        let all_encoded = entries.len() == batch.records.len();
        let mut outcomes = entries.outcomes();
        if !entries.is_empty() {
            self.remove_duplicates(&connection, &mut entries).await?;
        }
        if !entries.is_empty() {
            let errors = self.add(&connection, &entries).await?;
            // With a templated stream name, a key of the wrong type affects only the messages
            // routed to it.
            let is_message_fault = |error_reply: &RedisErrorReply| {
                error_reply.code == "WRONGTYPE" && !self.encoder.route.is_fixed()
            };
            let any_rejected = errors.iter().any(Option::is_some);
            for (entry_index, (index, error_reply)) in
                entries.batch_indexes().zip(errors).enumerate()
            {
                let Some(error_reply) = error_reply else {
                    continue;
                };
                let error = error_reply
                    .to_error(&format!("appending to `{}`", entries.stream(entry_index)));
                if !is_message_fault(&error_reply) {
                    // The error applies to the whole stream, and therefore to all later messages.
                    return Err(error);
                }
                let reason = error.report();
                outcomes[index] = RecordOutcome::Rejected { reason };
            }
            if any_rejected {
                return Ok(SinkWriteResult::Each(outcomes));
            }
        }
        Ok(if all_encoded {
            SinkWriteResult::All
        } else {
            SinkWriteResult::Each(outcomes)
        })
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: `write` waits for the reply.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.connection = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for RedisStreamSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "redis",
        title: "Redis Streams",
        summary: "Appends messages to Redis streams, with deduplication.",
        stability: ConnectorStability::Experimental,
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
            connection: None,
            expect_duplicates: true,
        };
        sink.connection().await?;
        Ok(sink)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = RedisConnection::open(&config.server).await?;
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
        let connection = RedisConnection::open(&config.server).await?;
        let mut findings = preflight::server(&connection).await?;
        findings.extend(preflight::durability(&connection).await?);
        if let Some(stream) = config.route().ok().and_then(|route| route.fixed()) {
            findings.extend(preflight::sink_stream(&connection, &stream).await?);
        }
        Ok(findings)
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::streams(&RedisConnection::open(&config.server).await?).await
    }
}
