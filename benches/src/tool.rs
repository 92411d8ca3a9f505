//! Runs third-party benchmark tools and parses the rates that they print.

use std::{
    path::PathBuf,
    process::{Command, Stdio},
};

use anyhow::{Context as _, ensure};

/// Returns the path of a tool from the variable that the Makefile sets, or `None` if the tool is
/// unavailable.
pub(crate) fn find(variable: &str) -> Option<String> {
    std::env::var(variable).ok().filter(|path| !path.is_empty())
}

/// Finds an executable on `PATH` or in the system directories.
pub(crate) fn find_executable(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let system = ["/usr/sbin", "/usr/bin"].map(PathBuf::from);
    std::env::split_paths(&path)
        .chain(system)
        .map(|dir| dir.join(name))
        .find(|file| file.exists())
}

/// Runs a tool and returns its stdout followed by its stderr.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("cannot run `{name}`"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{name}` failed: {text}");
    Ok(text)
}

/// Returns the last number that appears between `before` and `after`.
pub(crate) fn parse_rate(output: &str, before: &str, after: &str) -> anyhow::Result<f64> {
    let parse_line = |line: &str| {
        let end = line.rfind(after)?;
        let start = line[..end].rfind(before)? + before.len();
        let digits = line[start..end].replace(',', "");
        digits.trim().parse().ok()
    };
    let rate = output.lines().rev().find_map(parse_line);
    rate.with_context(|| {
        format!("no number between `{before}` and `{after}` in the output: {output}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_last_matching_rate() {
        let output = "10 sent, 5.0 records/sec (x)\n20 sent, 1234.5 records/sec (y), 3 ms\nbye\n";
        assert_eq!(
            parse_rate(output, "sent, ", " records/sec")
                .unwrap()
                .to_string(),
            "1234.5"
        );
        let output = "publisher stats: 41,234 msgs/sec ~ 40 MiB/sec";
        assert_eq!(
            parse_rate(output, "stats: ", " msgs/sec")
                .unwrap()
                .to_string(),
            "41234"
        );
        assert!(parse_rate("nothing", "stats: ", " msgs/sec").is_err());
    }
}
