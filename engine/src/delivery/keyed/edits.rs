//! The edits that may have given a buffer's messages other keys: those of the steps, and those of the
//! sources' settings for keys (I4). An edit is known by the first sequence number that it accepted.

use std::{collections::BTreeSet, iter, sync::Arc};

use bytes::Bytes;
use hermod_sdk::Message;

use crate::{
    buffer::{BufferEntry, key_history::KeyHistory},
    delivery::{
        SinkDelivery,
        dispatcher::{GraphVersion, GraphVersions},
        reload::{StepOutputs, rehearse},
    },
    plan::{LaneKey, UnknownKey},
    primitives::stop::StopReason,
    storage::{envelope::ReplayInfo, resend_mark::ResendMark},
};

pub(super) struct KeyEdits {
    delivery: Arc<SinkDelivery>,
    history: KeyHistory,
    /// In ascending order.
    edits: Vec<u64>,
    isolates_keys: bool,
}

/// What an edit would have made of earlier messages.
#[derive(Default)]
pub(super) struct EditRehearsal {
    /// The first has all messages. Those that may have had several keys are also in further ones.
    rounds: Vec<StepOutputs>,
    /// The messages whose new key cannot be computed. They must precede those of all keys.
    pub(super) unknown: BTreeSet<u64>,
}

impl EditRehearsal {
    /// Returns a message's outputs for each key that it may have had.
    pub(super) fn outputs_of(&self, seq: u64) -> impl Iterator<Item = &[Message]> {
        let rounds = self.rounds.iter();
        rounds.filter_map(move |round| round.get(&seq).map(Vec::as_slice))
    }
}

impl KeyEdits {
    pub(super) fn new(
        delivery: Arc<SinkDelivery>,
        mut history: KeyHistory,
        isolates_keys: bool,
    ) -> Self {
        let lanes = &delivery.ordering.lanes;
        if *lanes != LaneKey::Key {
            history = KeyHistory::default();
        }

        let mut edits: BTreeSet<u64> = history.changes().collect();
        if *lanes != LaneKey::Unordered {
            let versions = delivery.steps.versions.since(0);
            edits.extend(versions.iter().map(|version| version.from));
        }
        // I4: steps that leave the key alone can still change whether the sink orders a message by it.
        let sink = &delivery.target.factory;
        let is_key_enough =
            *lanes != LaneKey::Key || sink.terms().always_orders_by_key || sink.queue().is_some();
        // I13: comparing takes time, for which all keys would wait after each edit and restart.
        if is_key_enough && delivery.steps.versions.have_same_keys() {
            edits.retain(|from| *from >= GraphVersions::NEXT_OWNER);
        }

        Self {
            edits: edits.into_iter().collect(),
            history,
            delivery,
            isolates_keys,
        }
    }

    /// Returns the edit that accepted a message, and all later ones.
    pub(super) fn since(&self, seq: u64) -> impl Iterator<Item = u64> {
        let (begun, later) = self
            .edits
            .split_at(self.edits.partition_point(|edit| *edit <= seq));
        let own = begun.last().copied().unwrap_or(0);
        [own].into_iter().chain(later.iter().copied())
    }

    /// Identifies how a message's key was read, as a parked record stores that.
    pub(super) fn definition_at(&self, seq: u64, lacks_key: bool) -> u64 {
        let settings = self.history.settings_at(seq);
        let definition = self.delivery.ordering.definition(settings);
        if lacks_key { !definition } else { definition }
    }

    pub(super) async fn rehearse(
        &self,
        edit: u64,
        inputs: Vec<BufferEntry>,
    ) -> Result<EditRehearsal, StopReason> {
        let steps = &self.delivery.steps;
        let Some(version) = steps.versions.for_seq(edit) else {
            return Ok(EditRehearsal::default());
        };

        let mut rehearsal = EditRehearsal::default();
        let mut rounds: Vec<Vec<BufferEntry>> = Vec::new();
        for input in inputs {
            let keys = self
                .keys_of(&input, edit, version)
                .unwrap_or_else(|UnknownKey| {
                    rehearsal.unknown.insert(input.seq);
                    vec![input.message.key.clone()]
                });

            rounds.resize_with(rounds.len().max(keys.len()), Vec::new);
            let copies = iter::repeat_n(input, keys.len());
            for ((round, mut copy), key) in rounds.iter_mut().zip(copies).zip(keys) {
                copy.message.key = key;
                round.push(copy);
            }
        }

        for inputs in rounds {
            let outputs = rehearse(steps.as_if(version), self.delivery.index, inputs);
            rehearsal.rounds.push(outputs.await?);
        }
        Ok(rehearsal)
    }

    /// Returns each key with which an earlier message may have entered the steps of an edit.
    fn keys_of(
        &self,
        input: &BufferEntry,
        edit: u64,
        version: &GraphVersion,
    ) -> Result<Vec<Option<Bytes>>, UnknownKey> {
        let message = &input.message;
        // I4: a dead letter has left the order, and would keep its key if it were replayed after the edit.
        if input
            .replay
            .as_ref()
            .is_some_and(ReplayInfo::is_of_dead_letter)
        {
            return Ok(vec![message.key.clone()]);
        }

        let settings = self.history.settings_at(edit);
        let mark = input.replay.as_ref().and_then(|_| ResendMark::of(message));
        let first_arrival = mark.map_or(input.seq, |mark| mark.original);
        let accepted_with = self.history.accepted_with(input.seq, first_arrival);
        if self.isolates_keys && version.graph.is_step_output(message) {
            return settings.keys_of_output(message, accepted_with);
        }
        settings.keys_of(message, version.graph.source_of(message), accepted_with)
    }
}
