//! Passes consumers' requests to the node that runs a queue's workflow, and to those that drain its
//! orphaned backlogs.

mod directory;
mod idle_polls;

use std::{net::IpAddr, num::NonZeroU64, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::{
    internal::{QueueSecrets, QueueService},
    platform::SinkControlCommand,
};
use hermod_engine::{
    EngineMetrics, WorkflowRunState,
    internal::{QueueError, QueueRequest, QueueResponse, ReceiptError, ReceiveOptions},
};
use hermod_storage::internal::AuditKind;
use tokio::{
    sync::{Mutex, Semaphore, watch},
    time::{Instant, sleep, sleep_until},
};

use self::{
    directory::{QueueDirectory, QueueHolder},
    idle_polls::IdlePolls,
};
use crate::{
    cluster::{
        peers,
        rpc::{NodeQueueRequest, NodeRuntimeRequest, call_peer, call_peer_directly},
    },
    context::PlatformContext,
    documents::paths::WorkflowEndpoint,
};

const DIRECTORY_TTL: Duration = Duration::from_secs(1);

/// Requests with an unknown secret make a node read the store at most this often.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A poll asks again after this long, and so finds a new owner or an orphaned backlog.
const POLL_SLICE: Duration = Duration::from_secs(2);

/// How often a poll asks if it cannot wait where the messages are.
const SHORT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The most polls that wait on other nodes (I9). A connection between two nodes allows a thousand calls.
const FORWARDED_POLLS_MAX: usize = 500;

type QueueResult = Result<QueueResponse, QueueError>;

pub(crate) struct QueueRouter {
    context: Arc<PlatformContext>,
    /// The latest one, with the time at which its reading began.
    directory: watch::Sender<Option<(Instant, Arc<QueueDirectory>)>>,
    reading: Mutex<()>,
    /// When the secrets were last brought up to date, and whether that succeeded.
    recheck: Mutex<Option<(Instant, Result<QueueSecrets, QueueError>)>>,
    forwarded_polls: Semaphore,
    idle_polls: IdlePolls,
}

impl QueueRouter {
    pub(crate) fn new(context: Arc<PlatformContext>) -> Self {
        Self {
            context,
            directory: watch::Sender::default(),
            reading: Mutex::default(),
            recheck: Mutex::default(),
            forwarded_polls: Semaphore::new(FORWARDED_POLLS_MAX),
            idle_polls: IdlePolls::default(),
        }
    }

    async fn directory(&self, age_max: Duration) -> Arc<QueueDirectory> {
        let asked_at = Instant::now();
        // A slow store holds up only the request that reads it.
        if let Some((read_at, directory)) = &*self.directory.borrow()
            && !age_max.is_zero()
            && (asked_at <= *read_at + age_max || self.reading.try_lock().is_err())
        {
            return directory.clone();
        }

        let _reading = self.reading.lock().await;
        let cached = self.directory.borrow().clone();
        if let Some((read_at, directory)) = &cached
            && asked_at <= *read_at + age_max
        {
            return directory.clone();
        }

        let read_at = Instant::now();
        let previous = cached.as_ref().map(|(_, directory)| &**directory);
        let directory = Arc::new(QueueDirectory::read(&self.context, previous).await);
        self.directory
            .send_replace(Some((read_at, directory.clone())));
        directory
    }

    /// Returns the buffers that have a queue's messages, oldest first.
    async fn holders(&self, queue: &str) -> Result<Vec<QueueHolder>, QueueError> {
        let context = &self.context;
        let endpoint = WorkflowEndpoint::Queue(queue.to_owned());
        // The workflow may just have been started through another node.
        context.paths.locate(context.registry(), &endpoint).await;
        let workflow = context
            .paths
            .workflow(&endpoint)
            .ok_or(QueueError::Stopped)?;

        let node = match context.engine.workflow(&workflow).filter(|running| {
            running.state() == WorkflowRunState::Running || running.is_lingering()
        }) {
            Some(_) => Some(context.owner.node),
            None => context.owner_node(&workflow).await,
        };

        let mut holders = self
            .directory(DIRECTORY_TTL)
            .await
            .orphans
            .get(&workflow)
            .cloned()
            .unwrap_or_default();
        holders.push(QueueHolder {
            node: node.ok_or(QueueError::Unavailable)?,
            scope: workflow,
        });
        Ok(holders)
    }

    async fn call_holder(
        &self,
        holder: &QueueHolder,
        queue: &str,
        request: QueueRequest,
    ) -> QueueResult {
        let context = &self.context;
        let call = NodeQueueRequest {
            scope: holder.scope.clone(),
            queue: queue.to_owned(),
            request,
        };
        if holder.node == context.owner.node {
            return call_local(context, call).await;
        }

        let peer = peers::find(context, holder.node)
            .await
            .ok_or(QueueError::Unavailable)?;
        call_peer_directly(context, &peer, NodeRuntimeRequest::Queue(call))
            .await
            .unwrap_or_else(|error| {
                tracing::debug!(%error, queue, "cannot reach the owner of a queue");
                Err(QueueError::Unavailable)
            })
    }

    async fn receive(&self, queue: &str, options: ReceiveOptions) -> QueueResult {
        let holders = self.holders(queue).await?;
        if let [owner] = &holders[..]
            && owner.node == self.context.owner.node
        {
            return self.wait_at(owner, queue, options).await;
        }

        let deadline = Instant::now() + options.wait;
        let outcome = self.ask_each(&holders, queue, options).await;
        if options.wait.is_zero() || !is_empty(&outcome) {
            return outcome;
        }

        // I13: one poll waits at the owner for all of this node's idle workers of the queue.
        let Some(_turn) = self.idle_polls.wait_for_turn(queue, deadline).await? else {
            return outcome;
        };
        let wait = deadline.saturating_duration_since(Instant::now());
        let holders = self.holders(queue).await?;
        if let [owner] = &holders[..]
            && let Ok(_permit) = self.forwarded_polls.try_acquire()
        {
            return self
                .wait_at(owner, queue, ReceiveOptions { wait, ..options })
                .await;
        }

        let outcome = self.ask_each(&holders, queue, options).await;
        if is_empty(&outcome) {
            sleep(wait.min(SHORT_POLL_INTERVAL)).await;
        }
        outcome
    }

    async fn wait_at(
        &self,
        owner: &QueueHolder,
        queue: &str,
        mut options: ReceiveOptions,
    ) -> QueueResult {
        options.wait = options.wait.min(POLL_SLICE);
        self.call_holder(owner, queue, QueueRequest::Receive(options))
            .await
    }

    /// Returns the messages of one buffer that has any, without waiting.
    ///
    /// I13: each buffer gets its turns to be asked first. I4: after a handover, the next owner holds keys by itself.
    async fn ask_each(
        &self,
        holders: &[QueueHolder],
        queue: &str,
        mut options: ReceiveOptions,
    ) -> QueueResult {
        options.wait = Duration::ZERO;
        // A repeated receive asks in the same order.
        let turn: u64 = options.attempt.map_or_else(rand::random, NonZeroU64::get);
        let (earlier, later) = holders.split_at((turn % holders.len() as u64) as usize);

        let mut outcome = Err(QueueError::Unavailable);
        for holder in later.iter().chain(earlier) {
            let result = self
                .call_holder(holder, queue, QueueRequest::Receive(options))
                .await;
            if result.is_ok() && !is_empty(&result) {
                return result;
            }
            outcome = outcome.or(result);
        }
        outcome
    }

    async fn read_secrets(&self) -> Result<QueueSecrets, QueueError> {
        let context = &self.context;
        if !context.paths.is_caught_up(context.registry()).await {
            return Err(QueueError::Unavailable);
        }

        let directory = self.directory(Duration::ZERO).await;
        directory
            .is_complete
            .then(|| directory.secrets.clone())
            .ok_or(QueueError::Unavailable)
    }
}

fn is_empty(result: &QueueResult) -> bool {
    matches!(result, Ok(QueueResponse::Receive(messages)) if messages.is_empty())
}

#[async_trait]
impl QueueService for QueueRouter {
    async fn secrets(&self) -> QueueSecrets {
        self.directory(DIRECTORY_TTL).await.secrets.clone()
    }

    async fn latest_secrets(&self) -> Result<QueueSecrets, QueueError> {
        let asked_at = Instant::now();
        let mut recheck = self.recheck.lock().await;
        if let Some((read_at, secrets)) = &*recheck {
            if asked_at <= *read_at {
                return secrets.clone();
            }
            sleep_until(*read_at + RECHECK_INTERVAL).await;
        }

        let read_at = Instant::now();
        let secrets = self.read_secrets().await;
        *recheck = Some((read_at, secrets.clone()));
        secrets
    }

    async fn audit_purge(&self, queue: &str, client: IpAddr) -> Result<(), QueueError> {
        let context = &self.context;
        self.latest_secrets().await?;
        let directory = self.directory(DIRECTORY_TTL).await;
        let sink = directory
            .purgeable
            .get(queue)
            .ok_or(QueueError::PurgeNotAllowed)?;
        let endpoint = WorkflowEndpoint::Queue(queue.to_owned());
        let workflow = context
            .paths
            .workflow(&endpoint)
            .ok_or(QueueError::Stopped)?;

        let mut audit = AuditKind::SinkSkip
            .of_node()
            .with("sink", sink.as_str())
            .with("purged_queue", queue);
        audit.address = client.to_string();
        let recorded = context
            .registry()
            .record(audit.draft_of("workflow", &workflow))
            .await;
        recorded.map(drop).map_err(|_| QueueError::Unavailable)
    }

    fn metrics(&self) -> &EngineMetrics {
        self.context.engine.metrics()
    }

    async fn call(&self, queue: &str, request: QueueRequest) -> QueueResult {
        if let QueueRequest::Receive(options) = request {
            return self.receive(queue, options).await;
        }

        let holders = self.holders(queue).await?;
        let mut merged = None;
        let mut is_complete = true;
        for holder in &holders {
            match self.call_holder(holder, queue, request.clone()).await {
                Ok(response) => merged = Some(merge(merged, response)),
                Err(error) if matches!(request, QueueRequest::Purge) => return Err(error),
                Err(_) => is_complete = false,
            }
        }

        // A receipt that nobody knows may belong to the buffer that did not answer.
        let has_foreign = matches!(&merged, Some(QueueResponse::Update(results)) if results.contains(&Err(ReceiptError::Foreign)));
        merged
            .filter(|_| is_complete || !has_foreign)
            .ok_or(QueueError::Unavailable)
    }
}

pub(super) async fn call_local(context: &PlatformContext, call: NodeQueueRequest) -> QueueResult {
    let workflow = context
        .engine
        .workflow(&call.scope)
        .ok_or(QueueError::Unavailable)?;
    workflow.call_queue(&call.queue, call.request).await
}

/// Gives up on the failing message of an orphaned backlog, for which the owner may be waiting. Returns whether there was one.
pub(crate) async fn unblock_orphan(
    context: &PlatformContext,
    workflow: &str,
    sink: &str,
    command: &SinkControlCommand,
) -> bool {
    let mut orphans = directory::orphans(context).await.unwrap_or_default();

    for QueueHolder { node, scope } in orphans.remove(workflow).unwrap_or_default() {
        let result = match peers::find(context, node).await {
            Some(peer) => {
                let request = NodeRuntimeRequest::Sink {
                    workflow: scope,
                    sink: sink.to_owned(),
                    command: command.clone(),
                };
                call_peer(context, &peer, request).await
            }
            None => super::sink_controls::apply_command(context, &scope, sink, command).await,
        };
        if result.is_ok() {
            return true;
        }
    }
    false
}

fn merge(earlier: Option<QueueResponse>, mut response: QueueResponse) -> QueueResponse {
    match (earlier, &mut response) {
        (Some(QueueResponse::Update(earlier)), QueueResponse::Update(results)) => {
            for (result, earlier) in results.iter_mut().zip(earlier) {
                if *result == Err(ReceiptError::Foreign) {
                    *result = earlier;
                }
            }
        }
        (Some(QueueResponse::Describe(earlier, _)), QueueResponse::Describe(depth, _)) => {
            depth.waiting += earlier.waiting;
            depth.in_flight += earlier.in_flight;
        }
        _ => {}
    }
    response
}
