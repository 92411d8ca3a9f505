//! The node under test: a child process that runs in the test's directory.

use std::{
    collections::VecDeque,
    fs,
    io::{Read as _, Seek as _, SeekFrom},
    net::{Ipv4Addr, TcpListener, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use rand::RngExt as _;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

/// Size of the log tail included in errors.
const LOG_TAIL_BYTES: u64 = 4096;

/// Candidate ports, below the ephemeral range (32768 and up on Linux). Otherwise a sender that
/// reconnects while the node is down could be assigned the node's port.
const PORTS: std::ops::Range<u16> = 20_000..32_000;

/// Returns a free port that no other run picks.
///
/// The port is unbound whenever its server is down, so a UDP socket with the same number holds the
/// claim. Only the newest claims are kept, because a long series of runs would exhaust descriptors.
pub(crate) fn free_port() -> anyhow::Result<u16> {
    const CLAIMS_MAX: usize = 64;
    static CLAIMS: Mutex<VecDeque<UdpSocket>> = Mutex::new(VecDeque::new());

    let mut rng = rand::rng();
    for _ in 0..100 {
        let port = rng.random_range(PORTS);
        if let Ok(claim) = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))
            && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
        {
            let mut claims = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner);
            claims.push_front(claim);
            claims.truncate(CLAIMS_MAX);
            return Ok(port);
        }
    }
    bail!(
        "no free port found between {} and {}",
        PORTS.start,
        PORTS.end
    )
}

/// The directory, binary and port that all restarts of the node share.
pub(super) struct CrashTestSetup {
    dir: PathBuf,
    program: PathBuf,
    port: u16,
}

impl CrashTestSetup {
    /// Writes the node's workflow to `dir`.
    pub(super) fn create(dir: &Path, program: &Path, port: u16) -> anyhow::Result<Self> {
        // The path must be absolute, because the child has a different working directory.
        let dir =
            fs::canonicalize(dir).with_context(|| format!("cannot find `{}`", dir.display()))?;
        let setup = Self {
            dir,
            program: program.to_owned(),
            port,
        };
        let bundle = json!({
            "workflow": {
                "id": "prove",
                "name": "prove",
                "acknowledge": "durable",
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": "webhook"},
                    {"id": "out", "type": "sink", "ref_id": "file"},
                ],
                "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
            },
            "sources": [
                {"id": "webhook", "type": "webhook", "config": {"path": "prove", "key_field": "key"}},
            ],
            "sinks": [
                {"id": "file", "type": "file", "config": {"filename": setup.sink_path()}},
            ],
        });
        fs::write(setup.bundle(), format!("{bundle:#}\n")).context("cannot write the workflow")?;
        Ok(setup)
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the path of the sink's file.
    pub(super) fn sink_path(&self) -> PathBuf {
        self.dir.join("delivered.ndjson")
    }

    fn bundle(&self) -> PathBuf {
        self.dir.join("bundle.json")
    }

    fn log(&self) -> PathBuf {
        self.dir.join("node.log")
    }

    /// Appends the tail of the node's log to an error message.
    pub(super) fn with_log_tail(&self, message: &str) -> String {
        let read = || -> std::io::Result<String> {
            let mut file = fs::File::open(self.log())?;
            let bytes = file.metadata()?.len();
            file.seek(SeekFrom::Start(bytes.saturating_sub(LOG_TAIL_BYTES)))?;
            let mut tail = Vec::new();
            file.read_to_end(&mut tail)?;
            Ok(String::from_utf8_lossy(&tail).into_owned())
        };
        format!(
            "{message}; last lines of the node's log:\n{}",
            read().unwrap_or_default()
        )
    }
}

/// One node process, which is killed on drop.
pub(super) struct CrashTestNode<'a> {
    setup: &'a CrashTestSetup,
    child: Child,
}

impl<'a> CrashTestNode<'a> {
    pub(super) fn start(setup: &'a CrashTestSetup) -> anyhow::Result<Self> {
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(setup.log())?;
        let mut command = Command::new(&setup.program);
        command
            .arg("run")
            .arg(setup.bundle())
            .arg("--data-dir")
            .arg(setup.dir.join("data"))
            .args(["--port", &setup.port.to_string()])
            // Do not inherit settings from the caller's `hermod.toml` or environment.
            .current_dir(&setup.dir)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let is_hermod_variable = |name: &str| name.starts_with("HERMOD_");
        for (name, _) in
            std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_hermod_variable))
        {
            command.env_remove(name);
        }
        let child = command
            .spawn()
            .with_context(|| format!("cannot start `{}`", setup.program.display()))?;
        Ok(Self { setup, child })
    }

    pub(super) fn port(&self) -> u16 {
        self.setup.port
    }

    pub(super) fn with_log_tail(&self, message: &str) -> String {
        self.setup.with_log_tail(message)
    }

    /// Fails if the node has exited.
    pub(super) fn ensure_running(&self) -> anyhow::Result<()> {
        // An exited child stays in state Z until it is reaped, which only `kill` and
        // `wait_for_exit` do.
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id()));
        let state = stat
            .ok()
            .and_then(|text| text.rsplit_once(") ")?.1.chars().next());
        ensure!(
            !matches!(state, None | Some('Z' | 'X')),
            self.with_log_tail("the node exited unexpectedly")
        );
        Ok(())
    }

    /// Sends SIGKILL and waits for the node to exit, which releases its locks and port.
    pub(super) fn kill(mut self) -> anyhow::Result<()> {
        self.child.kill().context("cannot kill the node")?;
        let status = self.child.wait()?;
        ensure!(
            std::os::unix::process::ExitStatusExt::signal(&status) == Some(9),
            self.with_log_tail(&format!("the node exited before it was killed ({status})"))
        );
        Ok(())
    }

    /// Sends SIGTERM and waits for the node to exit with code 0.
    pub(super) fn terminate(mut self, timeout: Duration) -> anyhow::Result<()> {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        kill_process(
            pid.context("the child process has no valid PID")?,
            Signal::TERM,
        )?;
        let status = self.wait_for_exit(timeout)?;
        ensure!(
            status.success(),
            self.with_log_tail(&format!("the node exited with {status}"))
        );
        Ok(())
    }

    fn wait_for_exit(&mut self, timeout: Duration) -> anyhow::Result<ExitStatus> {
        let started = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            let waited = started.elapsed();
            ensure!(
                waited < timeout,
                self.with_log_tail("the node did not exit after SIGTERM")
            );
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

impl Drop for CrashTestNode<'_> {
    fn drop(&mut self) {
        // Both calls are no-ops after `kill` or `terminate`. They fail only if the process is
        // already gone.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
