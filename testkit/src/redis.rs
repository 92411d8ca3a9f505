//! A Redis server of the test's own, and one that all tests of a binary share.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::LazyLock,
};

use crate::{
    daemon::{Daemon, Program},
    free_port,
};

/// It keeps what it has confirmed without an orderly end.
static PROGRAM: Program = Program {
    title: "Redis",
    user: None,
    package: "redis-server",
    end: "KILL",
};

/// A running Redis with its own folder and stock settings.
pub struct Redis {
    daemon: Daemon,
    port: u16,
    settings: Vec<String>,
}

impl Redis {
    /// Returns the server that all tests of a binary share; it is started at the first call and ends with the
    /// process of the tests, however that ends. Each test has keys of its own there.
    ///
    /// A test that kills a server or changes its settings starts one of its own.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn shared() -> &'static Self {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<Redis> = LazyLock::new(Redis::start);
        &SERVER
    }

    /// Starts a server and waits until it takes commands.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server that syncs its append-only file before each reply, for tests of crashes.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_durable() -> Self {
        Self::start_with(&[("appendonly", "yes"), ("appendfsync", "always")])
    }

    /// Starts a server with further settings, named as in `redis.conf`.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter();
        let mut redis = Self {
            daemon: Daemon::new(&PROGRAM),
            port: free_port(),
            settings: settings
                .flat_map(|(name, value)| [format!("--{name}"), (*value).to_owned()])
                .collect(),
        };
        redis.launch();
        redis
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns its address, `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Runs a command with `redis-cli`, an independent client, and returns the answer as it prints it for programs.
    ///
    /// # Panics
    /// If the server cannot be reached, or the command fails.
    pub fn cli(&self, arguments: &[&str]) -> String {
        let output = ask(&program("redis-cli"), self.port, arguments);
        let (answer, errors) = (
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr),
        );
        assert!(output.status.success(), "redis-cli: {answer}{errors}");
        answer.trim_end_matches('\n').to_owned()
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Starts the killed or stopped server again on the same port and files.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        // Its defaults come first, so that a test's own settings win.
        let fixed = [
            ("--port", self.port.to_string()),
            ("--bind", "127.0.0.1".to_owned()),
            ("--dir", self.daemon.folder().display().to_string()),
        ];
        let mut arguments: Vec<String> = fixed
            .into_iter()
            .flat_map(|(name, value)| [name.to_owned(), value])
            .collect();
        arguments.extend_from_slice(&self.settings);
        let (client, port) = (program("redis-cli"), self.port);
        self.daemon
            .launch(&program("redis-server"), &arguments, || {
                let answer = ask(&client, port, &["PING"]);
                // Whoever asks for a password is ready too.
                let text = String::from_utf8_lossy(&answer.stdout).into_owned()
                    + &String::from_utf8_lossy(&answer.stderr);
                text.starts_with("PONG") || text.contains("NOAUTH")
            });
    }
}

fn ask(client: &Path, port: u16, arguments: &[&str]) -> Output {
    Command::new(client)
        .args(["-h", "127.0.0.1", "-e", "-p", &port.to_string()])
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("`redis-cli` can be run")
}

fn program(name: &str) -> PathBuf {
    PROGRAM.find(name, []).join(name)
}
