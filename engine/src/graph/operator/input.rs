//! The inputs of a stateful operator, each of which has its own progress in event time.

use hermod_sdk::{Message, StepOutput, Text};

/// The messages that reach an operator from one source or upstream operator.
#[derive(Clone, Debug)]
pub(crate) struct OperatorInput {
    /// The step before the operator, if the operator tells its incoming edges apart.
    pub(crate) side: Option<Text>,
    /// The source step or the stateful step whose messages these are.
    pub(crate) origin: Text,
    /// Whether messages that name no origin come from this one.
    pub(crate) is_default_origin: bool,
    /// The source steps that feed the input.
    pub(crate) sources: Vec<Text>,
    /// The partitions that are known so far, if the origin has partitions.
    pub(crate) partitions: Option<Vec<Text>>,
    /// Whether the origin has ended, and the operator has processed all of its messages.
    pub(crate) is_finished: bool,
    /// The last time at which backpressure kept one of the sources from being read.
    pub(crate) paused_at_ms: i64,
}

impl OperatorInput {
    /// Returns whether there is no stateful step between the source and the operator.
    pub(crate) fn is_direct(&self) -> bool {
        self.sources.contains(&self.origin)
    }

    /// Returns whether a message arrived on this input.
    pub(super) fn carries(&self, message: &Message) -> bool {
        let origin: &str = match (&self.side, message.resume_point()) {
            (None, None) => "",
            (None, Some(output)) => &output.node,
            (Some(side), Some(label)) if *side == label.node => &label.branch,
            (Some(_), _) => return false,
        };
        *self.origin == *origin || (origin.is_empty() && self.is_default_origin)
    }

    /// Returns the partition that a message was read from, if the input has several and it is known.
    pub(super) fn partition_of<'a>(&self, message: &'a Message) -> Option<&'a str> {
        self.partitions.as_ref()?;
        let mut parts = message.position.as_ref()?.parts();
        let first: &str = parts.next()?;
        parts.next().is_none().then_some(first)
    }
}

/// Records the step from which a message enters an operator. The message does not resume in the
/// graph, so the branch of its resume point is free to keep its origin.
pub(crate) fn label_side(message: &mut Message, side: Text) {
    let origin = message
        .resume_point()
        .map(|output| output.node.clone())
        .unwrap_or_default();
    message.set_resume_point(Some(StepOutput::new(side, origin)));
}
