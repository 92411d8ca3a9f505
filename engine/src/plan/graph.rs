//! The stored form of the workflow graph. It is normalized so that a backlog can be evaluated with
//! the version that accepted it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Key in a source step under which the graph stores the decoding settings.
pub(crate) const DECODE: &str = "decode";

/// The steps and edges of a workflow.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GraphDocument {
    /// The steps.
    pub nodes: Vec<StepDocument>,
    /// The edges between the steps.
    pub edges: Vec<EdgeDocument>,
}

impl GraphDocument {
    /// Parses a stored graph. Numbers in step configurations keep their original text, so the
    /// result equals the graph that was stored.
    pub(crate) fn from_stored(text: &[u8]) -> Result<Self, serde_json::Error> {
        let value = hermod_sdk::parse_stored_json(text)?;
        let mut graph = Self::deserialize(&value)?;
        for (index, node) in graph.nodes.iter_mut().enumerate() {
            if let Some(Value::Object(config)) = value.pointer(&format!("/nodes/{index}/config")) {
                node.config.clone_from(config);
            }
        }
        Ok(graph)
    }

    /// Returns whether two graphs differ only in the IDs of their edges and of the steps that stand for sinks.
    pub(crate) fn has_same_steps(&self, other: &Self) -> bool {
        self.with_canonical_ids() == other.with_canonical_ids()
    }

    fn with_canonical_ids(&self) -> Self {
        let mut graph = self.clone();
        for step in graph.nodes.iter_mut().filter(|step| step.kind == "sink") {
            let id = format!("/{}", step.ref_id);
            for edge in graph
                .edges
                .iter_mut()
                .filter(|edge| edge.target_id == step.id)
            {
                edge.target_id.clone_from(&id);
            }
            step.id = id;
        }
        for edge in &mut graph.edges {
            edge.id.clear();
        }
        graph
    }

    /// Gives the path of one sink to another, which loses any that it had.
    pub(crate) fn rename_sink(&mut self, from: &str, to: &str) {
        for step in self.nodes.iter_mut().filter(|step| step.kind == "sink") {
            if step.ref_id == to {
                // No sink can have this ID.
                step.ref_id.push('/');
            } else if step.ref_id == from {
                to.clone_into(&mut step.ref_id);
            }
        }
    }
}

/// A step in the graph.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepDocument {
    /// Step ID.
    pub id: String,
    /// Step type.
    #[serde(rename = "type")]
    pub kind: String,
    /// ID of the source or sink that the step refers to. Empty for other steps.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ref_id: String,
    /// Step configuration.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub config: Map<String, Value>,
}

/// An edge between two steps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "RawEdge")]
pub struct EdgeDocument {
    /// Edge ID. May be empty.
    pub id: String,
    /// ID of the upstream step.
    pub source_id: String,
    /// ID of the downstream step.
    pub target_id: String,
    /// Output branch of the upstream step. Empty if the step has only one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub label: String,
    /// Editor handle at which the edge leaves its step. Used as the branch if there is no label.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub source_handle: String,
}

/// An edge as Go Hermod writes it, with the label in `config`.
#[derive(Deserialize)]
struct RawEdge {
    #[serde(default)]
    id: String,
    source_id: String,
    target_id: String,
    #[serde(default)]
    label: String,
    #[serde(default)]
    source_handle: Option<String>,
    #[serde(default)]
    config: Option<RawEdgeConfig>,
}

#[derive(Default, Deserialize)]
struct RawEdgeConfig {
    #[serde(default)]
    label: Option<String>,
}

impl From<RawEdge> for EdgeDocument {
    fn from(raw: RawEdge) -> Self {
        let config_label = raw.config.unwrap_or_default().label.unwrap_or_default();
        Self {
            id: raw.id,
            source_id: raw.source_id,
            target_id: raw.target_id,
            label: if raw.label.is_empty() {
                config_label
            } else {
                raw.label
            },
            source_handle: raw.source_handle.unwrap_or_default(),
        }
    }
}

impl EdgeDocument {
    /// Returns the branch name: the label, or else the handle.
    pub(crate) fn branch(&self) -> &str {
        if self.label.is_empty() {
            &self.source_handle
        } else {
            &self.label
        }
    }
}
