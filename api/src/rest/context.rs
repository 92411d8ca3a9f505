//! The state that handlers share.

use std::{
    net::SocketAddr,
    ops::Deref,
    sync::{Arc, LazyLock, OnceLock},
    time::Duration,
};

use hermod_model::resources::{EditPlan, EditRequest};
use hermod_storage::{
    ObjectKind, Revision,
    registry::{AuditAction, MetadataRegistry, RegistryEntity, RegistryError},
};
use serde_json::Value;
use tokio::{sync::Semaphore, time::timeout};

use super::{
    cors::{AllowedOrigins, HstsOptions},
    login_audit::LoginAudit,
    options::ApiOptions,
    permission::RoutePermission,
    status_cache::WorkflowStatusCache,
    validation::RequestValidators,
};
use crate::{
    access::{LoginRateLimiter, PasswordService},
    platform::PlatformServices,
};

/// A save does not wait longer than this for the owner's plan.
const OWNER_TIMEOUT: Duration = Duration::from_secs(3);

/// The context passed to every handler.
pub(crate) struct ApiContext {
    /// For a scoped token, this registry can write only the objects in scope.
    pub(super) registry: MetadataRegistry,
    pub(super) services: Arc<ApiServices>,
}

impl ApiContext {
    /// Returns a stored workflow, or fails if it does not exist.
    pub(super) async fn workflow(&self, id: &str) -> Result<RegistryEntity, RegistryError> {
        self.registry.get(ObjectKind::Workflow, id).await
    }

    /// Returns the owner's plan for an edit of a workflow, or an unchecked one if it does not answer.
    pub(super) async fn plan_edit(
        &self,
        id: &str,
        bundle: &Value,
        request: &EditRequest,
    ) -> EditPlan {
        let plan = self.platform.workflows.plan_edit(id, bundle, request);
        timeout(OWNER_TIMEOUT, plan).await.unwrap_or_default()
    }

    /// Records an action on a workflow in the audit log.
    pub(super) async fn audit_workflow(
        &self,
        id: &str,
        action: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.registry.record(action.draft_of("workflow", id)).await
    }
}

impl Deref for ApiContext {
    type Target = ApiServices;

    fn deref(&self) -> &ApiServices {
        &self.services
    }
}

/// The part of [`ApiContext`] that is the same for every caller.
pub(crate) struct ApiServices {
    pub(super) options: Arc<ApiOptions>,
    pub(super) hsts: HstsOptions,
    pub(super) origins: AllowedOrigins,
    pub(super) platform: PlatformServices,
    pub(super) passwords: PasswordService,
    pub(super) login_limiter: LoginRateLimiter,
    pub(super) login_audit: LoginAudit,
    pub(super) validators: RequestValidators,
    pub(super) registration_token: Option<String>,
    pub(super) stream_permits: Arc<Semaphore>,
    pub(super) trace_permits: Arc<Semaphore>,
    pub(super) upload_permits: Semaphore,
    pub(super) preview_permits: Semaphore,
    pub(super) status_cache: WorkflowStatusCache,
    pub(super) ingress_address: Arc<OnceLock<IngressAddresses>>,
    pub(super) permissions: Vec<RoutePermission>,
    pub(super) openapi_document: LazyLock<Value>,
}

/// The dedicated ingress addresses, with the ports that were actually bound.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IngressAddresses {
    /// The address for webhooks and GraphQL.
    pub(crate) http: Option<SocketAddr>,
    /// The address for gRPC.
    pub(crate) grpc: Option<SocketAddr>,
}
