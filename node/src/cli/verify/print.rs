//! Prints a verification as text.

use hermod_host::console::output;
use hermod_verify::{RowDifference, TableComparison, Verification, VerificationOutcome};
use serde::Serialize;
use serde_json::json;

/// Returns the name that a variant has in JSON.
fn name(variant: &impl Serialize) -> String {
    output::cell(&json!(variant))
}

pub(in crate::cli) fn report(verification: &Verification) {
    let row = |table: &TableComparison| {
        [
            table.table.clone(),
            table.sink.clone(),
            name(&table.outcome),
            table.rows.to_string(),
            table.changed.to_string(),
            table.missing.to_string(),
            table.extra.to_string(),
            table.repaired.to_string(),
        ]
    };
    let rows: Vec<_> = verification.tables.iter().map(row).collect();
    if !rows.is_empty() {
        let headers = [
            "TABLE", "SINK", "OUTCOME", "ROWS", "CHANGED", "MISSING", "EXTRA", "REPAIRED",
        ];
        output::table(headers, rows);
    }
    for table in &verification.tables {
        let lines = details(table);
        if !lines.is_empty() {
            output::line(format!("\n`{}` in sink `{}`:", table.table, table.sink));
        }
        for line in lines {
            output::line(format!("  {}", output::truncate(&line, 2_000)));
        }
    }
    let outcome = verification.outcome.as_ref();
    output::line(format!(
        "\n{}: {} rows compared, {} differ, {} repaired",
        outcome.map_or_else(|| name(&verification.state), name),
        verification.rows,
        verification.differences,
        verification.repaired
    ));
    if outcome == Some(&VerificationOutcome::Inconclusive) {
        output::line("not everything could be compared, so the copies may still differ");
    }
}

fn details(table: &TableComparison) -> Vec<String> {
    let mut lines: Vec<_> = table.message.iter().chain(&table.notes).cloned().collect();
    for unchecked in &table.unchecked_columns {
        lines.push(format!(
            "column `{}` is not checked: {}",
            unchecked.column, unchecked.reason
        ));
    }
    lines.extend(table.differences.iter().map(describe));
    lines
}

fn describe(difference: &RowDifference) -> String {
    let mut line = format!("{} {}", name(&difference.kind), json!(difference.key));
    for column in &difference.columns {
        line.push_str(&format!("; `{}`", column.column));
        if let (Some(expected), Some(actual)) = (&column.expected, &column.actual) {
            if expected == "null" && actual == "null" {
                line.push_str(" is SQL NULL on one side and a JSON null on the other");
            } else {
                line.push_str(&format!(" should be {expected} but is {actual}"));
            }
        }
    }
    line
}
