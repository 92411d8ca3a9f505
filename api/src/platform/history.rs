//! Queries for metrics history and event history.

use hermod_history::{HistoryEvent, HistoryScope, MetricsTimeSeries};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::NodeResponseStatus;

/// A query for metrics history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricsHistoryQuery {
    /// The scope of the metrics.
    pub scope: HistoryScope,
    /// Restricts the query to the node with this name.
    pub node: Option<String>,
    /// Start of the range, in milliseconds since the Unix epoch.
    pub from_ms: u64,
    /// End of the range, in milliseconds since the Unix epoch.
    pub until_ms: u64,
}

/// A query for event history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventQuery {
    /// Restricts the query to the events of one workflow, plus node events.
    pub workflow: Option<String>,
    /// Start of the range, in milliseconds since the Unix epoch. Includes earlier events that were
    /// still ongoing at that time.
    pub from_ms: u64,
    /// End of the range, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// Maximum number of events per node. The newest are returned.
    pub limit: usize,
}

/// Metrics history from all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "History")]
pub struct MetricsHistoryResponse {
    /// The time series.
    #[serde(flatten)]
    pub course: MetricsTimeSeries,
    /// The nodes that were queried. Metrics from nodes that did not respond are missing.
    pub nodes: Vec<NodeResponseStatus>,
}

/// Event history, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Timeline")]
pub struct EventHistoryResponse {
    /// The events.
    pub data: Vec<HistoryEvent>,
    /// The nodes that were queried. Events from nodes that did not respond are missing.
    pub nodes: Vec<NodeResponseStatus>,
}
