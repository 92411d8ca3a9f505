//! Prints the result of a copy, and chooses its exit status.

use hermod_copy::{CopyOutcome, CopyVerdict, CountComparison, SchemaOutcome, SchemaReport};
use hermod_host::{
    console::{
        output::{self, CliOutputFormat},
        progress::{count, note},
    },
    error::{CommandError, ProcessExit},
    single_workflow::RunEnd,
};
use hermod_migration::{MigrationPlan, ObjectRemark, summarize};
use hermod_model::resources::WithDocument;
use serde_json::{Value, json};

use crate::cli::verify;

/// Maximum number of differing rows that are listed as text for each table.
const DIFFERENCES_SHOWN_MAX: usize = 10;

pub(super) fn finish(
    format: CliOutputFormat,
    outcome: CopyOutcome,
) -> Result<ProcessExit, CommandError> {
    match &outcome.schema {
        SchemaOutcome::Interrupted(signal) => {
            note(
                "stopped before the schema was complete. To resume, run the command again without `--replace`",
            );
            return Ok(ProcessExit::Forced(signal.number()));
        }
        SchemaOutcome::Migrated(schema) if format == CliOutputFormat::Table => print_schema(schema),
        _ => {}
    }

    for table in &outcome.summary.tables {
        if let Some(values) = table.values_replaced {
            note(format!(
                "`{}`: `on_unsupported_value` replaced {}",
                table.name,
                count(values, "value")
            ));
        }
    }
    if format == CliOutputFormat::Json {
        output::json(&to_json(&outcome));
    }

    let verified = outcome.verdict.map_or(ProcessExit::Success, |verdict| {
        verify::exit_status(verdict.outcome())
    });
    if verified == ProcessExit::Different {
        note(
            "`--replace` copies everything again, and `--follow` keeps up with a source that changes",
        );
    }

    Ok(match (outcome.end?, outcome.schema) {
        (end @ RunEnd::Interrupted(_), _) => end.into(),
        (_, SchemaOutcome::Migrated(schema)) if !schema.comparison.differences.is_empty() => {
            ProcessExit::Different
        }
        _ => verified,
    })
}

fn to_json(outcome: &CopyOutcome) -> Value {
    let verification = match &outcome.verdict {
        None => Value::Null,
        Some(CopyVerdict::Rows(verification)) => json!(verification),
        Some(CopyVerdict::Counts(counts)) => json!(counts),
        Some(verdict @ CopyVerdict::Failed(error)) => {
            json!({"outcome": verdict.outcome(), "message": error.message})
        }
    };

    let schema = match &outcome.schema {
        SchemaOutcome::Omitted(objects) => json!({"left_out": objects}),
        SchemaOutcome::Interrupted(_) => json!({}),
        SchemaOutcome::Migrated(schema) if schema.flags.data_only => {
            json!({"left_out": schema.left_out})
        }
        SchemaOutcome::Migrated(schema) => {
            let verdict = if schema.comparison.differences.is_empty() {
                "equal"
            } else {
                "different"
            };
            let comparison =
                WithDocument::new(json!(schema.comparison), json!({"outcome": verdict}));
            json!({"schema": comparison, "left_out": schema.left_out, "changed": schema.changed})
        }
    };

    let rows = json!({"tables": outcome.summary.tables, "verification": verification});
    json!(WithDocument::new(
        json!(outcome.summary.totals),
        WithDocument::new(rows, schema)
    ))
}

pub(super) fn print_verdict(verdict: &CopyVerdict) {
    match verdict {
        CopyVerdict::Rows(verification) => {
            let mut shown = verification.clone();
            for table in &mut shown.tables {
                table.differences.truncate(DIFFERENCES_SHOWN_MAX);
            }
            verify::print_report(&shown);
        }
        CopyVerdict::Counts(counts) => print_counts(counts),
        // The job has logged it.
        CopyVerdict::Failed(_) => {}
    }
}

fn print_counts(counts: &CountComparison) {
    let mut text = format!(
        "{}: the source has {}, and the target has {}",
        output::cell(&json!(counts.outcome)),
        count(counts.source_rows, "row"),
        count(counts.target_rows, "row")
    );
    if counts.rows_before > 0 {
        text += &format!(" ({} before the copy)", count(counts.rows_before, "row"));
    }
    if counts.is_merged {
        text += "; rows with the same key overwrite each other";
    }
    output::line(text);
}

fn print_schema(schema: &SchemaReport) {
    for line in remarks(&schema.left_out, &schema.changed) {
        output::line(line);
    }

    let comparison = &schema.comparison;
    for difference in &comparison.differences {
        output::line(format!("schema difference: {difference}"));
    }
    output::line(match comparison.differences.len() as u64 {
        0 if schema.flags.data_only => "schema unchanged: only the rows were migrated".to_owned(),
        0 => {
            format!(
                "schema equal: {}, {}, {}; keys, indexes and constraints: {}",
                count(comparison.tables, "table"),
                count(comparison.columns, "column"),
                count(comparison.sequences, "sequence"),
                comparison.constraints
            ) + &match comparison.definitions {
                0 => String::new(),
                number => format!("; other definitions: {number}"),
            }
        }
        number => format!("schema different: {}", count(number, "difference")),
    });
}

/// Prints a plan as a script, with what it leaves out as comments.
pub(super) fn print_plan(format: CliOutputFormat, plan: &MigrationPlan) {
    if format == CliOutputFormat::Json {
        output::json(
            &json!({"ddl": plan.script(), "left_out": plan.left_out, "changed": plan.changed}),
        );
        return;
    }

    output::line(plan.script().trim_end());
    for line in remarks(&plan.left_out, &plan.changed) {
        output::line(format!("-- {}", line.replace(['\n', '\r'], " ")));
    }
}

fn remarks(left_out: &[ObjectRemark], changed: &[ObjectRemark]) -> Vec<String> {
    let changed = summarize(changed)
        .into_iter()
        .map(|remark| format!("changed: {remark}"));
    let left_out = summarize(left_out)
        .into_iter()
        .map(|remark| format!("not migrated: {remark}"));
    changed.chain(left_out).collect()
}
