//! `hermod run`: a node without a metadata store, which runs one workflow to its end.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::{Code, Limits, Server};
use hermod_engine::{Ended, Engine, Metrics, Tasks, Workflow, WorkflowPlan};
use hermod_wal::Log;
use serde_json::Value;

use crate::{
    bundle::Valid,
    config::Config,
    control::{Control, Request, Respondent},
    data_dir::{DataDir, reserve},
    data_log,
    dead_letters::{self, Disk},
    failure::{Exit, Failure},
    journal::Journal,
    logging,
    node::{
        self, Closing, GrpcIngress, SERVER_TIMEOUT, ServerView, Site, WorkerMetrics, announce,
        log_metrics,
    },
    reload::{self, Reloads},
    signals::{Signal, Signals},
    telemetry,
};

/// The number of the only worker, as `--worker-id` counts them.
const WORKER: &str = "0";

/// How long an aborted workflow may take to let go of its connections.
const ABORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The parts of a running node.
struct Node {
    log: Log,
    engine: Engine,
    workflow: Workflow,
    tasks: Tasks,
    drain_timeout: Duration,
    // Held to the end, so that nobody opens the directory before the log is closed.
    _directory: DataDir,
}

/// Runs a workflow until it ends or a signal comes, and returns how the process ends.
pub(crate) fn serve(config: &Config, document: Valid, reloads: Reloads) -> Result<Exit, Failure> {
    node::block_on(run(config, document, reloads))
}

async fn run(config: &Config, document: Valid, reloads: Reloads) -> Result<Exit, Failure> {
    let mut signals = Signals::new().map_err(|error| Failure::new(Code::Configuration, error))?;
    let directory = DataDir::create(&config.data_dir)?;
    reserve::release_if_disk_full(directory.path());
    let log = data_log::open(data_log::options(config, &directory))?;
    let plan = plan(document, &log);
    let metrics = Metrics::new();
    let place = (directory.path(), config.data_quota);
    log_metrics::register(metrics.registry(), &log, place);
    let worker = logging::register_metrics(metrics.registry())
        .and_then(|()| WorkerMetrics::register(metrics.registry(), WORKER))
        .map_err(|error| Failure::new(Code::Configuration, error))?;
    let engine = node::engine(config, &log, metrics, WORKER);
    let view = Arc::new(ServerView::new(engine.clone(), log.clone(), None));
    let (server, site) = bind(config, &view, &plan).await?;
    let control = Control::bind(&directory)?;
    let announcement = announce::Announcement::new(&[&plan]);
    let workflow = start(&engine, &worker, plan).await?;
    view.add(&workflow);

    let tasks = Tasks::new();
    telemetry::begin(config, engine.metrics(), &tasks)?;
    tasks.spawn("http server", server.run(tasks.cancelled().clone()));
    if let Some(tls) = site.tls.clone() {
        let stop = tasks.cancelled().clone();
        tasks.spawn("TLS reload", reload::certificates(tls, reloads, stop));
    }
    let socket_view = Arc::new(SocketView {
        letters: Disk::new(log.clone(), Some(engine.clone()), &config.node_name()),
    });
    let stop = tasks.cancelled().clone();
    tasks.spawn("control socket", control.run(socket_view, stop));
    announcement.print(&site, directory.path());
    tracing::info!(address = %site.address, data_dir = %directory.path().display(), workflows = 1, "ready");

    let node = Node {
        log,
        engine,
        workflow,
        tasks,
        drain_timeout: config.drain_timeout,
        _directory: directory,
    };
    let failed = tokio::select! {
        signal = signals.next() => {
            tracing::info!(signal = signal.name(), "stopping");
            None
        }
        ended = node.workflow.ended() => report_end(&node.workflow, ended),
        () = node.tasks.cancelled().cancelled() => {
            Some(Failure::new(Code::WorkflowFailed, "a part of the node has ended; see the log"))
        }
    };
    view.stop();
    let exit = node.end(&mut signals).await;
    match (failed, exit) {
        (Some(failure), Exit::Done) => Err(failure),
        (_, exit) => Ok(exit),
    }
}

/// Returns a workflow as it is to run here. Nobody stores its document, so the log tells whether it is new.
fn plan(valid: Valid, log: &Log) -> WorkflowPlan {
    let stays = hermod_engine::ran_before_defaults(log, &valid.checked.plan.id);
    let mut plan = if stays {
        valid.checked.plan
    } else {
        valid.new_plan()
    };
    // Who names a workflow on the command line wants it to run, whatever the document says.
    plan.active = true;
    plan
}

async fn bind(
    config: &Config,
    view: &Arc<ServerView>,
    plan: &WorkflowPlan,
) -> Result<(Server<ServerView>, Site), Failure> {
    let address = SocketAddr::new(config.listen, config.port);
    let mut options = hermod_api::Options::new(address);
    options.connections_max = config.connections_max;
    options.grpc = GrpcIngress::of_workflow(config, plan)?.address();
    let mut limits = Limits::default();
    limits.idle_timeout = config.idle_timeout;
    let entrances = node::entrances(config)?;
    let tls = entrances.tls.clone();
    let server = Server::with_entrances(options, limits, entrances, view.clone(), None).await;
    let server = server.map_err(node::bind_failure)?;
    let site = Site::of(&server, config, tls.as_ref());
    Ok((server, site))
}

async fn start(
    engine: &Engine,
    worker: &WorkerMetrics,
    plan: WorkflowPlan,
) -> Result<Workflow, Failure> {
    let _cycle = worker.cycle();
    let id = plan.id.clone();
    let started = engine.start(plan).await;
    started.map_err(|error| Failure::new(Code::WorkflowStart, format!("workflow `{id}`: {error}")))
}

fn report_end(workflow: &Workflow, ended: Ended) -> Option<Failure> {
    let id = workflow.id();
    match ended {
        Ended::Completed => {
            tracing::info!(workflow = %id, "workflow has come to its end; everything is delivered");
            None
        }
        Ended::Stopped => {
            tracing::info!(workflow = %id, "workflow is stopped");
            None
        }
        Ended::Failed { error } => {
            let code = Code::WorkflowFailed;
            tracing::error!(code = code.text(), workflow = %id, error, "workflow failed");
            Some(Failure::new(code, format!("workflow `{id}`: {error}")))
        }
    }
}

impl Node {
    /// Ends the node: intake stops, what is in hand is delivered and flushed, cursors are written, then the
    /// server ends and the log is closed. A second signal cuts the delivery short.
    async fn end(self, signals: &mut Signals) -> Exit {
        let closing = Closing::begin(self.drain_timeout);
        // Pushes are refused from here on, while probes and metrics still answer.
        let forced = tokio::select! {
            drained = self.workflow.drain(node::delivery_time(self.drain_timeout)) => {
                let undelivered = drained.undelivered;
                if undelivered > 0 {
                    tracing::warn!(undelivered, "not everything was delivered in time; it is kept for the next start");
                } else {
                    tracing::info!(undelivered, "everything in hand is delivered");
                }
                None
            }
            signal = signals.next() => Some(signal),
        };
        if let Some(signal) = forced {
            self.abort(signal).await;
        }
        self.tasks.cancel();
        if tokio::time::timeout(closing.left(SERVER_TIMEOUT), self.tasks.ended())
            .await
            .is_err()
        {
            tracing::warn!("open requests were cut off");
        }
        let Self {
            log,
            engine,
            workflow,
            ..
        } = self;
        drop((engine, workflow));
        data_log::close(log).await;
        match forced {
            Some(signal) => Exit::Forced(signal.number()),
            None => Exit::Done,
        }
    }

    async fn abort(&self, signal: Signal) {
        tracing::error!(
            code = Code::Forced.text(),
            signal = signal.name(),
            undelivered = self.workflow.status().buffered,
            "forced to end before everything was delivered"
        );
        self.workflow.abort();
        if tokio::time::timeout(ABORT_TIMEOUT, self.workflow.ended())
            .await
            .is_err()
        {
            tracing::warn!("the workflow did not let go in time");
        }
    }
}

/// The node as its control socket sees it.
struct SocketView {
    letters: Disk,
}

#[async_trait]
impl Respondent for SocketView {
    async fn answer(&self, person: u32, request: Request) -> Result<Value, Failure> {
        let Request::DeadLetters(question) = request else {
            let message = "the node that runs on this directory has no metadata store";
            return Err(Failure::new(Code::Control, message));
        };
        let journal = Journal::of_node(person, None);
        dead_letters::answer(&self.letters, false, &journal, question).await
    }
}
