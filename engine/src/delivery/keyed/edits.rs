//! The edits that may have given a buffer's messages other keys: those of the steps, and those of the
//! sources' settings for keys (I4). An edit is known by the first sequence number that it accepted.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    buffer::{BufferEntry, key_history::KeyHistory},
    delivery::{
        SinkDelivery,
        reload::{StepOutputs, rehearse},
    },
    plan::{LaneKey, UnknownKey},
    primitives::stop::StopReason,
};

pub(super) struct KeyEdits {
    delivery: Arc<SinkDelivery>,
    history: KeyHistory,
    /// In ascending order.
    edits: Vec<u64>,
}

/// What an edit would have made of earlier messages.
#[derive(Default)]
pub(super) struct EditRehearsal {
    pub(super) outputs: StepOutputs,
    /// The messages whose new key cannot be computed. They must precede those of all keys.
    pub(super) unknown: BTreeSet<u64>,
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

    /// Identifies how a message's key was read, as a parked record stores that.
    pub(super) fn definition_at(&self, seq: u64, lacks_key: bool) -> u64 {
        let settings = self.history.settings_at(seq);
        let definition = self.delivery.ordering.definition(settings);
        if lacks_key { !definition } else { definition }
    }

    pub(super) async fn rehearse(
        &self,
        edit: u64,
        mut inputs: Vec<BufferEntry>,
    ) -> Result<EditRehearsal, StopReason> {
        let steps = &self.delivery.steps;
        let Some(version) = steps.versions.for_seq(edit) else {
            return Ok(EditRehearsal::default());
        };

        let settings = self.history.settings_at(edit);
        let mut unknown: BTreeSet<u64> = BTreeSet::new();
        for input in &mut inputs {
            let is_original = input.replay.is_none();
            let source = version.graph.source_of(&input.message);
            let accepted_with = self.history.settings_at(input.seq);
            match settings.key_of(
                &input.message,
                source.filter(|_| is_original),
                accepted_with,
            ) {
                Ok(key) => input.message.key = key,
                Err(UnknownKey) => drop(unknown.insert(input.seq)),
            }
        }

        let outputs = rehearse(steps.as_if(version), self.delivery.index, inputs).await?;
        Ok(EditRehearsal { outputs, unknown })
    }
}
