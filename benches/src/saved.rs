//! Results that are saved under a name, so that a later run can be compared with them.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use serde::Deserialize;

use crate::case::ResultRow;

/// A [`ResultRow`] that was read from a file.
#[derive(Deserialize)]
pub(crate) struct StoredResultRow {
    pub(crate) workload: String,
    pub(crate) subject: String,
    pub(crate) unit: String,
    pub(crate) value: f64,
    pub(crate) ratio: f64,
}

/// Returns the file in the directory of results that holds those saved as `label`.
pub(crate) fn path(results: &Path, bench: &str, label: &str) -> PathBuf {
    results.join(format!("{bench}.{label}.json"))
}

pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<StoredResultRow>> {
    let text = fs::read_to_string(path)
        .with_context(|| format!("cannot read `{}`; run the benchmark first", path.display()))?;
    serde_json::from_str(&text).with_context(|| format!("cannot parse `{}`", path.display()))
}

pub(crate) fn write(path: &Path, rows: &[ResultRow]) -> anyhow::Result<()> {
    fs::write(path, serde_json::to_string_pretty(rows)? + "\n")
        .with_context(|| format!("cannot write `{}`", path.display()))
}

/// Describes how a row differs from the saved one. Only its ratio allows for a machine that has
/// become busier.
pub(crate) fn describe_change(saved: &[StoredResultRow], row: &ResultRow) -> String {
    let Some(before) = saved.iter().find(|before| {
        before.workload == row.workload && before.subject == row.subject && before.unit == row.unit
    }) else {
        return "not saved".to_owned();
    };

    format!(
        "value {}, ratio {}",
        percent_change(before.value, row.value),
        percent_change(before.ratio, row.ratio)
    )
}

fn percent_change(before: f64, now: f64) -> String {
    if before == 0.0 {
        return "was 0".to_owned();
    }
    format!("{:+.1}%", (now / before - 1.0) * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::case::BenchCase;

    fn rows(workload: &'static str, raw: f64, hermod: f64) -> Vec<ResultRow> {
        let mut case = BenchCase::new(workload, "rows/s", "raw");
        case.sample("raw", raw);
        case.sample("hermod", hermod);
        case.rows()
    }

    #[test]
    fn run_is_compared_with_the_saved_one() {
        let directory = tempfile::tempdir().unwrap();
        let file = path(directory.path(), "files", "before");
        write(&file, &rows("long", 100.0, 40.0)).unwrap();
        let saved = read(&file).unwrap();

        let on_a_busy_machine = &rows("long", 50.0, 30.0)[1];
        assert_eq!(
            describe_change(&saved, on_a_busy_machine),
            "value -25.0%, ratio +50.0%"
        );
        assert_eq!(
            describe_change(&saved, &rows("short", 1.0, 1.0)[1]),
            "not saved"
        );
    }
}
