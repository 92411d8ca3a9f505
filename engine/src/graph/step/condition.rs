//! The `condition` step: routes each message to its `true` or `false` branch.

use hermod_sdk::{Message, Transform, TransformError, TransformOutputs};

use super::{ConfiguredStep, StepAction, StepType};
use crate::graph::{branch::OutputBranches, matcher::MessageMatcher};

pub(super) const TYPE: StepType = StepType {
    is_stateful: false,
    kind: "condition",
    transformations: &[],
    describe: None,
    read: |section, report| {
        let (judge, normal) = MessageMatcher::read(section, report)?;
        Some(ConfiguredStep {
            reads_payload: judge.reads_payload(),
            branches: OutputBranches::fixed(&["true", "false"]),
            action: StepAction::Transform(Box::new(ConditionStep(judge))),
            normalized: normal,
        })
    },
};

struct ConditionStep(MessageMatcher);

impl Transform for ConditionStep {
    fn volatile_reads(&self) -> usize {
        self.0.clock_reads()
    }

    fn require_old_row(&mut self) {
        self.0.require_old_row();
    }

    fn apply(
        &self,
        mut message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        let branch = if self.0.matches(&mut message)? {
            "true"
        } else {
            "false"
        };
        outputs.push_to(branch, message);
        Ok(())
    }
}
