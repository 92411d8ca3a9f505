//! Removes old entries from the audit log, if a retention is set.

use std::time::{Duration, UNIX_EPOCH};

use hermod_storage::{
    ObjectKind,
    internal::{AUDIT_RETENTION, expire_audit_entries},
    registry::RegistryError,
};
use tokio::time::sleep;

use crate::{base::worker_record::millis, context::PlatformContext};

const INTERVAL: Duration = Duration::from_secs(10);

/// Runs until the future is dropped.
pub(super) async fn run(context: &PlatformContext) {
    loop {
        if let Err(error) = expire(context).await {
            tracing::warn!(%error, "cannot remove expired audit log entries; will retry");
        }
        sleep(INTERVAL).await;
    }
}

async fn expire(context: &PlatformContext) -> Result<(), RegistryError> {
    let registry = context.registry();
    let setting = registry
        .latest(ObjectKind::Setting, AUDIT_RETENTION)
        .await?;
    let Some(retention) =
        setting.and_then(|setting| hermod_sdk::parse_duration(setting.text("value")?))
    else {
        return Ok(());
    };

    // One clock that is ahead must not remove entries.
    let now_ms = context
        .store()
        .now_ms()
        .min(millis(UNIX_EPOCH.elapsed().unwrap_or_default()));
    expire_audit_entries(registry, now_ms, millis(retention)).await
}
