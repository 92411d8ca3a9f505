//! What a buffer holds for each sink, as the log has it.

use std::collections::{BTreeMap, BTreeSet};

use hermod_sdk::Text;
use hermod_wal::Log;

use crate::{
    buffer::{
        former_steps::{FormerSteps, StoredGraph},
        key_history::KeyHistory,
        orphaned,
        outcomes::stored_skips,
    },
    dead_letter::ReplayBuffer,
    graph::routes::routes,
    plan::{ExecutionPlan, KeySettings},
    runtime::takeover::{StartError, graph_versions::GraphHistory, read_former_steps},
    storage::{
        cursor::StoredCursor, epoch, held, kept, keys, log::stored_number, parked,
        sink_renames::SinkRenames,
    },
};

/// All that a [`Transition`](super::Transition) depends on, besides the new version.
#[derive(Default)]
pub(crate) struct BacklogState {
    /// The name of the buffer, and the sequence number of its next message.
    pub(crate) stream: Text,
    pub(crate) end: u64,
    /// Whether the workflow's last run used this buffer.
    pub(crate) is_in_use: bool,
    /// The sink whose server hosts it.
    pub(crate) remote_sink: Option<Text>,
    /// Whether the new version moves the workflow out of the cluster buffer, which this is.
    pub(crate) leaves_cluster: bool,
    /// I3: no order covers dead letters that are replayed after it.
    pub(crate) has_only_replays: bool,
    /// No later message has been replayed or resent.
    pub(crate) replayed_end: u64,
    /// Stateful steps count as sinks.
    pub(crate) sinks: BTreeMap<Text, SinkBacklog>,
    pub(crate) graphs: GraphHistory,
    pub(crate) keys: KeyHistory,
    pub(crate) former: FormerSteps,
    pub(crate) renames: SinkRenames,
    /// The IDs under which records are parked.
    pub(crate) parked_ids: BTreeSet<Text>,
    pub(crate) followed_order: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SinkBacklog {
    /// The sequence number of its oldest undelivered message.
    pub(crate) oldest: u64,
    /// How many messages are ahead of its cursor or parked, and not skipped.
    pub(crate) waiting: u64,
    /// How many a stateful step holds, and the type that it had then.
    pub(crate) held: u64,
    pub(crate) held_by: Option<Text>,
    /// How many it has passed that a fix may still route to it, because another sink has yet to evaluate them.
    pub(crate) rerouted: u64,
    /// Whether it runs, and will deliver what waits before it stops.
    pub(crate) keeps_up: bool,
}

impl BacklogState {
    /// Reads the state of a scope, which may have no buffer.
    pub(crate) fn read(log: &Log, scope: &str) -> Result<Self, StartError> {
        let mut state = Self::without_buffer(log, scope);
        let bounds = orphaned::stream_of(log, scope)
            .and_then(|(name, stream)| Some((name, log.bounds(stream)?)));
        let Some((stream, bounds)) = bounds else {
            return Ok(state);
        };
        state.stream = stream.into();
        state.end = bounds.next.0;
        state.has_only_replays = ReplayBuffer::has_only_replays(scope);
        state.replayed_end = orphaned::replayed_end(log, scope);
        state.graphs = GraphHistory::read(log, scope)?;
        state.keys = KeyHistory::read(log, scope);
        state.followed_order = stored_number(log, &keys::followed_order(scope)).unwrap_or(0);

        let mut parked_records = BTreeMap::<Text, u64>::new();
        for info in parked::streams(log, &state.stream) {
            let id = parked::sink_of(&info);
            if info.first < info.next {
                let sink: Text = state.renames.of_parked(id).to_owned().into();
                *parked_records.entry(sink).or_default() += info.next.0 - info.first.0;
                state.parked_ids.insert(id.to_owned().into());
            }
        }

        let first = kept::lowest_cursor(log, &state.stream, bounds.first.0);
        let skips = stored_skips(log, scope, &state.stream);
        let prefix = keys::cursors(scope);
        for (name, bytes) in log.registers(&prefix) {
            let sink: Text = name[prefix.len()..].to_owned().into();
            let cursor = StoredCursor::from_bytes(&bytes).filter(|it| it.stream == state.stream);
            state.is_in_use |=
                cursor.as_ref().map(|it| it.epoch) == Some(epoch::latest(log, scope));

            let next = cursor.map_or(state.end, |it| it.next.clamp(first, state.end));
            let waiting = match skips.get(&sink) {
                Some(until) if *until >= next => state.end.saturating_sub(*until),
                _ => state.end - next + parked_records.get(&sink).unwrap_or(&0),
            };
            let backlog = SinkBacklog {
                oldest: parked::oldest(log, scope, &sink).map_or(next, |seq| seq.min(next)),
                waiting,
                held: held::by_step(log, scope, &sink),
                held_by: held::kind(log, scope, &sink),
                rerouted: 0,
                keeps_up: false,
            };
            state.sinks.insert(sink, backlog);
        }
        state.former = read_former_steps(log, scope)?;
        state.add_rerouted(&skips);
        Ok(state)
    }

    /// Counts the messages that a fix may route to a sink which has passed them. They would be lost with that sink.
    fn add_rerouted(&mut self, skips: &BTreeMap<Text, u64>) {
        let former = &self.former;
        let lagging = self.sinks.values().filter(|backlog| backlog.waiting > 0);
        let Some(oldest) = lagging
            .map(|backlog| backlog.oldest)
            .min()
            .filter(|_| !former.0.is_empty())
        else {
            return;
        };

        let mut graphs = self.graphs.stored_versions();
        graphs.extend(former.0.iter().flat_map(|update| update.versions.clone()));
        let all_routes: Vec<_> = graphs
            .iter()
            .map(|(_, StoredGraph(graph))| routes(graph))
            .collect();
        for (id, backlog) in &mut self.sinks {
            let from = skips.get(id).map_or(oldest, |until| oldest.max(*until));
            let passed = former
                .0
                .iter()
                .filter_map(|update| update.passed.get(id))
                .flatten();
            let messages = passed
                .map(|range| range.end.saturating_sub(from))
                .max()
                .unwrap_or(0);
            let is_changed = all_routes
                .windows(2)
                .any(|pair| pair[0].get(id) != pair[1].get(id));

            backlog.rerouted = if is_changed { messages } else { 0 };
        }
    }

    /// Returns whether new settings would give keys that cannot be computed to some messages from `oldest` on.
    pub(super) fn hides_keys(&self, settings: &KeySettings, oldest: u64) -> bool {
        self.changes_keys(settings)
            && !self
                .keys
                .can_rekey(settings, oldest..u64::MAX, self.replayed_end)
    }

    /// Like [`Self::hides_keys`], for the earlier edits that have accepted messages.
    pub(super) fn has_hidden_keys(&self, oldest: u64) -> bool {
        let keys = &self.keys;
        let mut edits = (keys.changes()).filter(|from| oldest < *from && *from < self.end);
        edits.any(|from| !keys.can_rekey(keys.settings_at(from), oldest..from, self.replayed_end))
    }

    pub(super) fn changes_keys(&self, settings: &KeySettings) -> bool {
        self.keys.settings_at(self.end).fingerprint != settings.fingerprint
    }

    /// Returns whether an edit has come between the messages that a sink will leave behind.
    pub(super) fn spans_edits(&self, sink: &Text) -> bool {
        let backlog = self.sinks.get(sink).filter(|it| it.is_left_behind());
        let mut edits = self.graphs.changes().chain(self.keys.changes());
        backlog.is_some_and(|it| edits.any(|from| it.oldest < from && from < self.end))
    }

    /// Returns whether a version keeps its messages and dead letters on another server.
    pub(super) fn is_moved_by(&self, plan: &ExecutionPlan) -> bool {
        self.leaves_cluster
            || self.remote_sink.as_deref() != plan.options.buffer_location.remote_sink()
    }

    /// Returns the state of a workflow that starts with a new buffer.
    pub(crate) fn without_buffer(log: &Log, scope: &str) -> Self {
        Self {
            renames: SinkRenames::read(log, orphaned::workflow_of(scope)),
            ..Self::default()
        }
    }
}

impl SinkBacklog {
    pub(crate) fn messages(&self) -> u64 {
        self.waiting.max(self.rerouted) + self.held
    }

    /// Returns whether any message remains once the running version has stopped.
    pub(super) fn is_left_behind(&self) -> bool {
        self.held > 0 || self.rerouted > 0 || (self.waiting > 0 && !self.keeps_up)
    }

    /// Returns whether a step holds messages that it could no longer emit, because it has another type or
    /// no output. To those messages, that is the same as its removal (I3).
    pub(super) fn holds_without_outlet(&self, id: &Text, plan: &ExecutionPlan) -> bool {
        let step = plan.sinks.iter().find(|step| step.id == *id);
        let has_kind = step.map(|step| step.kind) == self.held_by.as_deref();
        let has_output = plan.graph.edges.iter().any(|edge| *edge.source_id == **id);
        self.held > 0 && !(has_kind && has_output)
    }
}
