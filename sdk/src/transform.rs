//! Workflow steps that modify, drop or route messages.

use crate::Message;

/// Error returned when a message cannot be transformed. The message is dead-lettered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct TransformError {
    /// The reason, without the payload.
    pub reason: String,
}

impl TransformError {
    /// Creates an error.
    pub fn new(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
        }
    }
}

/// Collects the messages that a transform emits, each with its output branch.
///
/// A message that is not emitted is deliberately dropped and counted as filtered.
#[derive(Debug, Default)]
pub struct TransformOutputs {
    items: Vec<(&'static str, Message)>,
}

impl TransformOutputs {
    /// The branch of steps that have only one.
    pub const DEFAULT: &'static str = "";

    /// Emits a message on the default branch.
    pub fn push(&mut self, message: Message) {
        self.items.push((Self::DEFAULT, message));
    }

    /// Emits a message on a labeled branch.
    pub fn push_to(&mut self, branch: &'static str, message: Message) {
        self.items.push((branch, message));
    }

    /// Returns the size of all messages except the first, which is what a step added by fanning out
    /// its input.
    pub fn fan_out_bytes(&self) -> usize {
        let added = self.items.iter().skip(1);
        added.map(|(_, message)| message.size()).sum()
    }

    /// Removes and returns all messages, in order.
    pub fn drain(&mut self) -> impl Iterator<Item = (&'static str, Message)> + '_ {
        self.items.drain(..)
    }
}

/// A stateless step that is a pure function of the message. One instance is shared by all
/// evaluators of the graph.
pub trait Transform: Send + Sync {
    /// Transforms one message.
    ///
    /// # Errors
    /// [`TransformError`] if the message lacks something the step requires.
    fn apply(&self, message: Message, outputs: &mut TransformOutputs)
    -> Result<(), TransformError>;

    /// Returns the number of places at which the compiled step reads something that a row's values
    /// do not determine, such as the clock. No release promises this.
    #[doc(hidden)]
    fn volatile_reads(&self) -> usize {
        0
    }

    /// Makes the step's conditions fail if they read an old row that the source did not send. No
    /// release promises this.
    #[doc(hidden)]
    fn require_old_row(&mut self) {}
}
