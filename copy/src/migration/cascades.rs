//! Repairs the tables that MySQL's foreign keys have changed. Its binlog omits cascades, and the
//! target has no foreign keys yet that could repeat them (I12).

use hermod_engine::{DivergenceCause, TableVerification, VerificationVerdict, Workflow};
use hermod_host::error::CommandError;
use hermod_verify::{TableOutcome, VerificationOptions};

use super::super::{cutover, guard::TargetGuard, observer::CopyEvent, report::CopyCheck};

/// More are needed only if the application keeps writing.
const ROUNDS_MAX: usize = 3;

/// Cuts over, after verifying and repairing the tables that may have missed changes.
pub(crate) async fn repair_and_cut_over(
    workflow: &Workflow,
    check: &CopyCheck<'_>,
    guard: Option<&TargetGuard>,
) -> Result<(), CommandError> {
    for _ in 0..ROUNDS_MAX {
        // Only an attempt shows that the source has reported every such table.
        let result = cutover::run(workflow, check, guard).await;
        let tables = unverified_tables(workflow);
        if result.is_ok() || tables.is_empty() {
            return result;
        }
        repair(workflow, check, tables).await;
    }
    cutover::run(workflow, check, guard).await
}

fn unverified_tables(workflow: &Workflow) -> Vec<String> {
    let mut tables = workflow.tables();
    tables.retain(|table| {
        table
            .divergences
            .iter()
            .any(|it| it.cause == DivergenceCause::Unverified)
    });
    tables.iter().map(|table| table.name.clone()).collect()
}

async fn repair(workflow: &Workflow, check: &CopyCheck<'_>, tables: Vec<String>) {
    check.request.report(CopyEvent::Repairing(tables.clone()));
    let mut options = VerificationOptions::default();
    options.tables = tables;
    options.repair = true;

    let verification = check.compare_rows(options).await;
    for table in verification.tables {
        if let (TableOutcome::Equal, Some(started_ms), Some(ended_ms)) =
            (table.outcome, table.started_ms, table.ended_ms)
        {
            let result = TableVerification::new(
                &table.sink,
                VerificationVerdict::Equal,
                started_ms,
                ended_ms,
            );
            workflow.record_verification(&table.table, result);
        }
    }
}
