//! Servers from conda-forge.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Returns the folder of a server's programs; the project's script installs them at the first call.
///
/// # Panics
/// If the server cannot be installed.
pub(crate) fn programs(name: &str) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/conda");
    let output = Command::new(script).arg(name).stdin(Stdio::null()).output();
    let output = output.expect("`scripts/conda` can be run");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8_lossy(&output.stdout).trim().into()
}
