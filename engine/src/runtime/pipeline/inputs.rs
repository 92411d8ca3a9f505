//! Sets up the inputs of a workflow.

use std::sync::Arc;

use hermod_sdk::{PushSource, SourceFactory, SourceOpener};
use tokio_util::sync::CancellationToken;

use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress},
    dead_letter::coordinator::ReplayCoordinator,
    ingest::{
        ingress::{self, BackpressureReporter, Ingress, IngressGate},
        stamp::IngestStamper,
    },
    observe::status::WorkflowStatusReporter,
    plan::{AcknowledgmentLevel, WorkflowPlan},
    runtime::{options::EngineOptions, takeover::StartError},
};

/// The pull source, if any, and the ingresses for pushed messages.
pub(super) type PipelineInputs = (Option<Arc<dyn SourceFactory>>, Vec<Ingress>);

pub(super) fn open_inputs(
    plan: &WorkflowPlan,
    buffer: &WorkflowBuffer,
    progress: &Arc<DeliveryProgress>,
    recovery: &Arc<ReplayCoordinator>,
    status: &WorkflowStatusReporter,
    options: &EngineOptions,
    ended: &CancellationToken,
) -> Result<PipelineInputs, StartError> {
    let ingresses = plan.push_inputs().into_iter().filter_map(|(node, opener)| {
        let SourceOpener::Push { protocol, open, .. } = opener else {
            return None;
        };
        let ingress = open()
            .map_err(StartError::Source)
            .map(|source: Arc<dyn PushSource>| {
                Ingress::new(ingress::IngressShared {
                    protocol,
                    source,
                    level: plan.acknowledge,
                    buffer: buffer.clone(),
                    progress: progress.clone(),
                    stamp: IngestStamper::new(
                        &plan.id,
                        &options.metrics,
                        options.idempotency_required,
                    ),
                    // At level `durable`, a message is safe in the log regardless of the sinks.
                    gate: IngressGate::new(plan.acknowledge == AcknowledgmentLevel::Durable),
                    recovery: recovery.clone(),
                    backpressure: BackpressureReporter::new(
                        status.clone(),
                        node.clone().unwrap_or_default(),
                    ),
                    node,
                    ended: ended.clone(),
                })
            });
        Some(ingress)
    });
    let ingresses = ingresses.collect::<Result<_, _>>()?;
    let pull_source = match &plan.source.opener {
        SourceOpener::Pull(factory) => Some(factory.clone()),
        SourceOpener::Push { .. } => None,
    };
    Ok((pull_source, ingresses))
}
