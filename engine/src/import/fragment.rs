//! The replacement for one Go Hermod step: a single step, a subgraph, or nothing.

use serde_json::{Map, Value, json};

use crate::graph::{self, UNFINISHED};

/// Type of a no-op step. It is removed from the graph, and its predecessors are connected to its
/// successors.
pub(super) const NOOP: &str = "";

/// Label of the edge for messages that fail in a step.
pub(super) const ERROR: &str = "error";

/// Go Hermod keys that hold credentials. They are stripped from the configuration that an
/// unfinished step retains.
const SECRETS: &[&str] = &[
    "apiKey",
    "api_key",
    "conn_string",
    "dsn",
    "headers",
    "password",
    "secret",
    "token",
];

/// A generated step.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct FragmentStep {
    pub(super) kind: String,
    pub(super) ref_id: String,
    pub(super) config: Map<String, Value>,
}

impl FragmentStep {
    pub(super) fn new(kind: &str, config: Value) -> Self {
        let config = match config {
            Value::Object(config) => config,
            _ => Map::new(),
        };
        Self {
            kind: kind.to_owned(),
            ref_id: String::new(),
            config,
        }
    }

    pub(super) fn with_ref(kind: &str, ref_id: String) -> Self {
        Self {
            ref_id,
            ..Self::new(kind, Value::Null)
        }
    }

    /// Returns whether the step can route failed messages to an error output.
    fn can_fail(&self) -> bool {
        let is_infallible = matches!(self.kind.as_str(), NOOP | "source" | "sink" | UNFINISHED);
        !is_infallible && graph::stateful_kind(&self.kind).is_none()
    }
}

/// An output of a fragment.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct FragmentOutput {
    /// Name of the branch in Go Hermod. If `None`, every edge attaches to this output, regardless
    /// of its label.
    pub(super) legacy_label: Option<String>,
    /// Index of the step that the output leaves from.
    pub(super) node: usize,
    /// Label of the output's edges in the imported graph.
    pub(super) label: String,
    /// Whether only edges with this label attach to the output.
    pub(super) is_side_output: bool,
}

impl FragmentOutput {
    /// Returns the default, unlabeled output of a step.
    pub(super) fn unlabeled(node: usize) -> Self {
        Self {
            legacy_label: None,
            node,
            label: String::new(),
            is_side_output: false,
        }
    }
}

/// The steps that replace one Go Hermod step. Messages enter at the first.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct GraphFragment {
    pub(super) nodes: Vec<FragmentStep>,
    /// Labeled edges between the steps.
    pub(super) edges: Vec<(usize, String, usize)>,
    pub(super) outputs: Vec<FragmentOutput>,
}

impl GraphFragment {
    /// Returns a fragment with one step and one output.
    pub(super) fn single(kind: &str, config: Value) -> Self {
        Self::from_step(FragmentStep::new(kind, config))
    }

    pub(super) fn from_step(step: FragmentStep) -> Self {
        Self {
            nodes: vec![step],
            edges: Vec::new(),
            outputs: vec![FragmentOutput::unlabeled(0)],
        }
    }

    /// Returns a `mapping` step that runs a VRL program.
    pub(super) fn program(text: impl Into<String>) -> Self {
        Self::single("mapping", json!({"vrl": text.into()}))
    }

    /// Returns a no-op fragment.
    pub(super) fn noop() -> Self {
        Self::single(NOOP, Value::Null)
    }

    /// Returns a placeholder step that makes the workflow invalid until a user replaces it.
    pub(super) fn unfinished(reason: &str, original: &Map<String, Value>) -> Self {
        let retained = original.iter().filter(|(key, value)| {
            !key.starts_with('_')
                && !SECRETS.contains(&key.as_str())
                && **value != Value::Null
                && **value != ""
        });
        let retained: Map<_, _> = retained
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        Self::single(UNFINISHED, json!({"todo": reason, "was": retained}))
    }

    /// Returns a step with one output per pair of Go Hermod label and current label.
    pub(super) fn branching(step: FragmentStep, branches: &[(&str, &str)]) -> Self {
        let branches = branches.iter().map(|(legacy, current)| FragmentOutput {
            legacy_label: Some((*legacy).to_owned()),
            label: (*current).to_owned(),
            ..FragmentOutput::unlabeled(0)
        });
        Self {
            outputs: branches.collect(),
            ..Self::from_step(step)
        }
    }

    /// Connects the outputs of this fragment to `next`.
    pub(super) fn then(mut self, next: Self) -> Self {
        let offset = self.nodes.len();
        for output in &self.outputs {
            self.edges.push((output.node, output.label.clone(), offset));
        }
        let edges = next.edges.into_iter();
        self.edges
            .extend(edges.map(|(from, label, to)| (from + offset, label, to + offset)));
        self.outputs = next.outputs;
        for output in &mut self.outputs {
            output.node += offset;
        }
        self.nodes.extend(next.nodes);
        self
    }

    /// Removes a leading no-op step that only forwards to the next one.
    pub(super) fn without_leading_noop(mut self) -> Self {
        let has_one_successor = self.edges.iter().filter(|(from, ..)| *from == 0).count() == 1;
        if self.nodes.len() < 2
            || self.nodes[0].kind != NOOP
            || !has_one_successor
            || self.outputs.iter().any(|output| output.node == 0)
        {
            return self;
        }
        self.nodes.remove(0);
        self.edges.retain(|(from, ..)| *from != 0);
        for (from, _, to) in &mut self.edges {
            (*from, *to) = (*from - 1, *to - 1);
        }
        for output in &mut self.outputs {
            output.node -= 1;
        }
        self
    }

    /// Returns the steps that can route failed messages to an error output.
    pub(super) fn fallible_steps(&self) -> Vec<usize> {
        let nodes = self.nodes.iter().enumerate();
        nodes
            .filter(|(_, node)| node.can_fail())
            .map(|(index, _)| index)
            .collect()
    }

    /// Returns whether each message takes one of several outputs.
    pub(super) fn is_fork(&self) -> bool {
        self.outputs
            .iter()
            .any(|output| output.legacy_label.is_some() && !output.is_side_output)
    }

    /// Returns whether the fragment has a placeholder that a user must replace.
    pub(super) fn is_unfinished(&self) -> bool {
        self.nodes.iter().any(|node| node.kind == UNFINISHED)
    }
}
