//! Workflow validation, status and control.

use std::collections::BTreeSet;

use async_trait::async_trait;
use hermod_api::{
    ForwardedRequest, ForwardedResponse, handle_or_forward,
    internal::{OutcomePage, OutcomeQuery, ResendCommand, ResendStatus},
    platform::{
        BufferedMessagePage, DocumentDiagnostic, EndpointClaim, MessageQuery, PlatformError,
        PlatformErrorKind, ResendMessagesRequest, ResendMessagesResponse, SinkControlCommand,
        TablePage, TableQuery, TapPollResponse, TapQuery, WaitProgress, WorkflowService,
        WorkflowTraceView, extended,
    },
};
use hermod_model::{
    document::BundleRef,
    resources::{EditPlan, EditRequest},
};
use hermod_sdk::{Message, SourceCommand};
use hermod_storage::{ReadConsistency, StoreTransaction};
use serde_json::Value;

use super::ApiBackend;
use crate::{
    base::error::{from_registry_error, invalid, unavailable},
    cluster::{
        rpc::{self, NodeRuntimeRequest},
        status::is_unreplicated,
        tombstones, unreplicated,
    },
    cluster_buffer::{self, placement},
    documents::{
        catalog,
        compatibility::{BACKLOG_UPDATES, SINK_ORDERS},
        trace,
    },
    scheduler::{
        buffer_choice,
        cluster_status::{self, WorkflowOwner},
        deletion, grpc_sources, handover, ordering, stored_resend_job,
    },
    services::{
        edits,
        handler::{list_retained, send_source_command},
        queues::unblock_orphan,
        retained, sink_controls, tables,
    },
};

#[async_trait]
impl WorkflowService for ApiBackend {
    fn validate(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        // This comes first, because the caller has waited only for the members that it knew of.
        let unsupported = self.context.check_cluster_support(bundle);
        // Validate encrypted values too, so that anything that can be saved can also run.
        let decrypted = self.context.decrypt_bundle(bundle.clone());
        let mut problems = catalog::validate(decrypted.as_ref().unwrap_or(bundle));
        problems.extend(unsupported);
        problems.extend(grpc_sources::warning(&self.server, bundle));
        problems.extend(buffer_choice::local_source_warning(&self.context, bundle));
        problems.extend(buffer_choice::queue_warning(&self.context, bundle));
        problems.extend(ordering::warnings(&self.context, bundle));
        problems
    }

    fn ignored_keys(&self, bundle: &Value) -> Vec<String> {
        catalog::ignored_keys(bundle)
    }

    fn plan(&self, bundle: &Value) -> Option<hermod_engine::WorkflowPlan> {
        let mut bundle = self
            .context
            .decrypt_bundle(bundle.clone())
            .unwrap_or_else(|_| bundle.clone());
        catalog::replace_secrets(&mut bundle);
        catalog::check(&bundle).ok().map(|validated| validated.plan)
    }

    fn supports_backlog_updates(&self) -> bool {
        self.context.compatibility.all_support(BACKLOG_UPDATES)
    }

    fn supports_sink_orders(&self) -> bool {
        self.context.compatibility.all_support(SINK_ORDERS)
    }

    async fn plan_edit(&self, workflow: &str, bundle: &Value, request: &EditRequest) -> EditPlan {
        let owner = self.owner_name(workflow).await;
        let request = rpc::NodeEditRequest {
            workflow: workflow.to_owned(),
            bundle: bundle.clone(),
            request: request.clone(),
        };
        edits::plan_anywhere(&self.handler, owner.as_deref(), request).await
    }

    fn parse_document(&self, text: &str) -> Result<Value, PlatformError> {
        hermod_host::bundle::parse_text(text).map_err(|error| {
            let line = error.line.map_or_default(|line| format!("line {line}: "));
            invalid(line + &error.message)
        })
    }

    async fn claim_endpoints(
        &self,
        bundle: &Value,
    ) -> Result<EndpointClaim, Vec<DocumentDiagnostic>> {
        let id = BundleRef::from(bundle).workflow().id().unwrap_or_default();
        if let Some(conflict) = deletion::check_id_reuse(&self.context, id).await {
            return Err(vec![conflict]);
        }

        self.context
            .paths
            .claim(self.context.registry(), bundle)
            .await
    }

    fn trace(
        &self,
        workflow: &Value,
        message: Message,
    ) -> Result<WorkflowTraceView, Vec<DocumentDiagnostic>> {
        trace::trace_message(workflow, message)
    }

    async fn statuses(&self) -> Vec<extended::ExtendedWorkflowStatus> {
        self.collect_statuses(None).await
    }

    async fn statuses_of(&self, workflows: &[&str]) -> Vec<extended::ExtendedWorkflowStatus> {
        self.collect_statuses(Some(workflows)).await
    }

    async fn status(
        &self,
        workflow: &str,
    ) -> Result<Option<extended::ExtendedWorkflowStatus>, PlatformError> {
        if let Some(status) = self.handler.status(workflow) {
            return Ok(Some(status));
        }
        if let WorkflowOwner::Peer(peer) = cluster_status::owner(&self.context, workflow).await {
            let request = NodeRuntimeRequest::Status {
                workflow: workflow.to_owned(),
            };
            let result = rpc::call_peer(&self.context, &peer, request).await;
            if let Ok(Some(status)) = result {
                return Ok(Some(status));
            }
        }
        let workflow_ids = Some(&[workflow][..]);
        let mut statuses = cluster_status::reported(&self.context, workflow_ids).await;
        cluster_status::explain_unassigned(&self.context, &mut statuses, workflow_ids).await;
        Ok(statuses.remove(workflow).map(|reported| reported.status))
    }

    async fn buffer_group(&self, workflow: &str) -> Option<u32> {
        let is_placed = placement::is_placed(self.context.registry(), workflow).await;
        (is_placed.ok()?).then(|| cluster_buffer::group_of(workflow) as u32)
    }

    async fn with_unreplicated_data(&self) -> BTreeSet<String> {
        unreplicated::reported_workflows(&self.context).await
    }

    async fn is_unreplicated(&self, workflow: &str) -> bool {
        let groups = self.context.cluster_buffer.observed();
        is_unreplicated(&self.context, workflow, &groups).await
    }

    async fn is_passing_on_dead_letters(&self, workflow: &str) -> bool {
        let is_passing_on = handover::is_passing_on_dead_letters(&self.context, workflow);
        is_passing_on.await.unwrap_or(true)
    }

    async fn prepare_deletion(
        &self,
        workflow: &str,
        discard: bool,
    ) -> Result<StoreTransaction, PlatformError> {
        deletion::prepare(&self.context, workflow, discard)
            .await
            .map_err(|error| from_registry_error(&error))
    }

    /// Removes this node's share before the response. Other nodes follow when they see the tombstone.
    async fn remove_data(&self, workflow: &str, _discard: bool) -> Result<(), PlatformError> {
        tombstones::apply(&self.context, workflow, ReadConsistency::Local)
            .await
            .map_err(unavailable)
    }

    async fn tap(
        &self,
        workflow: &str,
        query: &TapQuery,
    ) -> Result<TapPollResponse, PlatformError> {
        match cluster_status::owner(&self.context, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Tap {
                    workflow: workflow.to_owned(),
                    query: query.clone(),
                };
                rpc::call_peer(&self.context, &peer, request).await
            }
            // The local handler reports that the workflow is not running.
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                self.handler.taps.poll(&self.context, workflow, query)
            }
        }
    }

    async fn control_sink(
        &self,
        workflow: &str,
        sink: &str,
        command: &SinkControlCommand,
    ) -> Result<(), PlatformError> {
        let result = match cluster_status::owner(&self.context, workflow).await {
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Sink {
                    workflow: workflow.to_owned(),
                    sink: sink.to_owned(),
                    command: command.clone(),
                };
                rpc::call_peer(&self.context, &peer, request).await
            }
            WorkflowOwner::Local | WorkflowOwner::Unknown | WorkflowOwner::Unowned => {
                sink_controls::apply_command(&self.context, workflow, sink, command).await
            }
        };

        let has_no_blocker = matches!(
            command,
            SinkControlCommand::DeadLetter(_) | SinkControlCommand::DeadLetterKey(_)
        ) && result
            .as_ref()
            .is_err_and(|error| error.kind == PlatformErrorKind::Conflict);
        if has_no_blocker && unblock_orphan(&self.context, workflow, sink, command).await {
            return Ok(());
        }
        result
    }

    async fn command_source(
        &self,
        workflow: &str,
        command: SourceCommand,
    ) -> Result<(), PlatformError> {
        if let WorkflowOwner::Peer(peer) = cluster_status::owner(&self.context, workflow).await {
            let request = NodeRuntimeRequest::Source {
                workflow: workflow.to_owned(),
                command,
            };
            return rpc::call_peer(&self.context, &peer, request).await;
        }
        send_source_command(&self.context, workflow, command).await
    }

    async fn tables(&self, workflow: &str, query: &TableQuery) -> Result<TablePage, PlatformError> {
        tables::list(&self.context, workflow, query).await
    }

    async fn mark_tables_repaired(
        &self,
        workflow: &str,
        names: Vec<String>,
    ) -> Result<(), PlatformError> {
        tables::mark_repaired(&self.context, workflow, names).await
    }

    async fn wait(
        &self,
        workflow: &str,
        wait_id: Option<String>,
    ) -> Result<WaitProgress, PlatformError> {
        let status = WorkflowService::status(self, workflow).await?;
        self.handler
            .waits
            .handle(&self.context, workflow, status, wait_id)
            .await
    }

    async fn messages(
        &self,
        workflow: &str,
        query: &MessageQuery,
    ) -> Result<BufferedMessagePage, PlatformError> {
        list_retained(&self.handler, workflow, query).await
    }

    async fn resend_messages(
        &self,
        workflow: &str,
        selection: &ResendMessagesRequest,
    ) -> Result<ResendMessagesResponse, PlatformError> {
        if let WorkflowOwner::Peer(peer) = cluster_status::owner(&self.context, workflow).await {
            let request = NodeRuntimeRequest::SendAgain {
                workflow: workflow.to_owned(),
                selection: selection.clone(),
            };
            return rpc::call_peer(&self.context, &peer, request).await;
        }
        retained::resend(&self.context, workflow, selection).await
    }

    async fn message_outcomes(
        &self,
        workflow: &str,
        query: OutcomeQuery,
    ) -> Result<OutcomePage, PlatformError> {
        let node = match &query.node {
            Some(node) => node.clone(),
            None => self
                .owner_name(workflow)
                .await
                .unwrap_or_else(|| self.context.name.clone()),
        };
        let request = NodeRuntimeRequest::Outcomes {
            workflow: workflow.to_owned(),
            query,
        };
        let (mut pages, _) = self
            .handler
            .broadcast::<OutcomePage>(Some(&node), request)
            .await?;
        Ok(pages.pop().map_or_default(|(_, page)| page))
    }

    async fn resend_job(
        &self,
        workflow: &str,
        command: ResendCommand,
    ) -> Result<ResendStatus, PlatformError> {
        // Any node may have the buffer of a workflow that is not running.
        let owner = self.owner_name(workflow).await;
        let is_cancel = command == ResendCommand::Cancel;
        let request = NodeRuntimeRequest::ResendJob {
            workflow: workflow.to_owned(),
            command,
        };
        let (statuses, _) = self
            .handler
            .broadcast::<ResendStatus>(owner.as_deref(), request)
            .await?;
        let job = statuses
            .into_iter()
            .filter_map(|(_, status)| status.job)
            .max_by_key(|job| job.started_ms);

        if is_cancel && owner.is_none() && job.is_some() {
            stored_resend_job::remove(&self.context, workflow)
                .await
                .map_err(|error| from_registry_error(&error))?;
        }
        let copy = stored_resend_job::load(&self.context, workflow, ReadConsistency::Local)
            .await
            .map_err(|error| from_registry_error(&error))?;
        Ok(ResendStatus {
            job: stored_resend_job::latest(job, copy),
        })
    }

    async fn push(&self, request: ForwardedRequest) -> Result<ForwardedResponse, PlatformError> {
        Ok(handle_or_forward(&*self.server, request).await)
    }
}

impl ApiBackend {
    /// Returns the name of the node that runs a workflow.
    async fn owner_name(&self, workflow: &str) -> Option<String> {
        match cluster_status::owner(&self.context, workflow).await {
            WorkflowOwner::Peer(peer) => Some(peer.name),
            WorkflowOwner::Local => Some(self.context.name.clone()),
            WorkflowOwner::Unknown | WorkflowOwner::Unowned => None,
        }
    }

    /// Returns the statuses of all workflows, or of the given ones, as known to this node.
    async fn collect_statuses(
        &self,
        workflow_ids: Option<&[&str]>,
    ) -> Vec<extended::ExtendedWorkflowStatus> {
        let mut statuses = cluster_status::reported(&self.context, workflow_ids).await;
        cluster_status::explain_unassigned(&self.context, &mut statuses, workflow_ids).await;
        // For workflows that run or have failed here, the local status is the most accurate.
        let local = match (&self.handler.worker, workflow_ids) {
            (None, _) => Vec::new(),
            (Some(worker), None) => worker.statuses(),
            (Some(worker), Some(ids)) => ids.iter().filter_map(|id| worker.status(id)).collect(),
        };
        for mut status in local {
            status.nodes.clear();
            status.edges.clear();
            statuses.insert(status.workflow.clone(), status.into());
        }
        statuses
            .into_values()
            .map(|reported| reported.status)
            .collect()
    }
}
