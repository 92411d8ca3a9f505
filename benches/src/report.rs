//! Benchmark output: a table on stdout and a JSON file.

use std::{
    fs,
    io::{self, Write as _},
    path::PathBuf,
};

use anyhow::Context as _;
use hermod_chaos::MachineInfo;
use tempfile::TempDir;

use crate::{
    case::{BenchCase, ResultRow},
    options::BenchOptions,
    saved::{self, StoredResultRow},
};

/// Collects the results of one benchmark.
pub(crate) struct BenchReport {
    dir: PathBuf,
    rows: Vec<ResultRow>,
    /// The files to write the results to.
    files: Vec<PathBuf>,
    compared: Option<Vec<StoredResultRow>>,
}

impl BenchReport {
    /// Prints a header that describes the benchmark and the machine, and starts the report.
    pub(crate) fn begin(name: &'static str, options: &BenchOptions) -> anyhow::Result<Self> {
        let dir = results_dir();
        fs::create_dir_all(&dir).with_context(|| format!("cannot create `{}`", dir.display()))?;

        let mut files = Vec::new();
        if options.only.is_none() {
            files.push(dir.join(format!("{name}.json")));
        }
        if let Some(label) = &options.save {
            files.push(saved::path(&dir, name, label));
        }
        let compared = options
            .compare
            .as_ref()
            .map(|label| saved::read(&saved::path(&dir, name, label)))
            .transpose()?;

        let report = Self {
            dir,
            rows: Vec::new(),
            files,
            compared,
        };
        let quick = if options.quick { "QUICK=1 " } else { "" };
        print_line(&format!(
            "bench {name}: {}, load average {}\ncommand: {quick}make bench-{name}\n\
             medians of {} interleaved repetitions, fresh directories{}",
            MachineInfo::of(&report.dir),
            load_average(),
            options.runs,
            if options.quick {
                "; a quick run is a smoke test, not for publication"
            } else {
                ""
            },
        ))?;
        print_line(&format_row([
            "workload", "subject", "value", "min", "max", "unit", "ratio to",
        ]))?;
        Ok(report)
    }

    /// Creates a temporary directory on the disk being measured, not on an in-memory file system.
    pub(crate) fn fresh_dir(&self) -> anyhow::Result<TempDir> {
        let result = tempfile::Builder::new()
            .prefix("run-")
            .tempdir_in(&self.dir);
        result.context("cannot create a directory for the run")
    }

    /// Records and prints a workload's rows.
    pub(crate) fn add(&mut self, case: &BenchCase) -> anyhow::Result<()> {
        for row in case.rows() {
            let ResultRow {
                workload,
                subject,
                reference,
                unit,
                value,
                min,
                max,
                ratio,
                ..
            } = &row;
            let change = self.compared.as_ref().map_or_else(String::new, |saved| {
                format!(" ({})", saved::describe_change(saved, &row))
            });
            print_line(&format_row([
                workload,
                subject,
                &format_thousands(*value),
                &format_thousands(*min),
                &format_thousands(*max),
                unit,
                &format!("{ratio:.2} {reference}{change}"),
            ]))?;
            self.rows.push(row);
        }
        Ok(())
    }

    /// Writes the JSON files.
    pub(crate) fn finish(self) -> anyhow::Result<()> {
        for file in &self.files {
            saved::write(file, &self.rows)?;
            print_line(&format!("wrote {}\n", file.display()))?;
        }
        Ok(())
    }
}

/// Prints a line to stdout without recording it in the results.
pub(crate) fn print_line(text: &str) -> anyhow::Result<()> {
    Ok(writeln!(io::stdout(), "{text}")?)
}

/// Returns the one-minute load average. Other activity on the machine distorts the results.
fn load_average() -> String {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().unwrap_or_default().to_owned()
}

/// Returns the workspace's `target/bench`, where consumers expect the results regardless of Cargo's
/// target directory.
pub(crate) fn results_dir() -> PathBuf {
    // `cargo run` sets this to the package directory.
    let package = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let workspace = package.as_deref().and_then(std::path::Path::parent);
    workspace
        .map_or_else(PathBuf::new, PathBuf::from)
        .join("target")
        .join("bench")
}

fn format_row([workload, subject, value, min, max, unit, ratio]: [&str; 7]) -> String {
    format!("{workload:<18} {subject:<16} {value:>12} {min:>12} {max:>12}  {unit:<11} {ratio}")
}

/// Formats a number with thousands separators.
pub(crate) fn format_thousands(value: f64) -> String {
    if value.abs() < 1000.0 {
        return format!("{value}");
    }
    let digits = format!("{value:.0}");
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) && !text.ends_with('-') {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inserts_thousands_separators() {
        assert_eq!(format_thousands(1_234_567.0), "1,234,567");
        assert_eq!(format_thousands(123_456.0), "123,456");
        assert_eq!(format_thousands(-1234.0), "-1,234");
        assert_eq!(format_thousands(12.5), "12.5");
    }
}
