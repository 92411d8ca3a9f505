//! Renders results as a Markdown table with a row per workload and a column per subject.

use crate::{
    report::{format_thousands, print_line, results_dir},
    saved::{self, StoredResultRow},
};

/// Prints the stored results of a benchmark.
pub(crate) fn print(bench: &str) -> anyhow::Result<()> {
    let path = results_dir().join(format!("{bench}.json"));
    print_line(markdown(&saved::read(&path)?).trim_end())
}

fn markdown(rows: &[StoredResultRow]) -> String {
    let workloads = unique_in_order(rows.iter().map(|row| row.workload.as_str()));
    let subjects = unique_in_order(rows.iter().map(|row| row.subject.as_str()));
    let mut text = format!("| workload | unit | {} |\n", subjects.join(" | "));
    text += &format!("|---|---|{}\n", "---:|".repeat(subjects.len()));
    for workload in workloads {
        let workload_rows: Vec<_> = rows.iter().filter(|row| row.workload == workload).collect();
        let unit = workload_rows.first().map_or("", |row| &row.unit);
        text += &format!("| `{workload}` | {unit} |");
        for subject in &subjects {
            match workload_rows.iter().find(|row| row.subject == *subject) {
                Some(row) => {
                    text += &format!(" {} ({:.2}) |", format_thousands(row.value), row.ratio);
                }
                None => text += " |",
            }
        }
        text.push('\n');
    }
    text
}

/// Removes duplicates, keeping the order of first occurrence.
fn unique_in_order<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut unique = Vec::new();
    for name in names {
        if !unique.contains(&name) {
            unique.push(name);
        }
    }
    unique
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_subject_leaves_cell_empty() {
        let row = |workload: &str, subject: &str, value, ratio| StoredResultRow {
            workload: workload.to_owned(),
            subject: subject.to_owned(),
            unit: "records/s".to_owned(),
            value,
            ratio,
        };
        let rows = [
            row("a", "raw", 1000.0, 1.0),
            row("a", "hermod", 900.0, 0.9),
            row("b", "hermod", 5.0, 1.0),
        ];
        let expected = "| workload | unit | raw | hermod |\n\
                        |---|---|---:|---:|\n\
                        | `a` | records/s | 1,000 (1.00) | 900 (0.90) |\n\
                        | `b` | records/s | | 5 (1.00) |\n";
        assert_eq!(markdown(&rows), expected);
    }
}
