//! What this node remembers of its work, and how others are asked for theirs.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use hermod_api::platform::{CourseQuery, Error, ErrorKind, EventQuery, History, Timeline};
use hermod_engine::{State, Workflow};
use hermod_history::{
    Arrival, Book, BookError, Course, Event, Grain, Happened, Recorder, Scope, SinkSight, Trouble,
    WorkflowSight,
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::OnceCell,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{answerer::Answerer, core::Core, worker};
use crate::{data_dir::reserve::is_disk_full, dead_letters::json};

/// Between two looks, each of which is kept, while nothing is the matter.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// How exactly is told when a node was killed, and when an outage ended on one that runs few workflows: looks at more would cost too much.
const EXACTLY: Duration = Duration::from_secs(1);
const FEW: usize = 100;

/// Between two times at which old figures are made coarser and the oldest are let go.
const THIN_EVERY: Duration = Duration::from_mins(1);

/// The file in the data directory.
const FILE: &str = "history.db";

/// What a node is asked about its past.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Question {
    /// Figures over a time.
    Course {
        scope: Scope,
        from_ms: u64,
        until_ms: u64,
        grain: Grain,
    },
    /// What has happened.
    Events {
        workflow: Option<String>,
        from_ms: u64,
        until_ms: u64,
        limit: usize,
    },
}

/// Keeps the history of this node.
pub(super) struct Keeper {
    path: PathBuf,
    book: OnceCell<Book>,
    /// Workflows that have begun since the last look.
    arrivals: Mutex<Vec<(Arrival, Workflow)>>,
}

impl Keeper {
    pub(super) fn new(directory: &Path) -> Self {
        Self {
            path: directory.join(FILE),
            book: OnceCell::new(),
            arrivals: Mutex::default(),
        }
    }

    /// Notes that a workflow has begun here.
    pub(super) fn arrived(&self, arrival: Arrival, workflow: &Workflow) {
        let mut arrivals = self.arrivals.lock().unwrap_or_else(PoisonError::into_inner);
        arrivals.push((arrival, workflow.clone()));
    }

    fn new_ones(&self) -> Vec<(Arrival, Workflow)> {
        let mut arrivals = self.arrivals.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut *arrivals)
    }

    /// Looks at what runs here, and keeps it, until `stop`.
    pub(super) async fn run(
        &self,
        core: Arc<Core>,
        worker: Option<worker::Handle>,
        stop: CancellationToken,
    ) {
        // Not to be read is no reason not to work.
        let book = loop {
            match self.book.get_or_try_init(|| Book::open(&self.path)).await {
                Ok(book) => break book,
                // I8: history is kept again once there is disk space.
                Err(_) if self.path.parent().is_some_and(is_disk_full) => {
                    if stop.run_until_cancelled(sleep(LOOK_EVERY)).await.is_none() {
                        return;
                    }
                }
                Err(error) => return tracing::error!(%error, "no history is kept"),
            }
        };
        let mut looks = Looks {
            recorder: Recorder::new(&core.name),
            running: Vec::new(),
            core,
            worker,
            fails: false,
        };
        looks.begin(book);
        let (mut looked, mut thinned) = (None, None);
        loop {
            let is_over = stop.is_cancelled();
            let is_due = |last: Option<Instant>, every| last.is_none_or(|at| at.elapsed() >= every);
            if is_over || looks.waits_for_an_end() || is_due(looked, LOOK_EVERY) {
                looked = Some(Instant::now());
                looks.look(self.new_ones());
                looks.keep(book).await;
            } else if let Err(error) = book.lives(looks.core.store().now_ms()).await {
                // That this could be written says nothing of the rest.
                looks.told(Err(error));
            }
            if is_over {
                break;
            }
            if is_due(thinned, THIN_EVERY) {
                thinned = Some(Instant::now());
                looks.told(book.coarsen().await);
                looks.told(book.forget(looks.core.store().now_ms()).await);
            }
            stop.run_until_cancelled(sleep(EXACTLY)).await;
        }
        looks.told(book.close(looks.core.store().now_ms()).await);
    }

    /// Answers about this node's past; one that keeps none has nothing to tell.
    pub(super) async fn answer(&self, question: Question) -> Result<serde_json::Value, Error> {
        let failed = |error: BookError| Error::new(ErrorKind::Unavailable, error.to_string());
        match question {
            Question::Course {
                scope,
                from_ms,
                until_ms,
                grain,
            } => json(
                &match self.book.get() {
                    Some(book) => book.course(&scope, (from_ms, until_ms), grain).await,
                    None => Ok(Course::empty(from_ms, until_ms, grain)),
                }
                .map_err(failed)?,
            ),
            Question::Events {
                workflow,
                from_ms,
                until_ms,
                limit,
            } => json(
                &match self.book.get() {
                    Some(book) => {
                        let times = (from_ms, until_ms);
                        book.events(workflow.as_deref(), times, limit).await
                    }
                    None => Ok(Vec::new()),
                }
                .map_err(failed)?,
            ),
        }
    }
}

/// What one look knows of the one before.
struct Looks {
    core: Arc<Core>,
    worker: Option<worker::Handle>,
    recorder: Recorder,
    /// Until each was seen after its end.
    running: Vec<Workflow>,
    /// Whether the history could not be kept the last time; that was said.
    fails: bool,
}

impl Looks {
    /// Notes how long this node was away.
    fn begin(&mut self, book: &Book) {
        let now_ms = self.core.store().now_ms();
        let event = match book.before() {
            None => Event::at(now_ms, Happened::NodeStarted),
            Some((alive_ms, has_stopped)) => {
                let mut event = Event::since(alive_ms.min(now_ms), Happened::NodeAway);
                event.until_ms = Some(now_ms);
                event.because(if has_stopped { "stopped" } else { "killed" })
            }
        };
        self.recorder.happened(event);
    }

    /// Whether the end of something is to be told as soon as it is there.
    fn waits_for_an_end(&self) -> bool {
        self.running.len() <= FEW && self.recorder.waits_for_an_end()
    }

    fn look(&mut self, arrivals: Vec<(Arrival, Workflow)>) {
        for (arrival, workflow) in arrivals {
            self.recorder.arrived(arrival);
            self.running.push(workflow);
        }
        // In the order in which they began: of two runs of a workflow the later one counts last.
        let sights: Vec<_> = self.running.iter().map(|one| self.sight(one)).collect();
        self.running.retain(|workflow| {
            let state = workflow.state();
            !matches!(state, State::Stopped | State::Completed | State::Failed)
        });
        let failing = self.worker.as_ref().map(worker::Handle::failing);
        let space = self.core.log.space().ok();
        let disk = space.map_or((0, 0), |space| (space.available_bytes, space.total_bytes));
        let now_ms = self.core.store().now_ms();
        let failing = failing.unwrap_or_default();
        self.recorder.look(now_ms, &sights, &failing, disk);
    }

    fn sight(&self, workflow: &Workflow) -> WorkflowSight {
        let (shown, metrics) = (workflow.status(), self.core.engine.metrics());
        let totals = workflow.totals(metrics);
        let sinks = shown.sinks.iter().zip(&totals.sinks);
        WorkflowSight {
            id: shown.id.to_string(),
            source: shown.source.id.to_string(),
            epoch: shown.epoch,
            taken: totals.taken,
            dead_letters: totals.dead_letters,
            errors: totals.errors,
            latency: ((totals.latency_seconds * 1e6) as u64, totals.batches),
            trouble: shown.source.trouble.as_ref().map(trouble),
            no_room: shown.reason.filter(|_| shown.state == State::Running),
            sinks: sinks
                .map(|(sink, (delivered, errors))| SinkSight {
                    id: sink.id.to_string(),
                    delivered: *delivered,
                    errors: *errors,
                    waiting: sink.backlog,
                    oldest_ms: sink.oldest_ms.map(i64::cast_unsigned),
                    trouble: sink.trouble.as_ref().map(trouble),
                })
                .collect(),
        }
    }

    async fn keep(&mut self, book: &Book) {
        let news = self.recorder.news();
        let kept = book.keep(self.core.store().now_ms(), &news).await;
        if kept.is_err() {
            self.recorder.take_back(news);
        }
        self.told(kept);
    }

    /// Says once that the history cannot be kept, and once that it can again.
    fn told(&mut self, kept: Result<(), BookError>) {
        let fails = kept.is_err();
        match kept {
            Err(error) if !self.fails => {
                tracing::warn!(%error, "what happens is not kept for now; trying again");
            }
            Ok(()) if self.fails => tracing::info!("what happens is kept again"),
            _ => {}
        }
        self.fails = fails;
    }
}

fn trouble(trouble: &hermod_engine::Trouble) -> Trouble {
    Trouble {
        since_ms: trouble.since_ms.cast_unsigned(),
        reason: trouble.reason.clone(),
        failures: trouble.failures,
    }
}

/// Returns the figures of all nodes.
pub(super) async fn course(answerer: &Answerer, query: &CourseQuery) -> Result<History, Error> {
    let (from_ms, until_ms) = (query.from_ms, query.until_ms);
    let grain = Grain::of(from_ms, until_ms, answerer.core.store().now_ms());
    let question = Question::Course {
        scope: query.scope.clone(),
        from_ms,
        until_ms,
        grain,
    };
    let node = query.node.as_deref();
    let work = super::question::Work::History(question);
    let (answers, nodes) = answerer.everywhere::<Course>(node, work).await?;
    let mut course = Course::empty(from_ms, until_ms, grain);
    for (_, part) in answers {
        course.add(&part, &query.scope);
    }
    Ok(History { course, nodes })
}

/// Returns what all nodes have seen.
pub(super) async fn events(answerer: &Answerer, query: &EventQuery) -> Result<Timeline, Error> {
    let question = Question::Events {
        workflow: query.workflow.clone(),
        from_ms: query.from_ms,
        until_ms: query.until_ms,
        limit: query.limit,
    };
    let work = super::question::Work::History(question);
    let (answers, nodes) = answerer.everywhere::<Vec<Event>>(None, work).await?;
    let data = answers.into_iter().flat_map(|(_, events)| events).collect();
    Ok(Timeline { data, nodes })
}

/// Returns the name of the node that had a workflow before.
pub(super) async fn name_of(core: &Core, node: u64) -> String {
    let id = super::core::hex(node);
    let workers = core.registry().workers().await.unwrap_or_default();
    let found = workers
        .into_iter()
        .find(|(_, worker)| worker.node.as_deref() == Some(&*id));
    found.map_or(id, |(_, worker)| worker.name)
}
