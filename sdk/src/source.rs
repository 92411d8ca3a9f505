//! The contract for pull sources.

use std::sync::Arc;

use async_trait::async_trait;

use crate::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorSpec, Dataset, ErrorKind,
    FindingSeverity, Lookup, LookupQuery, Message, Position, PreflightFinding, SourceCapabilities,
    SourceCommand, SourceReport, Text,
    feedback::{InputLocator, OwnOutput},
    lookup::lookup_unsupported,
};

/// Maximum size of one read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimit {
    /// Maximum number of messages; at least 1.
    pub messages: usize,
    /// Maximum total size in bytes. A single message may exceed it.
    pub bytes: usize,
}

/// Messages and the source position after the last of them.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceBatch {
    /// Messages in source order. May be empty if the source only advanced past data that is
    /// irrelevant to the workflow. The position is acknowledged once everything before it is safe.
    pub messages: Vec<Message>,
    /// The position to resume from after the last message.
    pub position: Position,
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq)]
pub enum ReadOutcome {
    /// At least one message.
    Batch(SourceBatch),
    /// The source is exhausted and will never produce more messages.
    End,
}

/// An open source that can resume from a position.
#[async_trait]
pub trait Source: Send {
    /// Waits for at least one message and returns those available, up to the limit.
    ///
    /// # Errors
    /// After a [`ConnectorError`] with the policy `Pause`, the engine reopens the source at the
    /// last stored position. `Corrupt`, `Fenced` and `Internal` stop the workflow.
    ///
    /// # Cancel safety
    /// Dropping the future loses no messages: the next read returns them.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError>;

    /// Sets whether every message needs a position, or only the last one of each read. By default,
    /// a source attaches one to every message it can resume after.
    ///
    /// Per-message positions are needed when a sink stores the position in its own transaction,
    /// because it may commit only part of a read.
    fn mark_each(&mut self, per_message: bool) {
        let _ = per_message;
    }

    /// Sets whether reads may return messages that carry a [`RowBlock`](crate::RowBlock). Until
    /// this allows it, they must not.
    fn allow_blocks(&mut self, is_allowed: bool) {
        let _ = is_allowed;
    }

    /// Acknowledges that everything up to `position` is safe at the workflow's acknowledgment level
    /// (I1).
    ///
    /// The position is contiguous and implies nothing about later messages.
    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError>;

    /// Releases the source's resources.
    async fn close(&mut self) -> Result<(), ConnectorError>;

    /// Returns the source's current status. It is polled about once a second and must not block. To
    /// poll a source that reports a status, the engine cancels its pending read, as cancel safety
    /// allows; other sources are not interrupted.
    fn report(&self) -> SourceReport {
        SourceReport::default()
    }

    /// Returns the notices since the last call. It is called whenever the status is polled.
    fn take_notices(&mut self) -> Vec<crate::TableNotice> {
        Vec::new()
    }

    /// Executes a user's command between two reads.
    ///
    /// # Errors
    /// Fails if the command cannot be executed. The source continues unaffected.
    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let name = command.name();
        let message = format!("this source does not support the `{name}` command");
        Err(ConnectorError::new(ErrorKind::Invalid, message))
    }
}

/// Context passed to a source when it is opened.
#[derive(Clone, Debug)]
pub struct SourceContext {
    /// ID of the workflow.
    pub workflow: Text,
    /// ID of the source.
    pub source: Text,
    /// Generation of the positions that this instance produces.
    pub generation: u64,
}

/// A source type that can be added to the source registry.
#[async_trait]
pub trait SourceConnector: Source + Sized + 'static {
    /// The connector's description.
    const SPEC: ConnectorSpec;
    /// The connector's configuration.
    type Config: ConnectorConfig;
    /// The connector's position type.
    type At: crate::TypedPosition;
    /// The servers and versions that the connector is tested against; `None` if it needs no server.
    const VERIFIED: Option<&'static str> = None;

    /// Opens the source after `position`, or at its configured starting point.
    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError>;

    /// Opens the source behind the gap that follows `position`. Its first position must not wait for a
    /// message, and a later gap must fail as usual. See [`SourceCapabilities::with_gap_remedies`].
    async fn open_after_gap(
        _config: Self::Config,
        _position: Option<Position>,
        _cx: SourceContext,
        _remedy: crate::GapRemedy,
    ) -> Result<Self, ConnectorError> {
        Err(unsupported(Self::SPEC.kind, "go on after a gap"))
    }

    /// Tests the connection without reading data.
    async fn probe(config: &Self::Config) -> Result<(), ConnectorError>;

    /// Returns notes about the data the source would read, for users to review before it runs.
    async fn findings(_config: &Self::Config) -> Result<Vec<String>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns the line that was detected as the header in each of the first few files.
    async fn header_lines(_config: &Self::Config) -> Result<Vec<u64>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns the source's capabilities.
    fn terms(_config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC)
    }

    /// Runs preflight checks and returns the server's unmet prerequisites, each with a suggested
    /// fix.
    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let notes = Self::findings(config).await?;
        let note = |text| PreflightFinding::new(FindingSeverity::Note, text);
        Ok(notes.into_iter().map(note).collect())
    }

    /// Lists the datasets the source could read: all that are visible to the configured account,
    /// not only the configured ones.
    async fn discover(_config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        Err(unsupported(Self::SPEC.kind, "list its datasets"))
    }

    /// Reads a few messages from one dataset, as the source would emit them, without side effects.
    async fn sample(
        _config: &Self::Config,
        _dataset: &Dataset,
        _messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        Err(unsupported(Self::SPEC.kind, "provide a sample"))
    }

    /// Creates a lookup against the source's system. Performs no I/O: the lookup connects on first
    /// use.
    ///
    /// # Errors
    /// Returns the query's problems, with pointers to the keys of the lookup step.
    fn lookup(
        _config: &Self::Config,
        _query: &LookupQuery,
    ) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Err(lookup_unsupported(Self::SPEC.kind))
    }

    /// Describes what the source selects by pattern, if anything.
    #[doc(hidden)]
    fn input_pattern(_config: &Self::Config) -> Option<InputLocator> {
        None
    }

    /// Tells a source that can avoid opening its workflow's output what that is.
    #[doc(hidden)]
    fn skip_own_output(_config: &mut Self::Config, _own_output: &OwnOutput) {}

    /// Returns a unique identifier for the resources that the source creates on its server, such as
    /// a replication slot, or `None` if it creates none. It is recorded before the source runs.
    fn traces(_config: &Self::Config, _cx: &SourceContext) -> Option<Text> {
        None
    }

    /// Removes the resources that [`traces`](Self::traces) identifies. Called when the workflow is
    /// deleted or its source starts using different resources, and retried until it succeeds. A
    /// resource that is already gone counts as success; one that is in use is an error.
    async fn remove(_config: &Self::Config, _cx: &SourceContext) -> Result<(), ConnectorError> {
        Ok(())
    }
}

pub(crate) fn unsupported(kind: &str, action: &str) -> ConnectorError {
    let message = format!("source `{kind}` cannot {action}");
    ConnectorError::new(ErrorKind::Invalid, message)
}
