//! Shows the progress of a verification.

use hermod_copy::VerificationObserver;
use hermod_host::console::progress::{ProgressDisplay, ProgressUnit, TaskProgress, count, note};
use hermod_verify::{TableOutcome, Verification};

pub(in crate::cli) fn display_progress() -> VerificationObserver {
    let mut display = ProgressDisplay::new(false);
    Box::new(move |verification| show(&mut display, verification))
}

pub(super) fn show(display: &mut ProgressDisplay, verification: &Verification) {
    let tables = &verification.tables;
    let has_one_sink = tables.windows(2).all(|pair| pair[0].sink == pair[1].sink);
    let tasks: Vec<_> = tables
        .iter()
        .filter(|table| matches!(table.outcome, TableOutcome::Pending | TableOutcome::Running))
        .map(|table| TaskProgress {
            name: if has_one_sink {
                format!("verify {}", table.table)
            } else {
                format!("verify {} in {}", table.table, table.sink)
            },
            unit: ProgressUnit::Rows,
            done: table.rows,
            estimate: table.rows_estimated,
            is_finished: false,
        })
        .collect();

    let summary = format!(
        "{} compared, {} differ; {}",
        count(verification.rows, "row"),
        verification.differences,
        verification
            .activity
            .as_deref()
            .unwrap_or("waiting to start")
    );
    if display.update(&tasks, &summary) {
        note(summary);
    }
}
