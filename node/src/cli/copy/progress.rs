//! Shows a copy's progress on the terminal.

use std::io::{self, IsTerminal};

use hermod_copy::{CopyEvent, CopyObserver, VerificationObserver};
use hermod_engine::WorkflowPlan;
use hermod_host::{
    client::{ClientSecret, PasswordPrompt, read_password},
    console::{
        output::CliOutputFormat,
        progress::{count, note},
    },
    error::CommandError,
    single_workflow::{RunObserver, display_progress},
};

use super::outcome::print_verdict;
use crate::cli::verify;

pub(super) struct TerminalObserver(pub(super) CliOutputFormat);

impl CopyObserver for TerminalObserver {
    #[expect(clippy::too_many_lines, reason = "one arm for each event")]
    fn report(&self, event: CopyEvent<'_>) {
        match event {
            CopyEvent::Downloading(source) => note(format!("downloading {source}")),
            CopyEvent::ReadingFiles(count) => {
                note(format!("reading {count} files as one table"));
            }
            CopyEvent::TriggersNotBypassed => {
                note(
                    "the target's foreign keys and triggers cannot be bypassed, so they act on the copied rows",
                );
            }
            CopyEvent::TargetsQualified { template: name } => {
                note(format!(
                    "some source tables share a name, so all targets are named `{name}`"
                ));
            }
            CopyEvent::TableSkipped { reason: text } => {
                note(format!("{text}. To copy it, name it in `--tables`"));
            }
            CopyEvent::QueriesNeedFinal => {
                note("query the copies with `FINAL`, which hides replaced and deleted rows");
            }
            CopyEvent::FormulasGuarded => {
                note(
                    "text that a spreadsheet would run as a formula, such as `=a` or `@a`, gets a leading \
             `'`. To keep it unchanged, add `--to-option guard_formulas=false`",
                );
            }
            CopyEvent::Starting { from, to } => note(format!("copying {from} to {to}")),
            CopyEvent::Resuming { from, to } => {
                note(format!("resuming the copy of {from} to {to}"));
            }
            CopyEvent::AlreadyComplete => {
                note(
                    "nothing to copy: an earlier run has already completed this copy; checking that the target still matches",
                );
            }
            CopyEvent::SourceEmpty => note("nothing to copy: the source has no rows"),
            CopyEvent::Following => {
                note("the existing rows are copied; following changes until Ctrl-C cuts over");
            }
            CopyEvent::CuttingOver => {
                note("cutting over: catching up with the source. Press Ctrl-C again to stop now");
            }
            CopyEvent::WaitingFor(activity) => note(format!("waiting for {activity}")),
            CopyEvent::CaughtUp => note("the target has caught up with the source"),
            CopyEvent::StoppedWithoutLag => {
                note(
                    "the target is 0 changes behind the source; only Ctrl-C also advances its sequences",
                );
            }
            CopyEvent::Stopped {
                was_replacing: false,
            } => {
                note("stopped. To resume, run the command again");
            }
            CopyEvent::Stopped {
                was_replacing: true,
            } => {
                note("stopped. To resume, run the command again without `--replace`");
            }
            CopyEvent::Uploading(folder) => note(format!("uploading to {folder}")),
            CopyEvent::NotReplaced(target) => {
                note(format!(
                    "{target} was not replaced, because the copy is incomplete"
                ));
            }
            CopyEvent::TableWithoutRows(name) => {
                note(format!("`{name}` was not created, because it got no rows"));
            }
            CopyEvent::Removed(resources) => note(format!("removed {resources}")),
            CopyEvent::VerifyingAfterResume => {
                note("verifying, because either side may have changed while the copy was stopped");
            }
            CopyEvent::VerifyingShortTarget => {
                note("verifying, because the target may have fewer rows than were written");
            }
            CopyEvent::EarlierRowsUnchecked => {
                note("the rows of earlier runs are not checked; `--replace` copies them again");
            }
            CopyEvent::TableInDoubt { reason } => note(reason),
            CopyEvent::Repairing(tables) => {
                note(format!(
                    "verifying and repairing `{}`, which may have missed changes such as cascades",
                    tables.join("`, `")
                ));
            }
            CopyEvent::CreatingTables => note("creating tables"),
            CopyEvent::BuildingIndexes => note("building indexes"),
            CopyEvent::AddingConstraints => note("adding constraints and triggers"),
            CopyEvent::Creating(object) => note(format!("creating {object}")),
            CopyEvent::CastsMayBeWidened => {
                note("a column is widened if a value does not fit the type that `--cast` gave it");
            }
            CopyEvent::ConstraintsPending => {
                note("the target does not have its constraints and triggers yet");
            }
            CopyEvent::SchemaOmitted(omissions) => {
                for omission in omissions {
                    note(format!("not copied: {omission}"));
                }
                note(
                    "to keep these, use `hermod migrate`, or load a schema dump into the target first",
                );
            }
            CopyEvent::TransferEnded(summary) => summary.print_totals(),
            CopyEvent::SequencesAdvanced(0) => {}
            CopyEvent::SequencesAdvanced(number) => {
                note(format!(
                    "advanced {} in the target",
                    count(number, "sequence")
                ));
            }
            CopyEvent::Verified(verdict) => {
                if self.0 == CliOutputFormat::Table {
                    print_verdict(verdict);
                }
            }
        }
    }

    fn observe_transfer(&self, plan: &WorkflowPlan) -> RunObserver {
        display_progress(plan)
    }

    fn observe_verification(&self) -> VerificationObserver {
        verify::display_progress()
    }

    fn ask_password(&self, server: &str) -> Result<Option<ClientSecret>, CommandError> {
        if !io::stdin().is_terminal() {
            return Ok(None);
        }
        read_password(
            None,
            PasswordPrompt::Existing(&format!("Password for {server}")),
        )
        .map(Some)
    }
}
