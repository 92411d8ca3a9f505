//! Finds the `hermod` binary for the black-box benchmarks.

use std::path::PathBuf;

use anyhow::Context as _;

/// Returns the binary that `HERMOD_BIN` names, or else the one that was built with this program.
pub(crate) fn find() -> anyhow::Result<PathBuf> {
    let path = match std::env::var_os("HERMOD_BIN") {
        Some(path) => PathBuf::from(path),
        None => std::env::current_exe()?.with_file_name("hermod"),
    };
    std::fs::canonicalize(&path).with_context(|| {
        format!(
            "cannot find `{}`; run the benchmark with `make`, or set `HERMOD_BIN`",
            path.display()
        )
    })
}
