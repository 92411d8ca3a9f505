//! Command output.

use std::io::{self, Write};

use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;

use crate::console::logging;

pub use logging::error_line;

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum CliOutputFormat {
    /// Human-readable text.
    #[default]
    Table,
    /// A single JSON document.
    Json,
}

/// Prints a line. A closed pipe ends the output, but not the command.
pub fn line(text: impl AsRef<str>) {
    // Commands that stream indefinitely check the result instead.
    let _: bool = try_line(text);
}

/// Prints a line, and returns whether standard output is still open.
pub fn try_line(text: impl AsRef<str>) -> bool {
    if logging::queue_for_stdout(text.as_ref()) {
        return true;
    }
    let mut out = io::stdout().lock();
    let written = out
        .write_all(text.as_ref().as_bytes())
        .and_then(|()| out.write_all(b"\n"));
    match written.and_then(|()| out.flush()) {
        Ok(()) => true,
        Err(error) => {
            if error.kind() != io::ErrorKind::BrokenPipe {
                tracing::error!(%error, "cannot write to standard output");
            }
            false
        }
    }
}

/// Prints a value as pretty-printed JSON.
pub fn json(value: &impl Serialize) {
    match serde_json::to_string_pretty(value) {
        Ok(text) => line(text),
        Err(error) => tracing::error!(%error, "cannot serialize output as JSON"),
    }
}

/// Prints a table with a header row and aligned columns.
pub fn table<const N: usize>(headers: [&str; N], rows: impl IntoIterator<Item = [String; N]>) {
    let rows: Vec<_> = rows.into_iter().collect();
    let mut widths = headers.map(|header| header.chars().count());
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    line(aligned(&headers.map(str::to_owned), &widths));
    for row in &rows {
        line(aligned(row, &widths));
    }
}

fn aligned<const N: usize>(cells: &[String; N], widths: &[usize; N]) -> String {
    let mut text = String::new();
    for (index, (cell, width)) in cells.iter().zip(widths).enumerate() {
        if index > 0 {
            text.push_str("  ");
        }
        text.push_str(cell);
        if index + 1 < N {
            let padding = width.saturating_sub(cell.chars().count());
            text.extend(std::iter::repeat_n(' ', padding));
        }
    }
    text
}

/// Formats a JSON value as a table cell.
pub fn cell(value: &(impl Serialize + ?Sized)) -> String {
    match serde_json::json!(value) {
        Value::Null => "–".to_owned(),
        Value::String(text) => truncate(&text, 80),
        other => truncate(&other.to_string(), 80),
    }
}

/// Truncates text for a table cell and replaces its line breaks.
pub fn truncate(text: &str, length: usize) -> String {
    let flat: String = text
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect();
    if flat.chars().count() <= length {
        return flat;
    }
    let truncated: String = flat.chars().take(length.saturating_sub(1)).collect();
    format!("{truncated}…")
}
