//! Makes a node's syncs slow, through a preloaded library that wraps `fsync` and `fdatasync`.
//! Requires a C compiler and a dynamically linked node.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, ensure};

use super::process;

/// The library, and the file that it maps: the milliseconds that a sync takes, and then the number
/// of delayed syncs, each as a native `u64`.
pub(super) struct SyncDelay {
    library: PathBuf,
    control: PathBuf,
}

impl SyncDelay {
    /// Builds the library in `dir`. Syncs are not delayed yet.
    pub(super) fn create(dir: &Path) -> anyhow::Result<Self> {
        let library = dir.join("sync_delay.so");
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-x", "c", "-", "-o"]);
        process::run(compiler.arg(&library), include_str!("sync_delay.c"))
            .context("slow syncs require a C compiler")?;

        let control = dir.join("sync_delay.control");
        fs::write(&control, [0; 16])?;
        Ok(Self { library, control })
    }

    pub(super) fn preload_into(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library);
        command.env("CHAOS_SYNC_CONTROL", &self.control);
    }

    /// Makes each sync take at least `duration` from now on.
    pub(super) fn set(&self, duration: Duration) -> anyhow::Result<()> {
        let fields = [duration.as_millis() as u64, 0].map(u64::to_ne_bytes);
        let control = fs::OpenOptions::new().write(true).open(&self.control)?;
        Ok(control.write_all_at(fields.as_flattened(), 0)?)
    }

    /// Ends the delay. Fails if it had no effect, since the round would then prove nothing.
    pub(super) fn clear(&self) -> anyhow::Result<()> {
        let mut delayed_syncs = [0; 8];
        fs::File::open(&self.control)?.read_exact_at(&mut delayed_syncs, 8)?;
        self.set(Duration::ZERO)?;

        ensure!(
            u64::from_ne_bytes(delayed_syncs) > 0,
            "no sync was delayed; slow syncs require a dynamically linked node"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_that_reached_no_sync_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let delay = SyncDelay::create(dir.path()).unwrap();
        let mut sync = Command::new("sync");
        delay.preload_into(sync.arg(&delay.library));

        delay.set(Duration::from_millis(1)).unwrap();
        process::run(&mut sync, "").unwrap();
        delay.clear().unwrap();

        process::run(&mut sync, "").unwrap();
        delay.clear().unwrap_err();
    }
}
