//! Tells a sink which captured changes its target's foreign keys must act on.
//!
//! MySQL's binary log omits the rows that a foreign key's action changes, because a replica runs
//! the same action itself. The source marks the changes for which that would go wrong.

use hermod_sdk::{CaptureMethod, Message, Operation, SourceSystem};

const METADATA_KEY: &str = "_hermod_cascade";

/// How a change's effect on referencing rows differs from what its operation suggests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CascadeMark {
    /// The source ran no foreign key action.
    Skipped,
    /// The delete and the create that follows it are one update of the row's key.
    KeyChange,
}

impl CascadeMark {
    fn name(self) -> &'static str {
        match self {
            Self::Skipped => "skipped",
            Self::KeyChange => "key_change",
        }
    }

    /// Marks a message.
    pub fn set(self, message: &mut Message) {
        message.metadata.set(METADATA_KEY, self.name());
    }

    pub(crate) fn of(message: &Message) -> Option<Self> {
        let name = message.metadata.get(METADATA_KEY)?;
        [Self::Skipped, Self::KeyChange]
            .into_iter()
            .find(|mark| *name == mark.name())
    }
}

/// Returns whether a captured change may have affected rows for which no message exists.
pub(crate) fn may_cascade(message: &Message) -> bool {
    match (message.operation, CascadeMark::of(message)) {
        (Operation::Create, Some(CascadeMark::KeyChange)) => true,
        (Operation::Update | Operation::Delete, None) => message.origin().is_some_and(|origin| {
            origin.system == SourceSystem::Mysql && origin.capture != CaptureMethod::Read
        }),
        _ => false,
    }
}
