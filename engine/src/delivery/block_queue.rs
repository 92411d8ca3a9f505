//! The blocks that wait for a sink.

use std::collections::VecDeque;

use hermod_formats::internal::block::expand;
use hermod_sdk::{Message, SinkRecord};

use super::dispatcher::SinkWork;
use crate::primitives::stop::StopReason;

/// Consecutive blocks, each with the sequence number of its first row.
///
/// The block with which a write starts stays here until the write ends.
#[derive(Default)]
pub(super) struct BlockQueue {
    blocks: VecDeque<SinkRecord>,
    /// Work without blocks that follows them.
    following: Option<SinkWork>,
}

impl BlockQueue {
    pub(super) fn first(&self) -> Option<&SinkRecord> {
        self.blocks.front()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Returns whether it is still unknown what follows the first block.
    pub(super) fn is_open_ended(&self) -> bool {
        self.following.is_none() && self.blocks.len() == 1
    }

    /// Takes work that has blocks or must wait behind some (I4). Returns any other.
    pub(super) fn push(&mut self, work: SinkWork) -> Option<SinkWork> {
        if work
            .records
            .first()
            .is_some_and(|first| first.message.block().is_some())
        {
            for mut block in work.records {
                // The buffer numbers a block by its last row.
                block.seq -= block.message.row_count() as u64 - 1;
                self.blocks.push_back(block);
            }
        } else if self.is_empty() {
            return Some(work);
        } else {
            self.following = Some(work);
        }
        None
    }

    /// Returns the work that followed the blocks, once they are all gone.
    pub(super) fn take_following(&mut self) -> Option<SinkWork> {
        self.following.take_if(|_| self.blocks.is_empty())
    }

    /// Removes the second block, if it can be written together with the first and starts at `seq`.
    pub(super) fn take_second(&mut self, seq: u64) -> Option<SinkRecord> {
        let second = self.blocks.get(1)?;
        if second.seq != seq || !are_alike(&self.blocks[0].message, &second.message) {
            return None;
        }
        self.blocks.remove(1)
    }

    pub(super) fn remove_first(&mut self) {
        self.blocks.pop_front();
    }

    /// Drops everything after the first block.
    pub(super) fn keep_first(&mut self) {
        self.blocks.truncate(1);
        self.following = None;
    }

    /// Removes the first block, and returns its rows.
    pub(super) fn expand_first(&mut self) -> Result<Option<SinkWork>, StopReason> {
        let Some(SinkRecord {
            seq: first,
            message,
        }) = self.blocks.pop_front()
        else {
            return Ok(None);
        };

        let rows = expand(&message).map_err(|error| StopReason::failed(error.to_string()))?;
        Ok(Some(SinkWork {
            next: first + rows.len() as u64,
            position: message.position,
            records: (first..)
                .zip(rows)
                .map(|(seq, message)| SinkRecord { seq, message })
                .collect(),
            ..SinkWork::default()
        }))
    }
}

/// Returns whether two messages are blocks that one write can take.
pub(super) fn are_alike(a: &Message, b: &Message) -> bool {
    a.has_same_table(b)
        && a.row() == b.row()
        && a.block()
            .zip(b.block())
            .is_some_and(|(a, b)| a.encoding == b.encoding && a.columns == b.columns)
}
