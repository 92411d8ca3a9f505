//! This node, its metadata store and the cluster.

use std::{path::Path, sync::Arc};

use async_trait::async_trait;
use hermod_api::{
    LogRing,
    platform::{
        BufferGroupStatus, ClusterOverview, ClusterService, ClusterStatus, DatabaseChange,
        EventHistoryResponse, EventQuery, MetricsHistoryQuery, MetricsHistoryResponse, NodeInfo,
        PlatformError, StoreConnectionSettings, StreamBacklog,
    },
};
use hermod_engine::internal::Edition;
use hermod_model::operations::{NodeStatus, StalledWorkflow, UnreplicatedData};
use hermod_storage::{AuditEntryDraft, RaftStore};
use serde_json::Value;

use super::ApiBackend;
use crate::{
    base::error::{conflict, from_store_error},
    cluster::{
        buffer_groups, members, nodes,
        removal::{self, RemovalError},
        status,
    },
    scheduler::{backlogs, stalled},
    services::history,
};

#[async_trait]
impl ClusterService for ApiBackend {
    fn node(&self) -> NodeInfo {
        NodeInfo {
            name: self.context.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mode: self.context.mode.as_str().to_owned(),
            runs_workflows: self.context.mode.has_worker(),
        }
    }

    fn local_worker_id(&self) -> Option<&str> {
        self.context
            .mode
            .has_worker()
            .then_some(self.context.guid.as_str())
    }

    fn data_dir(&self) -> Option<&Path> {
        Some(&self.data_dir)
    }

    fn logs(&self) -> LogRing {
        self.logs.clone()
    }

    async fn collect_logs(&self) {
        self.handler.logs.collect(&self.context).await;
    }

    fn database(&self) -> StoreConnectionSettings {
        self.database.current()
    }

    fn pending_database(&self) -> Option<DatabaseChange> {
        self.database.pending()
    }

    async fn test_database(
        &self,
        target: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        self.database.test(&self.context.metadata, target).await
    }

    async fn save_database(
        &self,
        target: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        self.database.save(&self.context.metadata, target).await
    }

    async fn wait_for_new_members(&self) {
        self.context.compatibility.wait_for_reports().await;
    }

    async fn overview(&self) -> Result<ClusterOverview, PlatformError> {
        Ok(members::cluster(&self.context).await)
    }

    async fn buffer_groups(&self) -> Result<Vec<BufferGroupStatus>, PlatformError> {
        buffer_groups::all(&self.context).await
    }

    async fn cluster_status(&self) -> Result<ClusterStatus, PlatformError> {
        let (status, _) = status::gather(&self.context).await?;
        Ok(status)
    }

    async fn remove_node(&self, node: &str) -> Result<(), PlatformError> {
        self.remove_member(node, false).await.map(drop)
    }

    async fn remove_member(
        &self,
        node: &str,
        is_forced: bool,
    ) -> Result<Vec<UnreplicatedData>, PlatformError> {
        removal::remove(&self.context, self.raft()?, node, is_forced)
            .await
            .map_err(|error| match error {
                RemovalError::Unsafe(error) => error,
                RemovalError::Store(error) => from_store_error(&error),
            })
    }

    async fn promote_node(&self, node: &str) -> Result<(), PlatformError> {
        self.raft()?
            .promote(node)
            .await
            .map_err(|error| from_store_error(&error))
    }

    async fn nodes(&self) -> Vec<NodeStatus> {
        nodes::list(&self.context, &members::cluster(&self.context).await).await
    }

    async fn stalled_workflows(&self) -> Vec<StalledWorkflow> {
        stalled::workflows(&self.context)
            .await
            .into_iter()
            .map(|(workflow, reason)| StalledWorkflow { workflow, reason })
            .collect()
    }

    async fn transfer_leader(&self, node: &str) -> Result<(), PlatformError> {
        self.raft()?
            .transfer_leader(Some(node))
            .await
            .map_err(|error| from_store_error(&error))
    }

    async fn backlogs(&self) -> Result<Vec<StreamBacklog>, PlatformError> {
        backlogs::all(&self.context).await
    }

    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        backlogs::declare_lost(&self.context, workflow, stream, entry).await
    }

    fn setting_blocker(&self, name: &str, value: &Value) -> Option<String> {
        self.context.compatibility.check_setting(name, value)
    }

    fn common_edition(&self) -> Edition {
        self.context.compatibility.common_edition()
    }

    fn schemas_blocker(&self) -> Option<String> {
        self.context.compatibility.check_schemas()
    }

    async fn metrics_history(
        &self,
        query: &MetricsHistoryQuery,
    ) -> Result<MetricsHistoryResponse, PlatformError> {
        history::metrics(&self.handler, query).await
    }

    async fn events(&self, query: &EventQuery) -> Result<EventHistoryResponse, PlatformError> {
        history::events(&self.handler, query).await
    }
}

impl ApiBackend {
    fn raft(&self) -> Result<&Arc<RaftStore>, PlatformError> {
        self.context.metadata.raft.as_ref().ok_or_else(|| {
            let message =
                "nodes that share a database have no cluster membership to manage. Start or stop them instead";
            conflict(message)
        })
    }
}
