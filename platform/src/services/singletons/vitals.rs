//! Health data that only a node itself can observe: disk usage and certificate expiry.

use std::{sync::Arc, time::Duration};

use hermod_api::Tls;
use hermod_host::{config::NodeConfig, node::NodeEndpoints};
use hermod_storage::{ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction};
use hermod_wal::{Log, LogWriteState};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::context::PlatformContext;

/// Key prefix of the reports; the node ID follows.
pub(super) const PREFIX: &str = ".vitals/";

/// Interval between measurements.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

/// An unchanged report is rewritten after this many milliseconds.
const REFRESH_MS: u64 = 300_000;

/// Reports older than this many milliseconds are ignored.
pub(super) const STALE_AFTER_MS: u64 = 3 * REFRESH_MS;

/// A node's health report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VitalsReport {
    pub(super) name: String,
    pub(super) disk_percent: Option<u64>,
    pub(super) quota_percent: Option<u64>,
    pub(super) certificate_ends_ms: Option<u64>,
}

/// Measures and publishes this node's health.
pub(crate) struct VitalsReporter {
    quota: Option<u64>,
    tls: Option<Tls>,
}

impl VitalsReporter {
    pub(crate) fn new(config: &NodeConfig, endpoints: &NodeEndpoints) -> Self {
        Self {
            quota: config.data_quota,
            tls: endpoints.tls.clone(),
        }
    }

    fn measure(&self, context: &PlatformContext) -> VitalsReport {
        let space = context.log.space().ok();
        let disk_percent = space.and_then(|space| {
            let used = space.total_bytes.saturating_sub(space.available_bytes);
            (used * 100).checked_div(space.total_bytes)
        });
        let quota = self.quota.filter(|quota| *quota > 0);
        VitalsReport {
            name: context.name.clone(),
            disk_percent,
            quota_percent: quota.map(|quota| quota_percent(&context.log, quota)),
            certificate_ends_ms: self.tls.as_ref().map(|tls| tls.expires_at() * 1_000),
        }
    }

    /// Publishes the report whenever it changes, until `stop` is cancelled.
    pub(super) async fn run(self, context: Arc<PlatformContext>, stop: CancellationToken) {
        let key = ObjectKey::new(
            ObjectKind::Setting,
            format!("{PREFIX}{}", context.node_hex()),
        );
        let mut last_published: Option<(VitalsReport, u64)> = None;
        loop {
            let (report, now_ms) = (self.measure(&context), context.store().now_ms());
            let is_current = |(previous, published_ms): &(VitalsReport, u64)| {
                *previous == report && now_ms < published_ms + REFRESH_MS
            };
            if !last_published.as_ref().is_some_and(is_current) {
                let document = json!(report).to_string();
                let transaction =
                    StoreTransaction::new().put(key.clone(), ObjectPrecondition::Any, document);
                if context.registry().commit(transaction).await.is_ok() {
                    last_published = Some((report, now_ms));
                }
            }
            if stop
                .run_until_cancelled(sleep(SAMPLE_INTERVAL))
                .await
                .is_none()
            {
                return;
            }
        }
    }
}

/// A log is full once its next segment does not fit, which can be an eighth below its quota. If it
/// is full much earlier, the disk is the cause.
fn quota_percent(log: &Log, quota: u64) -> u64 {
    let percent = log.stats().disk_bytes.saturating_mul(100) / quota;
    let is_full = matches!(log.state(), LogWriteState::Full { .. });
    if is_full && percent >= 75 {
        100
    } else {
        percent
    }
}
