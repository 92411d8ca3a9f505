//! Takes over a workflow: records its epoch, buffer, cursors and graph versions in one atomic
//! write.

pub(super) mod graph_versions;
pub(crate) mod handover;
mod healing_steps;
mod passed_messages;
mod restored_state;

use std::sync::Arc;

use self::graph_versions::GraphHistory;
use hermod_sdk::{Position, Text};
use hermod_wal::{Batch, Log, Seq};

use super::transition::{BacklogFate, BacklogState, EditOrders, Transition};
use crate::{
    buffer::{
        FileBuffer, RingBuffer, RingLimits, WorkflowBuffer,
        former_steps::FormerSteps,
        key_history::KeyHistory,
        orphaned::{self, FencedBufferOutcome},
        ownership::{PositionReplica, WorkflowOwnership},
        parking::recovery::RecoveredProgress,
        retention, sink_watermark,
    },
    delivery::dispatcher::{GraphVersions, Rerouting},
    graph::{CompiledGraph, GraphTarget},
    plan::{BufferPlan, ExecutionPlan, GraphDocument},
    storage::{
        cursor::StoredCursor, epoch, kept, keys, log::DataLog, parked, row_schemas, source_position,
    },
};
use handover::OtherOwners;
pub(super) use passed_messages::read_former_steps;
use passed_messages::{PassedMessages, SinkProgress};
use restored_state::RestoredOperatorState;

/// Reason why a workflow cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A sink was removed from the workflow while it still had a backlog.
    #[error(
        "sink `{sink}` was removed from the workflow but still has a backlog of {backlog} \
         messages. Restore the sink, or discard its backlog explicitly by name"
    )]
    RemovedSink {
        /// ID of the sink.
        sink: String,
        /// Number of messages waiting for the sink.
        backlog: u64,
    },
    /// A file buffer or level `durable` needs a log, but the engine has none.
    #[error(
        "the workflow needs a write-ahead log for its file buffer, but the engine was created without one"
    )]
    NoLog,
    /// The workflow's data in the log is unusable.
    #[error("write-ahead log entry `{name}` {reason}")]
    Corrupt {
        /// Name of the stream or register.
        name: String,
        /// Description of the problem.
        reason: String,
    },
    /// The workflow is already running.
    #[error("workflow `{workflow}` is already running")]
    Running {
        /// ID of the workflow.
        workflow: Text,
    },
    /// The log has an equal or higher epoch, so a newer owner has run here (I5).
    #[error("epoch {epoch} is stale: the write-ahead log already has epoch {latest}")]
    Stale {
        /// Epoch of the lease.
        epoch: u64,
        /// Last epoch in the log.
        latest: u64,
    },
    /// The graph does not compile for the sinks of the plan.
    #[error("the workflow graph is invalid: {0}")]
    Graph(hermod_sdk::ConfigProblems),
    /// The takeover could not be written to the log.
    #[error(transparent)]
    Log(#[from] crate::storage::log::LogError),
    /// A push source cannot be opened.
    #[error("cannot open the source: {0}")]
    Source(hermod_sdk::ConnectorError),
}

/// The state that an owner acquires when it takes over a workflow.
pub(crate) struct WorkflowTakeover {
    pub(crate) epoch: u64,
    /// The ID of the log, if there is one.
    pub(crate) node: Option<u64>,
    pub(crate) recovered: RecoveredProgress,
    pub(crate) key_history: KeyHistory,
    /// Scope of the buffer's data in the log: the workflow ID, or the name of an orphaned buffer.
    pub(crate) scope: Text,
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) cursors: Vec<u64>,
    pub(crate) position: Option<Position>,
    /// Generation to use for the source's positions until it has one.
    pub(crate) generation: u64,
    pub(crate) versions: GraphVersions,
    pub(crate) rerouting: Arc<Rerouting>,
    /// By sink, the versions with which its target is healed.
    pub(crate) healing_steps: Vec<Option<GraphVersions>>,
    /// Whether to deliver only the buffer's replayed dead letters, because the source still has
    /// everything else.
    pub(crate) only_replays: bool,
    pub(crate) replica: Option<Arc<dyn PositionReplica>>,
}

impl WorkflowTakeover {
    /// Returns whether this run only drains an orphaned buffer and ingests nothing.
    pub(crate) fn is_draining_orphan(&self, plan: &ExecutionPlan) -> bool {
        self.scope != plan.id
    }
}

/// Takes over a workflow without a log, keeping everything in memory.
pub(crate) fn in_memory(plan: &ExecutionPlan) -> Result<WorkflowTakeover, StartError> {
    let BufferPlan::Ring { messages, bytes } = plan.buffer else {
        return Err(StartError::NoLog);
    };
    let graph = compile(&plan.graph, plan).map_err(StartError::Graph)?;
    let epoch = epoch::next(0);
    Ok(WorkflowTakeover {
        epoch,
        node: None,
        recovered: RecoveredProgress::default(),
        key_history: KeyHistory::default(),
        scope: plan.id.clone(),
        buffer: ring_buffer(RingLimits { messages, bytes }),
        cursors: vec![0; plan.sinks.len()],
        position: None,
        generation: epoch,
        versions: GraphVersions::new(vec![(0, Arc::new(graph))]),
        rerouting: Arc::default(),
        healing_steps: Vec::new(),
        only_replays: false,
        replica: None,
    })
}

/// Takes over a workflow that uses the log.
///
/// # Durability
/// On return, the epoch, buffer, cursors and graph version are on disk, and any fenced buffer has
/// been orphaned or discarded.
#[expect(
    clippy::too_many_lines,
    reason = "gathers the parts of one atomic write"
)]
pub(crate) async fn take_over(
    log: &DataLog,
    plan: &ExecutionPlan,
    ownership: Option<&WorkflowOwnership>,
    orders: &EditOrders,
) -> Result<WorkflowTakeover, StartError> {
    let latest = epoch::latest(log.log(), &plan.id);
    let epoch = ownership.map_or_else(|| epoch::next(latest), |ownership| ownership.epoch);
    // I3: nothing would drain an orphan in a remote buffer. It continues, even if the store was lost with the node.
    let is_fenced = ownership
        .filter(|_| !plan.options.buffer_location.is_remote())
        .is_some_and(|owner| orphaned::is_fenced(log.log(), &plan.id, &owner.store, owner.since));
    // I5: the epoch only increases, even if the store changes.
    if epoch <= latest && !is_fenced {
        return Err(StartError::Stale { epoch, latest });
    }
    let start_position = StartPosition::find(log.log(), plan, ownership, is_fenced)?;
    let mut state = if is_fenced {
        BacklogState::without_buffer(log.log(), &plan.id)
    } else {
        BacklogState::read(log.log(), &plan.id)?
    };
    // A remote buffer has a log of its own.
    state.remote_sink = plan
        .options
        .buffer_location
        .remote_sink()
        .map(|id| id.to_owned().into());
    let mut transition = begin_transition(log, &state, plan, &plan.id, orders).await?;

    let (buffer, fresh) = match plan.buffer {
        BufferPlan::Ring { messages, bytes } => (ring_buffer(RingLimits { messages, bytes }), true),
        BufferPlan::File { .. } => file_buffer(log, plan, epoch, is_fenced).await?,
    };
    let (_, end) = buffer.bounds();
    let cursors = if is_fenced {
        vec![end; plan.sinks.len()]
    } else {
        cursors(log.log(), plan, &plan.id, &buffer, end)
    };
    let low = cursors.iter().copied().min().unwrap_or(end);
    let oldest = oldest_undelivered(log.log(), plan, &plan.id, low);

    // The versions of another buffer stay with that buffer.
    let mut former = FormerSteps::default();
    if fresh {
        transition.replaced.clear();
        transition.graphs.forget_all();
    } else {
        former = read_former_steps(log.log(), &plan.id)?;
    }
    transition.graphs.continue_with(&plan.graph, end);
    let mut key_history = KeyHistory::read(log.log(), &plan.id);
    key_history.adopt_released(plan.released_key_fingerprint(), &plan.options.key_settings);
    let options = &plan.options;
    key_history.continue_with(
        &options.key_settings,
        &options.stored_headers,
        &(oldest..end),
    );

    let graphs = &transition.graphs;
    let mut versions = graphs.compile(plan, &plan.id)?;
    versions.handover = handover::terms(plan, graphs, &key_history, oldest);

    let recovered = recover(
        log,
        &buffer,
        plan,
        &plan.id,
        &cursors,
        graphs.backlog_update,
    )
    .await?;
    let mut passed = PassedMessages::new(log.log(), plan, former, oldest);
    let progress = SinkProgress {
        log: log.log(),
        scope: &plan.id,
        cursors: &cursors,
        settled: &recovered.settled,
        end,
    };
    passed.add_update(plan, transition.replaced.clone(), &progress);
    let written = healing_steps::continued(plan, &buffer, &cursors, graphs, fresh);
    let watermarks = sink_watermark::registers(log.log(), plan, &buffer, epoch, end);
    let savepoint = ownership.filter(|_| fresh);
    let savepoint = savepoint.and_then(|owner| owner.replica.remembered());
    let restored = RestoredOperatorState::read(savepoint, log.log(), plan, buffer.stream(), end)?;
    let fenced_buffer = is_fenced.then(|| orphaned::classify(log.log(), &plan.id));
    log.write_reserved(|batch| {
        if let Some(fenced_buffer) = &fenced_buffer {
            orphaned::retire(log.log(), &plan.id, fenced_buffer, batch);
        }
        record_owner(plan, epoch, latest, ownership, batch);
        if let WorkflowBuffer::File(file) = &buffer {
            // Retained messages still need their row schemas.
            let retains = plan.options.retention.is_some() && file.bounds().0 < end;
            if low == end && !retains && file.kept().bytes() == 0 {
                row_schemas::remove_all(log.log(), file.name(), batch);
            }
            record_buffer(plan, file, epoch, &cursors, batch);
            recovered.record_settled(plan, &plan.id, file.name(), epoch, &cursors, batch);
            recovered.record(batch);
            key_history.record(&plan.id, batch);
            passed.record(log.log(), plan, &plan.id, batch);
            written.record(log.log(), &plan.id, batch);
            record_transition(log.log(), &transition, &plan.id, batch);
        }
        record_removals(&transition, &plan.id, batch);
        for (name, end) in &watermarks {
            batch.set(name, end);
        }
        start_position.record(batch);
        restored.record(batch);
    })
    .await?;
    if let Some(fenced_buffer) = &fenced_buffer {
        log_fenced_outcome(&plan.id, fenced_buffer);
    }
    tracing::debug!(workflow = %plan.id, epoch, fresh, end, low, "took over the workflow");
    Ok(WorkflowTakeover {
        epoch,
        node: Some(node_id(log).await?),
        recovered,
        key_history,
        scope: plan.id.clone(),
        buffer,
        cursors,
        position: start_position.position,
        generation: ownership.map_or(epoch, |ownership| ownership.generation),
        versions,
        rerouting: Arc::new(passed.compile(plan, &transition.graphs)),
        healing_steps: healing_steps::compiled(&written, plan),
        only_replays: false,
        replica: ownership.map(|ownership| ownership.replica.clone()),
    })
}

/// Plans the start of a version, and renames its sinks.
async fn begin_transition(
    log: &DataLog,
    state: &BacklogState,
    plan: &ExecutionPlan,
    scope: &str,
    orders: &EditOrders,
) -> Result<Transition, StartError> {
    let workflow = &plan.id;
    let transition = Transition::plan(state, plan, orders);
    transition.ensure_possible(workflow, scope)?;
    transition.commit_renames(log, state, plan, scope).await?;

    let unused = state
        .sinks
        .values()
        .map(|backlog| backlog.waiting)
        .max()
        .unwrap_or(0);
    if matches!(plan.buffer, BufferPlan::Ring { .. }) && *plan.id == *scope && unused > 0 {
        tracing::warn!(%workflow, "the workflow's previous file buffer has {unused} undelivered messages; run the workflow with `buffer: {{ type: file }}` until they are delivered");
    }
    for removal in &transition.removals {
        if removal.fate == BacklogFate::Discarded && removal.messages > 0 {
            tracing::warn!(%workflow, sink = %removal.sink, backlog = removal.messages, "discarding the backlog of a removed sink");
        }
    }
    for part in transition.parts.iter().filter(|part| part.has_messages()) {
        let from = part.from;
        if part.gets_new_steps {
            tracing::info!(%workflow, from, removed_lookup = part.stranded_lookup, "the backlog gets the current steps");
        } else if let Some(obstacle) = &part.obstacle
            && (part.stranded_lookup.is_some()
                || orders.backlog_update > state.graphs.backlog_update)
        {
            tracing::warn!(%workflow, from, "part of the backlog keeps its steps, because {obstacle}");
        }
    }
    Ok(transition)
}

fn record_transition(log: &Log, transition: &Transition, scope: &str, batch: &mut Batch) {
    transition.graphs.record(log, scope, batch);
    if transition.followed_order > 0 {
        batch.set(
            &keys::followed_order(scope),
            &transition.followed_order.to_le_bytes(),
        );
    }
}

fn record_removals(transition: &Transition, scope: &str, batch: &mut Batch) {
    // A rename has moved them, and a new sink may have the ID.
    let removals = transition.removals.iter();
    for removal in
        removals.filter(|it| !it.is_replaced && !matches!(it.fate, BacklogFate::HandedTo(_)))
    {
        for name in keys::SINK_REGISTERS {
            batch.unset(&name(scope, &removal.sink));
        }
    }
}

/// Adds the new owner's epoch and store to `batch`.
fn record_owner(
    plan: &ExecutionPlan,
    epoch: u64,
    latest: u64,
    ownership: Option<&WorkflowOwnership>,
    batch: &mut Batch,
) {
    batch.set(&keys::epoch(&plan.id), &epoch.to_le_bytes());
    if latest == 0 {
        batch.set(&keys::defaults(&plan.id), &[epoch::DEFAULTS_VERSION]);
    }
    if let Some(ownership) = ownership {
        batch.set(&keys::store(&plan.id), ownership.store.as_bytes());
    }
}

/// Adds the active buffer and each sink's cursor to `batch`.
fn record_buffer(
    plan: &ExecutionPlan,
    file: &FileBuffer,
    epoch: u64,
    cursors: &[u64],
    batch: &mut Batch,
) {
    batch.set(&keys::buffer(&plan.id), file.name().as_bytes());
    batch.set(&keys::level(&plan.id), plan.acknowledge.as_str().as_bytes());
    retention::record_period(plan, batch);
    for (sink, next) in plan.sinks.iter().zip(cursors) {
        let cursor = StoredCursor {
            next: *next,
            epoch,
            stream: file.name().clone(),
        };
        batch.set(&keys::cursor(&plan.id, &sink.id), &cursor.to_bytes());
    }
}

/// The position from which the source resumes.
struct StartPosition {
    position: Option<Position>,
    key: String,
    /// Obsolete registers of sources that used to be merged with this one.
    obsolete_registers: Option<Vec<String>>,
}

impl StartPosition {
    /// Uses the position in the local log, unless a later owner has fenced it.
    fn find(
        log: &Log,
        plan: &ExecutionPlan,
        ownership: Option<&WorkflowOwnership>,
        is_fenced: bool,
    ) -> Result<Self, StartError> {
        let from_store = ownership.and_then(|ownership| ownership.position.clone());
        let position = if is_fenced {
            from_store
        } else {
            stored_position(log, plan)?.or(from_store)
        };
        let key = keys::position(&plan.id, &plan.source.id);
        let sources = plan.graph.nodes.iter().filter(|node| node.kind == "source");
        let combined = position.as_ref().filter(|_| sources.count() < 2);
        let unmerged = combined
            .and_then(|combined| source_position::unmerge(log, &key, &plan.source.id, combined));
        Ok(match unmerged {
            None => Self {
                position,
                key,
                obsolete_registers: None,
            },
            Some((position, obsolete)) => Self {
                position,
                key,
                obsolete_registers: Some(obsolete),
            },
        })
    }

    fn record(&self, batch: &mut Batch) {
        let Some(obsolete) = &self.obsolete_registers else {
            return;
        };
        for name in obsolete {
            batch.unset(name);
        }
        if let Some(position) = &self.position {
            source_position::put(batch, &self.key, position);
        }
    }
}

/// Takes over an orphaned buffer in order to drain it.
pub(crate) async fn take_over_orphan(
    log: &DataLog,
    plan: &ExecutionPlan,
    scope: &str,
    epoch: u64,
    orders: &EditOrders,
    others: OtherOwners,
) -> Result<WorkflowTakeover, StartError> {
    let missing = || corrupt(&keys::buffer(scope), &"the buffer does not exist");
    let (name, stream) = orphaned::stream_of(log.log(), scope).ok_or_else(missing)?;
    let mut state = BacklogState::read(log.log(), scope)?;
    // It is drained where it is, whatever buffer the workflow has now.
    state.is_in_use = false;
    state.remote_sink = plan
        .options
        .buffer_location
        .remote_sink()
        .map(|id| id.to_owned().into());
    let mut transition = begin_transition(log, &state, plan, scope, orders).await?;

    let buffer = WorkflowBuffer::File(Arc::new(FileBuffer::new(log.clone(), name.into(), stream)));
    let (_, end) = buffer.bounds();
    let cursors = cursors(log.log(), plan, scope, &buffer, end);
    let min_cursor = cursors.iter().copied().min().unwrap_or(end);
    let oldest = oldest_undelivered(log.log(), plan, scope, min_cursor);

    // An orphaned buffer accepts no new messages, so it needs the current version only if it has no other.
    if transition.graphs.is_empty() {
        transition.graphs.continue_with(&plan.graph, end);
    }
    let mut graphs = transition.graphs.clone();
    let mut key_history = KeyHistory::read(log.log(), scope);
    handover::add_later_versions(plan, others.versions, &mut graphs, &mut key_history);
    let mut versions = graphs.compile(plan, scope)?;
    versions.handover = handover::terms(plan, &graphs, &key_history, oldest);

    let recovered = recover(log, &buffer, plan, scope, &cursors, graphs.backlog_update).await?;
    let mut passed = PassedMessages::new(
        log.log(),
        plan,
        read_former_steps(log.log(), scope)?,
        oldest,
    );
    let progress = SinkProgress {
        log: log.log(),
        scope,
        cursors: &cursors,
        settled: &recovered.settled,
        end,
    };
    passed.add_update(plan, transition.replaced.clone(), &progress);
    log.write_reserved(|batch| {
        batch.set(&keys::epoch(scope), &epoch.to_le_bytes());
        passed.record(log.log(), plan, scope, batch);
        record_transition(log.log(), &transition, scope, batch);
        record_removals(&transition, scope, batch);
        recovered.record_settled(plan, scope, buffer.stream(), epoch, &cursors, batch);
        recovered.record(batch);
    })
    .await?;
    Ok(WorkflowTakeover {
        epoch,
        node: Some(node_id(log).await?),
        recovered,
        key_history,
        scope: scope.into(),
        buffer,
        cursors,
        position: None,
        generation: epoch,
        versions,
        rerouting: Arc::new(passed.compile(plan, &transition.graphs)),
        healing_steps: Vec::new(),
        only_replays: orphaned::is_level_delivered(log.log(), scope),
        replica: others.earlier,
    })
}

/// I3: parked messages still need their version, to tell whether other steps can replace it.
fn oldest_undelivered(log: &Log, plan: &ExecutionPlan, scope: &str, lowest_cursor: u64) -> u64 {
    plan.sinks
        .iter()
        .filter_map(|sink| parked::oldest(log, scope, &sink.id))
        .fold(lowest_cursor, u64::min)
}

async fn recover(
    log: &DataLog,
    buffer: &WorkflowBuffer,
    plan: &ExecutionPlan,
    scope: &str,
    cursors: &[u64],
    backlog_update: u64,
) -> Result<RecoveredProgress, StartError> {
    let WorkflowBuffer::File(file) = buffer.clone() else {
        return Ok(RecoveredProgress::default());
    };
    let name = keys::parked_streams(file.name());
    // An aborted run may have left a write that is not yet durable, and thus not readable.
    for stream in log.log().streams() {
        if stream.first < stream.next && keys::accompanies(&stream.name, file.name()) {
            let arrival = log.log().arrival(stream.id, Seq(stream.next.0 - 1));
            arrival.await.map_err(|error| corrupt(&name, &error))?;
        }
    }

    let only_replays = scope != &*plan.id && orphaned::is_level_delivered(log.log(), scope);
    let plan = plan.clone();
    let scope = scope.to_owned();
    let cursors = cursors.to_vec();
    tokio::task::spawn_blocking(move || {
        RecoveredProgress::read(&file, &plan, &scope, &cursors, only_replays, backlog_update)
    })
    .await
    .map_err(|error| corrupt(&name, &error))?
    .map_err(|error| corrupt(&name, &error))
}

/// Returns the type that a step had in the last run of a scope.
pub(crate) fn stored_step_kind(log: &Log, scope: &str, step: &str) -> Option<String> {
    let graph = GraphHistory::read(log, scope).ok()?.into_latest()?;
    let step = graph.nodes.into_iter().find(|node| node.id == step)?;
    Some(step.kind)
}

/// Logs what happened to a fenced buffer.
pub(crate) fn log_fenced_outcome(workflow: &str, fenced_buffer: &FencedBufferOutcome) {
    match fenced_buffer {
        FencedBufferOutcome::Nothing => {}
        FencedBufferOutcome::Discarded { messages } => tracing::info!(
            workflow,
            messages,
            "discarded a buffer that another owner fenced; the source still has its messages"
        ),
        FencedBufferOutcome::Stranded(backlog) => tracing::warn!(
            workflow,
            stream = backlog.stream,
            messages = backlog.messages(),
            "another owner fenced the buffer; its backlog is orphaned on this node until it is drained"
        ),
    }
}

fn ring_buffer(limits: RingLimits) -> WorkflowBuffer {
    // Sequence numbers restart at 0 on every start, so the name must be unique.
    let name = format!("ring/{}", uuid::Uuid::new_v4().simple());
    WorkflowBuffer::Ring(Arc::new(RingBuffer::new(name.into(), limits)))
}

async fn file_buffer(
    log: &DataLog,
    plan: &ExecutionPlan,
    epoch: u64,
    is_fenced: bool,
) -> Result<(WorkflowBuffer, bool), StartError> {
    let key = keys::buffer(&plan.id);
    let stored = log.log().register(&key).filter(|_| !is_fenced);
    let is_new = stored.is_none();
    let name = if let Some(bytes) = stored {
        Text::try_from(bytes).map_err(|_| corrupt(&key, &"the buffer name is not valid UTF-8"))?
    } else {
        let instance = format!("{:016x}-{epoch}", node_id(log).await?);
        Text::from(keys::buffer_stream(&plan.id, &instance))
    };
    let stream = log
        .log()
        .stream(&name)
        .map_err(crate::storage::log::LogError::from)?;
    Ok((
        WorkflowBuffer::File(Arc::new(FileBuffer::new(log.clone(), name, stream))),
        is_new,
    ))
}

/// Returns the node's random ID, which is generated once per data directory.
pub(crate) async fn node_id(log: &DataLog) -> Result<u64, StartError> {
    if let Some(bytes) = log.log().register(keys::NODE) {
        let id = bytes.first_chunk::<8>().copied().map(u64::from_le_bytes);
        return id.ok_or_else(|| corrupt(keys::NODE, &"the ID is too short"));
    }
    let id: u64 = rand::random();
    log.write_reserved(|batch| batch.set(keys::NODE, &id.to_le_bytes()))
        .await?;
    Ok(id)
}

fn stored_position(log: &Log, plan: &ExecutionPlan) -> Result<Option<Position>, StartError> {
    let key = keys::position(&plan.id, &plan.source.id);
    source_position::read(log, &key).map_err(|error| corrupt(&key, &error))
}

/// Returns each sink's stored cursor if it belongs to this buffer. A new sink starts at the end.
fn cursors(
    log: &Log,
    plan: &ExecutionPlan,
    scope: &str,
    buffer: &WorkflowBuffer,
    end: u64,
) -> Vec<u64> {
    let first = kept::lowest_cursor(log, buffer.stream(), buffer.bounds().0);
    let stored_cursor = |sink: &Text| {
        let bytes = log.register(&keys::cursor(scope, sink))?;
        StoredCursor::from_bytes(&bytes).filter(|cursor| cursor.stream == *buffer.stream())
    };
    let next_seq =
        |sink: &Text| stored_cursor(sink).map_or(end, |cursor| cursor.next.clamp(first, end));
    plan.sinks.iter().map(|sink| next_seq(&sink.id)).collect()
}

fn compile(
    graph: &GraphDocument,
    plan: &ExecutionPlan,
) -> Result<CompiledGraph, hermod_sdk::ConfigProblems> {
    let sinks: Vec<Text> = plan.sinks.iter().map(|sink| sink.id.clone()).collect();
    let mut compiled =
        CompiledGraph::compile(graph, GraphTarget::Sinks(&sinks))?.with_checks(plan.options.checks);
    let terms = plan
        .sinks
        .iter()
        .map(|sink| sink.factory.terms())
        .enumerate();
    let copies = terms.filter(|(_, terms)| crate::plan::follows_row_exits(terms));
    compiled.set_row_sinks(copies.map(|(index, _)| index));
    Ok(compiled)
}

fn corrupt(name: &str, reason: &dyn ToString) -> StartError {
    StartError::Corrupt {
        name: name.to_owned(),
        reason: format!("cannot be read: {}", reason.to_string()),
    }
}
