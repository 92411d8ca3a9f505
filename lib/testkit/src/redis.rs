//! Redis servers for tests: dedicated, or shared by all tests in a binary.

mod deployment;

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::LazyLock,
};

use crate::{
    conda,
    daemon::{ServerDaemon, ServerProgram},
    free_port,
};

pub use deployment::RedisTestDeployment;

/// No graceful shutdown is needed to keep acknowledged writes.
static PROGRAM: ServerProgram = ServerProgram {
    title: "Redis",
    user: None,
    package: "redis-server",
    stop_signal: "KILL",
};

/// A running Redis server with its own directory and default settings.
pub struct RedisTestServer {
    daemon: ServerDaemon,
    binary: PathBuf,
    port: u16,
    settings: Vec<String>,
    /// Arguments that must come first: the configuration file of a sentinel.
    leading: Vec<String>,
}

impl RedisTestServer {
    /// Returns the server shared by all tests in a binary. It starts on first use and stops when
    /// the test process exits for any reason. Each test uses its own keys.
    ///
    /// A test that kills the server or changes its settings must start its own.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn shared() -> &'static Self {
        // Statics are never dropped, so the watchdog stops the server.
        static SERVER: LazyLock<RedisTestServer> = LazyLock::new(RedisTestServer::start);
        &SERVER
    }

    /// Starts a server and waits until it accepts commands.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server that syncs its append-only file before each reply, for crash tests.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start_durable() -> Self {
        Self::start_with(&[("appendonly", "yes"), ("appendfsync", "always")])
    }

    /// Starts a server with additional settings, named as in `redis.conf`.
    ///
    /// # Panics
    /// If the server is not installed or fails to start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        Self::start_binary(find_binary("redis-server"), settings)
    }

    /// Like [`start_with`](Self::start_with), for Redis 8. The test's name must contain `redis_8`.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn start_version_8(settings: &[(&str, &str)]) -> Self {
        Self::start_binary(conda::bin_dir("redis-8").join("redis-server"), settings)
    }

    fn start_binary(binary: PathBuf, settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter();
        let mut redis = Self {
            binary,
            daemon: ServerDaemon::new(&PROGRAM),
            port: free_port(),
            leading: Vec::new(),
            settings: settings
                .flat_map(|(name, value)| [format!("--{name}"), (*value).to_owned()])
                .collect(),
        };
        redis.launch();
        redis
    }

    /// Starts a sentinel with these lines in its configuration file.
    fn start_sentinel(configuration: &str) -> Self {
        let daemon = ServerDaemon::new(&PROGRAM);
        let file = daemon.dir().join("sentinel.conf");
        std::fs::write(&file, configuration).expect("failed to write the configuration");
        let leading = vec![file.display().to_string(), "--sentinel".to_owned()];
        let mut sentinel = Self {
            daemon,
            binary: find_binary("redis-server"),
            port: free_port(),
            settings: Vec::new(),
            leading,
        };
        sentinel.launch();
        sentinel
    }

    /// Like [`cli`](Self::cli), but returns `None` if the server is down or the command fails.
    pub fn try_cli(&self, arguments: &[&str]) -> Option<String> {
        let output = run_cli(&find_binary("redis-cli"), self.port, arguments);
        output
            .status
            .success()
            .then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the server's address as `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Runs a command with `redis-cli`, an independent client, and returns its raw output.
    ///
    /// # Panics
    /// If the server is unreachable or the command fails.
    pub fn cli(&self, arguments: &[&str]) -> String {
        let output = run_cli(&find_binary("redis-cli"), self.port, arguments);
        let (response, errors) = (
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr),
        );
        assert!(output.status.success(), "redis-cli: {response}{errors}");
        response.trim_end_matches('\n').to_owned()
    }

    /// Kills the server with SIGKILL, simulating a crash.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Restarts the server with the same port and files.
    ///
    /// # Panics
    /// If it fails to start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        // Defaults come first, so that the test's settings override them.
        let defaults = [
            ("--port", self.port.to_string()),
            ("--bind", "127.0.0.1".to_owned()),
            ("--dir", self.daemon.dir().display().to_string()),
        ];
        let mut arguments: Vec<String> = defaults
            .into_iter()
            .flat_map(|(name, value)| [name.to_owned(), value])
            .collect();
        arguments.extend_from_slice(&self.settings);
        arguments.splice(0..0, self.leading.iter().cloned());
        let (client, port) = (find_binary("redis-cli"), self.port);
        self.daemon.launch(&self.binary, &arguments, || {
            let response = run_cli(&client, port, &["PING"]);
            // A server that demands authentication is also ready.
            let text = String::from_utf8_lossy(&response.stdout).into_owned()
                + &String::from_utf8_lossy(&response.stderr);
            text.starts_with("PONG") || text.contains("NOAUTH")
        });
    }
}

fn run_cli(client: &Path, port: u16, arguments: &[&str]) -> Output {
    Command::new(client)
        .args(["-h", "127.0.0.1", "-e", "-p", &port.to_string()])
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("failed to run `redis-cli`")
}

fn find_binary(name: &str) -> PathBuf {
    PROGRAM.find(name, []).join(name)
}
