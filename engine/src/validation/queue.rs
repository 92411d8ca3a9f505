//! What a workflow with a `queue` sink must satisfy.

use std::collections::HashSet;

use crate::plan::{BufferPlan, ExecutionPlan, ValidationReport};

pub(super) fn check(plan: &ExecutionPlan, report: &mut ValidationReport) {
    // I3: no consumer would ever see what is written to it.
    for sink in plan
        .auxiliary_sinks
        .iter()
        .filter(|sink| sink.factory.queue().is_some())
    {
        report.error(
            "/workflow",
            format!(
                "sink `{}` is a queue, which can hold neither dead letters nor a buffer",
                sink.id
            ),
        );
    }

    let mut names = HashSet::new();
    for sink in &plan.sinks {
        let Some(queue) = sink.factory.queue() else {
            continue;
        };
        let name = queue.name;

        if matches!(plan.buffer, BufferPlan::Ring { .. }) {
            report.error("/workflow/buffer/type", format!("queue `{name}` keeps its messages in the buffer, but a `ring` is in memory; use `file`"));
        }
        if plan.options_of(&sink.id).rate_limit.is_some() {
            report.error(
                "/sinks",
                format!(
                    "queue `{name}` cannot have a `rate_limit`, because its consumers set the pace"
                ),
            );
        }
        if !names.insert(name.clone()) {
            report.error("/sinks", format!("two sinks have the queue name `{name}`"));
        }
    }
}
