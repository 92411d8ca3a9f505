//! An MQTT server of the test's own, and one that all tests of a binary share.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::LazyLock,
};

use crate::{
    daemon::{Daemon, Program, WITHIN, listens},
    free_port, process, wait_until,
};

static PROGRAM: Program = Program {
    title: "Mosquitto",
    user: None,
    package: "mosquitto",
    end: "KILL",
};

/// Where the server writes what it keeps.
const STORE: &str = "mosquitto.db";

/// A running mosquitto with its own folder, which lets everybody in and otherwise has its stock settings.
pub struct Mosquitto {
    daemon: Daemon,
    port: u16,
}

impl Mosquitto {
    /// Returns the server that all tests of a binary share; it is started at the first call and ends with the process of the tests,
    /// however that ends. Each test has topics and clients of its own there.
    ///
    /// A test that kills a server or changes its settings starts one of its own.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn shared() -> &'static Self {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<Mosquitto> = LazyLock::new(Mosquitto::start);
        &SERVER
    }

    /// Starts a server and waits until it takes connections.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a server with persistence, for tests of restarts, and with further lines of its configuration file. It writes its sessions
    /// to disk when it ends and at [`Mosquitto::save`]: a crash loses what it has acknowledged since then.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_persistent(settings: &str) -> Self {
        Self::start_with(&format!(
            "persistence true\npersistence_location FOLDER/\n{settings}"
        ))
    }

    /// Starts a server with further lines of its configuration file. `FOLDER` stands for [`Mosquitto::folder`] in them.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_with(settings: &str) -> Self {
        Self::start_prepared(|_| settings.to_owned())
    }

    /// Starts a server whose files `prepare` writes into its folder; it returns further lines of the configuration file.
    ///
    /// # Panics
    /// If the server is not installed, or does not start.
    pub fn start_prepared(prepare: impl FnOnce(&Path) -> String) -> Self {
        let mut server = Self {
            daemon: Daemon::new(&PROGRAM),
            port: free_port(),
        };
        let settings = prepare(server.folder());
        let folder = server.folder().display().to_string();
        // `root` keeps it from changing to a user that may not read the folder.
        let text = format!(
            "listener {} 127.0.0.1\nallow_anonymous true\nuser root\n{}\n",
            server.port,
            settings.replace("FOLDER", &folder)
        );
        let file = server.folder().join("mosquitto.conf");
        fs::write(file, text).expect("the configuration can be written");
        server.launch();
        server
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the server's address.
    pub fn url(&self) -> String {
        format!("mqtt://127.0.0.1:{}", self.port)
    }

    /// Returns the server's folder.
    pub fn folder(&self) -> &Path {
        self.daemon.folder()
    }

    /// Publishes each line as a message with `mosquitto_pub`, an independent client, and returns once the server has confirmed all
    /// of them. `arguments` say where and how: `-t orders -q 1`.
    ///
    /// # Panics
    /// If the client fails.
    pub fn publish(&self, arguments: &[&str], lines: &str) {
        let mut client = self
            .client("mosquitto_pub", arguments)
            .arg("-l")
            .stdin(Stdio::piped())
            .spawn()
            .expect("`mosquitto_pub` can be run");
        let mut input = client.stdin.take().expect("it is piped");
        input.write_all(lines.as_bytes()).expect("it reads");
        drop(input);
        let ended = client.wait().expect("it is a child of ours");
        assert!(ended.success(), "mosquitto_pub {arguments:?}: {ended}");
    }

    /// Runs `mosquitto_sub`, an independent client, to its end, and returns what it prints.
    ///
    /// # Panics
    /// If the client fails.
    pub fn subscribe(&self, arguments: &[&str]) -> String {
        let output = self.client("mosquitto_sub", arguments).output();
        let output = output.expect("`mosquitto_sub` can be run");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success(),
            "mosquitto_sub {arguments:?}: {errors}"
        );
        String::from_utf8(output.stdout).expect("it prints text")
    }

    /// Runs `mosquitto_sub` until it prints the line `end`, and returns the lines before that.
    ///
    /// # Panics
    /// If the client ends earlier.
    pub fn listen(&self, arguments: &[&str], end: &str) -> Vec<String> {
        let mut client = self
            .client("mosquitto_sub", arguments)
            .stdout(Stdio::piped())
            .spawn()
            .expect("`mosquitto_sub` can be run");
        let output = BufReader::new(client.stdout.take().expect("it is piped"));
        let (mut lines, mut has_ended) = (Vec::new(), false);
        for line in output.lines() {
            let line = line.expect("it prints text");
            has_ended = line == end;
            if has_ended {
                break;
            }
            lines.push(line);
        }
        // It then takes its leave. Killed, it could take back what it has acknowledged last.
        process::signal("ALRM", &[client.id()]);
        client.wait().expect("it is a child of ours");
        assert!(
            has_ended,
            "mosquitto_sub {arguments:?} has ended before `{end}`"
        );
        lines
    }

    fn client(&self, name: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program(name));
        command
            .args(["-h", "127.0.0.1", "-p", &self.port.to_string()])
            .args(arguments)
            .stdin(Stdio::null());
        command
    }

    /// Has the server write down what it keeps, and waits until it has.
    ///
    /// # Panics
    /// If it does not.
    pub fn save(&self) {
        let store = self.folder().join(STORE);
        // It writes a new file and puts it in the place of the old one.
        fs::remove_file(&store).ok();
        self.daemon.signal("USR1");
        let failure = || "mosquitto does not write its store".to_owned();
        wait_until(WITHIN, || store.exists(), failure);
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Ends the server as its administrator would: it writes down what it keeps.
    pub fn end(&mut self) {
        self.daemon.end();
    }

    /// Starts the server again, on the same port and files.
    ///
    /// # Panics
    /// If it does not start.
    pub fn launch(&mut self) {
        let arguments = ["-c".to_owned(), "mosquitto.conf".to_owned()];
        let port = self.port;
        self.daemon
            .launch(&program("mosquitto"), &arguments, || listens(port));
    }
}

/// Debian's server stands where only root's `PATH` leads.
fn program(name: &str) -> PathBuf {
    PROGRAM.find(name, ["/usr/sbin".into()]).join(name)
}
