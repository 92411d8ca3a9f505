//! Runs the built binary.

use std::{
    fs::{self, File},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Output, Stdio},
};

pub(crate) use hermod_testkit::wait_for;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use serde_json::Value;

/// Path of the built binary.
pub(crate) const HERMOD_BINARY: &str = env!("CARGO_BIN_EXE_hermod");

/// Returns the built binary, or that of the release which is being recorded.
pub(crate) fn binary_under_test() -> PathBuf {
    std::env::var_os("RELEASED_BINARY").map_or_else(|| HERMOD_BINARY.into(), PathBuf::from)
}

/// Returns a `hermod` command that runs in `directory`, with all `HERMOD_` variables removed from
/// its environment.
pub(crate) fn hermod(directory: &Path) -> Command {
    command_for(&binary_under_test(), directory)
}

/// Like `hermod`, but for the given binary, such as another version's.
pub(crate) fn command_for(binary: &Path, directory: &Path) -> Command {
    let mut command = Command::new(binary);
    command.current_dir(directory).stdin(Stdio::null());
    // Ignore any saved login of the user who runs the tests.
    command.env("XDG_CONFIG_HOME", directory.join("config"));
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("HERMOD_") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a command to completion.
pub(crate) fn run(directory: &Path, arguments: &[&str]) -> Output {
    hermod(directory).args(arguments).output().unwrap()
}

/// Runs a command, asserts that it succeeds, and parses its output as JSON.
pub(crate) fn run_json(directory: &Path, arguments: &[&str]) -> Value {
    let output = run(directory, arguments);
    assert!(
        output.status.success(),
        "{arguments:?}: {}",
        text(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).unwrap()
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Raises the priority of the nodes that this thread starts, which only root can do.
///
/// A cluster holds an election after 350 ms without a heartbeat, so its nodes must not queue behind
/// the servers of other tests.
pub(crate) fn prioritize_cluster_nodes() {
    rustix::process::setpriority_process(None, -5).ok();
}

/// A node process that runs in the background and is killed on drop.
pub(crate) struct NodeProcess {
    child: Child,
    stderr_path: PathBuf,
    pub(crate) address: SocketAddr,
}

impl NodeProcess {
    /// Starts `hermod run` on a document in `directory` and waits until the node is ready.
    pub(crate) fn run(directory: &Path, document: &str) -> Self {
        Self::start(directory, &["run", document])
    }

    /// Starts a node with the given arguments and waits until it is ready.
    pub(crate) fn start(directory: &Path, arguments: &[&str]) -> Self {
        Self::start_with_command(hermod(directory), directory, arguments)
    }

    /// Starts a node from a prepared command and waits until it is ready.
    pub(crate) fn start_with_command(
        command: Command,
        directory: &Path,
        arguments: &[&str],
    ) -> Self {
        let mut node = Self::spawn_on(0, command, directory, arguments);
        node.address = wait_for("the node to be ready", || {
            if let Some(status) = node.child.try_wait().unwrap() {
                panic!("node exited with {status}: {}", node.stderr());
            }
            let ready = find_log_line(&node.stderr_path, "ready")?;
            Some(ready["address"].as_str().unwrap().parse().unwrap())
        });
        node
    }

    /// Starts a node without waiting for it.
    pub(crate) fn spawn(directory: &Path, arguments: &[&str]) -> Self {
        Self::spawn_on(
            hermod_testkit::free_port(),
            hermod(directory),
            directory,
            arguments,
        )
    }

    fn spawn_on(port: u16, mut command: Command, directory: &Path, arguments: &[&str]) -> Self {
        command
            .args(arguments)
            .args(["--port", &port.to_string(), "--log-format", "json"]);
        // Each start logs to its own file, so that output from an earlier process is not mistaken
        // for this one's.
        let stderr_path = (0..10_000)
            .map(|n| directory.join(format!("stderr-{n}")))
            .find(|path| !path.exists())
            .unwrap();
        command
            .stdout(Stdio::null())
            .stderr(File::create(&stderr_path).unwrap());
        Self {
            child: command.spawn().unwrap(),
            stderr_path,
            address: SocketAddr::from(([127, 0, 0, 1], port)),
        }
    }

    /// Waits for a log line with the given message and returns it.
    pub(crate) fn wait_for_log(&self, message: &str) -> Value {
        wait_for(message, || find_log_line(&self.stderr_path, message))
    }

    /// Returns the complete lines that the node has logged.
    pub(crate) fn stderr(&self) -> String {
        let mut log = text(&fs::read(&self.stderr_path).unwrap());
        log.truncate(log.rfind('\n').map_or(0, |end| end + 1));
        log
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    pub(crate) fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends a signal. After `STOP`, waits until all threads have stopped, since they keep running
    /// until one of them is scheduled to handle it.
    pub(crate) fn signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal).unwrap();

        if signal == Signal::STOP {
            wait_for("the node to be suspended", || {
                waitpid(Some(pid), WaitOptions::UNTRACED | WaitOptions::NOHANG).unwrap()
            });
        }
    }

    pub(crate) fn wait(&mut self) -> ExitStatus {
        wait_for("the node to exit", || self.child.try_wait().unwrap())
    }

    /// Sends SIGTERM and asserts that the node exits cleanly. An idle connection delays the exit
    /// by three seconds, so drop clients first.
    pub(crate) fn stop(mut self) {
        self.terminate();
        let status = self.wait();
        assert_eq!(status.code(), Some(0), "{}", self.stderr());
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(&self.stderr_path).unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            let tail = lines[lines.len().saturating_sub(40)..].join("\n");
            eprintln!("end of {}:\n{tail}", self.stderr_path.display());
        }
        // The process may have exited already.
        if self.child.try_wait().is_ok_and(|status| status.is_none()) {
            drop(self.child.kill());
            drop(self.child.wait());
        }
    }
}

fn find_log_line(file: &Path, message: &str) -> Option<Value> {
    let log = text(&fs::read(file).unwrap());
    let lines = log
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.into_iter().find(|line| line["message"] == message)
}
