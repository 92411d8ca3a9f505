//! The workflow operations that the API needs from its node.

use std::collections::BTreeSet;

use async_trait::async_trait;
use hermod_model::resources::{EditPlan, EditRequest};
use hermod_sdk::{Message, SourceCommand};
use hermod_storage::StoreTransaction;
use serde_json::Value;

use crate::{
    ForwardedRequest, ForwardedResponse,
    platform::{
        BufferedMessagePage, DocumentDiagnostic, MessageQuery, PlatformError, PlatformErrorKind,
        ResendMessagesRequest, ResendMessagesResponse, SinkControlCommand, TablePage, TableQuery,
        TapPollResponse, TapQuery, WaitProgress, WorkflowTraceView,
        extended::ExtendedWorkflowStatus,
        outcome::{OutcomePage, OutcomeQuery, ResendCommand, ResendStatus},
    },
};

/// Validates, observes and controls workflows.
#[async_trait]
pub trait WorkflowService: Send + Sync + 'static {
    /// Validates a bundle `{workflow, sources, sinks}` and returns all diagnostics, with pointers
    /// into the bundle.
    ///
    /// Secrets may be encrypted: wherever a connector's schema has `writeOnly`, `{"$sealed": …}` or
    /// `{"$secret": "set"}` is accepted in place of a string.
    fn validate(&self, bundle: &Value) -> Vec<DocumentDiagnostic>;

    /// Returns the pointers of those errors of [`validate`](Self::validate) that a stored workflow
    /// can run with: unknown keys in its steps, which an earlier release has accepted.
    fn ignored_keys(&self, _bundle: &Value) -> Vec<String> {
        Vec::new()
    }

    /// Returns the plan of a valid bundle, without opening anything.
    #[doc(hidden)]
    fn plan(&self, _bundle: &Value) -> Option<hermod_engine::WorkflowPlan> {
        None
    }

    /// Returns whether every node that may run a workflow can apply new steps to its backlog.
    #[doc(hidden)]
    fn supports_backlog_updates(&self) -> bool {
        false
    }

    /// Returns whether every such node can discard or hand over the backlog of a removed sink.
    #[doc(hidden)]
    fn supports_sink_orders(&self) -> bool {
        false
    }

    /// Returns what saving a bundle would do to the messages that its workflow has accepted.
    #[doc(hidden)]
    async fn plan_edit(
        &self,
        _workflow: &str,
        _bundle: &Value,
        _request: &EditRequest,
    ) -> EditPlan {
        EditPlan::default()
    }

    /// Parses the text of a workflow file.
    #[doc(hidden)]
    fn parse_document(&self, text: &str) -> Result<Value, PlatformError> {
        serde_json::from_str(text)
            .map_err(|error| PlatformError::new(PlatformErrorKind::Invalid, error.to_string()))
    }

    /// Checks that a bundle uses no push path or stream name that belongs to another workflow. The
    /// bundle may omit its workflow.
    ///
    /// # Errors
    /// Returns the conflicts, with pointers into the bundle.
    async fn claim_endpoints(
        &self,
        bundle: &Value,
    ) -> Result<EndpointClaim, Vec<DocumentDiagnostic>>;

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

    /// Returns the locally known status of every workflow, without querying other nodes. Step and
    /// edge counts are omitted.
    async fn statuses(&self) -> Vec<ExtendedWorkflowStatus>;

    /// Like [`statuses`](Self::statuses), for the given workflows only.
    async fn statuses_of(&self, workflows: &[&str]) -> Vec<ExtendedWorkflowStatus>;

    /// Returns a workflow's status from the node that runs it, or `None` if it has never run.
    async fn status(&self, workflow: &str)
    -> Result<Option<ExtendedWorkflowStatus>, PlatformError>;

    /// Returns the number of the buffer group that holds a workflow's data, if one does.
    async fn buffer_group(&self, _workflow: &str) -> Option<u32> {
        None
    }

    /// Returns whether a workflow runs in a cluster, yet keeps its acknowledged messages on only
    /// one disk.
    async fn is_unreplicated(&self, _workflow: &str) -> bool {
        false
    }

    /// Returns the workflows that have dead letters or other data on only one node of a cluster.
    async fn with_unreplicated_data(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Returns whether a workflow's dead letters have yet to pass the backlogs of former owners.
    async fn is_passing_on_dead_letters(&self, _workflow: &str) -> bool {
        false
    }

    /// Returns the changes to commit together with the deletion of a stopped workflow, from which
    /// nodes learn to remove its data. That includes its backlog and dead letters if `discard` is set.
    ///
    /// # Errors
    /// Fails if the metadata store cannot be read. The workflow is then not deleted.
    async fn prepare_deletion(
        &self,
        _workflow: &str,
        _discard: bool,
    ) -> Result<StoreTransaction, PlatformError> {
        Ok(StoreTransaction::new())
    }

    /// Has the data of a workflow removed, after the workflow has been deleted. Its
    /// backlog and dead letters are removed only if `discard` is set.
    ///
    /// # Errors
    /// Fails if the metadata store does not accept the request. The data is then kept.
    async fn remove_data(&self, _workflow: &str, _discard: bool) -> Result<(), PlatformError> {
        Ok(())
    }

    /// Returns messages that passed along an edge, from the node that runs the workflow. The first
    /// call starts the tap.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if the edge does not exist, [`PlatformErrorKind::Conflict`]
    /// if the workflow is not running or the tapped run has ended.
    async fn tap(&self, workflow: &str, query: &TapQuery)
    -> Result<TapPollResponse, PlatformError>;

    /// Applies a control command to a sink, on the node that runs its workflow.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running,
    /// [`PlatformErrorKind::Missing`] if it has no such sink.
    async fn control_sink(
        &self,
        workflow: &str,
        sink: &str,
        command: &SinkControlCommand,
    ) -> Result<(), PlatformError>;

    /// Sends a command to a workflow's source on the node that runs it, and returns once the source
    /// has started executing it.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running,
    /// [`PlatformErrorKind::Invalid`] if the source does not support the command.
    async fn command_source(
        &self,
        workflow: &str,
        command: SourceCommand,
    ) -> Result<(), PlatformError>;

    /// Returns a page of a workflow's tables, from the node that runs it or else from the store.
    async fn tables(
        &self,
        _workflow: &str,
        _query: &TableQuery,
    ) -> Result<TablePage, PlatformError> {
        Ok(TablePage::default())
    }

    /// Clears the divergence of tables that a user has repaired by other means.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running,
    /// [`PlatformErrorKind::Invalid`] if it does not have one of the tables.
    async fn mark_tables_repaired(
        &self,
        _workflow: &str,
        _tables: Vec<String>,
    ) -> Result<(), PlatformError> {
        let message = "the workflow has no tables";
        Err(PlatformError::new(PlatformErrorKind::Invalid, message))
    }

    /// Starts or continues a wait until the sinks have what the source has committed, and responds
    /// within a few seconds. An unknown `wait_id` starts a new wait.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Unavailable`] if the workflow's state cannot be read.
    async fn wait(
        &self,
        _workflow: &str,
        _wait_id: Option<String>,
    ) -> Result<WaitProgress, PlatformError> {
        let message = "this node cannot wait for a workflow";
        Err(PlatformError::new(PlatformErrorKind::Conflict, message))
    }

    /// Lists the pending and retained messages in a workflow's buffers.
    async fn messages(
        &self,
        workflow: &str,
        query: &MessageQuery,
    ) -> Result<BufferedMessagePage, PlatformError>;

    /// Resends messages from the buffer of a running workflow, up to a few thousand per call.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if the workflow is not running or its messages are stored
    /// elsewhere, [`PlatformErrorKind::Invalid`] if it has no such sink.
    async fn resend_messages(
        &self,
        workflow: &str,
        request: &ResendMessagesRequest,
    ) -> Result<ResendMessagesResponse, PlatformError>;

    /// Returns what became of buffered messages at each sink.
    #[doc(hidden)]
    async fn message_outcomes(
        &self,
        _workflow: &str,
        _query: OutcomeQuery,
    ) -> Result<OutcomePage, PlatformError> {
        Ok(OutcomePage::default())
    }

    /// Reads, starts or cancels a workflow's resend job.
    #[doc(hidden)]
    async fn resend_job(
        &self,
        _workflow: &str,
        _command: ResendCommand,
    ) -> Result<ResendStatus, PlatformError> {
        let message = "this node cannot resend messages in the background";
        Err(PlatformError::new(PlatformErrorKind::Conflict, message))
    }

    /// Submits a request to a push source on any node, and returns the response that a client would
    /// get.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Invalid`] if this node cannot reach any sources.
    async fn push(&self, request: ForwardedRequest) -> Result<ForwardedResponse, PlatformError>;
}

/// Reserves push paths and stream names between validation and saving. Dropping it releases the
/// reservation.
pub type EndpointClaim = Option<tokio::sync::OwnedMutexGuard<()>>;
