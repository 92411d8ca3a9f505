//! The inputs of a stateful operator, each of which has its own progress in event time.
//!
//! A relay such as `deduplicate` interleaves its inputs. So that a later operator can tell them apart,
//! it appends each message's origin and partition to the branch of the resume point.

use hermod_sdk::{Message, SourceBoundedness, StepOutput, Text};

/// Separates a branch, an origin and a partition.
const SEPARATOR: char = '\u{1f}';

/// What an operator promises about the messages that it has yet to emit.
#[derive(Clone, Debug)]
pub(crate) struct OutputProgress {
    /// The event time that later watermarks must not pass, if the operator or one before it has a clock.
    pub(crate) watermark_ms: Option<i64>,
    /// The wall-clock time up to which the operator has seen its input.
    pub(crate) input_time_ms: i64,
    /// The origins whose messages it has all processed.
    pub(crate) finished: Vec<Text>,
}

impl OutputProgress {
    /// The progress of an operator that has promised nothing yet.
    pub(crate) const UNKNOWN: Self = Self {
        watermark_ms: Some(i64::MIN),
        input_time_ms: 0,
        finished: Vec::new(),
    };
}

/// The messages that reach an operator from one source or upstream operator.
#[derive(Clone, Debug)]
pub(crate) struct OperatorInput {
    /// The step before the operator, if the operator tells its incoming edges apart.
    pub(crate) side: Option<Text>,
    /// The source step or the stateful step whose messages these are.
    pub(crate) origin: Text,
    /// The last stateful step on the way, which is either the origin or a relay.
    pub(crate) upstream: Option<Text>,
    /// By how long that step delays every message.
    pub(crate) upstream_delay_ms: i64,
    /// The progress of that step, as of the messages that the operator has processed.
    pub(crate) upstream_progress: Option<OutputProgress>,
    /// Whether the operator relays these messages to one that works in event time.
    pub(crate) is_relayed_onward: bool,
    /// Whether messages that name no origin come from this one.
    pub(crate) is_default_origin: bool,
    /// The source steps that feed the input.
    pub(crate) sources: Vec<Text>,
    /// The partitions that are known so far, if the origin has partitions.
    pub(crate) partitions: Option<Vec<Text>>,
    /// Whether the origin is a source that ends.
    pub(crate) boundedness: SourceBoundedness,
    /// Whether the origin has ended, and the operator has processed all of its messages.
    pub(crate) is_finished: bool,
    /// The last time at which backpressure kept one of the sources from being read.
    pub(crate) paused_at_ms: i64,
}

impl OperatorInput {
    /// Returns whether there is no stateful step between the source and the operator.
    pub(crate) fn is_direct(&self) -> bool {
        self.upstream.is_none() && self.sources.contains(&self.origin)
    }

    /// Returns the last relay between the origin and the operator.
    pub(crate) fn relay(&self) -> Option<&str> {
        self.upstream
            .as_deref()
            .filter(|step| **step != *self.origin)
    }

    /// Returns whether a message arrived on this input.
    pub(super) fn carries(&self, message: &Message) -> bool {
        let sender: &str = match (&self.side, message.resume_point()) {
            (None, None) => "",
            (None, Some(output)) => &output.node,
            (Some(side), Some(label)) if *side == label.node => branch_name(label),
            (Some(_), _) => return false,
        };
        match self.relay() {
            Some(relay) => {
                relay == sender
                    && relayed_channel(message).is_some_and(|(origin, _)| *self.origin == *origin)
            }
            None => *self.origin == *sender || (sender.is_empty() && self.is_default_origin),
        }
    }

    /// Returns a branch with the origin and partition of one of this input's messages.
    pub(super) fn relayed_branch(&self, branch: &str, message: &Message) -> Text {
        with_channel(
            branch,
            &self.origin,
            self.partition_of(message).unwrap_or_default(),
        )
    }

    /// Returns the partition that a message was read from, if the input has several and it is known.
    pub(super) fn partition_of<'a>(&self, message: &'a Message) -> Option<&'a str> {
        self.partitions.as_ref()?;
        if let Some((_, partition)) = relayed_channel(message) {
            return Some(partition);
        }

        let mut parts = message.position.as_ref()?.parts();
        let first: &str = parts.next()?;
        parts.next().is_none().then_some(first)
    }
}

/// Records the step from which a message enters an operator. The message does not resume in the
/// graph, so the branch of its resume point is free to keep its origin.
pub(crate) fn label_side(message: &mut Message, side: Text) {
    let sender = message
        .resume_point()
        .map_or_default(|output| output.node.clone());
    let label = match relayed_channel(message) {
        Some((origin, partition)) => with_channel(&sender, origin, partition),
        None => sender,
    };
    message.set_resume_point(Some(StepOutput::new(side, label)));
}

/// Returns the branch of a resume point without what a relay has appended.
pub(crate) fn branch_name(output: &StepOutput) -> &str {
    output.branch.split(SEPARATOR).next().unwrap_or_default()
}

fn with_channel(branch: &str, origin: &str, partition: &str) -> Text {
    format!("{branch}{SEPARATOR}{origin}{SEPARATOR}{partition}").into()
}

/// Returns the origin and partition that a relay has recorded.
fn relayed_channel(message: &Message) -> Option<(&str, &str)> {
    let (_, channel) = message.resume_point()?.branch.split_once(SEPARATOR)?;
    channel.split_once(SEPARATOR)
}
