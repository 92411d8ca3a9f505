//! Writes an operator's state anew, so that the records with its former entries can be erased (I15).

use std::sync::atomic::Ordering;

use hermod_sdk::ConnectorError;

use super::{OperatorRunnerInner, OperatorRuntimeState};

#[derive(Default)]
pub(super) struct StateRewrite {
    round: u64,
    /// The records before this one are to be trimmed.
    until: u64,
    /// The number of later records that hold no changes.
    own_records: u64,
}

impl OperatorRunnerInner {
    /// I8: a write that finds no space uses the reserve, which a rewrite must leave to cursors.
    fn has_spare_space(&self) -> bool {
        let log = self.setup.log.log();
        log.fullness_unless_free(1 << 30) < 0.9
            && log
                .quota_usage(self.stream)
                .is_none_or(|usage| usage.used_bytes < usage.limit_bytes / 10 * 9)
    }

    /// Writes one range of the state, if a rewrite is due. All changes must have been written.
    pub(super) async fn continue_rewrite(
        &self,
        rewrite: &mut StateRewrite,
        state: &mut OperatorRuntimeState,
    ) -> Result<(), ConnectorError> {
        let Some(bounds) = self.setup.log.log().bounds(self.stream) else {
            return Ok(());
        };

        let round = self.setup.erasure_round.load(Ordering::Relaxed);
        let has_changed = bounds.next.0 > rewrite.until + rewrite.own_records;
        if std::mem::replace(&mut rewrite.round, round) != round && has_changed {
            rewrite.until = bounds.next.0;
            rewrite.own_records = 0;
        }

        if bounds.first.0 < rewrite.until && self.has_spare_space() {
            state.store.request_range_snapshot();
            self.write(state).await?;
            rewrite.own_records += 1;
        }
        Ok(())
    }
}
