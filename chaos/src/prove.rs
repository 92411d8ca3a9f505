//! The crash test: a node is killed repeatedly while messages are pushed to it. Afterward, every
//! acknowledged message must be in the sink's file, in order per key.
//!
//! The node is a child process (`PROGRAM run BUNDLE`) with a webhook source and a file sink at
//! level `durable`. Each key belongs to one connection, which sends that key's messages
//! sequentially. A message with an unknown outcome is resent with the same ID before the key's next
//! message. Every 200 response is recorded in this process, which is never killed. SIGKILL leaves
//! the page cache intact, so the test covers process crashes but not machine failures.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Context as _, bail, ensure};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::{MachineInfo, clock::rfc3339};

mod check;
mod drain;
mod kill_time;
mod load;
mod message;
pub(crate) mod node;
mod report;

#[doc(hidden)]
pub use crate::compat::prove::*;
pub use report::CrashTestReport;

use kill_time::KillTime;
use load::CrashTestLoad;
use message::RunMessages;
use node::CrashTestNode;

/// Time allowed from a node's start to its first acknowledgment. Recovery time does not grow with
/// the backlog, so this is ample even on a busy machine.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// Time allowed for a node to exit after SIGTERM.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// Options for a crash test.
#[derive(Clone, Debug)]
pub struct CrashTestOptions {
    /// Path of the node binary.
    pub program: PathBuf,
    /// The command line of this run, for the report.
    pub command: String,
    /// Number of times the node is killed, at least 1.
    pub cycles: u32,
    /// Seed for the kill times. `None` picks a random seed, which is included in the report.
    pub seed: Option<u64>,
    /// Number of concurrent connections, at least 1.
    pub connections: usize,
    /// Number of message keys, at least as many as there are connections.
    pub keys: usize,
    /// Working directory, which must be empty or not exist. `None` uses a temporary directory,
    /// which is removed only if the test passes.
    pub dir: Option<PathBuf>,
    /// Port of the node. `None` picks a free port.
    pub port: Option<u16>,
    /// How long the node may have a backlog without delivering anything before the test fails.
    /// Default: 60 s, which exceeds its retry delay for an unresponsive sink.
    pub stuck_after: Duration,
}

impl CrashTestOptions {
    /// Creates the default options for the given binary.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        Self {
            program: program.into(),
            command: String::new(),
            cycles: 20,
            seed: None,
            connections: 8,
            keys: 16,
            dir: None,
            port: None,
            stuck_after: Duration::from_mins(1),
        }
    }

    fn validate(&self) -> anyhow::Result<()> {
        ensure!(self.cycles > 0, "`cycles` must be at least 1");
        ensure!(self.connections > 0, "`connections` must be at least 1");
        ensure!(
            self.keys >= self.connections,
            "`keys` must be at least `connections`, because each key belongs to one connection"
        );
        Ok(())
    }
}

/// Runs the crash test and returns its report.
///
/// # Errors
/// Fails if no verdict can be reached: the node does not start, exits unexpectedly, rejects a
/// message, or still has a backlog at the drain deadline. Message loss is not an error and is
/// recorded in the report; see [`CrashTestReport::holds`].
pub fn run(options: &CrashTestOptions) -> anyhow::Result<CrashTestReport> {
    options.validate()?;
    let dir = RunDir::create(options.dir.as_deref(), "hermod-prove-")?;
    let report = match prove(options, dir.path()) {
        Ok(report) => report,
        Err(error) => {
            let kept_dir = dir.keep();
            return Err(error.context(format!(
                "no verdict; the run's files are kept in `{}`",
                kept_dir.display()
            )));
        }
    };
    if !report.holds() {
        dir.keep();
    }
    Ok(report)
}

fn prove(options: &CrashTestOptions, dir: &Path) -> anyhow::Result<CrashTestReport> {
    let seed = options.seed.unwrap_or_else(rand::random);
    let mut rng = StdRng::seed_from_u64(seed);
    let (started_at, started) = (SystemTime::now(), Instant::now());
    let port = options.port.map_or_else(node::free_port, Ok)?;
    let setup = node::CrashTestSetup::create(dir, &options.program, port)?;
    let messages = RunMessages::new(rng.random());
    let load = CrashTestLoad::start(options, setup.port(), messages);

    for _ in 0..options.cycles {
        let node = CrashTestNode::start(&setup)?;
        wait_for_kill_time(&load, &node, KillTime::sample(&mut rng))?;
        node.kill()?;
    }
    let node = CrashTestNode::start(&setup)?;
    let (acknowledged_before, restarted_at) = (load.acknowledged(), Instant::now());
    while load.acknowledged() == acknowledged_before {
        node.ensure_running()?;
        load.ensure_running()?;
        ensure!(
            restarted_at.elapsed() < START_TIMEOUT,
            setup.with_log_tail("the node did not acknowledge any message")
        );
        std::thread::sleep(Duration::from_millis(5));
    }
    let history = load.finish()?;
    let mut checker = check::OutputChecker::new(messages, &history.keys);
    let mut sink_file = drain::SinkFileReader::open(setup.sink_path());
    drain::wait(&node, &mut sink_file, &mut checker, options.stuck_after)?;
    node.terminate(STOP_TIMEOUT)?;
    sink_file.read(&mut checker)?;
    ensure!(
        !sink_file.has_partial_line(),
        "the sink's file ends with a partial line after a graceful shutdown"
    );

    Ok(CrashTestReport {
        cycles: options.cycles,
        kills: options.cycles,
        sent: history.sent(),
        acknowledged: history.acknowledged(),
        repeated: history.retries,
        verdict: checker.verdict(),
        seed,
        connections: options.connections,
        keys: options.keys,
        started_at: rfc3339(started_at),
        duration_s: (started.elapsed().as_secs_f64() * 1000.0).round() / 1000.0,
        machine: MachineInfo::of(dir),
        command: options.command.clone(),
    })
}

/// Lets the node run until its kill time.
fn wait_for_kill_time(
    load: &CrashTestLoad,
    node: &CrashTestNode,
    kill_time: KillTime,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let acknowledged_before = load.acknowledged();
    let wait =
        match kill_time {
            KillTime::AfterStart(wait) => wait,
            KillTime::UnderLoad(wait) => {
                while load.acknowledged() == acknowledged_before {
                    node.ensure_running()?;
                    load.ensure_running()?;
                    if started.elapsed() > START_TIMEOUT {
                        bail!(node.with_log_tail(
                            "the node did not acknowledge any message after starting"
                        ));
                    }
                    std::thread::sleep(Duration::from_millis(1));
                }
                wait
            }
        };
    std::thread::sleep(wait);
    load.ensure_running()?;
    node.ensure_running()
}

/// The working directory of a run. A given directory is always kept, a temporary one only when it
/// is needed for debugging.
pub(crate) enum RunDir {
    Given(PathBuf),
    Temporary(tempfile::TempDir),
}

impl RunDir {
    pub(crate) fn create(requested: Option<&Path>, prefix: &str) -> anyhow::Result<Self> {
        let Some(path) = requested else {
            let result = tempfile::Builder::new().prefix(prefix).tempdir();
            return Ok(Self::Temporary(
                result.context("cannot create a temporary directory")?,
            ));
        };
        fs::create_dir_all(path).with_context(|| format!("cannot create `{}`", path.display()))?;
        let mut entries =
            fs::read_dir(path).with_context(|| format!("cannot read `{}`", path.display()))?;
        // Output left by another run would be counted as delivered by this one.
        ensure!(
            entries.next().is_none(),
            "`{}` is not empty",
            path.display()
        );
        Ok(Self::Given(path.to_owned()))
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Given(path) => path,
            Self::Temporary(dir) => dir.path(),
        }
    }

    pub(crate) fn keep(self) -> PathBuf {
        match self {
            Self::Given(path) => path,
            Self::Temporary(dir) => dir.keep(),
        }
    }
}
