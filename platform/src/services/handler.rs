//! Handles requests about this node's data, and fans requests out to all nodes. Unresponsive nodes
//! are reported, never treated as empty.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use hermod_api::platform::{
    BufferedMessagePage, MessageQuery, NodeResponseStatus, PlatformError, PlatformErrorKind,
    extended::ExtendedWorkflowStatus,
};
use hermod_host::admin::dead_letters::to_json;
use hermod_sdk::SourceCommand;
use hermod_storage::channel::{RpcHandler, RpcRequest};
use serde::de::DeserializeOwned;

use super::{
    edits, jobs::JobService, retained, sink_controls, tables, taps::TapViewerRegistry,
    waits::WaitRegistry,
};
use crate::{
    base::error::{not_running, unavailable},
    cluster::{
        buffer_groups, buffer_migration, members,
        peers::{self, PeerNode},
        rpc::{NodeErrorResponse, NodeRequest, NodeRuntimeRequest, call_peer},
        unreplicated,
    },
    context::PlatformContext,
    scheduler::{former_owners, worker},
};

/// Handles requests about this node.
pub(crate) struct NodeRequestHandler {
    pub context: Arc<PlatformContext>,
    pub worker: Option<worker::WorkerHandle>,
    pub jobs: Arc<JobService>,
    pub taps: Arc<TapViewerRegistry>,
    pub waits: Arc<WaitRegistry>,
    pub logs: Arc<super::logs::ClusterLogs>,
}

/// How long a source may take to start executing a command. Clients time out after 30 seconds.
const SOURCE_COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

/// Sends a command to the source of a locally running workflow.
pub(crate) async fn send_source_command(
    context: &PlatformContext,
    workflow: &str,
    command: SourceCommand,
) -> Result<(), PlatformError> {
    let running = context.engine.workflow(workflow).ok_or_else(not_running)?;
    let result = tokio::time::timeout(SOURCE_COMMAND_TIMEOUT, running.command_source(command));
    let result = result.await.map_err(|_| {
        let message = "the source has not started the command yet; it may still do so once it becomes readable";
        PlatformError::new(PlatformErrorKind::Unknown, message)
    })?;
    result.map_err(|error| {
        let kind = match error.kind() {
            hermod_sdk::ErrorKind::Unavailable => PlatformErrorKind::Conflict,
            _ => PlatformErrorKind::Invalid,
        };
        PlatformError::new(kind, error.report())
    })
}

impl NodeRequestHandler {
    /// Handles a request locally.
    pub(crate) async fn handle_request(
        &self,
        request: NodeRequest,
    ) -> Result<serde_json::Value, PlatformError> {
        let context = &self.context;
        match request {
            NodeRequest::DeadLetters(request) => {
                let is_owned_elsewhere = context.modifies_foreign_workflow(&request).await;
                (context.dead_letters.handle(request, is_owned_elsewhere)).await
            }
            NodeRequest::Work(request) => self.handle_runtime_request(request).await,
        }
    }

    async fn handle_runtime_request(
        &self,
        request: NodeRuntimeRequest,
    ) -> Result<serde_json::Value, PlatformError> {
        let context = &self.context;
        match request {
            NodeRuntimeRequest::Cluster => to_json(&members::local_view(context).await),
            NodeRuntimeRequest::Metrics => to_json(&context.engine.metrics_text()),
            NodeRuntimeRequest::Status { workflow } => to_json(&self.status(&workflow)),
            NodeRuntimeRequest::Tap { workflow, query } => {
                to_json(&self.taps.poll(context, &workflow, &query)?)
            }
            NodeRuntimeRequest::Source { workflow, command } => {
                to_json(&send_source_command(context, &workflow, command).await?)
            }
            NodeRuntimeRequest::Tables { workflow, request } => {
                tables::handle(context, &workflow, request)
            }
            NodeRuntimeRequest::Wait { workflow, wait_id } => {
                to_json(&self.waits.poll(context, &workflow, wait_id).await?)
            }
            NodeRuntimeRequest::Sink {
                workflow,
                sink,
                command: order,
            } => to_json(&sink_controls::apply_command(context, &workflow, &sink, &order).await?),
            NodeRuntimeRequest::Messages { workflow, query } => {
                to_json(&retained::list_local(context, &workflow, &query).await?)
            }
            NodeRuntimeRequest::SendAgain {
                workflow,
                selection,
            } => to_json(&retained::resend(context, &workflow, &selection).await?),
            NodeRuntimeRequest::Outcomes { workflow, query } => {
                to_json(&retained::outcomes(context, &workflow, &query))
            }
            NodeRuntimeRequest::ResendJob { workflow, command } => {
                to_json(&retained::command_job(context, &workflow, command).await?)
            }
            NodeRuntimeRequest::PlanEdit(edit) => to_json(&edits::plan_here(self, edit).await),
            NodeRuntimeRequest::Queue(call) => {
                to_json(&super::queues::call_local(context, call).await)
            }
            NodeRuntimeRequest::FormerOwner(call) => to_json(&former_owners::sinks(context, &call)),
            NodeRuntimeRequest::BacklogKeys { stream } => {
                to_json(&former_owners::keys(context, &stream).await)
            }
            NodeRuntimeRequest::Logs(cursor) => to_json(&self.logs.export(cursor)),
            NodeRuntimeRequest::BufferGroups => to_json(&buffer_groups::local(context).await?),
            NodeRuntimeRequest::HandOverGroups => {
                buffer_groups::hand_over_local(context).await;
                to_json(&())
            }
            NodeRuntimeRequest::UnreplicatedData => to_json(&unreplicated::local(context).await),
            NodeRuntimeRequest::Vacate => {
                context.vacancy.begin();
                to_json(&())
            }
            NodeRuntimeRequest::BufferMigration(request) => {
                buffer_migration::handle(context, request).await
            }
            NodeRuntimeRequest::Job(request) => self.jobs.handle(request).await,
            NodeRuntimeRequest::History(request) => context.history.handle(request).await,
        }
    }

    /// Sends a request to every node, including this one, and reports which nodes responded.
    pub(crate) async fn broadcast<T: DeserializeOwned>(
        &self,
        only_node: Option<&str>,
        request: impl Into<NodeRequest>,
    ) -> Result<(Vec<(String, T)>, Vec<NodeResponseStatus>), PlatformError> {
        let request = request.into();
        let mut responses = Vec::new();
        let mut nodes = Vec::new();
        let peers = peers::all(&self.context).await;
        let is_selected = |name: &str| only_node.is_none_or(|only_node| only_node == name);
        let exists =
            is_selected(&self.context.name) || peers.iter().any(|peer| is_selected(&peer.name));
        if !exists {
            let message = format!("node `{}` does not exist", only_node.unwrap_or_default());
            return Err(PlatformError::new(PlatformErrorKind::Missing, message));
        }
        if is_selected(&self.context.name) {
            let local = self.handle_request(request.clone()).await?;
            let local = serde_json::from_value(local).map_err(unavailable)?;
            responses.push((self.context.name.clone(), local));
            nodes.push(node_response(&self.context.name, true));
        }
        let targets: Vec<&PeerNode> = peers
            .iter()
            .filter(|peer| is_selected(&peer.name))
            .collect();
        let results = join_all(
            targets
                .iter()
                .map(|peer| call_peer(&self.context, peer, request.clone())),
        );
        for (peer, result) in targets.iter().zip(results.await) {
            nodes.push(node_response(&peer.name, result.is_ok()));
            match result {
                Ok(response) => responses.push((peer.name.clone(), response)),
                Err(error) if only_node.is_some() => return Err(error),
                Err(error) => tracing::debug!(node = peer.name, %error, "node did not respond"),
            }
        }
        nodes.sort_by(|a, b| a.node.cmp(&b.node));
        Ok((responses, nodes))
    }

    /// Returns a workflow's status, including step and edge counters, if it runs on this node.
    pub(crate) fn status(&self, workflow: &str) -> Option<ExtendedWorkflowStatus> {
        self.worker.as_ref()?.status(workflow)
    }
}

#[async_trait]
impl RpcHandler for NodeRequestHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        let request =
            NodeRequest::parse(&call.body).map_err(|error| format!("invalid request: {error}"))?;
        let encoded = if let NodeRequest::Work(NodeRuntimeRequest::Queue(call)) = request {
            // These are frequent and large, so they are encoded without a JSON value in between.
            let response = super::queues::call_local(&self.context, call).await;
            serde_json::to_vec(&Ok::<_, NodeErrorResponse>(response))
        } else {
            let response = self.handle_request(request).await;
            serde_json::to_vec(&response.map_err(NodeErrorResponse::from))
        };
        encoded.map(Bytes::from).map_err(|error| error.to_string())
    }
}

fn node_response(node: &str, answered: bool) -> NodeResponseStatus {
    NodeResponseStatus {
        node: node.to_owned(),
        answered,
    }
}

/// Returns the messages in a workflow's buffers on all nodes.
pub(crate) async fn list_retained(
    handler: &NodeRequestHandler,
    workflow: &str,
    query: &MessageQuery,
) -> Result<BufferedMessagePage, PlatformError> {
    let request = NodeRuntimeRequest::Messages {
        workflow: workflow.to_owned(),
        query: query.clone(),
    };
    let node = query.node.as_deref();
    let (responses, nodes) = handler
        .broadcast::<BufferedMessagePage>(node, request)
        .await?;
    let mut page = BufferedMessagePage {
        nodes,
        ..BufferedMessagePage::default()
    };
    for (_, node_page) in responses {
        page.data.extend(node_page.data);
        page.parts.extend(node_page.parts);
    }
    page.data
        .sort_by_key(|retained| std::cmp::Reverse(retained.message.at_ms));
    Ok(page)
}
