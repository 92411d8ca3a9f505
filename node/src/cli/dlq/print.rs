//! Prints local dead letters as tables.

use hermod_api::platform::extended::ExtendedDeadLetterGroups;
use hermod_host::{admin::dead_letters::ChangeSummary, console::output, error::CommandError};
use serde_json::Value;

use super::{
    operation::DlqOperation,
    replay_outcome,
    view::{DlqListEntry, DlqListPage, decode},
};

/// The columns that every list of dead letters has.
pub(super) const HEADERS: [&str; 9] = [
    "SEQ",
    "FIRST FAILED",
    "LAST FAILED",
    "STATE",
    "ORIGIN",
    "KIND",
    "ATTEMPTS",
    "ID",
    "REASON",
];

/// Prints the result of an operation.
pub(super) fn result(operation: &DlqOperation, response: &Value) -> Result<(), CommandError> {
    match operation {
        DlqOperation::List(_) => {
            let list: DlqListPage = decode(response.clone())?;
            print_list(&list);
        }
        DlqOperation::Groups => {
            groups(&decode(response.clone())?);
        }
        DlqOperation::Show { .. } => output::json(response),
        DlqOperation::Replay { .. } | DlqOperation::Discard { .. } => {
            let summary: ChangeSummary = decode(response.clone())?;
            let verb = if matches!(operation, DlqOperation::Replay { .. }) {
                "replayed"
            } else {
                "discarded"
            };
            output::line(format!(
                "{} {verb}, {} still open in workflow `{}`",
                summary.done, summary.open, summary.workflow
            ));
            replay_outcome::print(&summary.outcome, summary.done, &summary.workflow);
            print_damage(&summary.damaged);
        }
    }
    Ok(())
}

fn print_list(list: &DlqListPage) {
    if !list.workflows.is_empty() {
        return print_all(list);
    }
    let Some(workflow) = &list.workflow else {
        output::line("no workflow has dead letters");
        return;
    };
    output::table(HEADERS, list.dead_letters.iter().map(row));
    output::line(format!(
        "open dead letters in workflow `{workflow}`: {}",
        list.open
    ));
    if let Some(next) = list.next {
        output::line(format!("more results: --from {next}"));
    }
    print_damage(&list.damaged);
}

fn row(entry: &DlqListEntry) -> [String; 9] {
    [
        entry.seq.to_string(),
        entry.first_failed.clone(),
        entry.time.clone(),
        state(&entry.state, entry.replay_of.is_some()),
        stored_origin(&entry.origin, &entry.kind),
        entry.kind.clone(),
        entry.total_attempts.to_string(),
        output::truncate(&entry.id, 40),
        output::truncate(&entry.reason, 80),
    ]
}

/// Adds a column in front of those in [`HEADERS`].
pub(super) fn prepend<T: Default>(first: T, rest: [T; 9]) -> [T; 10] {
    let mut cells = std::iter::once(first).chain(rest);
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}

/// Returns the label for a dead letter's state, distinguishing failed replays from new failures.
pub(super) fn state(state: &str, is_replay: bool) -> String {
    match (state, is_replay) {
        ("open", true) => "failed again".to_owned(),
        _ => state.to_owned(),
    }
}

/// Prints the dead letters of several workflows, with a count for each.
fn print_all(list: &DlqListPage) {
    let rows = list
        .dead_letters
        .iter()
        .map(|entry| prepend(entry.workflow.clone().unwrap_or_default(), row(entry)));
    output::table(prepend("WORKFLOW", HEADERS), rows);
    for count in &list.workflows {
        let more = count.next.map(|next| {
            format!(
                "; more results: --workflow {} --from {next}",
                count.workflow
            )
        });
        output::line(format!(
            "open dead letters in workflow `{}`: {}{}",
            count.workflow,
            count.open,
            more.unwrap_or_default()
        ));
    }
    print_damage(&list.damaged);
}

/// Prints failure causes with their counts.
pub(super) fn groups(causes: &ExtendedDeadLetterGroups) {
    let groups = &causes.groups;
    let has_several = groups
        .windows(2)
        .any(|pair| matches!(pair, [a, b] if a.workflow != b.workflow));
    let rows = groups.iter().map(|group| {
        let mut place = origin(&format!("{} {}", group.origin.at, group.origin.id));
        place = output::truncate(&place, 40);
        if has_several {
            place = format!("{}: {place}", group.workflow);
        }
        [
            group.count.to_string(),
            group.more.again.to_string(),
            place,
            group.kind.clone(),
            hermod_api::rfc3339_ms(group.first_ms as i64),
            hermod_api::rfc3339_ms(group.last_ms as i64),
            output::truncate(&group.reason, 120),
        ]
    });
    output::table(
        [
            "COUNT",
            "FAILED AGAIN",
            "ORIGIN",
            "KIND",
            "FIRST FAILED",
            "LAST FAILED",
            "REASON",
        ],
        rows,
    );
    output::line(format!("{} open", causes.total));
    if !causes.complete {
        output::error_line("warning: the list of causes is incomplete");
    }
}

/// Rewords an origin from the log, which records a stateful step as a sink.
fn stored_origin(stored: &str, kind: &str) -> String {
    match stored.strip_prefix("sink ") {
        Some(step) if kind == "transform" => format!("step {step}"),
        _ => origin(stored),
    }
}

/// Rewords a machine-readable origin, such as `node large`, in the manual's terms.
pub(super) fn origin(origin: &str) -> String {
    let terms = [
        ("node ", "step "),
        ("log ", "write-ahead log, "),
        ("data log ", "write-ahead log, "),
    ];
    let reworded = terms
        .iter()
        .find_map(|(prefix, term)| Some(format!("{term}{}", origin.strip_prefix(prefix)?)));
    reworded.unwrap_or_else(|| origin.to_owned())
}

fn print_damage(damaged: &[String]) {
    for damage in damaged {
        output::error_line(format!("damaged: {damage}"));
    }
}
