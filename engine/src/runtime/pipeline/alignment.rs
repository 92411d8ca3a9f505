//! Connects the source of a workflow to its event-time operators.

use std::sync::Arc;

use hermod_sdk::{SourceFactory, SourceOpener, Text};

use super::Pipeline;
use crate::{
    ingest::{
        alignment::SourceAlignment,
        merged_source::{MergedSourceFactory, MergedSourceMember},
    },
    state::OperatorRunner,
};

impl Pipeline {
    /// Returns the source to read. Call it before the operators start, so that they know the
    /// partitions of their backlog.
    pub(super) fn aligned_source(&self) -> Option<Arc<dyn SourceFactory>> {
        self.announce_boundedness();

        let factory = self.source.clone()?;
        if let Some((alignment, step)) = self.partition_observer(&*factory) {
            alignment.add_partitions(&step, self.position.as_ref());
        }

        match self.members_of(&*factory) {
            Some(members) if !members.is_empty() && self.uses_event_time() => {
                let merged = MergedSourceFactory::new(members, factory.pushed())
                    .aligned(self.shared.alignment.clone(), self.position.as_ref());
                Some(Arc::new(merged))
            }
            _ => Some(factory),
        }
    }

    /// Returns where a workflow's only source reports its partitions, and under which step.
    pub(super) fn partition_observer(
        &self,
        factory: &dyn SourceFactory,
    ) -> Option<(Arc<SourceAlignment>, Text)> {
        let shared = &self.shared;
        (factory.terms().partitions && self.uses_event_time())
            .then(|| (shared.alignment.clone(), shared.plan.source.node.clone()))
    }

    /// Tells the operators which sources end. This reads the plan, because a source that ended before
    /// a restart is not opened again, while its messages may still be in the buffer.
    fn announce_boundedness(&self) {
        let source = &self.shared.plan.source;
        let SourceOpener::Pull(factory) = &source.opener else {
            return;
        };

        let alignment = &self.shared.alignment;
        alignment.set_boundedness(&source.node, factory.terms().boundedness);
        for member in self.members_of(&**factory).unwrap_or_default() {
            alignment.set_boundedness(&member.source_step, member.factory.terms().boundedness);
        }
    }

    fn uses_event_time(&self) -> bool {
        self.operators.iter().any(OperatorRunner::uses_event_time)
    }

    fn members_of(&self, merged: &dyn SourceFactory) -> Option<Vec<MergedSourceMember>> {
        let steps = &self.shared.plan.graph.nodes;
        merged
            .members()
            .into_iter()
            .map(|(id, factory)| {
                let step = steps
                    .iter()
                    .find(|step| step.kind == "source" && *step.ref_id == *id)?;
                Some(MergedSourceMember {
                    id,
                    source_step: step.id.as_str().into(),
                    factory,
                })
            })
            .collect()
    }
}
