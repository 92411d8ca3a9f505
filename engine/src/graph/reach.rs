//! What a step can change in a message, as far as that may give it another ordering key (I4).

use hermod_sdk::{FieldPath, path_prefix};

use super::{CompiledGraph, lineage::TraceFields as _, step::StepAction};
use crate::plan::LaneKey;

pub(super) enum StepReach {
    /// The fields of the payload at these paths.
    Fields(Vec<String>),
    Payload,
    /// The payload and the message key.
    Message,
}

impl StepReach {
    /// Any step can write to the metadata, if only its error.
    const METADATA: Self = Self::Fields(Vec::new());

    pub(super) fn of<'a>(paths: impl IntoIterator<Item = &'a FieldPath>) -> Self {
        let paths = paths.into_iter().map(|path| path.as_str().to_owned());
        Self::Fields(paths.collect())
    }

    fn covers(&self, key: &LaneKey) -> bool {
        match (self, key) {
            (Self::Fields(paths), LaneKey::Payload(key)) => {
                paths.iter().any(|path| may_overlap(path, key))
            }
            (Self::Fields(_) | Self::Payload, LaneKey::Key) => false,
            _ => true,
        }
    }
}

impl CompiledGraph {
    /// Returns `false` if every output has the ordering key that its input had once it was decoded.
    pub(crate) fn may_change(&self, key: &LaneKey) -> bool {
        if matches!(key, LaneKey::Total | LaneKey::Unordered) {
            return false;
        }

        self.steps.iter().any(|step| match &step.action {
            StepAction::Source(_) | StepAction::Sink(..) => false,
            StepAction::Transform(_) | StepAction::Approve(_) => StepReach::METADATA.covers(key),
            StepAction::Reshape(_, reach) => reach.covers(key),
            StepAction::Lookup(lookup) => lookup.reach().covers(key),
            StepAction::Stateful(_) => true,
        })
    }
}

/// Returns `false` if writing one path leaves the value at the other alone, in any document.
fn may_overlap(first: &str, second: &str) -> bool {
    let is_plain = |path: &str| {
        let is_name = |char: char| char.is_ascii_alphanumeric() || "_-.*".contains(char);
        !path.is_empty() && path.chars().all(is_name)
    };
    if !is_plain(first) || !is_plain(second) {
        return true;
    }

    // Removing an element moves the later ones.
    let is_any = |name: &str| name == "*" || name.bytes().all(|byte| byte.is_ascii_digit());
    let may_match = |(a, b): (&str, &str)| is_any(a) || is_any(b) || a.eq_ignore_ascii_case(b);
    readings(first).any(|first| {
        readings(second).any(|second| first.split('.').zip(second.split('.')).all(may_match))
    })
}

/// A prefix such as `payload.` may stand for the root.
fn readings(path: &str) -> impl Iterator<Item = &str> {
    let unprefixed = path_prefix(path).map(|(_, rest)| rest);
    [path].into_iter().chain(unprefixed)
}
