//! The sink contract.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

use async_trait::async_trait;

use crate::{
    BlockStream, BlockWriteResult, ConnectorConfig, ConnectorError, ConnectorSpec, Dataset,
    ErrorKind, Message, Position, PreflightFinding, ReadBack, RemoteLog, RemoteLogName,
    SinkCapabilities, SinkHost, TargetScan, Text,
    block::BlockPreload,
    feedback::{OutputLocator, OutputRole},
    queue::QueueSettings,
};

/// A message with its sequence number in the stream it is delivered from.
#[derive(Clone, Debug, PartialEq)]
pub struct SinkRecord {
    /// Sequence number in the buffer's stream. Increasing, with gaps where messages were filtered
    /// out.
    pub seq: u64,
    /// The message, as transformed by the steps leading to this sink.
    pub message: Message,
}

/// Identifies a batch and its owner, so that a sink can detect redelivery and fence stale owners.
#[derive(Clone, Debug, PartialEq)]
pub struct BatchToken {
    /// Name of the buffer that assigns the sequence numbers. Unique to each node and each newly
    /// created buffer.
    pub stream: Text,
    /// Epoch of the lease under which the batch is written (I5).
    pub epoch: u64,
    /// First sequence number that the batch covers.
    pub first: u64,
    /// Last sequence number that the batch covers. Numbers without a record were deliberately
    /// filtered out.
    pub last: u64,
    /// Source position after the last sequence number, if the source is replayable.
    pub position: Option<Position>,
}

/// A non-empty batch of messages for one sink, in log order.
#[derive(Clone, Debug, PartialEq)]
pub struct Batch {
    /// The messages, in log order.
    pub records: Vec<SinkRecord>,
    /// The batch's token.
    pub token: BatchToken,
}

/// The result of writing one message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordOutcome {
    /// The sink confirmed the message at its declared durability level.
    Written,
    /// The sink permanently rejected the message.
    Rejected {
        /// The reason given by the target, without the payload.
        reason: String,
    },
    /// The message was not written and should be retried.
    Retry {
        /// The reason given by the target, without the payload.
        reason: String,
        /// The retry delay that the target requested.
        after: Option<Duration>,
    },
}

/// The result of writing a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SinkWriteResult {
    /// All records were written.
    All,
    /// One outcome for each record, in order.
    Each(Vec<RecordOutcome>),
}

/// The offset that a transactional sink has committed for a stream.
#[derive(Clone, Debug, PartialEq)]
pub struct CommittedOffset {
    /// Name of the buffer.
    pub stream: Text,
    /// Epoch of the last write.
    pub epoch: u64,
    /// Last committed sequence number.
    pub last: u64,
    /// Last committed source position.
    pub position: Option<Position>,
}

/// Identifies a row or document in a sink's target. It is a hash, and valid only within one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TargetRowId(u64);

impl TargetRowId {
    /// Identifies the row with a key in a table, collection or index.
    pub fn new(table: impl Hash, key: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        (table, key).hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// An open sink.
#[async_trait]
pub trait Sink: Send {
    /// Writes a batch and reports the outcome of each message (I3).
    ///
    /// # Errors
    /// A [`ConnectorError`] applies to the whole batch: none of it is known to be written.
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError>;

    /// Writes a batch of [blocks](crate::RowBlock) and every batch that it takes from `more`, or
    /// nothing. Called only if the sink declares [`SinkCapabilities::loads_blocks`].
    ///
    /// The blocks have the same table, columns and encoding. A record's sequence number is that of
    /// its first row, and the offset to commit is the token of the last batch taken. If the sink
    /// declines or fails, the engine passes the rows of the first block to [`write`](Self::write),
    /// and offers the others again.
    ///
    /// # Errors
    /// See [`write`](Self::write).
    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let _ = (batch, more);
        Ok(BlockWriteResult::Declined)
    }

    /// Begins to load blocks that are not due yet, or returns `None` if that is not possible now.
    ///
    /// This only saves time. Nothing may become visible until [`write_blocks`](Self::write_blocks)
    /// gets the same blocks, which may never happen.
    #[doc(hidden)]
    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        let _ = (batch, more);
        Ok(None)
    }

    /// Returns for each message the row that writing it would replace or delete, without writing
    /// anything. It is `None` if the message would be appended, or has no key.
    ///
    /// The engine asks while the sink has dead letters, so that a replay does not overwrite a newer
    /// row. A message that the sink would reject must therefore still be identified.
    ///
    /// # Errors
    /// See [`write`](Self::write).
    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        Ok(vec![None; messages.len()])
    }

    /// Returns for each message whether the target certainly lacks its [row](Self::identify_rows).
    #[doc(hidden)]
    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        Ok(vec![false; messages.len()])
    }

    /// Returns once everything written so far has reached the declared durability level.
    async fn flush(&mut self) -> Result<(), ConnectorError>;

    /// Flushes the sink and releases its resources.
    async fn close(&mut self) -> Result<(), ConnectorError>;

    /// Returns the IDs of the messages that were confirmed since the last call without being
    /// written, because the target already had them. The engine counts and logs them.
    fn take_duplicates(&mut self) -> Vec<crate::Text> {
        Vec::new()
    }

    /// Returns the notices since the last call. It is called after every write, even a failed one,
    /// and before the cursor advances.
    fn take_notices(&mut self) -> Vec<crate::TableNotice> {
        Vec::new()
    }

    /// Returns the committed offsets, read from the target on open. Empty unless the sink is
    /// transactional.
    fn committed(&self) -> &[CommittedOffset] {
        &[]
    }

    /// Resets the committed offset of the sink's stream to `last`, or to the beginning, even though
    /// the target has a later one. This is needed after the log was restored from a backup and
    /// reuses sequence numbers.
    ///
    /// Only transactional sinks need to implement this.
    ///
    /// # Errors
    /// See [`write`](Self::write).
    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let _ = last;
        Ok(())
    }
}

/// The role in which a sink is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SinkOwnership {
    /// The workflow's owner. Raises the epoch in all of the sink's offset rows, and stops if it is
    /// fenced.
    Owner,
    /// A node that has rejoined and is draining its orphaned backlog. Raises the epoch only in its
    /// own stream's row.
    Drain,
}

/// Context passed to a sink when it is opened.
#[derive(Clone, Debug)]
pub struct SinkContext {
    /// ID of the workflow.
    pub workflow: Text,
    /// ID of the sink.
    pub sink: Text,
    /// Name of the buffer to be delivered.
    pub stream: Text,
    /// Epoch of the lease.
    pub epoch: u64,
    /// The role in which the sink is opened.
    pub tenure: SinkOwnership,
}

/// Maximum size of a batch. Batches are smaller if less data is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BatchSize {
    /// Maximum number of messages.
    pub messages: usize,
    /// Maximum number of bytes. A single message may exceed it.
    pub bytes: usize,
    /// How long a batch that is not full waits for more messages, in milliseconds.
    pub wait_ms: u64,
}

impl BatchSize {
    /// Creates a batch size.
    pub const fn new(messages: usize, bytes: usize) -> Self {
        Self {
            messages,
            bytes,
            wait_ms: 0,
        }
    }

    /// Lets batches wait for more messages, for a target that many small writes would overload.
    #[must_use]
    pub const fn with_wait_ms(mut self, wait_ms: u64) -> Self {
        self.wait_ms = wait_ms;
        self
    }
}

/// A sink type that can be added to the sink registry.
#[async_trait]
pub trait SinkConnector: Sink + Sized + 'static {
    /// The connector's description.
    const SPEC: ConnectorSpec;
    /// The connector's configuration.
    type Config: ConnectorConfig;
    /// Default batch size. `None` uses the engine's default.
    const BATCH: Option<BatchSize> = None;
    /// The servers and versions that the connector is tested against; `None` if it needs no server.
    const VERIFIED: Option<&'static str> = None;

    /// Opens the sink.
    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError>;

    /// Opens the sink with access to the engine's services. Most sinks need none and implement only
    /// [`open`](Self::open).
    async fn open_in(
        config: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let _ = host;
        Self::open(config, cx).await
    }

    /// Tests the connection without writing data.
    async fn probe(config: &Self::Config) -> Result<(), ConnectorError>;

    /// Returns the delivery guarantee for this configuration, which cannot be stronger than the
    /// spec's.
    fn repeats(_config: &Self::Config) -> crate::DeliveryGuarantee {
        Self::SPEC.repeats
    }

    /// Returns whether, with this configuration, a later message in a batch can be accepted while
    /// an earlier one must be retried; see [`crate::ConnectorSpec::partial`].
    fn partial(_config: &Self::Config) -> bool {
        Self::SPEC.partial
    }

    /// Returns the sink's capabilities.
    fn terms(_config: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new()
    }

    /// Returns whether order per message key is enough for this message. It is not if messages with
    /// other keys can write to the same place in the target; all such messages then stay in one order.
    fn is_ordered_by_key(_config: &Self::Config, _message: &Message) -> bool {
        true
    }

    /// Runs preflight checks and returns the target's unmet prerequisites, each with a suggested
    /// fix.
    async fn check(_config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns a reader for messages the sink has written, if the target supports lookup by ID.
    /// Used to read dead letters back.
    async fn read_back(
        _config: &Self::Config,
    ) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        Ok(None)
    }

    /// Returns a scan over all messages the sink has written, for targets that do not support
    /// [`read_back`](Self::read_back) by ID.
    async fn scan(_config: &Self::Config) -> Result<Option<Box<dyn TargetScan>>, ConnectorError> {
        Ok(None)
    }

    /// Opens a remote log on the sink's server, if the server supports one. Remote buffers are
    /// stored in it.
    async fn journal(
        _config: &Self::Config,
        _name: &RemoteLogName,
    ) -> Result<Option<Box<dyn RemoteLog>>, ConnectorError> {
        Ok(None)
    }

    /// Returns the settings of the queue, if consumers pull the messages.
    #[doc(hidden)]
    fn queue(_config: &Self::Config) -> Option<QueueSettings> {
        None
    }

    /// Describes what the sink writes for a workflow, if a source could select that by pattern.
    #[doc(hidden)]
    fn output(_config: &Self::Config, _workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        None
    }

    /// Lists the datasets the sink could write to, with their columns if they have any.
    async fn discover(_config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        let message = format!("sink `{}` cannot list its datasets", Self::SPEC.kind);
        Err(ConnectorError::new(ErrorKind::Invalid, message))
    }
}
