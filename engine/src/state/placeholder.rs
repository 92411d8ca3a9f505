//! Represents stateful operators as sinks in a workflow plan.

use std::sync::Arc;

use hermod_model::document::WorkflowRef;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, Sink, SinkCapabilities, SinkContext, SinkDurability, SinkFactory, TableEventKind,
};
use serde_json::{Map, Value};

use crate::{
    graph,
    plan::{BatchPlan, DeliveryPlan, GraphDocument, RetryPlan, SinkPlan},
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// Future returned by the methods of a sink factory.
pub(super) type OperatorOpenFuture<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// Placeholder for a stateful operator in a plan. An [`OperatorRunner`](super::OperatorRunner)
/// replaces it when the workflow runs.
pub(crate) struct OperatorPlaceholder(&'static str);

impl OperatorPlaceholder {
    /// Returns a sink plan for each stateful step of a graph.
    pub(crate) fn sink_plans(document: &GraphDocument) -> Vec<SinkPlan> {
        let steps = document.nodes.iter();
        let stateful = steps.filter_map(|step| Some((step, graph::stateful_kind(&step.kind)?)));
        let plans = stateful.map(|(step, kind)| SinkPlan {
            id: step.id.as_str().into(),
            kind,
            factory: Arc::new(Self(kind)),
            delivery: DeliveryPlan {
                batch: BatchPlan {
                    // Each batch waits for a sync, so it takes all that its queue can hold.
                    messages: 16_384,
                    bytes: 4 << 20,
                    wait_ms: 0,
                },
                retry: RetryPlan {
                    max_retries: 0,
                    ..DeliveryPlan::default().retry
                },
                ..DeliveryPlan::default()
            },
        });
        plans.collect()
    }
}

/// Returns whether a workflow document has stateful operators that keep their state on the local
/// disk. Such a workflow cannot move to another node transparently.
pub fn has_local_state(workflow: &Map<String, Value>) -> bool {
    let workflow = WorkflowRef::from(workflow);
    let is_remote = matches!(workflow.buffer().kind(), Some("cluster" | "nats" | "kafka"));
    !is_remote
        && workflow
            .steps()
            .any(|step| graph::stateful_kind(step.kind()).is_some())
}

/// Returns the sink spec of a stateful operator.
pub(super) fn spec(kind: &'static str) -> ConnectorSpec {
    ConnectorSpec {
        kind,
        title: kind,
        summary: "Keeps state across messages.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Durable,
        // The operator's progress is stored in the same log, so it skips duplicates itself.
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        partial: false,
    }
}

/// Returns the sink terms, which let table events pass through the operator.
pub(super) fn terms() -> SinkCapabilities {
    SinkCapabilities::new().supporting(&[
        TableEventKind::Truncate,
        TableEventKind::SchemaChange,
        TableEventKind::SnapshotEnd,
    ])
}

impl SinkFactory for OperatorPlaceholder {
    fn spec(&self) -> ConnectorSpec {
        spec(self.0)
    }

    fn repeats(&self) -> DeliveryGuarantee {
        spec(self.0).repeats
    }

    fn open(&self, _: SinkContext) -> OperatorOpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let message = "a stateful operator can only be opened in a running workflow";
            Err(ConnectorError::new(ErrorKind::Internal, message))
        })
    }

    fn probe(&self) -> OperatorOpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn terms(&self) -> SinkCapabilities {
        terms()
    }
}

/// Removes the state of operators that are no longer in the workflow.
pub(crate) async fn remove_stale_state(
    log: &DataLog,
    workflow: &str,
    sinks: &[SinkPlan],
) -> Result<(), LogError> {
    let prefix = keys::operator_states(workflow);
    let streams = log.log().streams().into_iter();
    let removed = streams.filter(|stream| {
        let step_id = stream.name.strip_prefix(&prefix);
        step_id.is_some_and(|step_id| sinks.iter().all(|sink| *sink.id != *step_id))
    });
    let removed: Vec<_> = removed.collect();
    if removed.is_empty() {
        return Ok(());
    }
    for stream in &removed {
        tracing::warn!(workflow, stream = %stream.name, "removing the state of a step that is no longer in the workflow");
    }
    log.write_reserved(|batch| {
        for stream in &removed {
            batch.remove(stream.id);
        }
    })
    .await
}
