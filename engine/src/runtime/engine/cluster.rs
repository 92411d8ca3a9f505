//! The engine's part in the cluster buffer: running workflows on replicated logs, and exporting
//! those that move there.

use std::{
    collections::HashMap,
    sync::MutexGuard,
    time::{Duration, Instant},
};

use bytes::Bytes;
use hermod_wal::Log;
use tokio_util::sync::CancellationToken;

use super::Engine;
use crate::{
    buffer::{
        migration::{self, MigrationError, WorkflowManifest},
        ownership::WorkflowOwnership,
        remote::record::RemoteBufferRecord,
    },
    plan::WorkflowPlan,
    runtime::{cluster_log::ClusterLog, pipeline::Workflow, takeover::StartError},
    storage::keys,
};

/// How long after its last read a migration is assumed to be going on.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(30);

impl Engine {
    /// Registers a replicated log that this node may write to. Until it is detached, the dead
    /// letters of its workflows are available through this engine, even while they are stopped.
    ///
    /// `revoked` must be canceled before the log fails because another node may take it over. Its
    /// workflows then stop instead of failing.
    pub fn attach_cluster_log(&self, log: Log, revoked: CancellationToken) -> ClusterLog {
        let cluster_log = ClusterLog::new(log, revoked);
        self.lock_cluster_logs().push(cluster_log.clone());
        cluster_log
    }

    /// Unregisters a replicated log.
    pub fn detach_cluster_log(&self, cluster_log: &ClusterLog) {
        self.lock_cluster_logs()
            .retain(|attached| !attached.is(cluster_log));
    }

    /// Returns the attached replicated logs.
    pub fn cluster_logs(&self) -> Vec<ClusterLog> {
        self.lock_cluster_logs().clone()
    }

    /// Returns the attached replicated log that holds a workflow's data, if there is one.
    pub fn cluster_log(&self, workflow: &str) -> Option<ClusterLog> {
        let attached = self.lock_cluster_logs();
        attached.iter().find(|log| log.holds(workflow)).cloned()
    }

    fn lock_cluster_logs(&self) -> MutexGuard<'_, Vec<ClusterLog>> {
        self.inner.cluster_logs.lock()
    }

    /// Takes over a workflow whose data is in a replicated log, and continues where its previous
    /// owner stopped.
    ///
    /// # Errors
    /// See [`Engine::start_owned_after`].
    pub async fn start_replicated(
        &self,
        plan: WorkflowPlan,
        ownership: WorkflowOwnership,
        cluster_log: &ClusterLog,
        previous: Option<&RemoteBufferRecord>,
    ) -> Result<Workflow, StartError> {
        self.take_over(plan, Some(ownership), Some(cluster_log), previous)
            .await
    }

    /// Pauses and resumes the sinks of an orphaned buffer's drain to match those of its workflow.
    pub fn sync_paused_sinks(&self, drain: &Workflow) {
        let paused = self.paused().get(drain.id()).cloned();
        drain.pause_sinks(&paused.unwrap_or_default());
    }

    /// Describes what the node's log holds for a workflow, so that it can be
    /// [imported](ClusterLog::import) elsewhere.
    ///
    /// # Errors
    /// Fails while the workflow is running.
    pub fn export_manifest(&self, workflow: &str) -> Result<WorkflowManifest, MigrationError> {
        let running = self.ensure_not_running(workflow);
        running.map_err(|error| MigrationError::Source(error.to_string()))?;
        let log = self.inner.options.log.as_ref();
        Ok(log.map_or_else(Default::default, |log| {
            WorkflowManifest::read(log, workflow)
        }))
    }

    /// Reads some records of a stream in a manifest, starting at `from`.
    ///
    /// # Errors
    /// Fails if they are damaged or no longer exist.
    pub async fn export_records(
        &self,
        stream: &str,
        from: u64,
    ) -> Result<Vec<Bytes>, MigrationError> {
        if let Some(workflow) = keys::scope_of(stream) {
            self.exports().insert(workflow.to_owned(), Instant::now());
        }

        let (Some(log), stream) = (self.inner.options.log.clone(), stream.to_owned()) else {
            return Ok(Vec::new());
        };
        let read =
            tokio::task::spawn_blocking(move || migration::read_records(&log, &stream, from));
        read.await
            .map_err(|error| MigrationError::Source(error.to_string()))?
    }

    pub(super) fn is_exporting(&self, workflow: &str) -> bool {
        self.exports().contains_key(workflow)
    }

    fn exports(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        let mut exports = self.inner.exports.lock();
        exports.retain(|_, read_at| read_at.elapsed() < EXPORT_TIMEOUT);
        exports
    }

    /// Removes a workflow's data from the node's log, after it has been copied.
    ///
    /// # Errors
    /// Fails if the data no longer has the digest of the manifest that was copied.
    pub async fn remove_exported(
        &self,
        workflow: &str,
        digest: [u8; 32],
    ) -> Result<(), MigrationError> {
        let Some(log) = self.log() else { return Ok(()) };
        let _guard = self.lock_dead_letters(workflow).await;
        if self.export_manifest(workflow)?.digest() != digest {
            let reason = "its data changed while it was being copied";
            return Err(MigrationError::Source(reason.to_owned()));
        }
        let removal = log.write(|batch| migration::remove_workflow(log.log(), workflow, batch));
        removal.await?;
        self.exports().remove(workflow);
        self.inner.dead_letter_queues.remove(workflow);
        Ok(())
    }
}
