//! Records in the audit log that a workflow has drained its dead letters without a user's request.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use hermod_engine::internal::{ReplayTrigger, take_automatic_replays};
use hermod_sdk::Text;
use hermod_storage::internal::AuditKind;
use serde_json::json;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::context::PlatformContext;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Timeout of one write to the store.
const TIMEOUT: Duration = Duration::from_secs(4);

/// A workflow gets this many entries per period, so that a flapping sink cannot fill the audit log
/// (I9). Further drains are summed up, and recorded when the period ends.
const ENTRIES_PER_PERIOD: u32 = 10;
const PERIOD: Duration = Duration::from_hours(1);

/// The drains that have yet to be recorded.
#[derive(Default)]
struct DrainRecorder {
    pending: BTreeMap<(Text, ReplayTrigger), u64>,
    /// Number of entries that each workflow has had in this period.
    recorded: HashMap<Text, u32>,
    is_failing: bool,
}

/// Records drains until `stop` is canceled, and then the remaining ones.
pub(super) async fn run(context: &PlatformContext, stop: &CancellationToken) {
    let mut recorder = DrainRecorder::default();
    let mut period_start = Instant::now();
    loop {
        let is_last = tokio::time::timeout(POLL_INTERVAL, stop.cancelled())
            .await
            .is_ok();
        if is_last || period_start.elapsed() >= PERIOD {
            recorder.recorded.clear();
            period_start = Instant::now();
        }

        recorder.record(context).await;
        if is_last {
            return;
        }
    }
}

impl DrainRecorder {
    /// Writes the entries that are due. What the store does not take is kept for the next call.
    async fn record(&mut self, context: &PlatformContext) {
        for replay in take_automatic_replays(&context.engine) {
            let key = (replay.workflow, replay.trigger);
            *self.pending.entry(key).or_default() += replay.count;
        }

        for (key, count) in self.pending.clone() {
            let (workflow, trigger) = &key;
            let entries = self.recorded.entry(workflow.clone()).or_default();
            if *entries >= ENTRIES_PER_PERIOD {
                continue;
            }

            let entry = AuditKind::DeadLetterDrain
                .of_node()
                .with("letters", count)
                .with("trigger", json!(trigger))
                .with("node", context.name.as_str())
                .draft_of("workflow", workflow);
            let error = match tokio::time::timeout(TIMEOUT, context.registry().record(entry)).await
            {
                Ok(Ok(_)) => {
                    *entries += 1;
                    self.pending.remove(&key);
                    self.is_failing = false;
                    continue;
                }
                Ok(Err(error)) => error.to_string(),
                Err(elapsed) => elapsed.to_string(),
            };

            if !self.is_failing {
                tracing::warn!(%workflow, error, "cannot record a drain of dead letters in the audit log; retrying");
            }
            self.is_failing = true;
            return;
        }
    }
}
