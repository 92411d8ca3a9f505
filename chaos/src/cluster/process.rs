//! Child processes that are cleaned up when the run ends.

use std::{
    fs,
    io::Write as _,
    path::Path,
    process::{Child, Command, Stdio},
};

use anyhow::{Context as _, bail};

/// A server process that is killed on drop.
pub(super) struct ChildServer(Child);

impl ChildServer {
    /// Starts a process and appends its output to `log`.
    pub(super) fn start(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let log = fs::OpenOptions::new().create(true).append(true).open(log)?;
        clear_settings(command);
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("cannot start `{}`", command.get_program().display()))?;
        Ok(Self(child))
    }

    /// Returns the exit status if the process has exited.
    pub(super) fn exit_status(&mut self) -> anyhow::Result<Option<std::process::ExitStatus>> {
        Ok(self.0.try_wait()?)
    }

    pub(super) fn pid(&self) -> u32 {
        self.0.id()
    }

    /// Sends a signal.
    pub(super) fn signal(&self, signal: rustix::process::Signal) -> anyhow::Result<()> {
        let pid = i32::try_from(self.0.id())
            .ok()
            .and_then(rustix::process::Pid::from_raw);
        rustix::process::kill_process(pid.context("the child process has no valid PID")?, signal)?;
        Ok(())
    }

    /// Sends SIGKILL and waits for the process to exit, which releases its locks and ports.
    pub(super) fn kill(mut self) -> anyhow::Result<()> {
        self.0.kill()?;
        self.0.wait()?;
        Ok(())
    }
}

impl Drop for ChildServer {
    fn drop(&mut self) {
        // Both calls are no-ops after `kill`.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Keeps a command from inheriting Hermod settings from the environment.
pub(super) fn clear_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        if name.as_encoded_bytes().starts_with(b"HERMOD_") {
            command.env_remove(name);
        }
    }
}

/// Runs a command to completion and returns its stdout.
pub(super) fn run(command: &mut Command, input: &str) -> anyhow::Result<String> {
    let name = command.get_program().display().to_string();
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start `{name}`"))?;
    if let Some(mut stdin) = child.stdin.take() {
        // The write fails if the child closes stdin without reading.
        stdin.write_all(input.as_bytes()).ok();
    }
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!(
            "`{name}` failed with {}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        );
    }
    Ok(String::from_utf8(output.stdout)?)
}
