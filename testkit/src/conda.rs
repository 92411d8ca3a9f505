//! Servers from conda-forge.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Returns the directory of a server's binaries. `scripts/conda` installs them on first use.
///
/// # Panics
/// If the server cannot be installed.
pub(crate) fn bin_dir(name: &str) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/conda");
    let output = Command::new(script).arg(name).stdin(Stdio::null()).output();
    let output = output.expect("failed to run `scripts/conda`");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8_lossy(&output.stdout).trim().into()
}
