//! The plan that validation produces and the engine runs.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use hermod_sdk::{ConfigProblems, ConnectorError, Lookup, LookupQuery, SourceFactory, Text};

use super::{
    AcknowledgmentLevel, BufferLocation, BufferPlan, GraphDocument, SinkOptions, SinkPlan,
    SourcePlan, WorkflowOptions,
};

/// A workflow with all its settings. Unlike the public [`WorkflowPlan`](super::WorkflowPlan), it can
/// gain fields.
#[derive(Clone)]
pub(crate) struct ExecutionPlan {
    /// Also names the workflow's streams in the log.
    pub(crate) id: Text,
    pub(crate) name: Text,
    pub(crate) active: bool,
    pub(crate) acknowledge: AcknowledgmentLevel,
    pub(crate) buffer: BufferPlan,
    pub(crate) options: WorkflowOptions,
    pub(crate) source: SourcePlan,
    pub(crate) lookup_sources: Vec<LookupSource>,
    /// The sinks in the graph, each of which has a cursor.
    pub(crate) sinks: Vec<SinkPlan>,
    /// Their options, by sink ID.
    pub(crate) sink_options: BTreeMap<Text, SinkOptions>,
    /// The sinks that `options` refers to. They receive no regular messages.
    pub(crate) auxiliary_sinks: Vec<SinkPlan>,
    /// Everything that is versioned with the backlog: the steps, the formats and the schema.
    pub(crate) graph: GraphDocument,
}

impl ExecutionPlan {
    pub(crate) fn has_sink(&self, id: &str) -> bool {
        self.sinks.iter().any(|sink| *sink.id == *id)
    }

    /// Returns a sink's options.
    pub(crate) fn options_of(&self, sink: &Text) -> SinkOptions {
        self.sink_options.get(sink).cloned().unwrap_or_default()
    }

    /// Returns whether a transactional sink skips what it has committed when the source is read
    /// again. With the cluster buffer, that takes a restore (I2).
    pub(crate) fn compares_positions(&self) -> bool {
        self.acknowledge == AcknowledgmentLevel::Delivered || self.options.replicates_source
    }

    pub(crate) fn dead_letter_sink(&self) -> Option<SinkPlan> {
        self.auxiliary_sink(self.options.dead_letter_sink.as_ref()?)
    }

    /// Returns the sink that hosts the remote buffer, with the requested number of replicas.
    pub(crate) fn buffer_sink(&self) -> Option<(SinkPlan, Option<u8>)> {
        let BufferLocation::Remote { sink, replicas } = &self.options.buffer_location else {
            return None;
        };
        Some((self.auxiliary_sink(sink)?, *replicas))
    }

    fn auxiliary_sink(&self, id: &Text) -> Option<SinkPlan> {
        self.auxiliary_sinks
            .iter()
            .find(|sink| sink.id == *id)
            .cloned()
    }
}

/// A source that `lookup` steps query. No messages are read from it.
#[derive(Clone)]
pub(crate) struct LookupSource {
    pub(crate) id: Text,
    pub(crate) kind: &'static str,
    pub(crate) factory: Arc<dyn LookupFactory>,
}

/// The part of a connector that `lookup` steps use.
#[async_trait]
pub(crate) trait LookupFactory: Send + Sync {
    /// Creates the client for a query, without connecting.
    fn create(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems>;

    async fn test_connection(&self) -> Result<(), ConnectorError>;
}

#[async_trait]
impl LookupFactory for Arc<dyn SourceFactory> {
    fn create(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        self.lookup(query)
    }

    async fn test_connection(&self) -> Result<(), ConnectorError> {
        self.probe().await
    }
}
