//! The node's implementation of the API backend.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_api::{
    ForwardedRequest, ForwardedResponse, LogRing, Platform, handle_or_forward,
    platform::{
        BufferedMessagePage, ClusterOverview, ConnectionTestResult, ConnectorDescriptor,
        ConnectorDirection, DatabaseChange, DatasetSampleRequest, DeadLetterActionResult,
        DeadLetterGroups, DeadLetterJob, DeadLetterJobOptions, DeadLetterPage, DeadLetterQuery,
        DeadLetterSelection, DeadLetterView, DiscoveryResponse, DocumentDiagnostic, EndpointClaim,
        EventHistoryResponse, EventQuery, MessageQuery, MetricsHistoryQuery,
        MetricsHistoryResponse, NodeInfo, PlatformError, PlatformErrorKind, ResendMessagesRequest,
        ResendMessagesResponse, SinkControlCommand, StoreConnectionSettings, StreamBacklog,
        TapPollResponse, TapQuery, WorkflowStatus, WorkflowTraceView, extended,
    },
};
use hermod_sdk::{Message, SourceCommand, access::ResourceUse};
use hermod_storage::{AuditEntryDraft, Kind, ObjectKey, RaftStore};
use serde_json::{Value, json};

use crate::{
    admin::{
        dead_letters::{self, LocalDeadLetterRequest, NodeCauseGroups, NodeDeadLetterPage},
        discovery::{self, DiscoveryTarget},
    },
    node::ServerBackend,
    platform::{
        base::error::from_store_error,
        cluster::{
            members,
            rpc::{self, NodeRuntimeRequest},
        },
        context::PlatformContext,
        documents::{
            catalog::{self, ProbeTarget},
            compatibility::CONNECTORS,
            probe, trace,
        },
        metadata::DatabaseSettings,
        scheduler::{
            backlogs,
            cluster_status::{self, WorkflowOwner},
            grpc_sources,
        },
        services::{
            handler::{NodeRequestHandler, list_retained, send_source_command},
            history, retained, sink_controls,
        },
    },
};

/// The backend of the node's API.
pub(crate) struct ApiBackend {
    pub(crate) core: Arc<PlatformContext>,
    pub(crate) handler: Arc<NodeRequestHandler>,
    pub(crate) server: Arc<ServerBackend>,
    pub(crate) database: DatabaseSettings,
    pub(crate) logs: LogRing,
    pub(crate) data_dir: PathBuf,
}

impl ApiBackend {
    async fn change_dead_letters(
        &self,
        selection: &DeadLetterSelection,
        request: LocalDeadLetterRequest,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        if selection.seqs.is_some() && selection.node.is_none() {
            let message = "dead-letter sequence numbers are per node; specify the node";
            return Err(PlatformError::new(PlatformErrorKind::Invalid, message));
        }
        let (responses, nodes) = self
            .handler
            .broadcast::<DeadLetterActionResult>(selection.node.as_deref(), request)
            .await?;
        let mut total = DeadLetterActionResult {
            nodes,
            ..DeadLetterActionResult::default()
        };
        for (_, part) in &responses {
            rpc::add_counts(&mut total, part);
        }
        Ok(total)
    }

    /// Lists dead letters across all nodes.
    async fn list_dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: Option<&str>,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        let request = LocalDeadLetterRequest::DeadLetters {
            workflow: workflow.to_owned(),
            query: query.clone(),
            contains: contains.map(str::to_owned),
        };
        let (responses, nodes) = self
            .handler
            .broadcast::<NodeDeadLetterPage>(query.node.as_deref(), request)
            .await?;
        let mut page = extended::ExtendedDeadLetterPage {
            nodes,
            ..extended::ExtendedDeadLetterPage::default()
        };
        for (_, part) in responses {
            page.total += part.total;
            page.data.extend(part.data);
        }
        Ok(page)
    }

    /// Returns the statuses of all workflows, or of the given ones, as known to this node.
    async fn collect_statuses(
        &self,
        only: Option<&[&str]>,
    ) -> Vec<extended::ExtendedWorkflowStatus> {
        let mut all = cluster_status::reported(&self.core, only).await;
        cluster_status::explain_unassigned(&self.core, &mut all, only).await;
        // For workflows that run or have failed here, the local status is the most accurate.
        let local = match (&self.handler.worker, only) {
            (None, _) => Vec::new(),
            (Some(worker), None) => worker.statuses(),
            (Some(worker), Some(ids)) => ids.iter().filter_map(|id| worker.status(id)).collect(),
        };
        for mut status in local {
            status.nodes.clear();
            status.edges.clear();
            all.insert(status.workflow.clone(), status.into());
        }
        all.into_values().map(|reported| reported.status).collect()
    }

    fn raft(&self) -> Result<&Arc<RaftStore>, PlatformError> {
        self.core.metadata.raft.as_ref().ok_or_else(|| {
            let message =
                "nodes that share a database have no cluster membership to manage; start or stop them instead";
            PlatformError::new(PlatformErrorKind::Conflict, message)
        })
    }
}

#[async_trait]
impl Platform for ApiBackend {
    fn node(&self) -> NodeInfo {
        NodeInfo {
            name: self.core.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mode: self.core.mode.as_str().to_owned(),
            runs_workflows: self.core.mode.has_worker(),
        }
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
        self.database.test(&self.core.metadata, target).await
    }

    async fn save_database(
        &self,
        target: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        self.database.save(&self.core.metadata, target).await
    }

    fn connectors(&self) -> &[ConnectorDescriptor] {
        if self.core.compatibility.all_support(CONNECTORS) {
            catalog::connectors()
        } else {
            catalog::compatible_connectors()
        }
    }

    fn validate(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        // Validate encrypted values too, so that anything that can be saved can also run.
        let decrypted = self.core.decrypt_bundle(bundle.clone());
        let mut problems = catalog::validate(decrypted.as_ref().unwrap_or(bundle));
        problems.extend(self.core.compatibility.check_bundle(bundle));
        problems.extend(grpc_sources::warning(&self.server, bundle));
        problems
    }

    fn validate_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        let kind = match direction {
            ConnectorDirection::Source => Kind::Source,
            ConnectorDirection::Sink => Kind::Sink,
        };
        let owner = ObjectKey::new(kind, document["id"].as_str().unwrap_or_default());
        let decrypted = self.core.decrypt_document(&owner, document.clone());
        let decrypted = decrypted.as_ref().unwrap_or(document);
        let mut problems = catalog::validate_connection(direction, decrypted);
        problems.extend(
            self.core
                .compatibility
                .check_connection(direction, document),
        );
        problems
    }

    fn resources(&self, direction: ConnectorDirection, document: &Value) -> Vec<ResourceUse> {
        match direction {
            ConnectorDirection::Source => hermod_connectors::source_resources(document),
            ConnectorDirection::Sink => hermod_connectors::sink_resources(document),
        }
    }

    fn data_dir(&self) -> Option<&Path> {
        Some(&self.data_dir)
    }

    async fn claim_endpoints(
        &self,
        bundle: &Value,
    ) -> Result<EndpointClaim, Vec<DocumentDiagnostic>> {
        self.core.paths.claim(self.core.registry(), bundle).await
    }

    fn setting_refusal(&self, name: &str, value: &Value) -> Option<String> {
        self.core.compatibility.check_setting(name, value)
    }

    fn schemas_unread(&self) -> Option<String> {
        self.core.compatibility.check_schemas()
    }

    fn trace(
        &self,
        workflow: &Value,
        message: Message,
    ) -> Result<WorkflowTraceView, Vec<DocumentDiagnostic>> {
        trace::trace_message(workflow, message)
    }

    async fn test(&self, direction: ConnectorDirection, document: Value) -> ConnectionTestResult {
        self.test_extended(direction, document).await.released
    }

    async fn test_extended(
        &self,
        direction: ConnectorDirection,
        document: Value,
    ) -> extended::ExtendedConnectionTestResult {
        match self.core.member_documents(direction, &document).await {
            Ok(members) => probe::probe(direction, &document, &members).await,
            Err(problem) => probe::invalid_config(problem),
        }
    }

    async fn discover(
        &self,
        direction: ConnectorDirection,
        document: Value,
        sample: Option<DatasetSampleRequest>,
    ) -> Result<DiscoveryResponse, String> {
        let members = self.core.member_documents(direction, &document).await?;
        let target = match catalog::configure(direction, &document, &members)? {
            ProbeTarget::Source(source) => DiscoveryTarget::Source(source),
            ProbeTarget::Sink(sink) => DiscoveryTarget::Sink(sink),
        };
        discovery::discover(target, sample).await
    }

    async fn statuses(&self) -> Vec<WorkflowStatus> {
        let extended = self.statuses_extended().await.into_iter();
        extended.map(Into::into).collect()
    }

    async fn statuses_extended(&self) -> Vec<extended::ExtendedWorkflowStatus> {
        self.collect_statuses(None).await
    }

    async fn statuses_of(&self, workflows: &[&str]) -> Vec<extended::ExtendedWorkflowStatus> {
        self.collect_statuses(Some(workflows)).await
    }

    async fn status(&self, workflow: &str) -> Result<Option<WorkflowStatus>, PlatformError> {
        Ok(self.status_extended(workflow).await?.map(Into::into))
    }

    async fn status_extended(
        &self,
        workflow: &str,
    ) -> Result<Option<extended::ExtendedWorkflowStatus>, PlatformError> {
        if let Some(status) = self.handler.status(workflow) {
            return Ok(Some(status));
        }
        if let WorkflowOwner::Peer(peer) = cluster_status::owner(&self.core, workflow).await {
            let request = NodeRuntimeRequest::Status {
                workflow: workflow.to_owned(),
            };
            let result = rpc::call_peer(&self.core, &peer, request).await;
            if let Ok(Some(status)) = result {
                return Ok(Some(status));
            }
        }
        let only = Some(&[workflow][..]);
        let mut statuses = cluster_status::reported(&self.core, only).await;
        cluster_status::explain_unassigned(&self.core, &mut statuses, only).await;
        Ok(statuses.remove(workflow).map(|reported| reported.status))
    }

    async fn tap(
        &self,
        workflow: &str,
        query: &TapQuery,
    ) -> Result<TapPollResponse, PlatformError> {
        match cluster_status::owner(&self.core, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Tap {
                    workflow: workflow.to_owned(),
                    query: query.clone(),
                };
                rpc::call_peer(&self.core, &peer, request).await
            }
            // The local handler reports that the workflow is not running.
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                self.handler.taps.poll(&self.core, workflow, query)
            }
        }
    }

    async fn history(
        &self,
        query: &MetricsHistoryQuery,
    ) -> Result<MetricsHistoryResponse, PlatformError> {
        history::metrics(&self.handler, query).await
    }

    async fn events(&self, query: &EventQuery) -> Result<EventHistoryResponse, PlatformError> {
        history::events(&self.handler, query).await
    }

    async fn order_sink(
        &self,
        workflow: &str,
        sink: &str,
        order: &SinkControlCommand,
    ) -> Result<(), PlatformError> {
        match cluster_status::owner(&self.core, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Sink {
                    workflow: workflow.to_owned(),
                    sink: sink.to_owned(),
                    order: order.clone(),
                };
                rpc::call_peer(&self.core, &peer, request).await
            }
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                sink_controls::apply_command(&self.core, workflow, sink, order)
            }
        }
    }

    async fn messages(
        &self,
        workflow: &str,
        query: &MessageQuery,
    ) -> Result<BufferedMessagePage, PlatformError> {
        list_retained(&self.handler, workflow, query).await
    }

    async fn push(&self, request: ForwardedRequest) -> Result<ForwardedResponse, PlatformError> {
        Ok(handle_or_forward(&*self.server, request).await)
    }

    async fn send_again(
        &self,
        workflow: &str,
        selection: &ResendMessagesRequest,
    ) -> Result<ResendMessagesResponse, PlatformError> {
        match cluster_status::owner(&self.core, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::SendAgain {
                    workflow: workflow.to_owned(),
                    which: selection.clone(),
                };
                rpc::call_peer(&self.core, &peer, request).await
            }
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                retained::resend(&self.core, workflow, selection).await
            }
        }
    }

    async fn ask_source(
        &self,
        workflow: &str,
        command: SourceCommand,
    ) -> Result<(), PlatformError> {
        match cluster_status::owner(&self.core, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Source {
                    workflow: workflow.to_owned(),
                    command,
                };
                rpc::call_peer(&self.core, &peer, request).await
            }
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                send_source_command(&self.core, workflow, command).await
            }
        }
    }

    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<DeadLetterPage, PlatformError> {
        Ok(self.dead_letters_extended(workflow, query).await?.into())
    }

    async fn dead_letters_extended(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        self.list_dead_letters(workflow, query, None).await
    }

    async fn dead_letters_with(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: &str,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        self.list_dead_letters(workflow, query, Some(contains))
            .await
    }

    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<DeadLetterView>, PlatformError> {
        let extended = self.dead_letter_extended(workflow, node, seq).await?;
        Ok(extended.map(Into::into))
    }

    async fn dead_letter_extended(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<extended::ExtendedDeadLetter>, PlatformError> {
        let request = LocalDeadLetterRequest::DeadLetter {
            workflow: workflow.to_owned(),
            seq,
        };
        let result = self
            .handler
            .broadcast::<Option<extended::ExtendedDeadLetter>>(Some(node), request)
            .await;
        match result {
            Ok((responses, _)) => Ok(responses.into_iter().find_map(|(_, letter)| letter)),
            Err(error) if error.kind == PlatformErrorKind::Missing => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn replay(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        let request = LocalDeadLetterRequest::Replay {
            workflow: workflow.to_owned(),
            which: selection.clone(),
        };
        self.change_dead_letters(selection, request).await
    }

    async fn discard(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        let request = LocalDeadLetterRequest::Discard {
            workflow: workflow.to_owned(),
            which: selection.clone(),
        };
        self.change_dead_letters(selection, request).await
    }

    async fn dead_letter_groups(
        &self,
        workflow: Option<&str>,
    ) -> Result<DeadLetterGroups, PlatformError> {
        Ok(self.dead_letter_groups_extended(workflow).await?.into())
    }

    async fn dead_letter_groups_extended(
        &self,
        workflow: Option<&str>,
    ) -> Result<extended::ExtendedDeadLetterGroups, PlatformError> {
        let request = LocalDeadLetterRequest::Groups {
            workflow: workflow.map(str::to_owned),
        };
        let (responses, nodes) = self
            .handler
            .broadcast::<NodeCauseGroups>(None, request)
            .await?;
        let parts = responses.into_iter().map(|(_, groups)| groups);
        Ok(dead_letters::merge_node_groups(parts, nodes))
    }

    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), PlatformError> {
        let request = LocalDeadLetterRequest::ReplayOne {
            workflow: workflow.to_owned(),
            seq,
            payload: payload.map(|payload| BASE64.encode(payload)),
        };
        self.handler.broadcast::<()>(Some(node), request).await?;
        Ok(())
    }

    async fn begin_job(
        &self,
        job: &DeadLetterJob,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        let more = DeadLetterJobOptions::default();
        self.handler.jobs.start(job, &more, entry).await
    }

    async fn begin_job_with(
        &self,
        job: &DeadLetterJob,
        more: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        if let Some(program) = &more.correct {
            let compiled = hermod_engine::DeadLetterCorrection::compile(program);
            compiled.map_err(|error| PlatformError::new(PlatformErrorKind::Invalid, error))?;
        }
        self.handler.jobs.start(job, more, entry).await
    }

    async fn cancel_job(&self, job: &DeadLetterJob) -> Result<(), PlatformError> {
        let request = NodeRuntimeRequest::Job(rpc::job::NodeJobRequest::Cancel {
            job: job.id.clone(),
        });
        self.handler
            .broadcast::<()>(Some(&job.node), request)
            .await?;
        Ok(())
    }

    async fn cluster(&self) -> Result<ClusterOverview, PlatformError> {
        Ok(members::cluster(&self.core).await)
    }

    async fn cluster_remove(&self, node: &str) -> Result<(), PlatformError> {
        self.raft()?
            .remove(node)
            .await
            .map_err(|error| from_store_error(&error))
    }

    async fn transfer_leader(&self, node: &str) -> Result<(), PlatformError> {
        self.raft()?
            .transfer_leader(Some(node))
            .await
            .map_err(|error| from_store_error(&error))
    }

    async fn backlogs(&self) -> Result<Vec<StreamBacklog>, PlatformError> {
        backlogs::all(&self.core).await
    }

    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        backlogs::declare_lost(&self.core, workflow, stream, entry).await
    }

    fn seal(&self, owner: &ObjectKey, plain: &Value) -> Result<Value, PlatformError> {
        let key = self.core.key.get().ok_or_else(no_key)?;
        let text = key
            .seal(&owner.to_string(), plain.to_string().as_bytes())
            .map_err(|error| {
                PlatformError::new(PlatformErrorKind::Unavailable, error.to_string())
            })?;
        Ok(json!({"$sealed": text}))
    }

    fn unseal(&self, owner: &ObjectKey, sealed: &Value) -> Result<Value, PlatformError> {
        let key = self.core.key.get().ok_or_else(no_key)?;
        let mut value = sealed.clone();
        key.unseal_all(&mut value, &owner.to_string())
            .map_err(|error| {
                PlatformError::new(PlatformErrorKind::Conflict, format!("a secret {error}"))
            })?;
        Ok(value)
    }

    fn logs(&self) -> LogRing {
        self.logs.clone()
    }
}

fn no_key() -> PlatformError {
    let mut error = PlatformError::new(
        PlatformErrorKind::Unavailable,
        "this node does not have the store encryption key yet",
    );
    error.retry_after = Some(Duration::from_secs(1));
    error
}
