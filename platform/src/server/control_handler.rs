//! Handles control socket requests on a node with a metadata store. Access to the data directory is
//! the only authorization.

mod administrator;
mod backup;
mod conflicts;
mod holds;
mod key_rotation;

use std::{
    fs::File,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use async_trait::async_trait;
use hermod_api::{ErrorCode, SetupOffer};
use hermod_engine::{BufferBacklog, internal::discard_workflow_data};
use hermod_host::{
    admin::{
        audit_log::{AuditObject, LocalAuditLog},
        control::{ControlHandler, ControlRequest},
        dead_letters,
    },
    error::CommandError,
    node::ServerBackend,
};
use hermod_model::{
    control::{ChangedBacklog, LocalBacklog, RaftMemberReport, RaftReport, SetupLink},
    operations::NodeRemoval,
    resources::WithDocument,
};
use hermod_sdk::Secret;
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    AuditEntryDraft, ObjectKey, ObjectKind, ObjectPrecondition, RaftStore, ReadConsistency,
    StoreArchive, StoreTransaction,
    registry::{self},
};
use serde_json::{Value, json};

use crate::{
    base::{buffer_records, error::store_failure, node_id::hex},
    cluster::{
        buffer_groups,
        removal::{self, RemovalError},
        status, unreplicated,
    },
    context::PlatformContext,
    scheduler::{backlogs, stalled, worker::lost_marker_key},
};
use holds::CopyHolds;

/// File name prefix of metadata store exports.
const EXPORT_PREFIX: &str = "store.export";

/// Writes an archive that only the owner of the data directory can read.
fn write_archive(archive: &StoreArchive, path: &Path) -> std::io::Result<()> {
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let mut writer = std::io::BufWriter::new(file);
    archive.write(&mut writer)?;
    writer.into_inner()?.sync_all()
}

/// The node's control socket handler.
pub(crate) struct PlatformControlHandler {
    context: Arc<PlatformContext>,
    backend: Arc<ServerBackend>,
    /// The data directory.
    directory: PathBuf,
    /// Log files pinned for backups in progress.
    holds: CopyHolds<Arc<backup::BackupHold>>,
}

#[async_trait]
impl ControlHandler for PlatformControlHandler {
    async fn handle(&self, uid: u32, request: ControlRequest) -> Result<Value, CommandError> {
        let audit_log = LocalAuditLog::for_node(uid, Some(self.context.registry()));
        match request {
            ControlRequest::DeadLetters(query) => {
                let is_owned_elsewhere = self.context.modifies_foreign_workflow(&query).await;
                dead_letters::handle_request(
                    &self.context.dead_letters,
                    is_owned_elsewhere,
                    &audit_log,
                    query,
                )
                .await
            }
            ControlRequest::SetUp {
                user,
                password,
                recover,
            } => {
                let password = Secret::new(password);
                self.set_up(&audit_log, &user, &password, recover).await
            }
            ControlRequest::DeliveryStatus { .. } | ControlRequest::CommandSource { .. } => {
                let message = "this node has a metadata store. Verify the workflow by its ID";
                Err(CommandError::new(hermod_api::ErrorCode::Control, message))
            }
            ControlRequest::Health { ready } => Ok(self.backend.health(ready).await),
            ControlRequest::RenewSetup => self.renew_setup().await,
            ControlRequest::Cluster => self.cluster().await,
            ControlRequest::BufferGroups => self.buffer_groups().await,
            ControlRequest::RemoveNode { name, force } => {
                self.remove(&audit_log, &name, force).await
            }
            ControlRequest::UnreplicatedElsewhere => {
                let mut entries = unreplicated::all(&self.context).await;
                entries.retain(|data| data.node != self.context.name);
                Ok(json!(entries))
            }
            ControlRequest::Promote { name } => {
                let node = AuditObject::node(&name);
                audit_log
                    .record(AuditKind::ClusterPromote, node, Value::Null)
                    .await?;
                self.promote(&name).await
            }
            ControlRequest::TransferLeader { to } => {
                let node = AuditObject::node(to.as_deref().unwrap_or_default());
                let action = AuditKind::ClusterTransferLeader;
                audit_log.record(action, node, Value::Null).await?;
                self.transfer_leader(to.as_deref()).await
            }
            ControlRequest::ResolveGroupConflict { group, deliver } => {
                self.resolve_group_conflict(&audit_log, group, deliver)
                    .await
            }
            ControlRequest::DismissMetadataConflict => self.dismiss_metadata(&audit_log).await,
            ControlRequest::CopyStore { hold, allow_stale } => {
                self.copy_store(&audit_log, hold, allow_stale).await
            }
            ControlRequest::ReleaseStore => self.release_store(&audit_log).await,
            ControlRequest::RotateKey => self.rotate_key(&audit_log).await,
            ControlRequest::HoldLog => self.hold_log(&audit_log).await,
            ControlRequest::ExtendHold { hold } => self.extend_hold(hold),
            ControlRequest::HoldRaftLog { hold } => self.hold_raft_log(hold).await,
            ControlRequest::ReleaseLog { hold } => self.release_log(hold),
            ControlRequest::Backlogs => self.backlogs().await,
            ControlRequest::DiscardBacklog { stream } => self.discard_backlog(&stream).await,
            ControlRequest::ReleaseBacklog { stream } => self.release_backlog(&stream).await,
        }
    }

    async fn apply_pending(&self) {
        self.apply_pending_recovery().await;
    }
}

impl PlatformControlHandler {
    pub(crate) fn new(
        context: Arc<PlatformContext>,
        backend: Arc<ServerBackend>,
        directory: &Path,
    ) -> Self {
        let directory = directory.to_owned();
        Self {
            context,
            backend,
            directory,
            holds: CopyHolds::default(),
        }
    }

    /// Allows writes again after an export.
    async fn release_store(&self, audit_log: &LocalAuditLog<'_>) -> Result<Value, CommandError> {
        let store = self.context.store();
        registry::release(&**store).await.map_err(store_failure)?;
        audit_log
            .record(AuditKind::StoreRelease, AuditObject::STORE, Value::Null)
            .await?;
        Ok(Value::Null)
    }

    /// Issues a new setup link.
    async fn renew_setup(&self) -> Result<Value, CommandError> {
        let offer = hermod_api::offer_setup(self.context.registry(), true).await;
        match offer.map_err(store_failure)? {
            SetupOffer::Made { token } => Ok(json!(SetupLink { token })),
            SetupOffer::Done => Err(CommandError::new(
                ErrorCode::Configuration,
                "the platform already has an administrator",
            )
            .with_hint(administrator::RECOVERY_HINT)),
            SetupOffer::Pending { until_ms } => Ok(json!({"until_ms": until_ms})),
        }
    }

    /// Exports the whole store to a file in the data directory, for the caller to pick up.
    async fn copy_store(
        &self,
        audit_log: &LocalAuditLog<'_>,
        hold: bool,
        allow_stale: bool,
    ) -> Result<Value, CommandError> {
        let (action, object) = (AuditKind::StoreExport, AuditObject::STORE);
        let details = json!({"hold": hold});
        if allow_stale {
            self.record_or_defer(audit_log, action, object, details)
                .await?;
        } else {
            audit_log.record(action, object, details).await?;
        }
        let store = self.context.store();
        if hold {
            registry::hold(&**store).await.map_err(store_failure)?;
        }
        let (state, is_stale) = match (store.copy().await, &self.context.metadata.raft) {
            (Err(_), Some(raft)) if allow_stale => (raft.copy_local().await, true),
            (state, _) => (state, false),
        };
        let state = state.map_err(store_failure)?;
        let replicated = buffer_records::placed_workflows(&state);
        let name = format!("{EXPORT_PREFIX}-{:016x}", rand::random::<u64>());
        let (revision, destination) = (state.revision().0, self.directory.join(&name));
        let archive = StoreArchive::new(self.context.metadata.id(), state);
        let path = destination.clone();
        let write_task = tokio::task::spawn_blocking(move || write_archive(&archive, &path)).await;
        let written = write_task.map_err(std::io::Error::other).flatten();
        written.map_err(|error| {
            CommandError::new(
                ErrorCode::DirectoryUnusable,
                format!("`{}`: {error}", destination.display()),
            )
        })?;
        Ok(json!({"file": name, "revision": revision, "stale": is_stale, "replicated": replicated}))
    }

    /// Describes the cluster as the API does, and adds the state of this node's Raft log.
    async fn cluster(&self) -> Result<Value, CommandError> {
        let local = self.raft()?.status();
        let (status, groups) = status::gather(&self.context).await.map_err(store_failure)?;

        let members = status.overview.members.iter().map(|member| {
            let known = local
                .members
                .iter()
                .find(|known| hex(known.id) == member.id);
            RaftMemberReport {
                matched: known.and_then(|known| known.matched),
                ..member.into()
            }
        });

        let report = RaftReport {
            members: members.collect(),
            advice: status.advice.clone(),
            buffer_groups: groups,
            stalled_workflows: stalled::workflows(&self.context).await,
            cluster: hex(local.cluster),
            applied: local.applied,
            last_log: local.last_log,
            snapshot: local.snapshot,
        };
        Ok(json!(WithDocument::new(json!(status), report)))
    }

    /// Describes the buffer groups, and names this node.
    async fn buffer_groups(&self) -> Result<Value, CommandError> {
        let groups = buffer_groups::all(&self.context).await;
        let groups = groups.map_err(store_failure)?;
        Ok(json!({"node": self.context.name, "groups": groups}))
    }

    /// Removes a member.
    async fn remove(
        &self,
        audit_log: &LocalAuditLog<'_>,
        name: &str,
        is_forced: bool,
    ) -> Result<Value, CommandError> {
        let details = json!(is_forced.then(|| json!({"force": true})));
        audit_log
            .record(AuditKind::ClusterRemove, AuditObject::node(name), details)
            .await?;

        let lost = removal::remove(&self.context, self.raft()?, name, is_forced)
            .await
            .map_err(|error| match error {
                RemovalError::Unsafe(error) => CommandError::new(ErrorCode::Conflict, error),
                RemovalError::Store(error) => store_failure(error),
            })?;
        Ok(json!(WithDocument::new(
            self.cluster().await?,
            NodeRemoval { lost }
        )))
    }

    /// Promotes a member to voter.
    async fn promote(&self, name: &str) -> Result<Value, CommandError> {
        let result = self.raft()?.promote(name).await;
        result.map_err(store_failure)?;
        self.cluster().await
    }

    /// Transfers leadership.
    async fn transfer_leader(&self, to: Option<&str>) -> Result<Value, CommandError> {
        let result = self.raft()?.transfer_leader(to).await;
        result.map_err(store_failure)?;
        self.cluster().await
    }

    /// Lists the backlogs on this node's disk.
    async fn backlogs(&self) -> Result<Value, CommandError> {
        let mut rows = Vec::new();
        for backlog in self.context.engine.backlogs() {
            let has_workflow = self.has_workflow(&backlog, ReadConsistency::Local).await?;
            if backlog.messages() == 0 && !backlog.is_orphaned() && has_workflow {
                continue;
            }
            let is_lost = self.is_declared_lost(&backlog).await?;
            rows.push(LocalBacklog {
                messages: backlog.messages(),
                set_aside: backlog.is_orphaned(),
                barred: is_lost,
                workflow_exists: (!has_workflow).then_some(false),
                workflow: backlog.workflow,
                stream: backlog.stream,
            });
        }
        Ok(json!(rows))
    }

    /// Discards a backlog that is orphaned or has no workflow.
    async fn discard_backlog(&self, stream: &str) -> Result<Value, CommandError> {
        let backlog = self.find_unused(stream).await?;
        let engine = &self.context.engine;
        engine
            .ensure_not_running(&backlog.scope)
            .map_err(|error| CommandError::new(ErrorCode::Control, error))?;

        let messages = backlog.messages();
        // Write the audit entry first, so that nothing is discarded without one.
        let audit = AuditKind::BacklogDiscard
            .of_node()
            .with("workflow", backlog.workflow.as_str())
            .with("messages", messages);
        let entry = audit.draft_of("stream", stream);
        // I17: the marker tells the workflow's owner that these messages will never be delivered.
        let is_lost = messages > 0 && self.has_workflow(&backlog, ReadConsistency::Latest).await?;
        let transaction = if is_lost {
            let node = &self.context.name;
            backlogs::lost_marker(
                &self.context,
                &backlog.workflow,
                stream,
                node,
                Some(messages),
            )
        } else {
            StoreTransaction::new()
        };
        let registry = self.context.registry();
        let recorded = registry.commit(transaction.record(entry)).await;
        recorded.map_err(store_failure)?;

        let discarded = if backlog.is_orphaned() {
            engine.discard_orphaned(&backlog.scope).await
        } else {
            discard_workflow_data(engine, &backlog.workflow).await
        };
        discarded.map_err(|error| CommandError::new(ErrorCode::Control, error))?;
        if !is_lost {
            self.clear_lost_marker(&backlog, None).await?;
        }
        Ok(json!(ChangedBacklog {
            stream: stream.to_owned(),
            messages
        }))
    }

    /// Allows a backlog that was declared lost to be drained after all.
    async fn release_backlog(&self, stream: &str) -> Result<Value, CommandError> {
        let backlog = self.find_unused(stream).await?;
        if !self.is_declared_lost(&backlog).await? {
            let message = format!(
                "`{stream}` was not declared lost, so it is drained automatically while workflow \
                 `{}` runs",
                backlog.workflow
            );
            return Err(CommandError::new(ErrorCode::NoSuchWorkflow, message));
        }
        let audit = AuditKind::BacklogRelease
            .of_node()
            .with("workflow", backlog.workflow.as_str());
        let entry = audit.draft_of("stream", stream);
        self.clear_lost_marker(&backlog, Some(entry)).await?;
        Ok(json!(ChangedBacklog {
            stream: stream.to_owned(),
            messages: backlog.messages()
        }))
    }

    async fn has_workflow(
        &self,
        backlog: &BufferBacklog,
        consistency: ReadConsistency,
    ) -> Result<bool, CommandError> {
        let key = ObjectKey::new(ObjectKind::Workflow, backlog.workflow.as_str());
        self.context
            .store()
            .get(&key, consistency)
            .await
            .map(|workflow| workflow.is_some())
            .map_err(store_failure)
    }

    /// Finds a backlog that is not the active buffer of a workflow.
    async fn find_unused(&self, stream: &str) -> Result<BufferBacklog, CommandError> {
        let found = self
            .context
            .engine
            .backlogs()
            .into_iter()
            .find(|backlog| backlog.stream == stream);
        match found {
            Some(backlog) if backlog.is_orphaned() => Ok(backlog),
            Some(backlog) if !self.has_workflow(&backlog, ReadConsistency::Latest).await? => {
                Ok(backlog)
            }
            Some(backlog) => {
                let workflow = &backlog.workflow;
                let message = format!("`{stream}` is the active buffer of workflow `{workflow}`");
                Err(CommandError::new(ErrorCode::NoSuchWorkflow, message))
            }
            None => {
                let message = format!(
                    "this node has no stream `{stream}`. Run `hermod backlog list` to see its backlogs"
                );
                Err(CommandError::new(ErrorCode::NoSuchWorkflow, message))
            }
        }
    }

    async fn is_declared_lost(&self, backlog: &BufferBacklog) -> Result<bool, CommandError> {
        let key = lost_marker_key(&backlog.workflow, &backlog.stream);
        let marker = self
            .context
            .store()
            .get(&key, ReadConsistency::Latest)
            .await;
        marker.map(|object| object.is_some()).map_err(store_failure)
    }

    async fn clear_lost_marker(
        &self,
        backlog: &BufferBacklog,
        entry: Option<AuditEntryDraft>,
    ) -> Result<(), CommandError> {
        let key = lost_marker_key(&backlog.workflow, &backlog.stream);
        let mut transaction = StoreTransaction::new().delete(key, ObjectPrecondition::Any);
        transaction.entries.extend(entry);
        let result = self.context.registry().commit(transaction).await;
        result.map(drop).map_err(store_failure)
    }

    fn raft(&self) -> Result<&RaftStore, CommandError> {
        self.context.metadata.raft.as_deref().ok_or_else(|| {
            CommandError::new(
                ErrorCode::Store,
                "this node uses a shared database, which has no cluster members",
            )
        })
    }
}
