//! The sources that a workflow reads from.

use std::sync::Arc;

use hermod_engine::SourcePlan;
use hermod_sdk::{SourceContext, SourceFactory, SourceOpener};

/// A source that Hermod reads, as opposed to one that clients send to.
pub struct PullSource {
    pub factory: Arc<dyn SourceFactory>,
    pub context: SourceContext,
}

/// Returns each of a workflow's pull sources.
pub fn pull_sources(plan: &SourcePlan, workflow: &str, generation: u64) -> Vec<PullSource> {
    let SourceOpener::Pull(factory) = &plan.opener else {
        return Vec::new();
    };
    let mut members = factory.members();
    if members.is_empty() {
        members.push((plan.id.clone(), factory.clone()));
    }

    members
        .into_iter()
        .map(|(source, factory)| PullSource {
            factory,
            context: SourceContext {
                workflow: workflow.into(),
                source,
                generation,
            },
        })
        .collect()
}
