//! Shows orphaned backlogs in the status and metrics of their workflows, including those that keep
//! a workflow's owner from delivering.

use std::{
    collections::{BTreeMap, HashMap, hash_map::Entry},
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_api::platform::{
    ConnectorOutageStatus,
    extended::{ExtendedSinkState, ExtendedWorkflowStatus},
};
use hermod_model::operations::Remedy;
use prometheus::IntGaugeVec;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::moved_backlog;
use crate::{
    base::mutex::lock,
    context::PlatformContext,
    scheduler::{
        backlogs, former_owners,
        handover::{self, HandoverRecord, WAIT_INTERVAL},
    },
};

/// Interval between counts of the orphaned messages.
const COUNT_INTERVAL: Duration = Duration::from_secs(2);

/// Numbers of orphaned messages, by node name.
type StrandedCounts = BTreeMap<String, u64>;

/// What this worker knows about orphaned backlogs, by workflow.
pub(super) struct BacklogStatus {
    stranded: Mutex<HashMap<String, StrandedCounts>>,
    waits: Mutex<HashMap<String, HandoverWait>>,
    gauge: IntGaugeVec,
}

#[derive(Clone)]
struct HandoverWait {
    /// The oldest backlog that a workflow is waiting for.
    older: HandoverRecord,
    since_ms: u64,
    /// The sinks that deliver it, if their node answers.
    sinks: Vec<ExtendedSinkState>,
}

impl HandoverWait {
    fn explain(&self, sink: &mut ExtendedSinkState) {
        let node = &self.older.node_name;
        let tells_keys = self.older.has_more_keys && !self.sinks.is_empty();
        let knows_keys = self.older.keys.is_some() || tells_keys;
        let extent = if knows_keys { " of some keys" } else { "" };
        let former = self.sinks.iter().find(|former| former.id == sink.id);
        let failure = former.and_then(|former| former.trouble.as_ref());
        let cause = match (former, failure) {
            (_, Some(failure)) => format!(", and they fail there: {}", failure.blocked),
            (Some(_), None) if is_unhindered(sink) => return,
            (Some(_), None) => String::new(),
            (None, _) => {
                ", which needs both that node and the sink to be up. If the node will not \
                          return, declare its backlog lost"
                    .to_owned()
            }
        };

        sink.trouble = Some(ConnectorOutageStatus {
            blocked: format!("node `{node}` must deliver its older messages{extent} first{cause}"),
            blocked_since_ms: self.since_ms,
            blocked_latest_ms: self.since_ms,
            failures: 0,
        });
        sink.more.catch_up_ms = None;

        let Some(former) = former.filter(|_| sink.more.blocking_seq.is_none()) else {
            return;
        };
        if let Some(text) = &former.more.bottleneck {
            sink.more.bottleneck = Some(format!("on node `{node}`, {text}"));
        }
        if former.more.remedies.contains(&Remedy::Unblock) {
            sink.more.blocking_seq = former.more.blocking_seq;
            sink.more.remedies.push(Remedy::Unblock);
        }
    }
}

/// Returns whether a queue has begun to hand out messages, and holds no key.
fn is_unhindered(sink: &ExtendedSinkState) -> bool {
    sink.more.queue.is_some() && sink.more.bottleneck.is_none()
}

/// Removes a workflow's wait from its status when dropped.
struct WaitGuard<'a>(&'a BacklogStatus, &'a str);

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        lock(&self.0.waits).remove(self.1);
    }
}

impl BacklogStatus {
    pub(super) fn new(gauge: IntGaugeVec) -> Self {
        Self {
            stranded: Mutex::default(),
            waits: Mutex::default(),
            gauge,
        }
    }

    /// Waits until all backlogs that precede a workflow's `stream` have been delivered (I4).
    pub(super) async fn wait_for_older(
        &self,
        context: &PlatformContext,
        workflow: &str,
        stream: &str,
    ) {
        let _guard = WaitGuard(self, workflow);
        if let Err(error) = moved_backlog::forget(context, workflow, stream).await {
            tracing::debug!(workflow, %error, "cannot clear the record of a migrated backlog");
        }

        let show = |sinks: Vec<ExtendedSinkState>| {
            if let Some(wait) = lock(&self.waits).get_mut(workflow) {
                wait.sinks = sinks;
            }
        };
        tokio::select! {
            biased;
            () = self.follow_older(context, workflow, stream) => {}
            () = former_owners::exchange_status(context, workflow, stream, show) => {}
        }
    }

    async fn follow_older(&self, context: &PlatformContext, workflow: &str, stream: &str) {
        let since_ms = context.store().now_ms();
        loop {
            match handover::older_backlog(context, workflow, stream).await {
                Ok(None) => return,
                Ok(Some(older)) => match lock(&self.waits).entry(workflow.to_owned()) {
                    Entry::Occupied(mut wait) => wait.get_mut().older = older,
                    Entry::Vacant(wait) => {
                        tracing::info!(
                            workflow,
                            node = older.node_name,
                            stream = older.stream,
                            "waiting for the previous owner to deliver its backlog"
                        );
                        wait.insert(HandoverWait {
                            older,
                            since_ms,
                            sinks: Vec::new(),
                        });
                    }
                },
                Err(error) => {
                    tracing::debug!(workflow, %error, "cannot read older backlogs; retrying");
                }
            }
            sleep(WAIT_INTERVAL).await;
        }
    }

    /// Marks the sinks of a workflow as blocked if it is waiting for an older backlog.
    pub(super) fn explain_wait(&self, status: &mut ExtendedWorkflowStatus) {
        let Some(wait) = lock(&self.waits).get(&status.workflow).cloned() else {
            return;
        };
        for sink in &mut status.sinks {
            if sink.trouble.is_none() {
                wait.explain(sink);
            }
        }
    }

    /// Returns the number of a workflow's orphaned messages, if it has any.
    pub(super) fn orphaned_messages(&self, workflow: &str) -> Option<u64> {
        let total: u64 = lock(&self.stranded).get(workflow)?.values().sum();
        (total > 0).then_some(total)
    }

    /// Returns a warning if a workflow has orphaned messages.
    pub(super) fn stranded_warning(&self, workflow: &str) -> Option<String> {
        let stranded = lock(&self.stranded);
        let counts = stranded.get(workflow).filter(|counts| !counts.is_empty())?;
        let counts = counts
            .iter()
            .map(|(node, count)| format!("{count} on node `{node}`"));
        Some(format!(
            "Acknowledged messages are stranded in orphaned backlogs: {}. If a node will not return, declare its backlog lost on the Cluster page",
            counts.collect::<Vec<_>>().join(", ")
        ))
    }

    /// Keeps the counts up to date until `stop` is cancelled.
    pub(super) async fn follow(
        self: Arc<Self>,
        context: Arc<PlatformContext>,
        stop: CancellationToken,
    ) {
        let follow = async {
            loop {
                if let Some(counts) = count_stranded(&context).await {
                    self.set_stranded(counts);
                }
                sleep(COUNT_INTERVAL).await;
            }
        };
        let _: Option<()> = stop.run_until_cancelled(follow).await;
    }

    fn set_stranded(&self, current: HashMap<String, StrandedCounts>) {
        let mut stranded = lock(&self.stranded);
        for workflow in stranded.keys().filter(|id| !current.contains_key(*id)) {
            // This fails only if the series does not exist.
            drop(self.gauge.remove_label_values(&[workflow]));
        }
        for (workflow, counts) in &current {
            let total: u64 = counts.values().sum();
            let gauge = self.gauge.with_label_values(&[workflow]);
            gauge.set(total.cast_signed());
        }
        *stranded = current;
    }
}

/// Counts the orphaned messages of active workflows that have not been declared lost. A workflow
/// that runs on this node is listed even if it has none. Returns `None` if the store cannot be read.
async fn count_stranded(context: &PlatformContext) -> Option<HashMap<String, StrandedCounts>> {
    let running = context.engine.workflows().into_iter();
    let running = running.map(|workflow| (workflow.id().to_string(), StrandedCounts::new()));
    let mut stranded: HashMap<_, _> = running.collect();
    stranded.extend(backlogs::stranded_messages(context).await.ok()?);
    Some(stranded)
}
