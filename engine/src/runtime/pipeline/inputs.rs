//! Sets up the inputs of a workflow.

use std::sync::Arc;

use hermod_sdk::{PushSource, SourceFactory, SourceOpener};
use tokio_util::sync::CancellationToken;

use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress},
    dead_letter::coordinator::ReplayCoordinator,
    ingest::{
        idempotency::IdempotencyStore,
        ingress::{self, BackpressureReporter, Ingress, IngressGate},
        stamp::IngestStamper,
    },
    observe::status::WorkflowStatusReporter,
    plan::{AcknowledgmentLevel, ExecutionPlan},
    runtime::{options::EngineOptions, takeover::StartError},
};

/// The pull source, if any, and the ingresses for pushed messages.
pub(super) type PipelineInputs = (Option<Arc<dyn SourceFactory>>, Vec<Ingress>);

pub(super) fn open_inputs(
    plan: &ExecutionPlan,
    buffer: &WorkflowBuffer,
    progress: &Arc<DeliveryProgress>,
    replay_coordinator: &Arc<ReplayCoordinator>,
    status: &WorkflowStatusReporter,
    options: &EngineOptions,
    stopped: &CancellationToken,
) -> Result<PipelineInputs, StartError> {
    let push_inputs = plan.source.push_inputs();
    let settings = &plan.options.idempotency;
    let idempotency = match buffer {
        WorkflowBuffer::File(file) if settings.enabled && !push_inputs.is_empty() => {
            let repeats = &options.metrics.idempotency_repeats;
            Some(Arc::new(IdempotencyStore::new(
                plan.id.clone(),
                settings.clone(),
                file.clone(),
                !plan.options.buffer_location.is_remote(),
                repeats.with_label_values(&[&*plan.id]),
                stopped.clone(),
            )))
        }
        _ => None,
    };
    let ingresses = push_inputs.into_iter().filter_map(|(source_step, opener)| {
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
                    stamper: IngestStamper::new(
                        &plan.id,
                        &options.metrics,
                        options.idempotency_required,
                    ),
                    idempotency: idempotency.clone(),
                    // At level `durable`, a message is safe in the log regardless of the sinks.
                    gate: IngressGate::new(plan.acknowledge == AcknowledgmentLevel::Durable),
                    replay_coordinator: replay_coordinator.clone(),
                    backpressure: BackpressureReporter::new(
                        status.clone(),
                        source_step.clone().unwrap_or_default(),
                    ),
                    source_step,
                    stopped: stopped.clone(),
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
