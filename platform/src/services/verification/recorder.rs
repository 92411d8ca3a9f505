//! Carries a verification's results into the status of its workflow's tables.
//!
//! `workflow wait` and the alerts read only that status. A verification therefore does not end
//! until the status has its results (I12).

use std::collections::HashSet;

use async_trait::async_trait;
use hermod_api::platform::PlatformError;
use hermod_engine::{TableVerification, VerificationVerdict};
use hermod_verify::{TableComparison, TableOutcome, Verification, VerificationState};

use crate::services::tables::StatusChange;

/// The status of the verified workflow's tables.
#[async_trait]
pub(super) trait TableStatusWriter: Sync {
    /// Records results, each under the name of its source table.
    async fn record(
        &self,
        results: Vec<(String, TableVerification)>,
    ) -> Result<StatusChange, PlatformError>;

    /// Returns whether a recorded difference may exist only in memory.
    fn has_unsaved_marks(&self) -> bool;

    /// Returns whether the workflow is known to be stopped or completed, on every node.
    async fn is_at_rest(&self) -> bool;
}

/// Records each table's result once.
#[derive(Default)]
pub(super) struct ResultRecorder {
    /// Indexes into the verification's tables.
    recorded: HashSet<usize>,
}

impl ResultRecorder {
    /// Records the new results. If that has to be tried again, a verification that has ended is
    /// set back to running, with the reason as its activity.
    pub(super) async fn record(
        &mut self,
        verification: &mut Verification,
        status: &dyn TableStatusWriter,
    ) {
        let change = self.record_new(&verification.tables, status).await;
        if verification.state == VerificationState::Running {
            return;
        }

        let has_differences = verification
            .tables
            .iter()
            .any(|table| table.outcome == TableOutcome::Different);
        let activity = match change {
            Err(error) => format!("cannot record the results yet: {error}"),
            Ok(StatusChange::Applied) if !status.has_unsaved_marks() => return,
            // The differences of a stopped workflow may be changes that it has yet to copy.
            Ok(_) if !has_differences || status.is_at_rest().await => return,
            Ok(_) => "waiting for the workflow to store which tables differ".to_owned(),
        };

        verification.state = VerificationState::Running;
        verification.activity = Some(activity);
        verification.outcome = None;
        verification.message = None;
        verification.ended_ms = None;
    }

    async fn record_new(
        &mut self,
        tables: &[TableComparison],
        status: &dyn TableStatusWriter,
    ) -> Result<StatusChange, PlatformError> {
        let (indexes, results): (Vec<usize>, Vec<_>) = tables
            .iter()
            .enumerate()
            .filter(|(index, _)| !self.recorded.contains(index))
            .filter_map(|(index, table)| Some((index, result_of(table)?)))
            .unzip();
        if results.is_empty() {
            return Ok(StatusChange::Applied);
        }

        let change = status.record(results).await?;
        if change == StatusChange::Applied {
            self.recorded.extend(indexes);
        }
        Ok(change)
    }
}

/// Converts a comparison that has ended for the table's status.
fn result_of(table: &TableComparison) -> Option<(String, TableVerification)> {
    let verdict = match table.outcome {
        TableOutcome::Equal => VerificationVerdict::Equal,
        TableOutcome::Different => VerificationVerdict::Different,
        TableOutcome::Inconclusive => VerificationVerdict::Inconclusive,
        TableOutcome::Pending | TableOutcome::Running | TableOutcome::Skipped => return None,
    };

    let mut result =
        TableVerification::new(&table.sink, verdict, table.started_ms?, table.ended_ms?);
    result.rows = table.rows;
    result.differences = table.difference_count();
    Some((table.table.clone(), result))
}

#[cfg(test)]
mod tests {
    use hermod_api::platform::PlatformErrorKind;
    use hermod_verify::VerificationOptions;

    use super::*;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum FakeStatus {
        Unavailable,
        Restarting,
        Stopped,
        Saving,
        Saved,
    }

    #[async_trait]
    impl TableStatusWriter for FakeStatus {
        async fn record(
            &self,
            _: Vec<(String, TableVerification)>,
        ) -> Result<StatusChange, PlatformError> {
            match self {
                Self::Unavailable => Err(PlatformError::new(
                    PlatformErrorKind::Unavailable,
                    "no leader",
                )),
                Self::Restarting | Self::Stopped => Ok(StatusChange::NotRunning),
                Self::Saving | Self::Saved => Ok(StatusChange::Applied),
            }
        }

        fn has_unsaved_marks(&self) -> bool {
            *self == Self::Saving
        }

        async fn is_at_rest(&self) -> bool {
            *self == Self::Stopped
        }
    }

    /// Returns whether a verification that has found a difference may end.
    async fn may_end(recorder: &mut ResultRecorder, status: FakeStatus) -> bool {
        let mut table = TableComparison::default();
        table.outcome = TableOutcome::Different;
        table.started_ms = Some(1);
        table.ended_ms = Some(2);

        let mut verification = Verification::new(
            "1".to_owned(),
            "shop",
            VerificationOptions::default(),
            "ann",
        );
        verification.tables.push(table);
        verification.end(VerificationState::Done, None);

        recorder.record(&mut verification, &status).await;
        verification.state == VerificationState::Done
    }

    #[tokio::test]
    async fn i12_verification_ends_only_once_its_differences_are_stored() {
        let mut recorder = ResultRecorder::default();
        for status in [
            FakeStatus::Unavailable,
            FakeStatus::Restarting,
            FakeStatus::Unavailable,
            FakeStatus::Saving,
        ] {
            assert!(!may_end(&mut recorder, status).await, "{status:?}");
        }
        assert!(may_end(&mut recorder, FakeStatus::Saved).await);
    }

    #[tokio::test]
    async fn verification_of_a_stopped_workflow_ends_without_marks() {
        assert!(may_end(&mut ResultRecorder::default(), FakeStatus::Stopped).await);
    }
}
