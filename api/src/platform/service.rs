//! The five traits through which the API accesses its node.

mod cluster;
mod connectors;
mod dead_letters;
mod secrets;
mod workflows;

use std::sync::Arc;

pub use cluster::ClusterService;
pub use connectors::ConnectorService;
pub use dead_letters::DeadLetterService;
pub use secrets::SecretService;
pub use workflows::{EndpointClaim, WorkflowService};

/// A node and its cluster, as seen by the API. Pass it to
/// [`RestApi::with_services`](crate::RestApi::with_services).
///
/// Methods that involve other nodes are `async` and time out within a few seconds. The caller is
/// responsible for authorization and for audit logging, except that
/// [`ClusterService::declare_lost`] and [`DeadLetterService::start_job`] write their own audit
/// entries.
#[derive(Clone)]
#[non_exhaustive]
pub struct PlatformServices {
    /// Validates, observes and controls workflows.
    pub workflows: Arc<dyn WorkflowService>,
    /// Lists, replays and discards the dead letters of all nodes.
    pub dead_letters: Arc<dyn DeadLetterService>,
    /// Describes the available connectors, and validates and tests sources and sinks.
    pub connectors: Arc<dyn ConnectorService>,
    /// Describes and administers this node, its metadata store and its cluster.
    pub cluster: Arc<dyn ClusterService>,
    /// Encrypts and decrypts values with the store encryption key.
    pub secrets: Arc<dyn SecretService>,
}

impl PlatformServices {
    /// Uses one backend for all five services. Assign to a field to replace one of them.
    pub fn new<B>(backend: Arc<B>) -> Self
    where
        B: WorkflowService + DeadLetterService + ConnectorService + ClusterService + SecretService,
    {
        Self {
            workflows: backend.clone(),
            dead_letters: backend.clone(),
            connectors: backend.clone(),
            cluster: backend.clone(),
            secrets: backend,
        }
    }
}
