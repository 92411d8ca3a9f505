//! Runs nodes at the time of a fixture, so that its tokens, keys and state never expire.

use std::{path::Path, process::Command};

use crate::process::{NodeProcess, hermod, text};

/// A wall clock that starts an hour after an archived data directory was created.
pub(super) struct FixtureClock {
    offset_seconds: u64,
}

impl FixtureClock {
    /// Call this before a node opens the directory.
    pub(super) fn of(data_dir: &Path) -> Self {
        let created = data_dir.join("FORMAT").metadata().unwrap().modified();
        let age = created.unwrap().elapsed().unwrap_or_default();
        Self {
            offset_seconds: age.as_secs().saturating_sub(3600),
        }
    }

    pub(super) fn hermod(&self, directory: &Path) -> Command {
        let library = Command::new("faketime")
            .args(["-m", "now", "printenv", "LD_PRELOAD"])
            .output()
            .unwrap();

        let mut command = hermod(directory);
        command
            .env("LD_PRELOAD", text(&library.stdout).trim())
            .env("FAKETIME", format!("-{}", self.offset_seconds))
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .env("FAKETIME_FORCE_MONOTONIC_FIX", "0");
        command
    }

    pub(super) fn start_node(&self, directory: &Path, arguments: &[&str]) -> NodeProcess {
        NodeProcess::start_with_command(self.hermod(directory), directory, arguments)
    }
}
