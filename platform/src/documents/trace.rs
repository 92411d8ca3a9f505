//! Dry-runs a message through a workflow, and returns the trace in its API representation.

use hermod_api::platform::{
    DocumentDiagnostic, MessageView, TraceError, TraceOutcome, TraceOutput, TraceStep,
    WorkflowTraceView,
};
use hermod_engine::{DryRunOutput, DryRunStep};
use hermod_sdk::Message;
use serde_json::Value;

use super::catalog;

/// Traces a message through a workflow's graph, without decrypting the document's secrets.
pub(crate) fn trace_message(
    workflow: &Value,
    message: Message,
) -> Result<WorkflowTraceView, Vec<DocumentDiagnostic>> {
    let mut workflow = workflow.clone();
    catalog::replace_secrets(&mut workflow);
    let trace = hermod_engine::trace(&workflow, message);
    let trace = trace.map_err(|problems| {
        let problems = problems.iter();
        problems
            .map(|problem| catalog::to_diagnostic(problem, false))
            .collect::<Vec<_>>()
    })?;
    Ok(WorkflowTraceView {
        steps: trace.steps.into_iter().map(to_trace_step).collect(),
        sinks: trace.sinks.iter().map(ToString::to_string).collect(),
        more: trace.more,
    })
}

fn to_trace_step(step: DryRunStep) -> TraceStep {
    let outcome = match (step.kind, &step.failure) {
        ("sink", _) => TraceOutcome::Delivered,
        (_, Some(_)) => TraceOutcome::Failed,
        (_, None) if step.outputs.is_empty() => TraceOutcome::Dropped,
        (_, None) => TraceOutcome::Passed,
    };
    let pointer = step.pointer;
    TraceStep {
        node: step.node.to_string(),
        kind: step.kind.to_owned(),
        input: MessageView::of(&step.input),
        outputs: step.outputs.iter().map(to_trace_output).collect(),
        outcome,
        error: step.failure.map(|message| TraceError {
            message,
            pointer: Some(pointer),
        }),
    }
}

fn to_trace_output(output: &DryRunOutput) -> TraceOutput {
    TraceOutput {
        edge: output.edge.as_ref().map(ToString::to_string),
        branch: output.branch.map(str::to_owned),
        message: MessageView::of(&output.message),
    }
}
