//! This node's history database, and queries against it.

use std::{
    path::{Path, PathBuf},
    sync::Mutex,
};

use hermod_api::platform::PlatformError;
use hermod_engine::Workflow;
use hermod_history::{
    HistoryScope, HistoryStore, HistoryStoreError, MetricResolution, MetricsTimeSeries,
    WorkflowStartRecord,
};
use hermod_host::{admin::dead_letters::to_json, data_dir::reserve::is_disk_full};
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;

use crate::base::{error::unavailable, mutex::lock};

/// Name of the database file in the data directory.
const FILE: &str = "history.db";

/// A query for a node's history.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeHistoryRequest {
    /// Metrics over a time range.
    Course {
        scope: HistoryScope,
        from_ms: u64,
        until_ms: u64,
        #[serde(rename = "grain")]
        resolution: MetricResolution,
    },
    /// Events in a time range.
    Events {
        workflow: Option<String>,
        from_ms: u64,
        until_ms: u64,
        limit: usize,
    },
}

/// This node's history database, and the workflow starts that are not recorded in it yet.
pub(crate) struct NodeHistoryService {
    path: PathBuf,
    store: OnceCell<HistoryStore>,
    /// Workflows started since the last sample.
    pending_starts: Mutex<Vec<(WorkflowStartRecord, Workflow)>>,
}

impl NodeHistoryService {
    pub(crate) fn new(directory: &Path) -> Self {
        Self {
            path: directory.join(FILE),
            store: OnceCell::new(),
            pending_starts: Mutex::default(),
        }
    }

    /// Records that a workflow has started on this node.
    pub(crate) fn record_start(&self, start: WorkflowStartRecord, workflow: &Workflow) {
        lock(&self.pending_starts).push((start, workflow.clone()));
    }

    /// Takes the workflows started since the last call.
    pub(crate) fn take_started(&self) -> Vec<(WorkflowStartRecord, Workflow)> {
        std::mem::take(&mut *lock(&self.pending_starts))
    }

    /// Opens the database, unless it is already open.
    pub(crate) async fn open(&self) -> Result<&HistoryStore, HistoryStoreError> {
        self.store
            .get_or_try_init(|| HistoryStore::open(&self.path))
            .await
    }

    /// Returns whether the disk that holds the database is full.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.path.parent().is_some_and(is_disk_full)
    }

    /// Handles a history query. A node without a history database returns empty results.
    pub(crate) async fn handle(
        &self,
        request: NodeHistoryRequest,
    ) -> Result<serde_json::Value, PlatformError> {
        match request {
            NodeHistoryRequest::Course {
                scope,
                from_ms,
                until_ms,
                resolution,
            } => to_json(
                &match self.store.get() {
                    Some(store) => {
                        store
                            .time_series(&scope, (from_ms, until_ms), resolution)
                            .await
                    }
                    None => Ok(MetricsTimeSeries::empty(from_ms, until_ms, resolution)),
                }
                .map_err(unavailable)?,
            ),
            NodeHistoryRequest::Events {
                workflow,
                from_ms,
                until_ms,
                limit,
            } => to_json(
                &match self.store.get() {
                    Some(store) => {
                        let time_range = (from_ms, until_ms);
                        store.events(workflow.as_deref(), time_range, limit).await
                    }
                    None => Ok(Vec::new()),
                }
                .map_err(unavailable)?,
            ),
        }
    }
}
