//! Decides what is stored for the records that are parked: their input, their messages, or both.

use std::collections::BTreeMap;

use crate::{
    buffer::{BufferEntry, parking::ParkingLot},
    delivery::{
        SinkDelivery,
        keyed::{edits::KeyEdits, fetch::MessageFetch, record::QueuedRecord, window::SplitMessage},
    },
    primitives::stop::StopReason,
    storage::{envelope::MessageEnvelope, parked::ParkedRecord},
};

/// I9: each parked key of a split message gets a copy of its input, until there are this many copies
/// and they have this size. Further keys get only their messages.
const INPUT_COPIES: usize = 4;
const INPUT_COPIES_BYTES: usize = 256 << 10;

pub(super) struct RecordPacker<'a> {
    pub(super) delivery: &'a SinkDelivery,
    pub(super) edits: &'a KeyEdits,
    pub(super) lot: &'a ParkingLot,
    /// Whether all nodes can read format 3.
    pub(super) parks_inputs: bool,
}

impl RecordPacker<'_> {
    /// Returns the parked records for some parts of one message, in log order.
    pub(super) async fn pack(
        &self,
        parts: &[QueuedRecord],
        entry: Option<BufferEntry>,
        mut split: Option<&mut SplitMessage>,
    ) -> Result<Vec<ParkedRecord>, StopReason> {
        let seq = parts[0].ticket.id.seq;
        let input = entry.map(
            |BufferEntry {
                 mut message,
                 replay,
                 ..
             }| {
                message.position = None;
                MessageEnvelope { message, replay }
            },
        );
        let replay = input.as_ref().and_then(|input| input.replay.as_ref());
        let needs_outputs =
            !self.parks_inputs || replay.is_some() || !self.delivery.is_reproducible(seq);

        let mut groups: BTreeMap<u64, Vec<QueuedRecord>> = BTreeMap::new();
        for part in parts {
            groups
                .entry(part.ticket.key)
                .or_default()
                .push(part.clone());
        }

        let mut packed = Vec::new();
        for mut group in groups.into_values() {
            let mut record = ParkedRecord {
                seq,
                parts: group.iter().map(|part| part.ticket.id.part).collect(),
                key: group[0].ticket.key,
                definition: self.edits.definition_at(seq, group[0].ticket.era.lacks_key),
                backlog_update: self.lot.backlog_update(),
                replay_of: replay.and_then(|replay| replay.origin),
                input: input.clone(),
                ..ParkedRecord::default()
            };
            match &mut split {
                Some(split) => self.describe_split(&mut record, split),
                None => record.digest = group[0].digest(),
            }
            if needs_outputs || record.input.is_none() {
                MessageFetch::new(None, &group)
                    .fill(self.delivery, &mut group)
                    .await?;
                record.outputs = group
                    .iter()
                    .filter_map(QueuedRecord::message)
                    .cloned()
                    .collect();
            }
            packed.extend(self.fit(record));
        }
        packed.sort_unstable_by_key(ParkedRecord::id);
        Ok(packed)
    }

    fn describe_split(&self, record: &mut ParkedRecord, split: &mut SplitMessage) {
        let bytes = split.parked_copies * (record.size() + size_of_val(split.parts.as_slice()));
        if self.parks_inputs && (split.parked_copies < INPUT_COPIES || bytes < INPUT_COPIES_BYTES) {
            split.parked_copies += 1;
            record.digest = split.digest;
            record.split.clone_from(&split.parts);
        } else {
            record.input = None;
        }
    }

    /// Makes a record of each output, unless they fit into one together with their input.
    fn fit(&self, record: ParkedRecord) -> Vec<ParkedRecord> {
        if record.outputs.is_empty()
            || (record.input.is_some() && record.size() <= self.lot.record_bytes_max())
        {
            return vec![record];
        }

        let outputs = record.parts.into_iter().zip(record.outputs);
        let records = outputs.map(|(part, output)| ParkedRecord {
            parts: vec![part],
            outputs: vec![output],
            input: None,
            split: Vec::new(),
            ..record
        });
        records.collect()
    }
}
