//! Plans in which one or several sources feed a stateful operator.

use std::sync::Arc;

use hermod_engine::{AcknowledgmentLevel, GraphDocument, WorkflowPlan};
use hermod_sdk::{
    Position, PositionError, Source, SourceContext, SourceFactory, SourceOpener, Text,
};
use serde_json::{Value, json};

use super::{MemorySink, MemorySource, OpenFuture, edge, node, plan, pull_source, sink_plan};

/// Connects the source steps `s0`, `s1`, … to the step `operator`, and that to a sink. The source
/// steps come first in the graph, and the operator comes last among the sinks.
pub(crate) fn operator_plan(
    sources: &[impl SourceFactory + Clone + 'static],
    kind: &str,
    config: &Value,
    sink: &MemorySink,
) -> WorkflowPlan {
    let mut members: Vec<(Text, Arc<dyn SourceFactory>)> = Vec::new();
    let mut nodes = Vec::new();
    let mut edges = vec![edge("operator", "to-out", "")];
    for (index, source) in sources.iter().enumerate() {
        let id = format!("s{index}");
        nodes.push(node(&id, "source", &id, json!({})));
        edges.push(edge(&id, "operator", ""));
        members.push((id.into(), Arc::new(source.clone())));
    }
    nodes.push(node("operator", kind, "", config.clone()));
    nodes.push(node("to-out", "sink", "out", json!({})));

    let mut source = pull_source(&MemorySource::default());
    source.id = "s0".into();
    source.node = "s0".into();
    source.opener = SourceOpener::Pull(match &members[..] {
        [(_, only)] => only.clone(),
        _ => Arc::new(SourceList(members)),
    });

    WorkflowPlan {
        acknowledge: AcknowledgmentLevel::Durable,
        graph: GraphDocument { nodes, edges },
        ..plan("w", source, vec![sink_plan("out", sink)])
    }
}

struct SourceList(Vec<(Text, Arc<dyn SourceFactory>)>);

impl SourceFactory for SourceList {
    fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
        unreachable!("the engine opens the members itself for an event-time operator")
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }

    fn members(&self) -> Vec<(Text, Arc<dyn SourceFactory>)> {
        self.0.clone()
    }
}
