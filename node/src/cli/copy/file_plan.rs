//! The output of `hermod copy --dry-run`.

use hermod_copy::FilePlan;
use hermod_host::console::{
    output::{self, CliOutputFormat, cell, truncate},
    progress::count,
};
use hermod_sdk::{Column, ColumnKind};
use serde_json::json;

pub(super) fn print(format: CliOutputFormat, plan: &FilePlan) {
    if format == CliOutputFormat::Json {
        output::json(&json!(plan));
        return;
    }

    let table = plan
        .table
        .as_ref()
        .map_or_default(|name| format!("table `{name}` of "));
    output::line(format!(
        "would copy {} of {} to {table}{}\n",
        count(plan.records, "record"),
        count(plan.files as u64, "file"),
        plan.target
    ));

    let rows = plan
        .columns
        .iter()
        .map(|column| [truncate(&column.name, usize::MAX), type_name(column)]);
    output::table(["COLUMN", "TYPE"], rows);

    for warning in &plan.warnings {
        output::line(format!("\nwarning: {}", truncate(warning, usize::MAX)));
    }
}

fn type_name(column: &Column) -> String {
    let mut name = cell(&json!(column.kind));
    if let (ColumnKind::Decimal, Some(precision)) = (column.kind, column.size) {
        name = format!("{name}({precision}, {})", column.scale.unwrap_or(0));
    }
    if column.list {
        format!("list of {name}")
    } else {
        name
    }
}
