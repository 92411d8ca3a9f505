//! Decides whether a push request with an unknown outcome can be passed to the next owner.

use std::{collections::HashMap, sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_engine::ResendCheck;
use hermod_model::document::BundleRef;
use hermod_sdk::{PushProtocol, PushRequest};
use hermod_storage::ObjectKind;
use tokio::{sync::Mutex, time::Instant};

use crate::{
    base::assignment,
    cluster_buffer::placement,
    context::PlatformContext,
    documents::{catalog, compatibility::CLUSTER_BUFFER, paths::WorkflowEndpoint},
};

/// How long a workflow's definition is reused. The requests in flight on an owner all fail at once.
const CACHE_TTL: Duration = Duration::from_millis(500);

type CachedCheck = (Instant, Option<Arc<ResendCheck>>);

/// The checks of the workflows that recently lost an owner.
#[derive(Default)]
pub(crate) struct ResendPolicy(Mutex<HashMap<String, CachedCheck>>);

impl ResendPolicy {
    /// Returns whether every owner of the request's workflow would store it at most once.
    pub(crate) async fn allows(
        &self,
        context: &PlatformContext,
        protocol: PushProtocol,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> bool {
        let endpoint = WorkflowEndpoint::Path(protocol, request.path.to_owned());
        let Some(workflow) = context.paths.workflow(&endpoint) else {
            return false;
        };
        let mut checks = self.0.lock().await;
        checks.retain(|_, (loaded_at, _)| loaded_at.elapsed() < CACHE_TTL);
        let check = if let Some((_, check)) = checks.get(&workflow) {
            check.clone()
        } else {
            let check = load(context, &workflow).await.map(Arc::new);
            checks.insert(workflow, (Instant::now(), check.clone()));
            check
        };
        drop(checks);
        check.is_some_and(|check| check.allows(protocol, request, body))
    }
}

async fn load(context: &PlatformContext, workflow: &str) -> Option<ResendCheck> {
    let registry = context.registry();
    let entity = registry.find(ObjectKind::Workflow, workflow).await.ok()??;
    let bundle = registry.bundle_of(&entity.document).await.ok()?;
    let mut bundle = context.decrypt_bundle(bundle).ok()?;
    let is_placed = placement::is_placed(registry, workflow).await.ok()?;
    let is_pinned = !matches!(assignment::bundle_pin(&bundle), Ok(None));
    if is_placed && !is_pinned {
        BundleRef::default_to_cluster_buffer(&mut bundle);
    }
    let plan = catalog::check(&bundle).ok()?.plan;
    // An older member could own a workflow with a remote buffer, and stores no keys.
    let has_keys = if plan.uses_cluster_buffer() {
        is_placed
    } else {
        context.compatibility.all_support(CLUSTER_BUFFER)
    };
    ResendCheck::new(&plan).filter(|_| has_keys)
}
