//! One running workflow: its parts, and how they start.

mod end;
mod quota;
mod reading;
mod saving;
mod way_in;

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
};

use hermod_sdk::{Host, SinkContext, SourceFactory, Tenure as Right, Text};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use crate::{
    buffer::Buffer,
    checkpoint::Checkpoint,
    compute::ComputePool,
    crash_guard::{CrashGuard, CrashRegistration},
    dead_letter::DeadLetters,
    delivery::{self, Delivery, Flow, Halt, Writer},
    desk::Desk,
    document::{Level, SinkPlan, WorkflowPlan},
    engine::Workflow,
    ingress::Ingress,
    intake, keys,
    log::DataLog,
    memory::{self, Keeper},
    metrics::Metrics,
    options::EngineOptions,
    panics,
    pass::{Ahead, Evaluator, EvaluatorContext, Feed, Lanes, Pass, QUEUE, Transactions, Versions},
    probes::Probes,
    progress::Progress,
    redrive::{Queue, Recovery, Redrive},
    savepoint::Turn,
    status::{Board, State},
    stop::Stop,
    tap::Taps,
    tasks::Tasks,
    tenure::{StartError, Tenure},
};
use way_in::way_in;

/// What is shared between a running workflow and its handles.
pub(crate) struct Shared {
    pub(crate) plan: WorkflowPlan,
    /// The workflow's id, or the scope of a stranded buffer that is drained.
    pub(crate) scope: Text,
    pub(crate) epoch: u64,
    pub(crate) buffer: Buffer,
    /// The numbers that the next message and the next dead letter would have got when the run began.
    pub(crate) begun_at: (u64, u64),
    pub(crate) progress: Arc<Progress>,
    pub(crate) board: Board,
    pub(crate) versions: Versions,
    pub(crate) taps: Arc<Taps>,
    pub(crate) dead_letters: Option<DeadLetters>,
    /// Ways in for what is pushed.
    pub(crate) ingresses: Vec<Ingress>,
    pub(crate) desk: Arc<Desk>,
    pub(crate) recovery: Arc<Recovery>,
    /// How each sink is written to.
    pub(crate) flows: Vec<Arc<Flow>>,
    /// Asks for a drain that is over by then at the latest.
    pub(crate) drain: watch::Sender<Option<Instant>>,
    /// Ends everything at once.
    pub(crate) abort: CancellationToken,
    /// Cancelled when the workflow has ended.
    pub(crate) ended: CancellationToken,
}

/// What all workflows of an engine share.
#[derive(Clone)]
pub(crate) struct EngineResources {
    pub(crate) host: Host,
    pub(crate) compute: Arc<ComputePool>,
    /// Absent without a log.
    pub(crate) crash_guard: Option<Arc<CrashGuard>>,
}

/// The parts of a workflow before they run.
pub(crate) struct Pipeline {
    shared: Arc<Shared>,
    checkpoint: Arc<Checkpoint>,
    options: EngineOptions,
    host: Host,
    log: Option<DataLog>,
    source: Option<Arc<dyn SourceFactory>>,
    position: Option<hermod_sdk::Position>,
    generation: u64,
    evaluator: EvaluatorContext,
    stop_intake: CancellationToken,
    queue: Option<Arc<Queue>>,
    /// Nodes that remember, each before those that it leads to.
    keepers: Vec<Keeper>,
    turn: Arc<Turn>,
    crash_registration: Option<CrashRegistration>,
}

/// Results of the parts, as they end.
struct Parts {
    tasks: Tasks,
    failures: mpsc::Receiver<(&'static str, Stop)>,
    delivered: Tasks,
    intake: Option<tokio::sync::oneshot::Receiver<intake::Ended>>,
    end: watch::Sender<Option<u64>>,
}

impl Pipeline {
    pub(crate) fn new(
        plan: WorkflowPlan,
        tenure: Tenure,
        (log, dead_letters): (Option<DataLog>, Option<DeadLetters>),
        (options, resources): (EngineOptions, EngineResources),
    ) -> Result<Self, StartError> {
        let drains = tenure.drains(&plan);
        let ended = CancellationToken::new();
        let Tenure {
            epoch,
            scope,
            buffer,
            cursors,
            position,
            generation,
            versions,
            only_replays,
            replica,
        } = tenure;
        let progress = Arc::new(Progress::new(&cursors, buffer.ring()));
        let board = Board::new(plan.sinks.len());
        let puts_back = plan.puts_dead_letters_back() && dead_letters.is_some() && !drains;
        let recovery = Arc::new(Recovery::new(puts_back));
        let way_in = (!drains).then(|| {
            let flow = (&buffer, &progress, &recovery);
            way_in(&plan, flow, &board, &options, &ended)
        });
        let (source, ingresses) = way_in.transpose()?.unwrap_or_default();
        let ring_position = matches!(buffer, Buffer::Ring(_)) && source.is_some();
        let checkpoint = Checkpoint::new(
            log.clone(),
            &plan,
            (scope.clone(), epoch),
            buffer.clone(),
            ring_position.then(|| keys::position(&plan.id, &plan.source.id)),
            &progress,
            (replica, position.clone()),
        );
        prepare(&versions, (&plan, &progress), &options.metrics);
        let shared = Shared {
            begun_at: begun_at(&buffer, dead_letters.as_ref()),
            recovery,
            flows: flows(&plan),
            versions,
            taps: Arc::default(),
            scope,
            epoch,
            buffer,
            progress,
            board,
            dead_letters,
            ingresses,
            desk: Arc::new(Desk::new()),
            drain: watch::Sender::new(None),
            abort: CancellationToken::new(),
            ended,
            plan,
        };
        let crash_registration = resources.crash_guard.as_ref().map(CrashGuard::register);
        let isolation = (resources.compute, crash_registration.as_ref());
        Ok(Self {
            keepers: keepers(&shared, log.as_ref(), &options.metrics)?,
            evaluator: evaluator(&shared, only_replays, isolation, &options.metrics),
            shared: Arc::new(shared),
            checkpoint: Arc::new(checkpoint),
            options,
            host: resources.host,
            log,
            source,
            turn: Arc::new(Turn::new(position.clone())),
            position,
            generation,
            stop_intake: CancellationToken::new(),
            queue: None,
            crash_registration,
        })
    }

    /// Lets a sink have a copy of each dead letter, under the name of this node.
    pub(crate) fn copy_letters_to(&mut self, sink: SinkPlan, node: u64) {
        let letters = self.shared.dead_letters.clone().zip(self.log.clone());
        self.queue = letters.map(|(letters, log)| {
            Arc::new(Queue {
                workflow: self.shared.plan.id.clone(),
                epoch: self.shared.epoch,
                node: format!("{node:016x}"),
                sink,
                host: self.host.clone(),
                letters,
                log,
                board: self.shared.board.clone(),
                telling: tokio::sync::Mutex::default(),
                is_explained: AtomicBool::default(),
                told: AtomicU64::default(),
            })
        });
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Runs the workflow to its end; `last` is done before anybody is told of that.
    pub(crate) async fn run(mut self, last: impl Future<Output = ()> + Send) {
        let workflow = self.shared.plan.id.clone();
        let (state, reason) = match panics::supervise("the workflow", self.run_to_end()).await {
            Ok(state) => (state, None),
            Err(Stop::Cancelled) => (State::Stopped, None),
            Err(Stop::Full { error } | Stop::Failed { error }) => (State::Failed, Some(error)),
        };
        if let Some(error) = &reason {
            tracing::error!(%workflow, error, "workflow failed");
            let failures = &self.options.metrics.workflow_failures;
            failures.with_label_values(&[&*workflow]).inc();
            // After a panic of the supervisor itself, parts may still be running.
            self.shared.abort.cancel();
        } else {
            tracing::info!(%workflow, state = state.as_str(), "workflow ended");
        }
        self.shared.board.enter(state, reason);
        if let Some(letters) = &self.shared.dead_letters {
            // I4: not before the sinks have ended.
            letters.lines().end(self.shared.epoch);
        }
        if let Err(panic) = panics::catch_async(last).await {
            tracing::error!(%workflow, "closing the remote buffer {panic}");
        }
        drop(self.crash_registration.take());
        self.shared.ended.cancel();
    }

    async fn run_to_end(&self) -> Result<State, Stop> {
        let mut parts = self.start_parts();
        match panics::catch_async(self.run_parts(&mut parts)).await {
            Ok(ended) => ended,
            Err(panic) => {
                let stop = panic.stop("stopping the workflow");
                self.fail(&mut parts, "workflow", stop).await
            }
        }
    }

    fn start_parts(&self) -> Parts {
        let (report, failures) = mpsc::channel(16);
        let tasks = Tasks::new();
        let delivered = Tasks::new();
        let end = watch::Sender::new(None);
        let probes = Probes::new(
            self.shared.plan.id.clone(),
            self.shared.board.clone(),
            self.shared.drain.subscribe(),
        );
        self.start(&tasks, "begin", &report, self.begin(probes.clone()));
        self.start_deliveries(&delivered, &report, &probes, end.subscribe());
        if let Some(queue) = self.queue.clone() {
            self.start(&tasks, "dead letter sink", &report, async move {
                queue.run().await
            });
        }
        let workflow = Workflow::of(self.shared.clone());
        if let Some(redrive) = Redrive::new(workflow, self.queue.clone()) {
            self.start(&tasks, "redrive", &report, redrive.run());
        }
        let checkpoint = self.checkpoint.clone();
        self.start(&tasks, "checkpoint", &report, async move {
            checkpoint.run().await
        });
        let checkpoint = self.checkpoint.clone();
        self.start(&tasks, "replica", &report, async move {
            checkpoint.replicate().await
        });
        for keeper in &self.keepers {
            self.start(&tasks, "timer", &report, keeper.clone().supervise_timer());
        }
        if let Some(saver) = self.saver() {
            self.start(&tasks, "savepoints", &report, async move {
                saver.run().await;
                Ok(())
            });
        }
        let intake = self
            .source
            .clone()
            .map(|factory| self.start_intake(&tasks, &report, probes, factory));
        if intake.is_none() {
            // Nothing is read, so nobody will ever answer.
            drop(self.shared.desk.asked());
        }
        Parts {
            tasks,
            failures,
            delivered,
            intake,
            end,
        }
    }

    /// Opens the way in, and says so, once enough of the workflow answers.
    fn begin(&self, probes: Probes) -> impl Future<Output = Result<(), Stop>> + Send + 'static {
        let shared = self.shared.clone();
        let pulls = self.source.is_some();
        // Who pushes at `delivered` waits for every sink; at `durable` the way in is open from the start.
        let all = !shared.ingresses.is_empty() && shared.plan.acknowledge == Level::Delivered;
        let sinks = if all { shared.plan.sinks.len() } else { 1 };
        async move {
            shared.recovery.begun().await;
            if !probes.ready(pulls, sinks).await {
                return Ok(());
            }
            for ingress in &shared.ingresses {
                ingress.gate().open();
            }
            shared.board.begin();
            tracing::info!(
                workflow = %shared.plan.id, epoch = shared.epoch,
                acknowledge = shared.plan.acknowledge.as_str(), "workflow runs"
            );
            Ok(())
        }
    }

    /// Starts a part that reports if it fails or panics.
    fn start(
        &self,
        tasks: &Tasks,
        name: &'static str,
        report: &mpsc::Sender<(&'static str, Stop)>,
        part: impl Future<Output = Result<(), Stop>> + Send + 'static,
    ) {
        let report = report.clone();
        let abort = self.shared.abort.clone();
        let cancelled = tasks.cancelled().clone();
        let part = Box::pin(part);
        tasks.spawn(name, async move {
            let task = format!("the {name} task");
            let result = tokio::select! {
                // I13: a task that dies fails its workflow.
                result = panics::supervise(&task, part) => result,
                () = abort.cancelled() => Ok(()),
                () = cancelled.cancelled() => Ok(()),
            };
            if let Err(stop) = result {
                // One failure is enough: if the queue is full or gone, the workflow is ending anyway.
                drop(report.try_send((name, stop)));
            }
        });
    }

    fn start_deliveries(
        &self,
        tasks: &Tasks,
        report: &mpsc::Sender<(&'static str, Stop)>,
        probes: &Probes,
        end: watch::Receiver<Option<u64>>,
    ) {
        let Shared {
            plan,
            progress,
            board,
            buffer,
            ..
        } = &*self.shared;
        let cursors = progress.cursors();
        let claimed = cursors.iter().copied().max().unwrap_or(0);
        let lanes = Arc::new(Lanes::new(&cursors, claimed));
        let mut queues = Vec::new();
        for (index, sink) in plan.sinks.iter().enumerate() {
            let (queue, receiver) = mpsc::channel(QUEUE);
            queues.push((queue, sink.delivery.on_slow_sink));
            let own = Evaluator::new(self.evaluator.clone(), false);
            let mut feed = Feed::new(
                index,
                receiver,
                lanes.clone(),
                own,
                buffer.clone(),
                board.clone(),
            );
            if cursors[index] < claimed {
                feed.begin_behind(cursors[index]);
            }
            let halt = Halt {
                sink: index,
                progress: progress.clone(),
                drain: self.shared.drain.subscribe(),
                end: end.clone(),
            };
            let delivery = self.delivery(index, halt.clone());
            let writer = self.writer((tasks, report), delivery, cursors[index]);
            let (probes, sink) = (probes.clone(), sink.clone());
            let recovery = self.shared.recovery.clone();
            self.start(tasks, "delivery", report, async move {
                let answers = async {
                    recovery.known().await;
                    probes.sink(index, &sink.id, &*sink.factory).await
                };
                let answers = tokio::select! {
                    biased;
                    answers = answers => answers,
                    () = halt.idle() => false,
                };
                if answers {
                    panics::supervise(&format!("sink `{}`", sink.id), writer.run(feed)).await?;
                }
                // Stopped before it began: what waits for it stays in the buffer.
                Ok(())
            });
        }
        let pass = Pass {
            reader: Ahead::of(
                buffer.reader(claimed),
                self.shared.versions.clone(),
                self.evaluator.crash_watch.clone(),
            ),
            evaluator: Evaluator::new(self.evaluator.clone(), true),
            lanes,
            queues,
            board: board.clone(),
        };
        self.start(tasks, "pass", report, pass.run(end));
    }

    /// Starts the writers of a sink's lanes, where it has some, and returns what feeds them or writes by itself.
    fn writer(
        &self,
        (tasks, report): (&Tasks, &mpsc::Sender<(&'static str, Stop)>),
        delivery: Delivery,
        cursor: u64,
    ) -> Writer {
        let Some(lanes) = self.shared.plan.lanes(delivery.id()) else {
            return Writer::One(Box::new(delivery));
        };
        let sink = format!("sink `{}`", delivery.id());
        let (divider, writers) = delivery.divide(lanes, cursor);
        for writer in writers {
            let sink = sink.clone();
            self.start(tasks, "lane", report, async move {
                panics::supervise(&sink, writer.run()).await
            });
        }
        Writer::Lanes(Box::new(divider))
    }

    /// Makes what writes a sink.
    fn delivery(&self, index: usize, halt: Halt) -> Delivery {
        let Shared {
            plan,
            progress,
            board,
            buffer,
            ..
        } = &*self.shared;
        let mut sink = plan.sinks[index].clone();
        if let Some(keeper) = self.keepers.iter().find(|keeper| keeper.index() == index) {
            sink.factory = Arc::new(keeper.clone());
        }
        Delivery::new(delivery::Setup {
            index,
            ignores_table_events: plan.ignores_table_events(&sink.id),
            rate_limit: plan.rate_limit(&sink.id),
            context: SinkContext {
                workflow: plan.id.clone(),
                sink: sink.id.clone(),
                stream: buffer.stream().clone(),
                epoch: self.shared.epoch,
                tenure: if self.drains() {
                    Right::Drain
                } else {
                    Right::Owner
                },
            },
            plan: sink,
            host: self.host.clone(),
            source: plan.source.id.clone(),
            progress: progress.clone(),
            buffer: buffer.clone(),
            dead_letters: self.shared.dead_letters.clone(),
            recovery: self.shared.recovery.clone(),
            board: board.clone(),
            metrics: self.options.metrics.clone(),
            covers: self
                .source
                .clone()
                .filter(|_| plan.acknowledge == Level::Delivered),
            halt,
            flow: self.shared.flows[index].clone(),
            crash_watch: self.evaluator.crash_watch.clone(),
        })
    }

    /// Whether what is run is a buffer that was set aside.
    fn drains(&self) -> bool {
        self.shared.scope != self.shared.plan.id
    }
}

/// Returns the numbers that the next message and the next dead letter will get.
fn begun_at(buffer: &Buffer, letters: Option<&DeadLetters>) -> (u64, u64) {
    let next_letter = letters.map(|letters| letters.bounds().1);
    (buffer.bounds().1, next_letter.unwrap_or_default())
}

fn prepare(versions: &Versions, (plan, progress): (&WorkflowPlan, &Progress), metrics: &Metrics) {
    let source = [&*plan.id, &*plan.source.id];
    progress.count_successes(metrics.processed.with_label_values(&source));
    if let Some(present) = versions.present() {
        metrics.prepare(plan, &present.graph);
    }
}

fn flows(plan: &WorkflowPlan) -> Vec<Arc<Flow>> {
    let sinks = plan.sinks.iter();
    let flows = sinks.map(|sink| Arc::new(Flow::new(&sink.delivery)));
    flows.collect()
}

/// Makes what runs the nodes of the present graph that remember.
fn keepers(
    shared: &Shared,
    log: Option<&DataLog>,
    metrics: &Metrics,
) -> Result<Vec<Keeper>, StartError> {
    let present = shared.versions.present();
    let residents = present.map_or_else(Vec::new, |present| present.graph.residents());
    if residents.is_empty() {
        return Ok(Vec::new());
    }
    let (Buffer::File(buffer), Some(log), Some(letters)) =
        (&shared.buffer, log, &shared.dead_letters)
    else {
        return Err(StartError::NoLog);
    };
    let keepers = residents.into_iter().map(|(index, resident)| {
        let keeper = Keeper::new(memory::Setup {
            resident,
            index,
            workflow: shared.plan.id.clone(),
            scope: shared.scope.clone(),
            log: log.clone(),
            buffer: buffer.clone(),
            letters: letters.clone(),
            progress: shared.progress.clone(),
            board: shared.board.clone(),
            metrics: metrics.clone(),
        });
        keeper.map_err(StartError::Log)
    });
    keepers.collect()
}

/// Returns what all that evaluate the graph have in common.
fn evaluator(
    shared: &Shared,
    only_replays: bool,
    (compute, registration): (Arc<ComputePool>, Option<&CrashRegistration>),
    metrics: &Metrics,
) -> EvaluatorContext {
    let plan = &shared.plan;
    EvaluatorContext {
        versions: shared.versions.clone(),
        only_replays,
        transactions: Transactions::of(plan),
        sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
        dead_letters: shared.dead_letters.clone(),
        board: shared.board.clone(),
        metrics: metrics.clone(),
        workflow: plan.id.clone(),
        source: plan.source.id.clone(),
        taps: shared.taps.clone(),
        progress: shared.progress.clone(),
        compute,
        crash_watch: registration.and_then(|own| own.watch(&plan.id, &shared.buffer)),
    }
}
