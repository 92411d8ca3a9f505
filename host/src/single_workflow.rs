//! A node without a metadata store that runs one workflow, for `hermod run` and `hermod copy`.

mod monitor;
mod repeat;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::{ErrorCode, Server, ServerLimits};
use hermod_engine::{
    Engine, EngineMetrics, TaskGroup, Workflow, WorkflowOutcome, WorkflowPlan, WorkflowRunState,
    internal::RepeatScope,
};
use hermod_verify::PipelineStatus;
use hermod_wal::Log;
use serde_json::{Value, json};

use crate::{
    admin::{
        audit_log::LocalAuditLog,
        control::{ControlHandler, ControlListener, ControlRequest},
        dead_letters::{self, LocalDeadLetters},
    },
    bundle::ValidatedBundle,
    config::NodeConfig,
    console::logging,
    data_dir::{DataDir, reserve},
    data_log,
    error::{CommandError, ErrorDetail, ProcessExit},
    node::{
        self, DirectoryGuard, GrpcIngress, NodeEndpoints, SERVER_TIMEOUT, ServerBackend,
        ShutdownDeadline, WorkerMetrics, banner, log_metrics,
    },
    process::{
        reload::{self, ReloadReceiver},
        signals::{ShutdownSignal, SignalListener},
        telemetry,
    },
};
use monitor::RunMonitor;
pub use monitor::{RunObserver, RunSummary, display_progress, is_being_copied};

/// Index of the only worker, as in `--worker-id`.
const WORKER: &str = "0";

/// How long an aborted workflow may take to release its connections.
const ABORT_TIMEOUT: Duration = Duration::from_secs(2);

/// How a run has ended, unless it has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunEnd {
    Finished,
    Interrupted(ShutdownSignal),
}

impl From<RunEnd> for ProcessExit {
    fn from(end: RunEnd) -> Self {
        match end {
            RunEnd::Finished => Self::Success,
            RunEnd::Interrupted(signal) => Self::Forced(signal.number()),
        }
    }
}

/// The components of a running node. Its data directory must stay locked until it has shut down.
pub struct SingleWorkflowNode {
    pub workflow: Workflow,
    pub monitor: RunMonitor,
    log: Log,
    engine: Engine,
    backend: Arc<ServerBackend>,
    tasks: TaskGroup,
    directory_guard: DirectoryGuard,
    pub drain_timeout: Duration,
}

/// Runs a workflow until it ends or a signal arrives, and returns the exit status. With `repeat`, it
/// starts over.
pub fn serve(
    config: &NodeConfig,
    document: ValidatedBundle,
    repeat: Option<RepeatScope>,
    reloads: ReloadReceiver,
) -> Result<ProcessExit, CommandError> {
    node::block_on(run(config, document, repeat, reloads))
}

async fn run(
    config: &NodeConfig,
    document: ValidatedBundle,
    repeat: Option<RepeatScope>,
    reloads: ReloadReceiver,
) -> Result<ProcessExit, CommandError> {
    let mut signals = SignalListener::new()
        .map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
    let directory = DataDir::create(&config.data_dir)?;
    if let Some(scope) = repeat {
        repeat::prepare(config, &directory, &document, scope).await?;
    }
    let planner = |log: &Log| plan(config, document, log);
    let mut node =
        SingleWorkflowNode::start(config, &directory, planner, display_progress, Some(reloads))
            .await?;

    let run_error = tokio::select! {
        signal = signals.next() => {
            tracing::info!(signal = signal.name(), "stopping");
            node.backend.delay_shutdown(config.shutdown_delay, signals.next()).await;
            node.monitor.start_failure().map(|reason| never_started(node.workflow.id(), &reason))
        }
        outcome = node.monitor.ended() => report_end(&node.workflow, outcome),
        () = node.tasks.cancelled().cancelled() => {
            Some(CommandError::new(ErrorCode::WorkflowFailed, "a node task exited unexpectedly. See the log for details"))
        }
    };
    let plan = node.workflow.plan().clone();
    let (summary, exit) = node.shut_down(&mut signals, run_error).await;
    summary.explain(directory.path());
    summary.print_totals();

    let omissions: Vec<_> = summary
        .omissions()
        .map(|text| ErrorDetail::at("", text))
        .collect();
    if summary.is_complete && !omissions.is_empty() {
        return Err(
            CommandError::new(ErrorCode::WorkflowFailed, "not every table was copied")
                .with_details(omissions),
        );
    }
    if summary.is_complete && !summary.tables.is_empty() {
        hermod_engine::internal::advance_sequences(&plan)
            .await
            .map_err(|error| {
                let message = format!("cannot advance the target's sequences: {}", error.report());
                CommandError::new(ErrorCode::WorkflowFailed, message)
            })?;
    }
    exit.map(ProcessExit::from)
}

fn never_started(id: &str, reason: &str) -> CommandError {
    CommandError::new(
        ErrorCode::WorkflowStart,
        format!("workflow `{id}` never started: {reason}"),
    )
    .with_hint("fix the cause and run it again")
}

/// Returns the plan to run. The document is not stored anywhere, so in edition 1 the log determines
/// whether the workflow is new.
fn plan(config: &NodeConfig, mut bundle: ValidatedBundle, log: &Log) -> WorkflowPlan {
    repeat::separate_deduplication(&mut bundle, log, config);

    let version = hermod_engine::internal::defaults_version(log, &bundle.checked.plan.id);
    let mut plan = bundle.plan_with_defaults(version);
    // Passing a workflow on the command line runs it, even if the document marks it inactive.
    plan.active = true;
    plan
}

async fn bind(
    config: &NodeConfig,
    backend: &Arc<ServerBackend>,
    plan: &WorkflowPlan,
) -> Result<(Server<ServerBackend>, NodeEndpoints), CommandError> {
    let address = SocketAddr::new(config.listen, config.port);
    let mut options = hermod_api::Options::new(address);
    options.connections_max = config.connections_max;
    options.grpc = GrpcIngress::for_workflow(config, plan)?.address();
    let mut limits = ServerLimits::default();
    limits.idle_timeout = config.idle_timeout;
    let listeners = node::listener_options(config)?;
    let tls = listeners.tls.clone();
    let server = Server::with_listeners(options, limits, listeners, backend.clone(), None).await;
    let server = server.map_err(node::bind_error)?;
    let endpoints = NodeEndpoints::from_server(&server, config, tls.as_ref());
    Ok((server, endpoints))
}

async fn start(
    engine: &Engine,
    worker_metrics: &WorkerMetrics,
    plan: WorkflowPlan,
) -> Result<Workflow, CommandError> {
    let _cycle = worker_metrics.cycle();
    let id = plan.id.clone();
    let started = engine.start(plan).await;
    started.map_err(|error| {
        CommandError::new(
            ErrorCode::WorkflowStart,
            format!("workflow `{id}`: {error}"),
        )
    })
}

fn report_end(workflow: &Workflow, outcome: WorkflowOutcome) -> Option<CommandError> {
    let id = workflow.id();
    match outcome {
        WorkflowOutcome::Completed => {
            let dead_letters = workflow.status().dead_letters.unwrap_or(0);
            if dead_letters > 0 {
                tracing::info!(workflow = %id, dead_letters, "workflow completed with open dead letters; list them with `hermod dlq list`");
            } else {
                tracing::info!(workflow = %id, "workflow completed");
            }
            None
        }
        WorkflowOutcome::Stopped => {
            tracing::info!(workflow = %id, "workflow is stopped");
            None
        }
        WorkflowOutcome::Failed { error } => Some(workflow_failure(id, &error)),
    }
}

fn workflow_failure(id: &str, error: &str) -> CommandError {
    let message = format!("workflow `{id}`: {error}");
    CommandError::new(ErrorCode::WorkflowFailed, message)
}

/// Logs the workflow's failure unless the command exits with it, as when it fails while draining.
fn log_unreported_failure(workflow: &Workflow, exit_error: Option<&CommandError>) {
    let status = workflow.status();
    if let (WorkflowRunState::Failed, Some(error)) = (status.state, status.reason)
        && !exit_error.is_some_and(|exit_error| exit_error.message.ends_with(&error))
    {
        let code = ErrorCode::WorkflowFailed.text();
        tracing::error!(code, workflow = %status.id, error, "workflow failed");
    }
}

impl SingleWorkflowNode {
    /// Opens the log and starts the workflow. With `reloads`, the node also serves HTTP.
    pub async fn start(
        config: &NodeConfig,
        directory: &DataDir,
        plan: impl FnOnce(&Log) -> WorkflowPlan,
        observe: impl FnOnce(&WorkflowPlan) -> RunObserver,
        reloads: Option<ReloadReceiver>,
    ) -> Result<Self, CommandError> {
        logging::omit_engine_failure();
        let directory_guard = DirectoryGuard::start(directory, config.log_format)?;
        reserve::release_if_disk_full(directory.path());
        let log = data_log::open(data_log::options(config, directory))?;
        let plan = plan(&log);

        let metrics = EngineMetrics::new();
        log_metrics::register(
            metrics.registry(),
            &log,
            directory.path(),
            config.data_quota,
        );
        let worker_metrics = logging::register_metrics(metrics.registry())
            .and_then(|()| WorkerMetrics::register(metrics.registry(), WORKER))
            .map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
        let engine = node::engine(config, &log, metrics, WORKER);

        let backend = Arc::new(ServerBackend::new(engine.clone(), log.clone(), None));
        let http = match reloads {
            Some(reloads) => Some((bind(config, &backend, &plan).await?, reloads)),
            None => None,
        };
        let control = ControlListener::bind(directory)?;
        let startup_banner = banner::StartupBanner::new(&[&plan]);
        let workflow = start(&engine, &worker_metrics, plan).await?;
        backend.add(&workflow);

        let tasks = TaskGroup::new();
        let stop = tasks.cancelled().clone();
        telemetry::start(config, engine.metrics(), &tasks)?;
        node::erasure::spawn(config, directory.path(), &engine, &log, &tasks);
        let control_handler = Arc::new(RunControlHandler {
            backend: backend.clone(),
            dead_letters: LocalDeadLetters::new(
                log.clone(),
                Some(engine.clone()),
                &config.node_name(),
            ),
            workflow: workflow.clone(),
        });
        tasks.spawn("control socket", control.run(control_handler, stop.clone()));

        if let Some(((server, endpoints), reloads)) = http {
            tasks.spawn("http server", server.run(stop.clone()));
            if let Some(tls) = endpoints.tls.clone() {
                tasks.spawn(
                    "TLS reload",
                    reload::reload_certificates(tls, reloads, stop),
                );
            }
            startup_banner.print(&endpoints, directory.path());
            tracing::info!(address = %endpoints.address, data_dir = %directory.path().display(), workflows = 1, "ready");
        }

        Ok(Self {
            monitor: RunMonitor::new(
                workflow.clone(),
                engine.metrics().clone(),
                observe(workflow.plan()),
            ),
            workflow,
            log,
            engine,
            backend,
            tasks,
            directory_guard,
            drain_timeout: config.drain_timeout,
        })
    }

    /// Shuts the node down: stops ingest, delivers and flushes in-flight messages, writes the
    /// cursors, then stops the server and closes the log. A second signal aborts the delivery.
    /// Otherwise the command fails with `run_error`, if there is one.
    pub async fn shut_down(
        self,
        signals: &mut SignalListener,
        run_error: Option<CommandError>,
    ) -> (RunSummary, Result<RunEnd, CommandError>) {
        self.backend.stop();
        self.directory_guard.check().await;
        let deadline = ShutdownDeadline::start(self.drain_timeout);
        // From here on, pushes are rejected, but probes and metrics are still served.
        let forced = tokio::select! {
            drained = self.workflow.drain(node::delivery_time(self.drain_timeout)) => {
                let undelivered = drained.undelivered;
                if undelivered == 0 {
                    tracing::info!(undelivered, "no messages are pending");
                } else if self.workflow.status().state == WorkflowRunState::Failed {
                    tracing::info!(undelivered, "undelivered messages are kept for the next start");
                } else {
                    tracing::warn!(undelivered, "timed out delivering messages; the remaining messages are kept for the next start");
                }
                None
            }
            signal = signals.next() => Some(signal),
        };
        if let Some(signal) = forced {
            self.abort(signal).await;
        }
        self.tasks.cancel();
        if tokio::time::timeout(deadline.remaining(SERVER_TIMEOUT), self.tasks.ended())
            .await
            .is_err()
        {
            tracing::warn!("aborted requests that were still in flight");
        }
        let Self {
            log,
            engine,
            monitor,
            workflow,
            ..
        } = self;
        let exit = match forced {
            Some(signal) => Ok(RunEnd::Interrupted(signal)),
            None => run_error.map_or(Ok(RunEnd::Finished), Err),
        };
        log_unreported_failure(&workflow, exit.as_ref().err());
        let summary = monitor.finish();
        drop((engine, workflow));
        data_log::close(log).await;
        (summary, exit)
    }

    async fn abort(&self, signal: ShutdownSignal) {
        tracing::error!(
            code = ErrorCode::Forced.text(),
            signal = signal.name(),
            undelivered = self.workflow.status().buffered,
            "shutdown forced by a second signal"
        );
        self.workflow.abort();
        if tokio::time::timeout(ABORT_TIMEOUT, self.workflow.ended())
            .await
            .is_err()
        {
            tracing::warn!("timed out waiting for the workflow to abort");
        }
    }
}

/// Handles control socket requests for `hermod run`.
struct RunControlHandler {
    backend: Arc<ServerBackend>,
    dead_letters: LocalDeadLetters,
    workflow: Workflow,
}

#[async_trait]
impl ControlHandler for RunControlHandler {
    async fn handle(&self, uid: u32, request: ControlRequest) -> Result<Value, CommandError> {
        let is_own = |workflow: &str| **self.workflow.id() == *workflow;
        let message = match request {
            ControlRequest::Health { ready } => return Ok(self.backend.health(ready).await),
            ControlRequest::DeadLetters(query) => {
                let audit_log = LocalAuditLog::for_node(uid, None);
                return dead_letters::handle_request(&self.dead_letters, false, &audit_log, query)
                    .await;
            }
            ControlRequest::DeliveryStatus {
                workflow,
                sink,
                table,
            } if is_own(&workflow) => {
                return Ok(json!(PipelineStatus::of(&self.workflow, &sink, &table)));
            }
            ControlRequest::CommandSource { workflow, command } if is_own(&workflow) => {
                match self.workflow.command_source(command).await {
                    Ok(()) => return Ok(Value::Null),
                    Err(error) => error.report(),
                }
            }
            ControlRequest::DeliveryStatus { .. } | ControlRequest::CommandSource { .. } => {
                "the node on this directory runs another workflow".to_owned()
            }
            _ => "the node running on this directory has no metadata store".to_owned(),
        };
        Err(CommandError::new(ErrorCode::Control, message))
    }
}
