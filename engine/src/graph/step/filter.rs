//! The `filter` step: keeps matching messages and drops the rest.

use hermod_sdk::{Message, Transform, TransformError, TransformOutputs};

use super::{ConfiguredStep, StepAction, StepType};
use crate::graph::{branch::OutputBranches, matcher::MessageMatcher};

pub(super) const TYPE: StepType = StepType {
    is_stateful: false,
    kind: "filter",
    transformations: &["filter_data", "validate"],
    describe: None,
    read: |section, report| {
        let (judge, normal) = MessageMatcher::read(section, report)?;
        Some(ConfiguredStep {
            reads_payload: judge.reads_payload(),
            branches: OutputBranches::single(),
            action: StepAction::Transform(Box::new(FilterStep(judge))),
            normalized: normal,
        })
    },
};

struct FilterStep(MessageMatcher);

impl Transform for FilterStep {
    fn require_old_row(&mut self) {
        self.0.require_old_row();
    }

    fn apply(
        &self,
        mut message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        if self.0.matches(&mut message)? {
            outputs.push(message);
        }
        Ok(())
    }
}
