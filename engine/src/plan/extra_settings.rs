//! Workflow settings that have no field in the plan's public types. Keys next to a connector's
//! `config` are stored in the step that refers to it; workflow-level settings are stored in the
//! source step.

use hermod_sdk::Text;
use serde_json::Value;

use super::{LANES_MAX, LaneKey, LanePlan, SinkPlan, WorkflowPlan, lanes_unsupported_reason};

/// Source key: how to handle a message that is too large for the log.
pub(crate) const ON_OVERSIZED: &str = "on_oversized";
/// Sink key: how to handle a table-level event, such as a TRUNCATE, that the sink does not support.
pub(crate) const ON_TABLE_EVENT: &str = "on_table_event";

/// Sink key: maximum number of messages per second.
pub(crate) const RATE_LIMIT: &str = "rate_limit";

/// Workflow key, also stored for each sink with lanes: the key that assigns a message to a lane.
pub(crate) const SHARD_KEY: &str = "shard_key";
/// Workflow and sink key: number of parallel writers.
pub(crate) const LANES: &str = "lanes";

/// Workflow key: whether open dead letters are replayed before the source is read.
pub(crate) const PRIORITIZE_DEAD_LETTERS: &str = "prioritize_dlq";
/// Workflow key: the sink that receives a copy of each open dead letter.
pub(crate) const DEAD_LETTER_SINK: &str = "dead_letter_sink_id";

/// The sink whose server hosts the workflow's remote buffer.
pub(crate) const BUFFER_SINK: &str = "buffer_sink_id";
/// Number of replicas of the remote buffer.
pub(crate) const BUFFER_COPIES: &str = "buffer_copies";

/// Set if the workflow uses the cluster buffer.
pub(crate) const CLUSTER_BUFFER: &str = "cluster_buffer";
/// Workflow key: how long messages are retained after delivery to every sink.
pub(crate) const KEEP: &str = "keep";
/// Workflow key: how repeated push requests are recognized.
pub(crate) const IDEMPOTENCY: &str = "idempotency";

/// Workflow key: when its tables are verified.
pub(crate) const VERIFY: &str = "verify";

/// Key in the source step under which the graph stores the workflow's schema.
pub(crate) const SCHEMA: &str = "schema";

/// Workflow-level settings that are stored in the source step.
pub(crate) const WORKFLOW_SETTINGS: [&str; 9] = [
    SCHEMA,
    VERIFY,
    KEEP,
    IDEMPOTENCY,
    PRIORITIZE_DEAD_LETTERS,
    DEAD_LETTER_SINK,
    BUFFER_SINK,
    BUFFER_COPIES,
    CLUSTER_BUFFER,
];

/// Pseudo sink type that marks a lookup source in a plan. No messages are read from it.
pub(crate) const LOOKUP_SOURCE_KIND: &str = "asked source";

/// Valid values of `on_oversized` and `on_table_event`. The first is the default.
pub(crate) const OVERSIZED_OPTIONS: [&str; 2] = ["dead_letter", "stop"];
pub(crate) const TABLE_EVENT_OPTIONS: [&str; 2] = ["stop", "ignore"];

impl WorkflowPlan {
    /// Returns whether the workflow stops at a message that is too large for the log, instead of
    /// dead-lettering it.
    pub(crate) fn stops_at_oversized(&self) -> bool {
        self.connector_setting_str("source", &self.source.id, ON_OVERSIZED)
            == Some(OVERSIZED_OPTIONS[1])
    }

    /// Returns whether a sink skips table-level events that it cannot apply. Otherwise the workflow
    /// stops, because the target would diverge from the source.
    pub(crate) fn ignores_table_events(&self, sink: &Text) -> bool {
        self.connector_setting_str("sink", sink, ON_TABLE_EVENT) == Some(TABLE_EVENT_OPTIONS[1])
    }

    /// Returns a sink's rate limit, in messages per second.
    pub(crate) fn rate_limit(&self, sink: &Text) -> Option<u64> {
        self.connector_setting("sink", sink, RATE_LIMIT)?.as_u64()
    }

    /// Returns a sink's lane settings, if it has more than one lane and supports them.
    pub(crate) fn lanes(&self, sink: &Text) -> Option<LanePlan> {
        let count = self.connector_setting("sink", sink, LANES)?.as_u64()?;
        let key = LaneKey::parse(self.connector_setting_str("sink", sink, SHARD_KEY)?).ok()?;
        let mut sinks = self.sinks.iter();
        let plan = sinks.find(|plan| plan.id == *sink)?;
        let count = usize::try_from(count).ok()?.min(LANES_MAX);
        (count > 1 && lanes_unsupported_reason(&*plan.factory).is_none())
            .then_some(LanePlan { count, key })
    }

    /// Returns whether open dead letters are replayed at each start, before the source is read.
    pub(crate) fn prioritizes_dead_letters(&self) -> bool {
        self.workflow_setting(PRIORITIZE_DEAD_LETTERS).is_some()
    }

    /// Returns whether dead letters are replayed automatically after an outage.
    pub(crate) fn replays_automatically(&self) -> bool {
        self.prioritizes_dead_letters() || self.has_dead_letter_sink()
    }

    pub(crate) fn has_dead_letter_sink(&self) -> bool {
        self.workflow_setting(DEAD_LETTER_SINK).is_some()
    }

    /// Removes and returns the dead-letter sink, which is not in the graph and receives no regular
    /// messages.
    pub(crate) fn take_dead_letter_sink(&mut self) -> Option<SinkPlan> {
        let id = self.workflow_setting(DEAD_LETTER_SINK)?.as_str()?;
        let index = self.sinks.iter().position(|sink| *sink.id == *id)?;
        Some(self.sinks.remove(index))
    }

    /// Removes and returns the sink that hosts the remote buffer, with the requested replica count.
    /// It receives no regular messages.
    pub(crate) fn take_buffer_sink(&mut self) -> Option<(SinkPlan, Option<u8>)> {
        let id = self.workflow_setting(BUFFER_SINK)?.as_str()?;
        let index = self.sinks.iter().position(|sink| *sink.id == *id)?;
        let replicas = self.workflow_setting(BUFFER_COPIES).and_then(Value::as_u64);
        let replicas = replicas.and_then(|replicas| u8::try_from(replicas).ok());
        Some((self.sinks.remove(index), replicas))
    }

    /// Returns whether the workflow uses a remote buffer, which any owner can reach.
    pub(crate) fn has_remote_buffer(&self) -> bool {
        self.workflow_setting(BUFFER_SINK).is_some()
    }

    /// Returns the ID of the sink that hosts the remote buffer.
    pub(crate) fn remote_buffer_sink(&self) -> Option<&str> {
        self.workflow_setting(BUFFER_SINK)?.as_str()
    }

    /// Returns whether the workflow's data is replicated across the nodes of the cluster.
    pub fn uses_cluster_buffer(&self) -> bool {
        self.workflow_setting(CLUSTER_BUFFER).is_some()
    }

    /// Removes and returns the lookup sources, which are listed among the sinks but receive no
    /// messages.
    pub(crate) fn take_lookup_sources(&mut self) -> Vec<SinkPlan> {
        self.sinks
            .extract_if(.., |sink| sink.kind == LOOKUP_SOURCE_KIND)
            .collect()
    }

    /// Returns the sinks that are written to.
    pub fn written(&self) -> impl Iterator<Item = &SinkPlan> {
        self.sinks
            .iter()
            .filter(|sink| sink.kind != LOOKUP_SOURCE_KIND)
    }

    /// Returns a workflow-level setting, which is stored in the first source step.
    pub(crate) fn workflow_setting(&self, key: &str) -> Option<&Value> {
        let mut nodes = self.graph.nodes.iter();
        nodes.find(|node| node.kind == "source")?.config.get(key)
    }

    fn connector_setting_str(&self, kind: &str, id: &str, key: &str) -> Option<&str> {
        self.connector_setting(kind, id, key)?.as_str()
    }

    /// Returns a setting given next to the `config` of a source or sink.
    fn connector_setting(&self, kind: &str, id: &str, key: &str) -> Option<&Value> {
        let mut nodes = self.graph.nodes.iter();
        let node = nodes.find(|node| node.kind == kind && node.ref_id == id)?;
        node.config.get(key)
    }
}
