//! Builds the `hermod` binary for the black-box benchmarks.

use std::{path::PathBuf, process::Command};

use anyhow::{Context as _, ensure};

/// Returns the binary that `HERMOD_BIN` names, or else builds the release binary.
pub(crate) fn build() -> anyhow::Result<PathBuf> {
    if let Some(path) = std::env::var_os("HERMOD_BIN") {
        return std::fs::canonicalize(path).context("cannot find `HERMOD_BIN`");
    }

    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    // Cargo sets package variables for the binary that it runs. If the nested Cargo inherited them,
    // build scripts that track them (such as ring's) would trigger a full rebuild.
    for (name, _) in std::env::vars_os() {
        let is_package_variable =
            |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
        if name.to_str().is_some_and(is_package_variable) {
            command.env_remove(name);
        }
    }
    let status = command
        .args([
            "build",
            "--release",
            "--quiet",
            "-p",
            "hermod-node",
            "--bin",
            "hermod",
        ])
        .status()
        .context("cannot run `cargo`")?;
    ensure!(status.success(), "cannot build the release binary");
    // Both binaries are built into the same directory.
    let current_exe = std::env::current_exe()?;
    Ok(current_exe
        .parent()
        .context("the executable has no parent directory")?
        .join("hermod"))
}
