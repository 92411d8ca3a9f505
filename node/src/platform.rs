//! A node over a metadata store: store, leases, worker, API, put together and taken apart in order.

mod access_policy;
mod answerer;
mod api_view;
mod assignment;
mod backlogs;
mod catalog;
mod core;
mod directory;
mod dock;
mod duties;
mod entrance;
mod error;
mod greeting;
mod grpc_sources;
mod hands;
mod history;
mod holds;
mod identity;
mod jobs;
mod kept;
mod leases;
mod levels;
mod life;
mod lines;
mod listening;
mod members;
mod metadata;
mod paths;
mod peers;
mod probe;
mod provision;
mod push;
mod question;
mod reads;
mod remote_metrics;
mod socket_view;
mod span;
mod standing;
mod status;
mod surroundings;
mod taps;
mod trace;
mod traces;
mod vacancy;
mod worker;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use hermod_api::Code;
use hermod_engine::{Metrics, Tasks};
use hermod_storage::channel::Topic;
use serde_json::{Map, Value};
use tokio_util::sync::CancellationToken;

use crate::{
    config::Config,
    control::Control,
    data_dir::{DataDir, reserve},
    data_log,
    dead_letters::Disk,
    failure::{Exit, Failure},
    journal, logging,
    node::{self, Closing, SERVER_TIMEOUT, ServerView, Site, WorkerMetrics, announce, log_metrics},
    reload::{self, Reloads},
    signals::Signals,
    telemetry,
};
use answerer::Answerer;
use assignment::{Division, Share};
use core::{Core, Mode};
use directory::Directory;
pub(crate) use entrance::Front;
use listening::Listener;
use metadata::Metadata;
pub(crate) use metadata::{
    NewKey, found_store, place_of_store, rekey, rekey_store, store_key, swap,
};
use push::Forwarder;
use socket_view::SocketView;
use surroundings::ServerSurroundings;
use worker::{Claim, Worker};

/// How long the metadata store may take to hand leadership over and close.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a node until a signal comes.
pub(crate) fn serve(config: &Config, front: Front, reloads: Reloads) -> Result<Exit, Failure> {
    let Some(mode) = Mode::parse(&config.mode) else {
        let message = format!(
            "mode `{}` does not exist; there are `api`, `standalone` and `worker`",
            config.mode
        );
        return Err(Failure::new(Code::Mode, message));
    };
    let declared = if mode.has_worker() {
        Directory::read(config)?
    } else {
        if let Some(directory) = &config.workflows {
            tracing::warn!(directory = %directory.display(), "workflow documents are brought in by nodes with a worker, and this one has none");
        }
        Directory::default()
    };
    node::block_on(run(config, mode, declared, front, reloads))
}

/// The parts of a running node.
struct Parts {
    core: Arc<Core>,
    view: Arc<ServerView>,
    tasks: Tasks,
    worker_tasks: Tasks,
    stop_worker: CancellationToken,
    reloads: Reloads,
    // Held to the end, so that nobody opens the directory before the log is closed.
    directory: DataDir,
}

async fn run(
    config: &Config,
    mode: Mode,
    declared: Directory,
    front: Front,
    reloads: Reloads,
) -> Result<Exit, Failure> {
    let mut signals = Signals::new().map_err(|error| Failure::new(Code::Configuration, error))?;
    let directory = DataDir::create(&config.data_dir)?;
    reserve::release_if_disk_full(directory.path());
    let log = data_log::open(data_log::options(config, &directory))?;
    let tasks = Tasks::new();
    let name = config.node_name();
    let division = division(config)?;
    let config = &Box::pin(metadata::apply_pending_move(config, &directory)).await?;
    let metadata = Metadata::open(config, &directory, &name).await?;
    let raft = metadata.raft.as_ref().map(|raft| raft.id());
    let owner = identity::begin(directory.path(), raft)?;
    let metrics = Metrics::new();
    let place = (directory.path(), config.data_quota);
    log_metrics::register(metrics.registry(), &log, place);
    let guid = config.worker_guid();
    let registered = |error| Failure::new(Code::Configuration, error);
    logging::register_metrics(metrics.registry()).map_err(registered)?;
    let worker_metrics = WorkerMetrics::register(metrics.registry(), &guid).map_err(registered)?;
    let leases = leases::Leases::new(
        metadata.store.clone(),
        owner.clone(),
        config.lease_ttl,
        &guid,
        metrics.registry(),
    );
    let engine = node::engine(config, &log, metrics, &guid);
    let core = Arc::new(Core {
        letters: Disk::new(log.clone(), Some(engine.clone()), &name),
        engine,
        history: history::Keeper::new(directory.path()),
        leases: Arc::new(leases.map_err(registered)?),
        key: OnceLock::new(),
        ttl: config.lease_ttl,
        drain_timeout: node::delivery_time(config.drain_timeout),
        tasks: tasks.clone(),
        name,
        guid,
        labels: labels(config),
        mode,
        division,
        owner,
        reads: reads::Reads::default(),
        metadata,
        log,
        paths: Arc::default(),
    });
    let parts = Parts {
        view: Arc::new(view(&core, config)),
        core,
        tasks,
        worker_tasks: Tasks::new(),
        stop_worker: CancellationToken::new(),
        reloads,
        directory,
    };
    let ending = parts
        .serve(config, &worker_metrics, declared, front, &mut signals)
        .await;
    let closing = Closing::begin(config.drain_timeout);
    let exit = parts.end(&closing, &mut signals).await;
    match (ending, exit) {
        (Err(failure), Exit::Done) => Err(failure),
        (_, exit) => Ok(exit),
    }
}

/// Returns the node as its HTTP server sees it.
fn view(core: &Arc<Core>, config: &Config) -> ServerView {
    let surroundings = ServerSurroundings {
        forwarder: Forwarder::new(core.clone(), core.paths.clone()),
        listener: Listener::new(core.clone(), core.paths.clone()),
        core: core.clone(),
        remote_metrics: remote_metrics::RemoteMetrics::default(),
        leases_required: config.ready_leases_required,
        data_dir: config.data_dir.clone(),
    };
    let (engine, log) = (core.engine.clone(), core.log.clone());
    ServerView::new(engine, log, Some(Box::new(surroundings)))
}

impl Parts {
    /// Runs until a signal comes or something fails for good.
    async fn serve(
        &self,
        config: &Config,
        worker_metrics: &WorkerMetrics,
        declared: Directory,
        front: Front,
        signals: &mut Signals,
    ) -> Result<(), Failure> {
        let core = &self.core;
        telemetry::begin(config, core.engine.metrics(), &self.tasks)?;
        let worker = core.mode.has_worker().then(|| {
            Worker::new(
                core.clone(),
                self.view.clone(),
                core.paths.clone(),
                worker_metrics,
            )
        });
        let answerer = Arc::new(Answerer {
            core: core.clone(),
            worker: worker.as_ref().map(Worker::handle),
            jobs: jobs::Jobs::new(core.clone()),
            taps: Arc::default(),
        });
        self.answer_others(&answerer);
        let has_ui = front.ui.is_there();
        let site = self.listen(config, answerer.clone(), front).await?;
        self.keep_leases();
        let stop = self.tasks.cancelled().clone();
        self.tasks.spawn(
            "paths",
            core.paths.clone().follow(core.registry().clone(), stop),
        );
        let begun = async {
            self.ready(config).await?;
            levels::settle(core).await;
            access_policy::enforce(core.registry(), &self.tasks).await;
            let claim = match &worker {
                Some(_) => Some(Claim::take(core).await?),
                None => None,
            };
            let provisioned = provision::provision(core, &declared).await?;
            Ok::<_, Failure>((claim, provisioned))
        };
        let (claim, provisioned) = tokio::select! {
            begun = begun => begun?,
            signal = signals.next() => {
                tracing::info!(signal = signal.name(), "stopping");
                return Ok(());
            }
        };
        let announcement = announce::Announcement::new(&declared.plans());
        self.tidy(&answerer);
        if core.mode.has_worker() {
            hands::settle(core).await;
            let stop = self.tasks.cancelled().clone();
            self.tasks
                .spawn("paused sinks", hands::follow(core.clone(), stop));
        }
        duties::begin(core, duties::Vitals::of(config, &site), &self.tasks);
        self.remember(worker.as_ref().map(Worker::handle));
        self.employ(worker.zip(claim)).await;
        tokio::select! {
            () = greeting::started(core, &provisioned, &answerer) => {}
            signal = signals.next() => {
                tracing::info!(signal = signal.name(), "stopping");
                return Ok(());
            }
        }
        announcement.print(&site, self.directory.path());
        greeting::offer_setup(core, self.directory.path(), &site, has_ui).await;
        tracing::info!(address = %site.address, node = core.name, mode = core.mode.as_str(), store = core.metadata.id(), "ready");
        self.stopped(signals).await
    }

    /// Waits for a signal, or for something that fails for good.
    async fn stopped(&self, signals: &mut Signals) -> Result<(), Failure> {
        let metadata = &self.core.metadata;
        let part = "a part of the node has ended; see the log";
        tokio::select! {
            signal = signals.next() => {
                tracing::info!(signal = signal.name(), "stopping");
                Ok(())
            }
            never = directory::follow_reloads(&self.core, self.reloads.clone()) => match never {},
            reason = metadata.failed() => {
                Err(Failure::new(Code::Store, format!("the metadata store has stopped: {reason}")))
            }
            () = self.tasks.cancelled().cancelled() => Err(Failure::new(Code::Store, part)),
            () = metadata.wire_failed().cancelled() => Err(Failure::new(Code::Store, part)),
        }
    }

    /// Renews leases for as long as anything here may hold one.
    fn keep_leases(&self) {
        let (leases, stop) = (&self.core.leases, self.tasks.cancelled());
        let renewal = leases.clone().renew(stop.clone());
        self.tasks.spawn("leases", renewal);
        let watch = leases.clone().watch(stop.clone());
        self.tasks.spawn("lease watch", watch);
    }

    /// Sees to what an earlier process has left undone, and to who belongs to the cluster.
    fn tidy(&self, answerer: &Answerer) {
        let jobs = answerer.jobs.clone();
        self.tasks
            .spawn("jobs of before", async move { jobs.tidy().await });
        let (core, stop) = (self.core.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("levels of members", async move {
            levels::follow(&core, stop).await;
        });
        if self.core.mode.has_worker() {
            let (core, stop) = (self.core.clone(), self.tasks.cancelled().clone());
            self.tasks.spawn("traces of sources", async move {
                traces::tidy(&core, stop).await;
            });
        }
        let registry = self.core.registry().clone();
        let directory = self.directory.path().to_owned();
        let replenish = reserve::replenish(directory.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("disk reserve", replenish);
        self.tasks.spawn("journal of before", async move {
            journal::bring_in(&registry, &directory).await;
        });
    }

    /// Keeps what this node does and what happens to it.
    fn remember(&self, worker: Option<worker::Handle>) {
        let (core, stop) = (self.core.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("history", async move {
            let history = &core.history;
            history.run(core.clone(), worker, stop).await;
        });
    }

    /// Lets the worker begin; a node without one says so where nobody else works either.
    async fn employ(&self, worker: Option<(Worker, Claim)>) {
        if let Some((worker, claim)) = worker {
            let stop = self.stop_worker.clone();
            let tasks = self.worker_tasks.clone();
            self.worker_tasks
                .spawn("worker", worker.run(claim, stop, tasks));
            return;
        }
        let workers = self.core.registry().workers().await;
        if workers.is_ok_and(|workers| workers.is_empty()) {
            tracing::warn!(
                "no worker is known: workflows can be kept here, and none runs; start one with `--mode=standalone` or `--mode=worker`"
            );
        }
    }

    /// Answers what other nodes ask and hand on.
    fn answer_others(&self, answerer: &Arc<Answerer>) {
        let router = &self.core.metadata.router;
        router.route(&[Topic::Question], answerer.clone());
        let view = Arc::downgrade(&self.view);
        let leases = self.core.leases.clone();
        router.route(&[Topic::Push], Arc::new(push::Answerer { view, leases }));
        let streams = listening::Answerer(self.core.engine.clone());
        router.route(&[Topic::Listen], Arc::new(streams));
        self.core.metadata.answer_platform(self.core.owner.node);
    }

    /// Waits until the node belongs to its group and has the key of the store.
    async fn ready(&self, config: &Config) -> Result<(), Failure> {
        let metadata = &self.core.metadata;
        metadata.ready(config, self.directory.path()).await?;
        let stop = self.tasks.cancelled().clone();
        let key = metadata.key(config, &self.directory, &stop).await?;
        let name = &self.core.name;
        metadata.meet(&key, name).await;
        if self.core.mode.has_api()
            && let Err(error) = dock::leave_token(config, self.directory.path(), &key)
        {
            tracing::warn!(%error, "the registration token for workers of this machine cannot be written");
        }
        // Set once, here.
        drop(self.core.key.set(key));
        Ok(())
    }

    /// Opens the node to questions: over HTTP, over gRPC and over its control socket.
    async fn listen(
        &self,
        config: &Config,
        answerer: Arc<Answerer>,
        front: Front,
    ) -> Result<Site, Failure> {
        let (core, stop) = (&self.core, self.tasks.cancelled());
        let views = (answerer, self.view.clone());
        let api = entrance::api(config, core, views, front, stop.clone())?;
        let dock = dock::Dock::new(core.clone(), config, self.directory.path());
        let dock = core.mode.has_api().then(|| Arc::new(dock));
        let (server, site) = entrance::server(config, core, self.view.clone(), (api, dock)).await?;
        let control = Control::bind(&self.directory)?;
        self.tasks.spawn("http server", server.run(stop.clone()));
        if let Some(tls) = site.tls.clone() {
            let reload = reload::certificates(tls, self.reloads.clone(), stop.clone());
            self.tasks.spawn("TLS reload", reload);
        }
        let view = Arc::new(SocketView::of(core.clone(), self.directory.path()));
        self.tasks
            .spawn("control socket", control.run(view, stop.clone()));
        Ok(site)
    }

    /// The one order of the end: intake and workflows first, then leases, the server, the store, the log.
    async fn end(self, closing: &Closing, signals: &mut Signals) -> Exit {
        self.view.stop();
        self.stop_worker.cancel();
        let forced = tokio::select! {
            () = self.worker_tasks.ended() => None,
            // The store may be away, to which each step would be told.
            () = closing.work_over() => {
                tracing::warn!("the worker did not end in time; its leases run out");
                self.worker_tasks.cancel();
                None
            }
            signal = signals.next() => {
                tracing::error!(code = Code::Forced.text(), signal = signal.name(), "forced to end before everything was delivered");
                for workflow in self.core.engine.workflows() {
                    workflow.abort();
                }
                self.worker_tasks.cancel();
                Some(signal.number())
            }
        };
        self.tasks.cancel();
        if tokio::time::timeout(closing.left(SERVER_TIMEOUT), self.tasks.ended())
            .await
            .is_err()
        {
            tracing::warn!("open requests were cut off");
        }
        let limit = closing.left(STORE_TIMEOUT);
        if tokio::time::timeout(limit, self.core.metadata.close())
            .await
            .is_err()
        {
            tracing::warn!("the metadata store did not close in time");
        }
        data_log::close(self.core.log.clone()).await;
        drop(self.directory);
        forced.map_or(Exit::Done, Exit::Forced)
    }
}

/// Returns what a worker's entry says for people.
fn labels(config: &Config) -> Map<String, Value> {
    let host = config.worker_host.as_ref().map(|host| ("host", host));
    let description = config.worker_description.as_ref();
    let description = description.map(|text| ("description", text));
    let labels = host.into_iter().chain(description);
    labels
        .map(|(name, text)| (name.to_owned(), text.as_str().into()))
        .collect()
}

/// Reads how workers divide workflows.
fn division(config: &Config) -> Result<Division, Failure> {
    let message = match (config.worker_id, config.total_workers) {
        (None, None) => return Ok(Division::Live),
        (Some(id), Some(total)) if id < total => return Ok(Division::Static(Share { id, total })),
        (Some(id), Some(total)) => {
            format!(
                "`worker_id` = `{id}`: of {total} workers the numbers are 0 to {}",
                total.saturating_sub(1)
            )
        }
        _ => "`worker_id` and `total_workers` belong together: which of how many this worker is"
            .to_owned(),
    };
    Err(Failure::new(Code::Configuration, message))
}
