//! A server that runs as a child process of the benchmark and is stopped on drop.

use std::{
    fs::File,
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

/// Time allowed for a server to start listening, and to exit.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A running server process.
pub(crate) struct BenchServer {
    name: &'static str,
    pub(crate) port: u16,
    child: Child,
    log: PathBuf,
}

impl BenchServer {
    /// Starts a process and waits until it listens on `port`. Its output goes to `NAME.log` in
    /// `dir`.
    pub(crate) fn start(
        name: &'static str,
        command: Command,
        dir: &Path,
        port: u16,
    ) -> anyhow::Result<Self> {
        let mut server = Self::spawn(name, command, dir, port)?;
        server.wait_until_listening()?;
        Ok(server)
    }

    /// Starts a process like [`start`](Self::start), without waiting for it.
    pub(crate) fn spawn(
        name: &'static str,
        mut command: Command,
        dir: &Path,
        port: u16,
    ) -> anyhow::Result<Self> {
        let log = dir.join(format!("{name}.log"));
        let output = File::options().create(true).append(true).open(&log)?;
        let child = command
            .current_dir(dir)
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()
            .with_context(|| format!("cannot start `{name}`"))?;
        Ok(Self {
            name,
            port,
            child,
            log,
        })
    }

    /// Waits until the server accepts connections on its port.
    pub(crate) fn wait_until_listening(&mut self) -> anyhow::Result<()> {
        let started = Instant::now();
        while TcpStream::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, self.port))).is_err() {
            let (name, port) = (self.name, self.port);
            if let Some(status) = self.child.try_wait()? {
                let output = std::fs::read_to_string(&self.log);
                bail!(
                    "`{name}` exited with {status}: {}",
                    output.unwrap_or_default()
                );
            }
            ensure!(
                started.elapsed() < TIMEOUT,
                "timed out waiting for `{name}` to listen on port {port}"
            );
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// Returns the process ID.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal. Fails if the server has exited, because its process ID may be in use again.
    pub(crate) fn signal(&mut self, signal: Signal) -> anyhow::Result<()> {
        if let Some(status) = self.child.try_wait()? {
            bail!("`{}` exited with {status}", self.name);
        }
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        Ok(kill_process(
            pid.context("the child process has no valid PID")?,
            signal,
        )?)
    }

    /// Sends SIGKILL and waits for the server to exit, which releases its locks and ports.
    pub(crate) fn kill(&mut self) -> anyhow::Result<()> {
        self.signal(Signal::KILL)?;
        self.child.wait()?;
        Ok(())
    }

    /// Stops the server with SIGTERM and waits for it to exit.
    pub(crate) fn terminate(&mut self) -> anyhow::Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        let started = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            ensure!(
                started.elapsed() < TIMEOUT,
                "timed out waiting for `{}` to exit",
                self.name
            );
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Drop for BenchServer {
    fn drop(&mut self) {
        // Try a graceful shutdown first, because SIGKILL would orphan nginx's worker process.
        if self.terminate().is_err() {
            self.child.kill().ok();
            self.child.wait().ok();
        }
    }
}

/// Returns a port that was free a moment ago.
pub(crate) fn free_port() -> anyhow::Result<u16> {
    Ok(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?
        .local_addr()?
        .port())
}
