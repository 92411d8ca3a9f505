//! Implements the service traits on top of a [`Platform`].

use std::{path::Path, sync::Arc};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{Message, SourceCommand, access::ResourceUse};
use hermod_storage::{AuditEntryDraft, ObjectKey};
use serde_json::Value;

use super::Platform;
use crate::{
    ForwardedRequest, ForwardedResponse, LogRing,
    platform::{
        BufferedMessagePage, ClusterOverview, ClusterService, ConnectorDescriptor,
        ConnectorDirection, ConnectorService, DatabaseChange, DatasetSampleRequest,
        DeadLetterActionResult, DeadLetterJob, DeadLetterJobOptions, DeadLetterQuery,
        DeadLetterSelection, DeadLetterService, DiscoveryResponse, DocumentDiagnostic,
        EndpointClaim, EventHistoryResponse, EventQuery, MessageQuery, MetricsHistoryQuery,
        MetricsHistoryResponse, NodeInfo, PlatformError, PlatformServices, ResendMessagesRequest,
        ResendMessagesResponse, SecretService, SinkControlCommand, StoreConnectionSettings,
        StreamBacklog, TapPollResponse, TapQuery, WorkflowService, WorkflowTraceView,
        extended::{
            ExtendedConnectionTestResult, ExtendedDeadLetter, ExtendedDeadLetterGroups,
            ExtendedDeadLetterPage, ExtendedWorkflowStatus,
        },
    },
};

impl From<Arc<dyn Platform>> for PlatformServices {
    fn from(platform: Arc<dyn Platform>) -> Self {
        Self::new(Arc::new(PlatformAdapter(platform)))
    }
}

/// Where [`Platform`] has several versions of a method, this calls the most recent one, whose
/// default falls back to the earlier ones.
struct PlatformAdapter(Arc<dyn Platform>);

#[async_trait]
impl WorkflowService for PlatformAdapter {
    fn validate(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        self.0.validate(bundle)
    }

    async fn claim_endpoints(
        &self,
        bundle: &Value,
    ) -> Result<EndpointClaim, Vec<DocumentDiagnostic>> {
        self.0.claim_endpoints(bundle).await
    }

    fn trace(
        &self,
        workflow: &Value,
        message: Message,
    ) -> Result<WorkflowTraceView, Vec<DocumentDiagnostic>> {
        self.0.trace(workflow, message)
    }

    async fn statuses(&self) -> Vec<ExtendedWorkflowStatus> {
        self.0.statuses_extended().await
    }

    async fn statuses_of(&self, workflows: &[&str]) -> Vec<ExtendedWorkflowStatus> {
        self.0.statuses_of(workflows).await
    }

    async fn status(
        &self,
        workflow: &str,
    ) -> Result<Option<ExtendedWorkflowStatus>, PlatformError> {
        self.0.status_extended(workflow).await
    }

    async fn tap(
        &self,
        workflow: &str,
        query: &TapQuery,
    ) -> Result<TapPollResponse, PlatformError> {
        self.0.tap(workflow, query).await
    }

    async fn control_sink(
        &self,
        workflow: &str,
        sink: &str,
        command: &SinkControlCommand,
    ) -> Result<(), PlatformError> {
        self.0.order_sink(workflow, sink, command).await
    }

    async fn command_source(
        &self,
        workflow: &str,
        command: SourceCommand,
    ) -> Result<(), PlatformError> {
        self.0.ask_source(workflow, command).await
    }

    async fn messages(
        &self,
        workflow: &str,
        query: &MessageQuery,
    ) -> Result<BufferedMessagePage, PlatformError> {
        self.0.messages(workflow, query).await
    }

    async fn resend_messages(
        &self,
        workflow: &str,
        request: &ResendMessagesRequest,
    ) -> Result<ResendMessagesResponse, PlatformError> {
        self.0.send_again(workflow, request).await
    }

    async fn push(&self, request: ForwardedRequest) -> Result<ForwardedResponse, PlatformError> {
        self.0.push(request).await
    }
}

#[async_trait]
impl DeadLetterService for PlatformAdapter {
    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: Option<&str>,
    ) -> Result<ExtendedDeadLetterPage, PlatformError> {
        match contains {
            Some(text) => self.0.dead_letters_with(workflow, query, text).await,
            None => self.0.dead_letters_extended(workflow, query).await,
        }
    }

    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<ExtendedDeadLetter>, PlatformError> {
        self.0.dead_letter_extended(workflow, node, seq).await
    }

    async fn dead_letter_groups(
        &self,
        workflow: Option<&str>,
    ) -> Result<ExtendedDeadLetterGroups, PlatformError> {
        self.0.dead_letter_groups_extended(workflow).await
    }

    async fn replay(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        self.0.replay(workflow, selection).await
    }

    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), PlatformError> {
        self.0.replay_one(workflow, node, seq, payload).await
    }

    async fn discard(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        self.0.discard(workflow, selection).await
    }

    async fn start_job(
        &self,
        job: &DeadLetterJob,
        options: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        self.0.begin_job_with(job, options, entry).await
    }

    async fn cancel_job(&self, job: &DeadLetterJob) -> Result<(), PlatformError> {
        self.0.cancel_job(job).await
    }
}

#[async_trait]
impl ConnectorService for PlatformAdapter {
    fn connectors(&self) -> &[ConnectorDescriptor] {
        self.0.connectors()
    }

    fn validate_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        self.0.validate_connection(direction, document)
    }

    fn resources(&self, direction: ConnectorDirection, document: &Value) -> Vec<ResourceUse> {
        self.0.resources(direction, document)
    }

    fn secret_pointers(
        &self,
        direction: ConnectorDirection,
        kind: &str,
        config: &Value,
    ) -> Vec<String> {
        self.0.secret_pointers(direction, kind, config)
    }

    async fn test_connection(
        &self,
        direction: ConnectorDirection,
        document: Value,
    ) -> ExtendedConnectionTestResult {
        self.0.test_extended(direction, document).await
    }

    async fn discover(
        &self,
        direction: ConnectorDirection,
        document: Value,
        sample: Option<DatasetSampleRequest>,
    ) -> Result<DiscoveryResponse, String> {
        self.0.discover(direction, document, sample).await
    }
}

#[async_trait]
impl ClusterService for PlatformAdapter {
    fn node(&self) -> NodeInfo {
        self.0.node()
    }

    fn data_dir(&self) -> Option<&Path> {
        self.0.data_dir()
    }

    fn logs(&self) -> LogRing {
        self.0.logs()
    }

    fn database(&self) -> StoreConnectionSettings {
        self.0.database()
    }

    fn pending_database(&self) -> Option<DatabaseChange> {
        self.0.pending_database()
    }

    async fn test_database(
        &self,
        database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        self.0.test_database(database).await
    }

    async fn save_database(
        &self,
        database: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        self.0.save_database(database).await
    }

    async fn overview(&self) -> Result<ClusterOverview, PlatformError> {
        self.0.cluster().await
    }

    async fn remove_node(&self, node: &str) -> Result<(), PlatformError> {
        self.0.cluster_remove(node).await
    }

    async fn transfer_leader(&self, node: &str) -> Result<(), PlatformError> {
        self.0.transfer_leader(node).await
    }

    async fn backlogs(&self) -> Result<Vec<StreamBacklog>, PlatformError> {
        self.0.backlogs().await
    }

    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        self.0.declare_lost(workflow, stream, entry).await
    }

    fn setting_blocker(&self, name: &str, value: &Value) -> Option<String> {
        self.0.setting_refusal(name, value)
    }

    fn schemas_blocker(&self) -> Option<String> {
        self.0.schemas_unread()
    }

    async fn metrics_history(
        &self,
        query: &MetricsHistoryQuery,
    ) -> Result<MetricsHistoryResponse, PlatformError> {
        self.0.history(query).await
    }

    async fn events(&self, query: &EventQuery) -> Result<EventHistoryResponse, PlatformError> {
        self.0.events(query).await
    }
}

impl SecretService for PlatformAdapter {
    fn encrypt(&self, owner: &ObjectKey, plain: &Value) -> Result<Value, PlatformError> {
        self.0.seal(owner, plain)
    }

    fn decrypt(&self, owner: &ObjectKey, sealed: &Value) -> Result<Value, PlatformError> {
        self.0.unseal(owner, sealed)
    }
}
