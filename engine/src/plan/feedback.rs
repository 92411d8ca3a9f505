//! Introduces a workflow's sinks to its sources, so that it does not read its own output.

use hermod_sdk::{
    SourceOpener,
    internal::{FeedbackGuard, LoopPolicy, OutputRole},
};

use super::{ExecutionPlan, SafetyChecks, SinkPlan};

impl ExecutionPlan {
    /// Returns the plan for one run, in which no source reads a sink's output through a pattern.
    pub(crate) fn without_feedback(mut self) -> Self {
        let policy = match self.options.checks {
            SafetyChecks::Lenient => LoopPolicy::Detect,
            SafetyChecks::Strict => LoopPolicy::Prevent,
        };
        let mut guard = FeedbackGuard::new(self.id.clone(), policy);
        if let SourceOpener::Pull(factory) = &mut self.source.opener
            && let Some(guarded) = factory.guarded(&mut guard)
        {
            *factory = guarded;
        }

        for sink in &mut self.sinks {
            guard_sink(sink, &guard, OutputRole::Messages);
        }
        if let Some((mut sink, _)) = self.buffer_sink() {
            guard_sink(&mut sink, &guard, OutputRole::Buffer);
        }
        for sink in &mut self.auxiliary_sinks {
            if self.options.dead_letter_sink.as_ref() == Some(&sink.id) {
                guard_sink(sink, &guard, OutputRole::DeadLetters);
            }
        }
        self
    }
}

fn guard_sink(sink: &mut SinkPlan, guard: &FeedbackGuard, role: OutputRole) {
    if let Some(guarded) = sink.factory.guarded(guard, role) {
        sink.factory = guarded;
    }
}
