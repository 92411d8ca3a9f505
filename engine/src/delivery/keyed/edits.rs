//! The edits that may have given a buffer's messages other keys: those of the steps, and those of the
//! sources' settings for keys (I4). An edit is known by the first sequence number that it accepted.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use hermod_sdk::SinkRecord;

use crate::{
    buffer::{BufferEntry, key_history::KeyHistory},
    delivery::{
        SinkDelivery,
        reload::{StepOutputs, read_inputs, rehearse},
    },
    plan::{KeySettings, LaneKey, UnknownKey},
    primitives::stop::StopReason,
};

pub(super) struct KeyEdits {
    delivery: Arc<SinkDelivery>,
    history: KeyHistory,
    /// In ascending order.
    edits: Vec<u64>,
}

#[derive(Default)]
pub(super) struct EditRehearsal {
    pub(super) outputs: StepOutputs,
    /// The messages whose new key cannot be computed. They went through the steps with their old one.
    pub(super) unknown: BTreeMap<u64, UnknownKey>,
}

impl EditRehearsal {
    /// Returns the outputs, with those whose key is unknown as barriers.
    pub(super) fn with_barriers(mut self) -> StepOutputs {
        for (seq, outputs) in &mut self.outputs {
            if self.unknown.contains_key(seq) {
                outputs.iter_mut().for_each(LaneKey::mark_as_barrier);
            }
        }
        self.outputs
    }
}

impl KeyEdits {
    pub(super) fn new(delivery: Arc<SinkDelivery>, mut history: KeyHistory) -> Self {
        let lanes = &delivery.ordering.lanes;
        if *lanes != LaneKey::Key {
            history = KeyHistory::default();
        }

        let mut edits: BTreeSet<u64> = history.changes().collect();
        if *lanes != LaneKey::Unordered {
            let versions = delivery.steps.versions.since(0);
            edits.extend(versions.iter().map(|version| version.from));
        }
        Self {
            edits: edits.into_iter().collect(),
            history,
            delivery,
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

    /// Returns the edit that accepted a message.
    pub(super) fn of(&self, seq: u64) -> u64 {
        self.since(seq).next().unwrap_or(0)
    }

    /// Identifies how a message's key was read, as a parked record stores that.
    pub(super) fn definition_at(&self, seq: u64, lacks_key: bool) -> u64 {
        let settings = self.history.settings_at(seq);
        let definition = self.delivery.ordering.definition(settings);
        if lacks_key { !definition } else { definition }
    }

    /// Returns what an edit would have made of earlier messages.
    pub(super) async fn rehearse(
        &self,
        edit: u64,
        mut inputs: Vec<BufferEntry>,
    ) -> Result<EditRehearsal, StopReason> {
        let steps = &self.delivery.steps;
        let mut rehearsal = EditRehearsal::default();
        let Some(version) = steps.versions.for_seq(edit) else {
            return Ok(rehearsal);
        };

        for input in &mut inputs {
            match self.key_of(self.settings_at(edit), edit, input) {
                Ok(key) => input.message.key = key,
                Err(cause) => drop(rehearsal.unknown.insert(input.seq, cause)),
            }
        }
        rehearsal.outputs = rehearse(steps.as_if(version), self.delivery.index, inputs).await?;
        Ok(rehearsal)
    }

    /// Returns the messages to which earlier settings may have given another key, unless some cannot be read.
    pub(super) async fn rekeyed(
        &self,
        earlier: &KeySettings,
        mut seqs: &[u64],
    ) -> Option<Vec<u64>> {
        let mut found: Vec<u64> = Vec::new();
        while !seqs.is_empty() {
            let inputs = read_inputs(&self.delivery.buffer, seqs).await.ok()?;
            let last = inputs.last()?.seq;
            seqs = &seqs[seqs.partition_point(|seq| *seq <= last)..];

            for input in inputs.iter().filter(|input| input.replay.is_none()) {
                if self.key_of(earlier, input.seq, input).as_ref() != Ok(&input.message.key) {
                    found.push(input.seq);
                }
            }
        }
        Some(found)
    }

    /// Returns the messages that refute what a former owner presumes of its keys. They must be barriers (I4).
    pub(super) async fn disputed_by_former(&self, records: &[SinkRecord]) -> BTreeSet<u64> {
        let mut disputed: BTreeSet<u64> = BTreeSet::new();
        if self.delivery.ordering.lanes != LaneKey::Key {
            return disputed;
        }

        let presumed = self.delivery.progress.presumptions().earlier.clone();
        for earlier in &presumed {
            let seqs: Vec<u64> = records.iter().map(|record| record.seq).collect();
            disputed.extend(self.rekeyed(earlier, &seqs).await.unwrap_or(seqs));
        }
        disputed
    }

    pub(super) fn settings_at(&self, seq: u64) -> &KeySettings {
        self.history.settings_at(seq)
    }

    /// Returns the key that some settings would have given a message, with the steps of an edit.
    fn key_of(
        &self,
        settings: &KeySettings,
        edit: u64,
        input: &BufferEntry,
    ) -> Result<Option<Bytes>, UnknownKey> {
        // A replayed message has the key that some earlier settings gave it.
        let version = self.delivery.steps.versions.for_seq(edit);
        let source = version
            .filter(|_| input.replay.is_none())
            .and_then(|version| version.graph.source_of(&input.message));
        settings.key_of(&input.message, source, self.settings_at(input.seq))
    }
}
