//! Resolves conflicts between this node's replicas and their groups.

use std::{fmt::Display, fs, io, path::PathBuf};

use async_trait::async_trait;
use hermod_api::ErrorCode;
use hermod_engine::{
    MigrationError,
    internal::{RecordDigest, SurvivingLog, salvage},
};
use hermod_host::{
    admin::audit_log::{AuditObject, LocalAuditLog},
    console::shell,
    data_dir::{CLUSTER_BUFFER_DIRECTORY, file_failure},
    error::CommandError,
};
use hermod_model::control::ConflictResolution;
use hermod_replication::internal::ConflictingReplica;
use hermod_storage::internal::AuditKind;
use hermod_storage::internal::{dismiss_kept_copy, kept_copies};
use hermod_wal::Log;
use serde_json::{Value, json};

use super::PlatformControlHandler;
use crate::{
    base::error::store_failure,
    cluster::{
        buffer_migration,
        peers::{self, PeerNode},
        rpc::buffer::BufferMigrationRequest,
    },
    cluster_buffer::conflicts::ConflictRecord,
    context::PlatformContext,
};

impl PlatformControlHandler {
    /// Gives up this node's replica of a group, after rescuing its messages if `deliver` is set.
    pub(super) async fn resolve_group_conflict(
        &self,
        audit_log: &LocalAuditLog<'_>,
        number: usize,
        deliver: bool,
    ) -> Result<Value, CommandError> {
        let buffer = &self.context.cluster_buffer;
        let _guard = buffer.resolution_lock.lock().await;
        let record = self
            .begin_resolution(audit_log, Some(number), deliver)
            .await?;
        let group = buffer
            .group(number)
            .ok_or_else(|| failed("this node has not started its replica"))?;

        let mut response = Value::Null;
        // An interrupted attempt may already have discarded the replica.
        if let Some(replica) = ConflictingReplica::find(&group).await.map_err(failed)? {
            if deliver {
                response = self.salvage_replica(number, &replica).await?;
            }
            replica.discard().await.map_err(failed)?;
        }

        buffer.clear_conflict(record).await.map_err(store_failure)?;
        Ok(response)
    }

    /// Accepts the loss of metadata changes, but not of messages. The metadata's copy is not deleted.
    pub(super) async fn dismiss_metadata(
        &self,
        audit_log: &LocalAuditLog<'_>,
    ) -> Result<Value, CommandError> {
        let _guard = self.context.cluster_buffer.resolution_lock.lock().await;
        let record = self.begin_resolution(audit_log, None, false).await?;

        let mut resolution = self.salvage_forgotten_replicas().await?;
        for path in kept_copies(self.raft()?) {
            let dismissed =
                dismiss_kept_copy(&path).map_err(|error| file_failure(&path, &error))?;
            resolution.kept.push(dismissed.display().to_string());
        }

        self.context
            .cluster_buffer
            .clear_conflict(record)
            .await
            .map_err(store_failure)?;
        Ok(json!(resolution))
    }

    /// Checks that the conflict exists, and writes the audit entry.
    async fn begin_resolution(
        &self,
        audit_log: &LocalAuditLog<'_>,
        group: Option<usize>,
        deliver: bool,
    ) -> Result<ConflictRecord, CommandError> {
        let record = ConflictRecord {
            node: self.raft()?.id(),
            group,
        };
        if !self
            .context
            .cluster_buffer
            .conflict_records()
            .await
            .contains(&record)
        {
            return Err(
                CommandError::new(ErrorCode::Conflict, "this node has no such conflict")
                    .with_hint("run the command on the node that `hermod cluster status` names"),
            );
        }

        let details = json!({"group": group, "deliver": deliver});
        audit_log
            .record(
                AuditKind::ClusterResolve,
                AuditObject::node(&self.context.name),
                details,
            )
            .await?;
        Ok(record)
    }

    async fn salvage_replica(
        &self,
        group: usize,
        replica: &ConflictingReplica,
    ) -> Result<Value, CommandError> {
        let context = &*self.context;
        let peer = peers::find(context, replica.leader().node)
            .await
            .ok_or_else(|| failed("the group's leader has left the cluster"))?;
        let leader = LeaderLog {
            context,
            peer,
            group,
        };

        let path = self.path_for_copy();
        let copy = replica.copy_to(&path).await;
        let mut resolution = ConflictResolution::default();
        self.salvage_copy(copy, path, &leader, &mut resolution)
            .await?;
        Ok(json!(resolution))
    }

    /// Rescues the messages of the buffer groups that were founded in the lost metadata.
    async fn salvage_forgotten_replicas(&self) -> Result<ConflictResolution, CommandError> {
        let buffer = &self.context.cluster_buffer;
        let mut resolution = ConflictResolution::default();

        for replica in buffer.forgotten_replicas().await.map_err(failed)? {
            let path = self.path_for_copy();
            let copy = replica.copy_to(&path).await;
            self.salvage_copy(copy, path, &EmptyLog, &mut resolution)
                .await?;

            let original = replica.set_aside().map_err(failed)?;
            resolution.kept.push(original.display().to_string());
        }
        Ok(resolution)
    }

    fn path_for_copy(&self) -> PathBuf {
        shell::unused_path(&self.directory.join(CLUSTER_BUFFER_DIRECTORY), "conflict")
    }

    /// Rescues the messages in the copy at `path`, and deletes it unless some remain there.
    async fn salvage_copy(
        &self,
        copy: io::Result<Log>,
        path: PathBuf,
        surviving: &dyn SurvivingLog,
        resolution: &mut ConflictResolution,
    ) -> Result<(), CommandError> {
        let report = match copy {
            Ok(copy) => {
                let report = salvage(&self.context.engine, &copy, surviving).await;
                drop(tokio::task::spawn_blocking(move || copy.close()).await);
                report.map_err(failed)
            }
            Err(error) => Err(file_failure(&path, &error)),
        };

        // I6: the messages in operator state exist nowhere else.
        if report.as_ref().is_ok_and(|report| report.held > 0) {
            resolution.kept.push(path.display().to_string());
        } else {
            drop(tokio::task::spawn_blocking(move || fs::remove_dir_all(path)).await);
        }

        let report = report?;
        let total = resolution.salvaged.get_or_insert_default();
        total.messages += report.messages;
        total.dead_letters += report.dead_letters;
        total.held += report.held;
        Ok(())
    }
}

fn failed(reason: impl Display) -> CommandError {
    CommandError::new(
        ErrorCode::Conflict,
        format!("cannot resolve the conflict: {reason}"),
    )
    .with_hint("check `hermod cluster status`, and run the command again")
}

/// Stands for a group of which the cluster has nothing.
struct EmptyLog;

#[async_trait]
impl SurvivingLog for EmptyLog {
    async fn digest(&self, _: &str, _: u64) -> Result<Option<RecordDigest>, MigrationError> {
        Ok(None)
    }
}

/// A buffer group's log, read through its leader.
struct LeaderLog<'a> {
    context: &'a PlatformContext,
    peer: PeerNode,
    group: usize,
}

#[async_trait]
impl SurvivingLog for LeaderLog<'_> {
    async fn digest(
        &self,
        stream: &str,
        from: u64,
    ) -> Result<Option<RecordDigest>, MigrationError> {
        let request = BufferMigrationRequest::RecordDigest {
            group: self.group,
            stream: stream.to_owned(),
            from,
        };
        buffer_migration::call(self.context, Some(&self.peer), request)
            .await
            .map_err(|error| MigrationError::Source(error.message))
    }
}
