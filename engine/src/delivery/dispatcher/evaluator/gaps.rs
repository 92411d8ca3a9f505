//! Finds the messages of a chunk that do not reach a sink, without work for those that do.

use std::ops::Range;

use hermod_sdk::SinkRecord;

use super::{EvaluatedChunk, EvaluatorContext};
use crate::{
    buffer::outcomes::{SeqBits, insert_seq},
    graph::SinkSet,
};

/// The messages of the current chunk for which the graph had no output, by sink.
pub(super) struct RouteGaps {
    by_sink: Vec<Vec<SeqBits>>,
    /// A replay is addressed to certain sinks, and may bypass the graph.
    pub(super) has_replays: bool,
}

impl RouteGaps {
    pub(super) fn new(sinks: usize) -> Self {
        Self {
            by_sink: vec![Vec::new(); sinks],
            has_replays: false,
        }
    }

    pub(super) fn insert(&mut self, sink: usize, seq: u64) {
        insert_seq(&mut self.by_sink[sink], seq);
    }

    /// Notes a message that reaches no sink but `receiver`.
    pub(super) fn insert_for_others(&mut self, receiver: usize, seq: u64) {
        for sink in (0..self.by_sink.len()).filter(|sink| *sink != receiver) {
            self.insert(sink, seq);
        }
    }

    /// Records the routes of a chunk in the ledger, and starts the next chunk.
    pub(super) fn record(&mut self, chunk: &EvaluatedChunk, sinks: SinkSet, cx: &EvaluatorContext) {
        let seqs = chunk.first..chunk.next;
        let ledger = cx.progress.outcomes();
        for (sink, (gaps, records)) in self.by_sink.iter_mut().zip(&chunk.records).enumerate() {
            if sinks.contains(sink) && ledger.has_sinks() {
                let noted: u64 = gaps
                    .iter()
                    .map(|(_, bits)| u64::from(bits.count_ones()))
                    .sum();
                let is_complete = seqs.start + noted + records.len() as u64 >= seqs.end;
                if self.has_replays || !is_complete {
                    *gaps = find_gaps(&seqs, records);
                }
                ledger.record_routed(sink, seqs.clone(), gaps);
            }
            gaps.clear();
        }
        self.has_replays = false;
    }
}

fn find_gaps(seqs: &Range<u64>, records: &[SinkRecord]) -> Vec<SeqBits> {
    let mut gaps = Vec::new();
    let mut next = seqs.start;
    // A block has the sequence number of its last row.
    let spans = records
        .iter()
        .map(|record| (record.seq, record.message.row_count() as u64));
    for (present, rows) in spans.chain([(seqs.end, 1)]) {
        for seq in next..present + 1 - rows {
            insert_seq(&mut gaps, seq);
        }
        next = present + 1;
    }
    gaps
}
