//! The engine of a node: one data log, one set of metrics, any number of workflows.

mod workflow;

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{Host, JournalName, Text};
use hermod_wal::Batch;

use crate::{
    compute::ComputePool,
    crash_guard::CrashGuard,
    dead_letter::{DeadLetters, Shelf},
    document::{SinkPlan, WorkflowPlan},
    journal::Journaled,
    keys,
    log::DataLog,
    memory,
    metrics::Metrics,
    options::EngineOptions,
    ownership::Ownership,
    pipeline::{EngineResources, Pipeline, Shared},
    status::State,
    stranded::{self, Backlog, SetAside},
    tasks::Tasks,
    tenure::{self, StartError, Tenure},
};

pub use workflow::Workflow;

/// Runs workflows.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<Inner>,
}

struct Inner {
    options: EngineOptions,
    resources: EngineResources,
    tasks: Tasks,
    running: Mutex<HashMap<Text, Arc<Shared>>>,
    letters: Arc<Shelf>,
    /// Held while the gauges of workflows are brought up to date, or taken away.
    gauges: Mutex<()>,
    /// Sinks that somebody has paused, by workflow: those that start later are paused from the beginning.
    paused: Mutex<HashMap<Text, BTreeSet<String>>>,
}

/// How a workflow ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The source came to its end and everything is delivered.
    Completed,
    /// It was stopped.
    Stopped,
    /// A person must look at it.
    Failed {
        /// What went wrong.
        error: String,
    },
}

/// What a drain left behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drained {
    /// Messages that at least one sink has not confirmed; they stay in a file buffer, or with a
    /// re-readable source.
    pub undelivered: u64,
}

impl Engine {
    /// Makes an engine.
    pub fn new(options: EngineOptions) -> Self {
        let resources = EngineResources {
            host: Host::default(),
            compute: Arc::new(ComputePool::new()),
            crash_guard: options.log.as_ref().map(|log| CrashGuard::new(log.dir())),
        };
        let inner = Inner {
            options,
            resources,
            tasks: Tasks::new(),
            running: Mutex::default(),
            letters: Arc::default(),
            gauges: Mutex::default(),
            paused: Mutex::default(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Takes a workflow over and starts it; it runs until its source ends, it fails, or it is stopped.
    ///
    /// # Errors
    /// [`StartError`] if it cannot be taken over. A source or sink that does not answer is not an error:
    /// it is shown in the status and tried again.
    pub async fn start(&self, plan: WorkflowPlan) -> Result<Workflow, StartError> {
        self.take(plan, None).await
    }

    /// Takes a workflow over under the lease of a store. What another owner has overtaken in the meantime is set aside.
    ///
    /// # Errors
    /// As [`Engine::start`], and [`StartError::Stale`].
    pub async fn start_owned(
        &self,
        plan: WorkflowPlan,
        ownership: Ownership,
    ) -> Result<Workflow, StartError> {
        self.take(plan, Some(ownership)).await
    }

    async fn take(
        &self,
        mut plan: WorkflowPlan,
        ownership: Option<Ownership>,
    ) -> Result<Workflow, StartError> {
        let asked = plan.take_asked();
        let queue = plan.take_dead_letter_sink();
        plan.sinks.extend(memory::Place::all(&plan.graph));
        let buffer_sink = plan.take_buffer_sink();
        self.idle(&plan.id)?;
        let options = &self.inner.options;
        let journaled = match buffer_sink {
            Some(wanted) => Some(self.open_journal(&plan, wanted).await?),
            None => None,
        };
        let log = journaled.as_ref().map(|own| own.log.clone());
        let log = log.or_else(|| self.log());
        // Whoever had the journal before has left everything in it: nothing there is overtaken.
        let ownership = ownership.map(|ownership| Ownership {
            since: if journaled.is_some() {
                0
            } else {
                ownership.since
            },
            ..ownership
        });
        // What is put back meanwhile would go into a buffer that is being taken out of use.
        let _changing = self.changing(&plan.id).await;
        let tenure = match &log {
            Some(log) => {
                let dropped = &options.drop_removed_sinks;
                let tenure = tenure::take(log, &plan, dropped, ownership.as_ref()).await?;
                memory::forget_gone(log, &plan.id, &plan.sinks).await?;
                tenure
            }
            None => tenure::in_memory(&plan)?,
        };
        tenure.versions.connect(&asked);
        let queue = if let (Some(sink), Some(log)) = (queue, &log) {
            Some((sink, tenure::node_id(log).await?))
        } else {
            if let Some(letters) = self.dead_letters(&plan.id) {
                letters.forget_closed().await?;
            }
            None
        };
        self.run(plan, tenure, (log, journaled), queue)
    }

    /// Opens the log of a workflow whose buffer another system keeps.
    async fn open_journal(
        &self,
        plan: &WorkflowPlan,
        (sink, copies): (SinkPlan, Option<u8>),
    ) -> Result<Journaled, StartError> {
        let workflow = &plan.id;
        let unusable = |reason: String| StartError::Corrupt {
            name: keys::buffer(workflow),
            reason,
        };
        let node = self.log().ok_or(StartError::NoLog)?;
        let left = stranded::backlog(node.log(), workflow).map_or(0, |found| found.messages());
        if left > 0 {
            return Err(unusable(format!(
                "has {left} messages that are not delivered; run the workflow with `buffer: {{ type: file }}` until they are"
            )));
        }
        let dir = node
            .log()
            .dir()
            .with_file_name("journals")
            .join(&**workflow);
        let name = JournalName::new(workflow.clone(), copies);
        let opened = Journaled::open(sink.factory, name, dir).await;
        let journaled = opened.map_err(|reason| {
            unusable(format!(
                "is in the journal of sink `{}`, which cannot be opened: {reason}",
                sink.id
            ))
        })?;
        tracing::info!(workflow = %workflow, sink = %sink.id, "{}", journaled.promise.words);
        self.inner.letters.forget(workflow);
        journaled.adopt(&node, workflow).await?;
        Ok(journaled)
    }

    /// Drains a buffer that was set aside, under a lease of its own. It ends completed once every sink has it all.
    ///
    /// `plan` says which sinks there are now and how they are written; its source is not touched.
    ///
    /// # Errors
    /// As [`Engine::start`].
    pub async fn drain_stranded(
        &self,
        mut plan: WorkflowPlan,
        scope: &str,
        epoch: u64,
    ) -> Result<Workflow, StartError> {
        self.idle(scope)?;
        let asked = plan.take_asked();
        drop(plan.take_dead_letter_sink());
        plan.sinks.extend(memory::Place::all(&plan.graph));
        let log = self.log().ok_or(StartError::NoLog)?;
        let dropped = &self.inner.options.drop_removed_sinks;
        let tenure = tenure::take_stranded(&log, &plan, dropped, (scope, epoch)).await?;
        tenure.versions.connect(&asked);
        self.run(plan, tenure, (Some(log), None), None)
    }

    /// Lists the buffers on this node's disk, in use or set aside.
    pub fn backlogs(&self) -> Vec<Backlog> {
        let log = &self.inner.options.log;
        log.as_ref().map_or_else(Vec::new, stranded::backlogs)
    }

    /// Takes a workflow's buffer out of use if another owner has overtaken it while this node was away.
    ///
    /// # Errors
    /// [`StartError::Running`], or what the log says.
    pub async fn set_aside(
        &self,
        workflow: &str,
        store: &str,
        since: u64,
    ) -> Result<SetAside, StartError> {
        let Some(log) = self.log() else {
            return Ok(SetAside::Nothing);
        };
        self.idle(workflow)?;
        let _changing = self.changing(workflow).await;
        if !stranded::is_overtaken(log.log(), workflow, store, since) {
            return Ok(SetAside::Nothing);
        }
        let aside = stranded::judge(log.log(), workflow);
        log.append(|| {
            let mut batch = Batch::new();
            stranded::set_aside(log.log(), workflow, &aside, &mut batch);
            batch.reserved();
            batch
        })
        .await?;
        tenure::report(workflow, &aside);
        Ok(aside)
    }

    /// Removes a buffer that was set aside, with what waits in it.
    ///
    /// # Errors
    /// [`StartError::Running`] while it is drained, or what the log says.
    pub async fn discard_stranded(&self, scope: &str) -> Result<(), StartError> {
        let Some(log) = self.log() else { return Ok(()) };
        self.idle(scope)?;
        if !scope.contains('~') {
            return Ok(());
        }
        log.append(|| {
            let mut batch = Batch::new();
            stranded::forget(log.log(), scope, &mut batch);
            batch.reserved();
            batch
        })
        .await?;
        Ok(())
    }

    /// Removes a buffer that was set aside and is drained; returns whether it did. More may have been put into it meanwhile.
    ///
    /// # Errors
    /// As [`Engine::discard_stranded`].
    pub async fn discard_drained(&self, scope: &str) -> Result<bool, StartError> {
        let Some(log) = self.log() else {
            return Ok(true);
        };
        let workflow = scope.split('~').next().unwrap_or(scope);
        let _changing = self.changing(workflow).await;
        let left = stranded::backlog(log.log(), scope).map_or(0, |found| found.messages());
        if left > 0 {
            return Ok(false);
        }
        self.discard_stranded(scope).await?;
        Ok(true)
    }

    /// Keeps dead letters of a workflow from being put back until the guard is dropped.
    async fn changing(&self, workflow: &str) -> Option<tokio::sync::OwnedMutexGuard<()>> {
        let letters = self.dead_letters(workflow)?;
        Some(letters.changing().await)
    }

    /// Returns the dead letters of a workflow, whether it runs or not, if it has some in the log.
    pub fn dead_letters(&self, workflow: &str) -> Option<DeadLetters> {
        self.inner.letters.find(&self.log()?, workflow)
    }

    fn log(&self) -> Option<DataLog> {
        self.inner.options.log.clone().map(DataLog::new)
    }

    /// Refuses what runs.
    fn idle(&self, scope: &str) -> Result<(), StartError> {
        match self.running().get(scope) {
            Some(shared) if !shared.ended.is_cancelled() => Err(StartError::Running {
                workflow: shared.plan.id.clone(),
            }),
            _ => Ok(()),
        }
    }

    fn run(
        &self,
        plan: WorkflowPlan,
        tenure: Tenure,
        (log, journaled): (Option<DataLog>, Option<Journaled>),
        queue: Option<(SinkPlan, u64)>,
    ) -> Result<Workflow, StartError> {
        let letters = log
            .as_ref()
            .map(|log| self.inner.letters.make(log, &plan.id));
        let letters = letters.transpose()?;
        let options = self.inner.options.clone();
        if let Some(letters) = letters.as_ref().filter(|_| queue.is_some()) {
            letters.note_closed()?;
        }
        let surroundings = (options, self.inner.resources.clone());
        let mut pipeline = Pipeline::new(plan, tenure, (log, letters), surroundings)?;
        // A remote buffer has a log to itself, and is limited by its own system.
        if journaled.is_none() {
            pipeline.enforce_quota();
        }
        if let Some((sink, node)) = queue {
            pipeline.copy_letters_to(sink, node);
        }
        let shared = pipeline.shared().clone();
        self.running().insert(shared.scope.clone(), shared.clone());
        if let Some(paused) = self.paused().get(&shared.plan.id) {
            Workflow::of(shared.clone()).pause_sinks(paused);
        }
        let (letters, workflow) = (self.inner.letters.clone(), shared.plan.id.clone());
        let last = async move {
            if let Some(journaled) = journaled {
                letters.forget(&workflow);
                journaled.close().await;
            }
        };
        self.inner.tasks.spawn("workflow", pipeline.run(last));
        Ok(Workflow::of(shared))
    }

    /// Lets go of the handle of a workflow that has ended, so that it is shown no more.
    pub fn forget(&self, id: &str) {
        let _turn = self.gauges();
        let mut running = self.running();
        if running
            .get(id)
            .is_some_and(|shared| shared.ended.is_cancelled())
            && let Some(shared) = running.remove(id)
        {
            self.metrics().forget(&shared.plan);
        }
    }

    /// Returns handles on all workflows that were started, ended ones included; drains of stranded buffers are not
    /// among them.
    pub fn workflows(&self) -> Vec<Workflow> {
        let mut workflows: Vec<_> = self
            .running()
            .values()
            .filter(|shared| shared.scope == shared.plan.id)
            .map(|shared| Workflow::of(shared.clone()))
            .collect();
        workflows.sort_by(|a, b| a.id().cmp(b.id()));
        workflows
    }

    /// Returns the handle on a workflow that was started.
    pub fn workflow(&self, id: &str) -> Option<Workflow> {
        self.running()
            .get(id)
            .map(|shared| Workflow::of(shared.clone()))
    }

    /// Returns what the engine has for its sinks, and for those who read what they offer.
    pub fn host(&self) -> &Host {
        &self.inner.resources.host
    }

    /// Returns the engine's metrics.
    pub fn metrics(&self) -> &Metrics {
        &self.inner.options.metrics
    }

    /// Returns all metrics in Prometheus' text format, gauges brought up to date first.
    pub fn metrics_text(&self) -> String {
        let metrics = self.metrics();
        let _turn = self.gauges();
        let mut active = 0;
        for workflow in self.workflows() {
            let status = workflow.status();
            let labels = [&*status.id];
            active += i64::from(matches!(status.state, State::Running | State::Draining));
            metrics
                .buffered
                .with_label_values(&labels)
                .set(status.buffered as i64);
            let open = status.dead_letters.unwrap_or(0);
            metrics
                .dead_letters_open
                .with_label_values(&labels)
                .set(open as i64);
            metrics
                .taps
                .with_label_values(&labels)
                .set(workflow.taps() as i64);
            for (sink, flow) in status.sinks.iter().zip(workflow.flows()) {
                metrics.show_flow([&*status.id, &*sink.id], &flow);
            }
        }
        metrics
            .active
            .with_label_values(&[&*self.inner.options.worker])
            .set(active);
        metrics.text()
    }

    /// Pauses these sinks of a workflow, whether it runs or starts later, and lets its others go on.
    pub fn pause_sinks(&self, workflow: &str, paused: BTreeSet<String>) {
        // Held to the end: a run that begins meanwhile is either seen here, or sees what is kept here.
        let mut all = self.paused();
        if let Some(running) = self.workflow(workflow) {
            running.pause_sinks(&paused);
        }
        if paused.is_empty() {
            all.remove(workflow);
        } else {
            all.insert(workflow.into(), paused);
        }
    }

    fn paused(&self) -> MutexGuard<'_, HashMap<Text, BTreeSet<String>>> {
        let paused = &self.inner.paused;
        paused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn gauges(&self) -> MutexGuard<'_, ()> {
        let gauges = &self.inner.gauges;
        gauges.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn running(&self) -> MutexGuard<'_, HashMap<Text, Arc<Shared>>> {
        self.inner
            .running
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
