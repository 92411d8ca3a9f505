//! The released [`Platform`] trait. Its signatures and defaults must not change.

use std::path::Path;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{Message, SourceCommand, access::ResourceUse};
use hermod_storage::{AuditEntryDraft, ObjectKey};
use serde_json::Value;

use crate::{
    ForwardedRequest, ForwardedResponse, LogRing,
    platform::{
        BufferedMessagePage, ClusterOverview, ConnectionTestResult, ConnectorDescriptor,
        ConnectorDirection, DatabaseChange, DatasetSampleRequest, DeadLetterActionResult,
        DeadLetterGroups, DeadLetterJob, DeadLetterJobOptions, DeadLetterPage, DeadLetterQuery,
        DeadLetterSelection, DeadLetterView, DiscoveryResponse, DocumentDiagnostic, EndpointClaim,
        EventHistoryResponse, EventQuery, MessageQuery, MetricsHistoryQuery,
        MetricsHistoryResponse, NodeInfo, PlatformError, PlatformErrorKind, ResendMessagesRequest,
        ResendMessagesResponse, SinkControlCommand, StoreConnectionSettings, StreamBacklog,
        TapPollResponse, TapQuery, WorkflowStatus, WorkflowTraceView, extended, secret_pointers,
    },
};

/// A node and its cluster, as seen by the API, in a single trait. New code implements the traits in
/// [`PlatformServices`](crate::platform::PlatformServices) instead.
///
/// Methods that involve other nodes are `async` and time out within a few seconds. The caller is
/// responsible for authorization and for audit logging, except that
/// [`declare_lost`](Self::declare_lost) and [`begin_job`](Self::begin_job) write their own audit
/// entries.
#[async_trait]
pub trait Platform: Send + Sync + 'static {
    /// Describes this node.
    fn node(&self) -> NodeInfo;

    /// Describes the metadata store.
    fn database(&self) -> StoreConnectionSettings;

    /// Returns the saved database configuration, if it is waiting for a restart.
    fn pending_database(&self) -> Option<DatabaseChange> {
        None
    }

    /// Connects to a database and reports what [saving](Self::save_database) its configuration
    /// would do.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Invalid`] if it is unreachable or unusable,
    /// [`PlatformErrorKind::Conflict`] if the existing state cannot be migrated to it.
    async fn test_database(
        &self,
        _database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        let message = "this node's database cannot be changed through the API";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Tests a database configuration and saves it for the next start.
    ///
    /// # Errors
    /// Same as [`test_database`](Self::test_database).
    async fn save_database(
        &self,
        _database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        let message = "this node's database cannot be changed through the API";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Returns all connectors, sources first. Called whenever a source or sink is read or written.
    fn connectors(&self) -> &[ConnectorDescriptor];

    /// Validates a bundle `{workflow, sources, sinks}` and returns all diagnostics, with pointers
    /// into the bundle.
    ///
    /// Secrets may be encrypted: wherever a connector's schema has `writeOnly`, `{"$sealed": …}` or
    /// `{"$secret": "set"}` is accepted in place of a string.
    fn validate(&self, bundle: &Value) -> Vec<DocumentDiagnostic>;

    /// Validates the full document `{id, type, config, …}` of one source or sink, with pointers
    /// into it. Secrets are handled as in [`validate`](Self::validate).
    fn validate_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic>;

    /// Lists the files, variables and servers that a source or sink uses, given its full document
    /// with secrets decrypted.
    fn resources(&self, _direction: ConnectorDirection, document: &Value) -> Vec<ResourceUse> {
        hermod_sdk::access::embedded_resources(document, "")
    }

    /// Returns the node's data directory.
    fn data_dir(&self) -> Option<&Path> {
        None
    }

    /// Checks that a bundle uses no push path or stream name that belongs to another workflow. The
    /// bundle may omit its workflow.
    ///
    /// # Errors
    /// Returns the conflicts, with pointers into the bundle.
    async fn claim_endpoints(
        &self,
        _bundle: &Value,
    ) -> Result<EndpointClaim, Vec<DocumentDiagnostic>> {
        Ok(None)
    }

    /// Names the member running an older release that would reject a setting value. Returns `None`
    /// if all members accept it.
    fn setting_refusal(&self, _name: &str, _value: &Value) -> Option<String> {
        None
    }

    /// Names the member that does not support schemas yet, which prevents registering any. Returns
    /// `None` if all members do.
    fn schemas_unread(&self) -> Option<String> {
        None
    }

    /// Returns JSON pointers to the secrets in a configuration.
    ///
    /// By default, these are the values that the connector's schema marks as `writeOnly`.
    fn secret_pointers(
        &self,
        direction: ConnectorDirection,
        kind: &str,
        config: &Value,
    ) -> Vec<String> {
        secret_pointers::of_connector(self.connectors(), direction, kind, config)
    }

    /// Traces a message through the `nodes` and `edges` of `workflow`, without running sources or
    /// sinks. May block for a second. Secrets are handled as in [`validate`](Self::validate).
    ///
    /// # Errors
    /// Returns all errors in the graph, with pointers under `/workflow/…`.
    fn trace(
        &self,
        workflow: &Value,
        message: Message,
    ) -> Result<WorkflowTraceView, Vec<DocumentDiagnostic>>;

    /// Tests a source or sink, given its full document with secrets decrypted. Moves no messages
    /// and does not affect running instances.
    async fn test(&self, direction: ConnectorDirection, document: Value) -> ConnectionTestResult;

    /// Like [`test`](Self::test), with extended fields.
    async fn test_extended(
        &self,
        direction: ConnectorDirection,
        document: Value,
    ) -> extended::ExtendedConnectionTestResult {
        self.test(direction, document).await.into()
    }

    /// Lists the datasets visible to a source or sink, given its full document with secrets
    /// decrypted. Includes a sample if requested.
    ///
    /// # Errors
    /// Returns a human-readable reason for the failure.
    async fn discover(
        &self,
        _direction: ConnectorDirection,
        _document: Value,
        _sample: Option<DatasetSampleRequest>,
    ) -> Result<DiscoveryResponse, String> {
        Err("this node does not support discovery".to_owned())
    }

    /// Returns the locally known status of every workflow, without querying other nodes. Step and
    /// edge counts are omitted.
    async fn statuses(&self) -> Vec<WorkflowStatus>;

    /// Like [`statuses`](Self::statuses), with extended fields.
    async fn statuses_extended(&self) -> Vec<extended::ExtendedWorkflowStatus> {
        let base = self.statuses().await.into_iter();
        base.map(Into::into).collect()
    }

    /// Like [`statuses_extended`](Self::statuses_extended), for the given workflows only.
    async fn statuses_of(&self, workflows: &[&str]) -> Vec<extended::ExtendedWorkflowStatus> {
        let mut all = self.statuses_extended().await;
        all.retain(|status| workflows.contains(&&*status.workflow));
        all
    }

    /// Returns a workflow's status from the node that runs it, or `None` if it has never run.
    async fn status(&self, workflow: &str) -> Result<Option<WorkflowStatus>, PlatformError>;

    /// Like [`status`](Self::status), with extended fields.
    async fn status_extended(
        &self,
        workflow: &str,
    ) -> Result<Option<extended::ExtendedWorkflowStatus>, PlatformError> {
        Ok(self.status(workflow).await?.map(Into::into))
    }

    /// Returns messages that passed along an edge, from the node that runs the workflow. The first
    /// call starts the tap.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if the edge does not exist, [`PlatformErrorKind::Conflict`]
    /// if the workflow is not running or the tapped run has ended.
    async fn tap(&self, workflow: &str, query: &TapQuery)
    -> Result<TapPollResponse, PlatformError>;

    /// Returns the metrics history from all responding nodes.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if the node does not exist.
    async fn history(
        &self,
        _query: &MetricsHistoryQuery,
    ) -> Result<MetricsHistoryResponse, PlatformError> {
        Err(PlatformError::new(
            PlatformErrorKind::Invalid,
            "this node does not record metrics history",
        ))
    }

    /// Returns the event history of all nodes, newest first.
    async fn events(&self, _query: &EventQuery) -> Result<EventHistoryResponse, PlatformError> {
        Ok(EventHistoryResponse::default())
    }

    /// Applies a control command to a sink, on the node that runs its workflow.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running,
    /// [`PlatformErrorKind::Missing`] if it has no such sink.
    async fn order_sink(
        &self,
        _workflow: &str,
        _sink: &str,
        _order: &SinkControlCommand,
    ) -> Result<(), PlatformError> {
        let message = "this node does not support sink controls";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Lists the pending and retained messages in a workflow's buffers.
    async fn messages(
        &self,
        _workflow: &str,
        _query: &MessageQuery,
    ) -> Result<BufferedMessagePage, PlatformError> {
        Ok(BufferedMessagePage::default())
    }

    /// Resends messages from the buffer of a running workflow, up to a few thousand per call.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running or its messages are stored
    /// elsewhere, [`PlatformErrorKind::Invalid`] if it has no such sink.
    async fn send_again(
        &self,
        _workflow: &str,
        _request: &ResendMessagesRequest,
    ) -> Result<ResendMessagesResponse, PlatformError> {
        let message = "this node does not support resending messages";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Submits a request to a push source on any node, and returns the response that a client would
    /// get.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Invalid`] if this node cannot reach any sources.
    async fn push(&self, _request: ForwardedRequest) -> Result<ForwardedResponse, PlatformError> {
        let message = "this node does not support pushing messages to sources";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Sends a command to a workflow's source on the node that runs it, and returns once the source
    /// has started executing it.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running,
    /// [`PlatformErrorKind::Invalid`] if the source does not support the command.
    async fn ask_source(
        &self,
        _workflow: &str,
        _command: SourceCommand,
    ) -> Result<(), PlatformError> {
        let message = "this node does not support source commands";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Lists dead letters from all nodes.
    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<DeadLetterPage, PlatformError>;

    /// Like [`dead_letters`](Self::dead_letters), with extended fields.
    async fn dead_letters_extended(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        Ok(self.dead_letters(workflow, query).await?.into())
    }

    /// Like [`dead_letters_extended`](Self::dead_letters_extended), but only returns dead letters
    /// whose ID, key or payload contains the given string.
    async fn dead_letters_with(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        _contains: &str,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        self.dead_letters_extended(workflow, query).await
    }

    /// Returns one dead letter with its message, or `None` if it does not exist.
    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<DeadLetterView>, PlatformError>;

    /// Like [`dead_letter`](Self::dead_letter), with extended fields.
    async fn dead_letter_extended(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<extended::ExtendedDeadLetter>, PlatformError> {
        let base = self.dead_letter(workflow, node, seq).await?;
        Ok(base.map(Into::into))
    }

    /// Replays dead letters into their workflow as new messages.
    async fn replay(
        &self,
        workflow: &str,
        which: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError>;

    /// Discards dead letters.
    async fn discard(
        &self,
        workflow: &str,
        which: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError>;

    /// Returns the open dead letters of all nodes grouped by cause, for one workflow or for all.
    async fn dead_letter_groups(
        &self,
        workflow: Option<&str>,
    ) -> Result<DeadLetterGroups, PlatformError>;

    /// Like [`dead_letter_groups`](Self::dead_letter_groups), with extended fields.
    async fn dead_letter_groups_extended(
        &self,
        workflow: Option<&str>,
    ) -> Result<extended::ExtendedDeadLetterGroups, PlatformError> {
        Ok(self.dead_letter_groups(workflow).await?.into())
    }

    /// Replays one dead letter, optionally with a replacement payload.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if it does not exist, [`PlatformErrorKind::Conflict`] if it
    /// is no longer open.
    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), PlatformError>;

    /// Stores a job and `entry` in one transaction, then starts the job on this node. The job
    /// writes its own audit entry when it finishes.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if this node is running too many jobs.
    async fn begin_job(
        &self,
        job: &DeadLetterJob,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError>;

    /// Like [`begin_job`](Self::begin_job), with additional options.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Invalid`] if the job's program is invalid.
    async fn begin_job_with(
        &self,
        job: &DeadLetterJob,
        options: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        if *options == DeadLetterJobOptions::default() {
            return self.begin_job(job, entry).await;
        }
        let message = "this node does not support correcting or searching dead letters";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Cancels a job between two writes. Returns once the job has stored its progress, or after a
    /// few seconds.
    async fn cancel_job(&self, job: &DeadLetterJob) -> Result<(), PlatformError>;

    /// Describes the cluster as seen by this node.
    async fn cluster(&self) -> Result<ClusterOverview, PlatformError>;

    /// Removes a node from the cluster.
    async fn cluster_remove(&self, node: &str) -> Result<(), PlatformError>;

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

    /// Encrypts a value with the store encryption key. The result is an object with the single key
    /// `$sealed`, which can be decrypted only for `owner`.
    fn seal(&self, owner: &ObjectKey, plain: &Value) -> Result<Value, PlatformError>;

    /// Decrypts a value that was encrypted for `owner`.
    fn unseal(&self, owner: &ObjectKey, sealed: &Value) -> Result<Value, PlatformError>;

    /// Returns the buffer of this node's recent log lines.
    fn logs(&self) -> LogRing;
}
