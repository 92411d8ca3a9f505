//! The model's representation of graphs.

use super::json::ModelJson;

/// Predicate of a filter, condition or routing rule.
#[derive(Clone, Debug)]
pub(super) enum ModelPredicate {
    /// Field `k` equals this string.
    Equals(&'static str),
    /// Field `n` is greater than this number.
    GreaterThan(i64),
    Exists(&'static str),
}

/// How a step failure is handled when the `error` branch is not connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ErrorPolicy {
    Fail,
    Continue,
    Drop,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ModelJoinKind {
    Inner,
    Left,
    Outer,
}

/// Windowing strategy, with durations in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(super) enum ModelWindowing {
    /// Fixed-size windows that start every `step`.
    Windows { size: i64, step: i64 },
    /// Session windows, which close after `gap` without a message.
    Sessions { gap: i64 },
}

/// Type and configuration of a step.
#[derive(Clone, Debug)]
pub(super) enum ModelStepKind {
    Source,
    Sink,
    Filter(ModelPredicate),
    Condition(ModelPredicate),
    /// Compares `k` with each case. A case's value is also its branch label.
    Switch(Vec<&'static str>),
    /// Routes by rules. The flag says whether they are written as VRL programs instead of
    /// conditions.
    Router(Vec<ModelPredicate>, bool),
    /// Sets fields to literals.
    Set(Vec<(&'static str, ModelJson)>),
    /// Copies one field to another.
    Copy(&'static str, &'static str),
    /// Copies a field with a VRL program, which also drops messages whose `k` equals the given
    /// string.
    Program(&'static str, &'static str, Option<&'static str>),
    /// Pairs of old and new field names, ordered by old name.
    Rename(Vec<(&'static str, &'static str)>),
    DropFields(Vec<&'static str>),
    OnlyFields(Vec<&'static str>),
    /// Converts `n` to a number. On failure, the step fails, sets it to null or keeps it.
    ToNumber(ErrorPolicy),
    /// Converts a field to a string.
    ToText(&'static str),
    Foreach {
        keep_rest: bool,
    },
    /// Holds messages in the dead-letter queue until they are replayed.
    Approve,
    Aggregate {
        is_grouped: bool,
        windowing: ModelWindowing,
        time: &'static str,
        /// Whether windows close while messages are still arriving.
        is_live: bool,
    },
    /// Counts messages, or sums `n`.
    Count {
        is_grouped: bool,
        is_sum: bool,
    },
    /// Deduplicates by `k` or by message ID.
    Deduplicate {
        is_grouped: bool,
    },
    Join {
        left: usize,
        right: usize,
        within: i64,
        kind: ModelJoinKind,
    },
    /// Recombines the messages derived from one input, by merging their fields or collecting their
    /// `items` into an array.
    Collect {
        merges: bool,
    },
    /// Delays messages by this many milliseconds.
    Wait(i64),
}

impl ModelStepKind {
    pub(super) fn is_stateful(&self) -> bool {
        matches!(
            self,
            Self::Aggregate { .. }
                | Self::Collect { .. }
                | Self::Count { .. }
                | Self::Deduplicate { .. }
                | Self::Join { .. }
                | Self::Wait(_)
        )
    }

    /// Returns whether a message's path through the graph ends at this step.
    pub(super) fn is_terminal(&self) -> bool {
        self.is_stateful() || matches!(self, Self::Sink)
    }

    /// Returns the labels of the step's output branches.
    pub(super) fn branches(&self) -> Vec<&'static str> {
        match self {
            Self::Sink => vec![],
            Self::Condition(_) => vec!["true", "false"],
            Self::Switch(cases) => cases.iter().copied().chain(["default"]).collect(),
            Self::Router(rules, _) => ["one", "two"][..rules.len()]
                .iter()
                .copied()
                .chain(["default"])
                .collect(),
            _ => vec![""],
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ModelStep {
    pub(super) id: String,
    pub(super) kind: ModelStepKind,
    pub(super) on_error: ErrorPolicy,
}

/// An edge from one step's output branch to another step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ModelEdge {
    pub(super) from: usize,
    pub(super) branch: &'static str,
    pub(super) to: usize,
}

/// A graph whose steps are in topological order, starting with the source.
#[derive(Clone, Debug)]
pub(super) struct ModelGraph {
    pub(super) nodes: Vec<ModelStep>,
    pub(super) edges: Vec<ModelEdge>,
}
