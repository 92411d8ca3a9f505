//! The output branches of a step.

use hermod_sdk::TransformOutputs;

/// The branch for messages that a step failed on, if an edge is connected to it.
pub(super) const ERROR: &str = "error";

/// Maximum number of user-named branches.
pub(super) const NAMED_MAX: usize = 64;

/// Static keys for user-named branches, two digits each.
const NAMED_KEYS: &str = "\
    0001020304050607080910111213141516171819202122232425262728293031\
    3233343536373839404142434445464748495051525354555657585960616263";

/// A step's output branches: the keys that transforms use, and the labels that edges use.
#[derive(Clone, Debug, Default)]
pub(super) struct OutputBranches {
    keys: Vec<&'static str>,
    labels: Vec<String>,
    /// Labels of optional branches, which are taken only if an edge is connected.
    optional: &'static [&'static str],
}

impl OutputBranches {
    /// Returns no branches, as for a sink.
    pub(super) fn none() -> Self {
        Self::default()
    }

    /// Returns the single default branch that most steps have. Its edges need no label.
    pub(super) fn single() -> Self {
        Self::fixed(&[TransformOutputs::DEFAULT])
    }

    /// Returns the default branch plus optional ones. Messages for an unconnected optional branch
    /// take the default.
    pub(super) fn with_optional(optional: &'static [&'static str]) -> Self {
        Self {
            optional,
            ..Self::single()
        }
    }

    /// Returns branches with labels defined by the step type.
    pub(super) fn fixed(labels: &[&'static str]) -> Self {
        Self {
            keys: labels.to_vec(),
            labels: labels.iter().map(|label| (*label).to_owned()).collect(),
            optional: &[],
        }
    }

    /// Returns user-named branches, at most [`NAMED_MAX`].
    pub(super) fn named(labels: Vec<String>) -> Self {
        Self {
            keys: (0..labels.len()).filter_map(named_key).collect(),
            labels,
            optional: &[],
        }
    }

    /// Returns the keys that transforms use for the branches.
    pub(super) fn keys(&self) -> &[&'static str] {
        &self.keys
    }

    /// Returns the branch labels.
    pub(super) fn labels(&self) -> &[String] {
        &self.labels
    }

    /// Returns the optional branches, which are taken only if an edge is connected.
    pub(super) fn optional(&self) -> &'static [&'static str] {
        self.optional
    }

    /// Returns the key of the branch with a label.
    pub(super) fn find(&self, label: &str) -> Option<&'static str> {
        if let Some(optional) = self.optional.iter().find(|candidate| **candidate == label) {
            return Some(optional);
        }
        let index = self
            .labels
            .iter()
            .position(|candidate| candidate == label)?;
        self.keys.get(index).copied()
    }

    /// Returns whether edges need a label.
    pub(super) fn are_labeled(&self) -> bool {
        !self.keys.is_empty() && self.keys != [TransformOutputs::DEFAULT]
    }
}

/// Returns the key of the user-named branch at an index.
pub(super) fn named_key(index: usize) -> Option<&'static str> {
    NAMED_KEYS.get(2 * index..2 * index + 2)
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn every_named_branch_has_unique_key() {
        let keys: HashSet<_> = (0..NAMED_MAX).filter_map(named_key).collect();
        assert_eq!(keys.len(), NAMED_MAX);
        assert_eq!(named_key(NAMED_MAX), None);
    }
}
