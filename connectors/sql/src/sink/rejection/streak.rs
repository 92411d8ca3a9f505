//! Counts the rows of each table that have failed in succession for the same reason.

use std::collections::HashMap;

use hermod_sdk::{
    RecordOutcome, SinkRecord, SinkWriteResult, TableNoticeKind, internal::TableNotices,
};

use crate::sink::backend::origins::source_hash;

/// I9: maximum number of tables that are tracked.
const STREAKS_MAX: usize = 10_000;

/// The rejections of one source table since one of its rows was last written.
#[derive(Debug, Default)]
pub(crate) struct RejectionStreak {
    reason: String,
    pub(crate) length: usize,
    /// The engine may retry a rejected row, which counts only once.
    last_seq: Option<u64>,
    pub(crate) is_paused: bool,
}

/// The streak of each source table that has one.
#[derive(Debug, Default)]
pub(crate) struct RejectionStreaks(HashMap<u64, RejectionStreak>);

impl RejectionStreaks {
    /// Records a rejection, and returns the streak of its table.
    pub(crate) fn extend(&mut self, record: &SinkRecord, reason: &str) -> &mut RejectionStreak {
        if self.0.len() >= STREAKS_MAX {
            self.0.clear();
        }

        let streak = self.0.entry(source_hash(&record.message)).or_default();
        if streak.reason != reason {
            reason.clone_into(&mut streak.reason);
            streak.length = 0;
        }
        if streak.last_seq < Some(record.seq) {
            streak.last_seq = Some(record.seq);
            streak.length += 1;
        }
        streak
    }

    /// Ends the streaks of the tables that have accepted a record.
    pub(crate) fn end(
        &mut self,
        records: &[SinkRecord],
        result: &SinkWriteResult,
        notices: &mut TableNotices,
    ) {
        if self.0.is_empty() {
            return;
        }

        let written = match result {
            SinkWriteResult::All => records.len(),
            SinkWriteResult::Each(outcomes) => {
                outcomes.partition_point(|outcome| *outcome == RecordOutcome::Written)
            }
        };
        for run in
            records[..written].chunk_by(|one, next| one.message.has_same_table(&next.message))
        {
            let source = &run[0].message;
            if self
                .0
                .remove(&source_hash(source))
                .is_some_and(|streak| streak.is_paused)
            {
                let detail = "the target table accepts rows again".to_owned();
                notices.report(source, TableNoticeKind::Resumed, detail);
            }
        }
    }
}
