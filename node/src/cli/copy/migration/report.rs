//! Prints the plan of a migration, and how its schema has turned out.

use hermod_host::{
    console::{output, progress::count},
    error::{CommandError, ProcessExit},
};
use hermod_migration::{MigrationPlan, ObjectRemark, SchemaComparison, StepFailure};
use serde_json::{Value, json};

use super::super::{
    error::{details, failed},
    report::prints_text,
    request::CopyRequest,
};

/// The schema of a target whose last stage has run.
pub(in crate::cli::copy) struct SchemaReport {
    pub(super) comparison: SchemaComparison,
    pub(super) failures: Vec<StepFailure>,
    pub(super) left_out: Vec<ObjectRemark>,
    /// Those of `left_out` that only the target's answer has revealed.
    pub(in crate::cli::copy) refused: Vec<ObjectRemark>,
    pub(super) changed: Vec<ObjectRemark>,
}

impl SchemaReport {
    /// Returns whether no statement is left to run.
    pub(in crate::cli::copy) fn is_complete(&self) -> bool {
        self.failures.is_empty()
    }

    pub(in crate::cli::copy) fn print(&self) {
        for line in remarks(&self.left_out, &self.changed) {
            output::line(line);
        }

        let comparison = &self.comparison;
        for difference in &comparison.differences {
            output::line(format!("schema difference: {difference}"));
        }
        output::line(match comparison.differences.len() as u64 {
            0 => format!(
                "schema equal: {}, {}, {}; keys, indexes and constraints: {}",
                count(comparison.tables, "table"),
                count(comparison.columns, "column"),
                count(comparison.sequences, "sequence"),
                comparison.constraints
            ),
            number => format!("schema different: {}", count(number, "difference")),
        });
    }

    pub(in crate::cli::copy) fn to_json(&self) -> Value {
        let mut schema = json!(self.comparison);
        let is_equal = self.comparison.differences.is_empty();
        schema["outcome"] = if is_equal { "equal" } else { "different" }.into();
        json!({"schema": schema, "left_out": self.left_out, "changed": self.changed})
    }

    /// Returns the migration's exit status, given that of its rows.
    pub(in crate::cli::copy) fn exit(
        &self,
        rows: ProcessExit,
    ) -> Result<ProcessExit, CommandError> {
        if !self.is_complete() {
            return Err(failed("the rows are copied, but the schema is incomplete")
                .with_details(details(self.failures.iter().map(ToString::to_string)))
                .with_hint(
                    "fix the cause and run the command again, without `--replace`; if rows are at \
                     fault, correct them on both sides",
                ));
        }
        if self.comparison.differences.is_empty() {
            return Ok(rows);
        }
        Ok(ProcessExit::Different)
    }
}

/// Prints a plan as a script, with what it leaves out as comments.
pub(super) fn print_plan(request: &CopyRequest, plan: &MigrationPlan) {
    if !prints_text(request) {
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
    let changed = changed.iter().map(|remark| format!("changed: {remark}"));
    let left_out = left_out
        .iter()
        .map(|remark| format!("not migrated: {remark}"));
    changed.chain(left_out).collect()
}
