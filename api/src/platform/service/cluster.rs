//! The cluster operations that the API needs from its node.

use std::path::Path;

use async_trait::async_trait;
use hermod_engine::internal::Edition;
use hermod_model::operations::{NodeStatus, StalledWorkflow, UnreplicatedData};
use hermod_storage::AuditEntryDraft;
use serde_json::Value;

use crate::{
    LogRing,
    platform::{
        BufferGroupStatus, ClusterOverview, ClusterStatus, DatabaseChange, EventHistoryResponse,
        EventQuery, MetricsHistoryQuery, MetricsHistoryResponse, NodeInfo, PlatformError,
        PlatformErrorKind, StoreConnectionSettings, StreamBacklog,
    },
};

/// Describes and administers this node, its metadata store and its cluster.
#[async_trait]
pub trait ClusterService: Send + Sync + 'static {
    /// Describes this node.
    fn node(&self) -> NodeInfo;

    /// Returns the ID of this node's worker, if it has one.
    #[doc(hidden)]
    fn local_worker_id(&self) -> Option<&str> {
        None
    }

    /// Returns the node's data directory.
    fn data_dir(&self) -> Option<&Path>;

    /// Returns the buffer of this node's recent log lines.
    fn logs(&self) -> LogRing;

    /// Adds the other nodes' latest log lines to that buffer.
    #[doc(hidden)]
    async fn collect_logs(&self) {}

    /// Describes the metadata store.
    fn database(&self) -> StoreConnectionSettings;

    /// Returns the saved database configuration, if it is waiting for a restart.
    fn pending_database(&self) -> Option<DatabaseChange>;

    /// Connects to a database and reports what [saving](Self::save_database) its configuration
    /// would do.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Invalid`] if it is unreachable or unusable,
    /// [`PlatformErrorKind::Conflict`] if the existing state cannot be migrated to it.
    async fn test_database(
        &self,
        database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError>;

    /// Tests a database configuration and saves it for the next start.
    ///
    /// # Errors
    /// Same as [`test_database`](Self::test_database).
    async fn save_database(
        &self,
        database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError>;

    /// Waits, for a few seconds at most, while it is unknown which features a new member supports.
    /// Call it before validating anything that an older member might reject.
    async fn wait_for_new_members(&self) {}

    /// Describes the cluster as seen by this node.
    async fn overview(&self) -> Result<ClusterOverview, PlatformError>;

    /// Describes the groups of the cluster buffer. There are none until a workflow uses it.
    async fn buffer_groups(&self) -> Result<Vec<BufferGroupStatus>, PlatformError> {
        Ok(Vec::new())
    }

    /// Describes the cluster with everything that limits its fault tolerance.
    async fn cluster_status(&self) -> Result<ClusterStatus, PlatformError> {
        let overview = self.overview().await?;
        let groups = self.buffer_groups().await?;
        Ok(ClusterStatus::new(overview, &groups, Vec::new()))
    }

    /// Removes a node from the cluster.
    async fn remove_node(&self, node: &str) -> Result<(), PlatformError>;

    /// Removes a node, and returns what is lost with it. Unless the removal `is_forced`, a running
    /// node must first hand over the data that only it has.
    async fn remove_member(
        &self,
        node: &str,
        _is_forced: bool,
    ) -> Result<Vec<UnreplicatedData>, PlatformError> {
        self.remove_node(node).await.map(|()| Vec::new())
    }

    /// Makes a member a voter.
    async fn promote_node(&self, _node: &str) -> Result<(), PlatformError> {
        let message = "this platform cannot promote members";
        Err(PlatformError::new(PlatformErrorKind::Conflict, message))
    }

    /// Lists the members and workers with their states, if they are known.
    async fn nodes(&self) -> Vec<NodeStatus> {
        Vec::new()
    }

    /// Lists the active workflows that are not running.
    async fn stalled_workflows(&self) -> Vec<StalledWorkflow> {
        Vec::new()
    }

    /// Transfers leadership to a node.
    async fn transfer_leader(&self, node: &str) -> Result<(), PlatformError>;

    /// Lists the `durable` streams with a backlog on disk, in particular those on unreachable
    /// nodes.
    async fn backlogs(&self) -> Result<Vec<StreamBacklog>, PlatformError>;

    /// Declares an orphaned stream lost, so that its node quarantines it when it returns. `entry`
    /// is written in the same transaction.
    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError>;

    /// Names the member running an older release that would reject a setting value. Returns `None`
    /// if all members accept it.
    fn setting_blocker(&self, name: &str, value: &Value) -> Option<String>;

    /// Returns the latest edition that all members know.
    #[doc(hidden)]
    fn common_edition(&self) -> Edition {
        Edition::LATEST
    }

    /// Names the member that does not support schemas yet, which prevents registering any. Returns
    /// `None` if all members do.
    fn schemas_blocker(&self) -> Option<String>;

    /// Returns the metrics history from all responding nodes.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if the node does not exist.
    async fn metrics_history(
        &self,
        query: &MetricsHistoryQuery,
    ) -> Result<MetricsHistoryResponse, PlatformError>;

    /// Returns the event history of all nodes, newest first.
    async fn events(&self, query: &EventQuery) -> Result<EventHistoryResponse, PlatformError>;
}
