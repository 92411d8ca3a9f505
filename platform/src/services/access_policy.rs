//! Applies the access policy to this node's outbound connections, and warns if none is set (I10).

use std::time::Duration;

use hermod_api::AccessPolicy;
use hermod_engine::TaskGroup;
use hermod_sdk::access::allow_link_local_names;
use hermod_storage::registry::MetadataRegistry;

/// How quickly a policy change takes effect for name resolution.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// Applies the policy now, and refreshes it in the background.
pub(crate) async fn enforce(registry: &MetadataRegistry, tasks: &TaskGroup) {
    if apply(registry).await == Some(false) {
        tracing::warn!(
            "no access policy is set: Editors can use any file, environment variable and address that this node can reach; \
             set one under Settings, or with `PUT /api/settings/access_policy`"
        );
    }
    let (registry, stop) = (registry.clone(), tasks.cancelled().clone());
    tasks.spawn("access policy", async move {
        let pause = || stop.run_until_cancelled(tokio::time::sleep(REFRESH_INTERVAL));
        while pause().await.is_some() {
            stop.run_until_cancelled(apply(&registry)).await;
        }
    });
}

/// Returns whether there is a policy; `None` while the store cannot be read, in which case the last one stays in force.
async fn apply(registry: &MetadataRegistry) -> Option<bool> {
    let policy = AccessPolicy::load(registry).await.ok()?;
    allow_link_local_names(policy.as_ref().is_none_or(AccessPolicy::allows_link_local));
    Some(policy.is_some())
}
