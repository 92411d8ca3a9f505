//! Cluster-wide singleton tasks, each run by the node that holds its lease.

mod alerts;
mod audit_export;
mod audit_retention;
mod buffer_monitor;
mod notices;
mod snapshot;
mod vitals;

use std::{sync::Arc, time::Duration};

use hermod_engine::TaskGroup;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::context::PlatformContext;

pub(crate) use vitals::VitalsReporter;

/// A singleton task owned by this node, with the epoch that fences its writes (I5).
struct SingletonLease {
    context: Arc<PlatformContext>,
    lease: &'static str,
    epoch: u64,
}

impl SingletonLease {
    /// Returns the lease name and epoch that guard all of the task's writes.
    fn lease(&self) -> (&'static str, u64) {
        (self.lease, self.epoch)
    }
}

/// Spawns all singleton tasks, and this node's health reporter and buffer monitor.
pub(crate) fn spawn_all(context: &Arc<PlatformContext>, vitals: VitalsReporter, tasks: &TaskGroup) {
    let stop = tasks.cancelled().clone();
    tasks.spawn("vitals", vitals.run(context.clone(), stop.clone()));
    if context.metadata.is_remote() {
        return;
    }
    match buffer_monitor::BufferMonitor::new(context.clone()) {
        Ok(monitor) => {
            let stop = stop.clone();
            tasks.spawn("buffer monitor", async move {
                stop.run_until_cancelled(monitor.run()).await;
            });
        }
        Err(error) => tracing::error!(%error, "cannot register the cluster buffer's metrics"),
    }
    let alerts_runner = SingletonRunner::new(context, "duty/alerts", &stop);
    tasks.spawn("alerts", async move {
        alerts_runner
            .run(async |singleton| alerts::run(singleton).await)
            .await;
    });
    let notices_runner = SingletonRunner::new(context, "duty/notices", &stop);
    tasks.spawn("notices", async move {
        notices_runner
            .run(async |singleton| notices::send(singleton).await)
            .await;
    });
    let audit_export_runner = SingletonRunner::new(context, "duty/journal", &stop);
    tasks.spawn("audit log export", async move {
        audit_export_runner
            .run(async |singleton| {
                tokio::select! {
                    () = audit_export::run(singleton) => {}
                    () = audit_retention::run(&singleton.context) => {}
                }
            })
            .await;
    });
}

/// Acquires a singleton task's lease whenever it is available.
struct SingletonRunner {
    context: Arc<PlatformContext>,
    lease: &'static str,
    stop: CancellationToken,
}

impl SingletonRunner {
    fn new(context: &Arc<PlatformContext>, lease: &'static str, stop: &CancellationToken) -> Self {
        Self {
            context: context.clone(),
            lease,
            stop: stop.clone(),
        }
    }

    /// Runs the task while this node holds the lease, and stands by while another node does.
    async fn run(&self, work: impl AsyncFn(&SingletonLease)) {
        let leases = &self.context.leases;
        while !self.stop.is_cancelled() {
            if let Ok(Some(acquired)) = leases.acquire(self.lease).await {
                let singleton = SingletonLease {
                    context: self.context.clone(),
                    lease: self.lease,
                    epoch: acquired.grant.epoch,
                };
                tokio::select! {
                    () = work(&singleton) => {}
                    () = acquired.lost.cancelled() => {}
                    () = self.stop.cancelled() => {}
                }
                leases.release(self.lease).await;
            }
            let pause = (self.context.ttl / 2).min(Duration::from_secs(5));
            self.stop.run_until_cancelled(sleep(pause)).await;
        }
    }
}
