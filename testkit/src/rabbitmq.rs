//! A RabbitMQ server of the test's own, and one that all tests of a binary share.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use tokio::sync::RwLock;

use crate::{
    daemon::{Daemon, Program, listens},
    free_port,
};

static PROGRAM: Program = Program {
    title: "RabbitMQ",
    user: None,
    package: "rabbitmq-server",
    end: "KILL",
};

/// Tells nodes of Erlang where others listen; the server asks for it before it starts.
static NAMES: Program = Program {
    title: "epmd",
    user: None,
    package: "rabbitmq-server",
    end: "KILL",
};

/// What lets programs of one owner speak to each other.
const COOKIE: &str = "hermod";

/// A running RabbitMQ with its own folder, without plugins, and with the user `guest` that it always has.
///
/// It starts in about ten seconds, nearly all of it work of the processor. [`RabbitMq::restart_softly`] takes one.
pub struct RabbitMq {
    daemon: Daemon,
    _names: Daemon,
    port: u16,
    names_port: u16,
    own_port: u16,
}

impl RabbitMq {
    /// Returns the server that all tests of a binary share; it is started at the first call and ends with the process of the
    /// tests, however that ends.
    ///
    /// A test that only uses it reads the lock, and has queues of its own. One that restarts it writes the lock, and is alone.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn shared() -> &'static RwLock<Self> {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<RwLock<RabbitMq>> =
            LazyLock::new(|| RwLock::new(RabbitMq::start()));
        &SERVER
    }

    /// Starts a server and waits until it takes connections.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start() -> Self {
        let names_port = free_port();
        let mut names = Daemon::new(&NAMES);
        let arguments = ["-address", "127.0.0.1", "-port", &names_port.to_string()];
        names.launch(
            &NAMES.find("epmd", []).join("epmd"),
            &arguments.map(str::to_owned),
            || listens(names_port),
        );
        let mut server = Self {
            daemon: Daemon::new(&PROGRAM),
            _names: names,
            port: free_port(),
            names_port,
            own_port: free_port(),
        };
        server.launch();
        server
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the server's address.
    pub fn url(&self) -> String {
        format!("amqp://127.0.0.1:{}", self.port)
    }

    /// Has the server run expressions of Erlang, and returns what the last of them is.
    ///
    /// # Panics
    /// If the server cannot be reached, or an expression fails.
    pub fn eval(&self, expressions: &str) -> String {
        // The server refuses a second caller of the same name.
        static CALLS: AtomicU32 = AtomicU32::new(0);
        let caller = format!(
            "test{}_{}",
            std::process::id(),
            CALLS.fetch_add(1, Ordering::Relaxed)
        );
        let mut call = Command::new("erl_call")
            .args(["-c", COOKIE, "-h", &caller, "-n", "rabbit@localhost", "-e"])
            .env("ERL_EPMD_PORT", self.names_port.to_string())
            .env("HOME", self.daemon.folder())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("`erl_call` can be run");
        let mut input = call.stdin.take().expect("it has an input");
        input
            .write_all(format!("{expressions}\n").as_bytes())
            .expect("it reads expressions");
        drop(input);
        let output = call.wait_with_output().expect("it ends");
        let (answer, errors) = (
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr),
        );
        let answer = answer.trim();
        let result = answer
            .strip_prefix("{ok, ")
            .and_then(|rest| rest.strip_suffix('}'));
        let result = result.filter(|_| output.status.success());
        result
            .unwrap_or_else(|| panic!("{expressions}: {answer}{errors}"))
            .to_owned()
    }

    /// Closes the connections of all clients.
    pub fn cut_connections(&self) {
        self.eval("[rabbit_networking:close_connection(P, \"cut\") || P <- rabbit_networking:connections()], ok.");
    }

    /// Ends the server in good order and starts it again, within its process: in about a second.
    pub fn restart_softly(&self) {
        self.eval("rabbit:stop(), ok = rabbit:start().");
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Starts the killed or running server again on the same port and data.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        let folder = self.daemon.folder().to_owned();
        let plugins = folder.join("plugins");
        fs::write(&plugins, "[].\n").expect("the list of plugins can be written");
        let at = |name: &str| folder.join(name).display().to_string();
        let port = self.port;
        let settings = [
            ("HOME", at("")),
            ("ERL_EPMD_ADDRESS", "127.0.0.1".to_owned()),
            ("ERL_EPMD_PORT", self.names_port.to_string()),
            ("RABBITMQ_NODENAME", "rabbit@localhost".to_owned()),
            ("RABBITMQ_NODE_IP_ADDRESS", "127.0.0.1".to_owned()),
            ("RABBITMQ_NODE_PORT", port.to_string()),
            ("RABBITMQ_DIST_PORT", self.own_port.to_string()),
            ("RABBITMQ_MNESIA_BASE", at("data")),
            ("RABBITMQ_LOG_BASE", at("log")),
            ("RABBITMQ_ENABLED_PLUGINS_FILE", at("plugins")),
            ("RABBITMQ_CONFIG_FILE", at("none")),
            ("RABBITMQ_CONF_ENV_FILE", "/dev/null".to_owned()),
            // Else a shell stands between us and the server.
            ("RUNNING_UNDER_SYSTEMD", "true".to_owned()),
            (
                "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
                format!("-setcookie {COOKIE} -kernel inet_dist_use_interface {{127,0,0,1}}"),
            ),
        ];
        let mut arguments: Vec<String> = settings
            .into_iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        arguments.push(program().display().to_string());
        self.daemon
            .launch(Path::new("/usr/bin/env"), &arguments, || listens(port));
    }
}

/// Returns the server's own program. The one that Debian puts into the `PATH` changes to another user.
fn program() -> PathBuf {
    let versions = fs::read_dir("/usr/lib/rabbitmq/lib");
    let versions = versions.into_iter().flatten().flatten();
    let places = versions.map(|version| version.path().join("sbin"));
    let name = "rabbitmq-server";
    PROGRAM.find(name, places).join(name)
}
