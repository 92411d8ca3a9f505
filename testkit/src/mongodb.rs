//! A FerretDB of the test's own, and one that all tests of a binary share. It speaks MongoDB's protocol and keeps documents in
//! SQLite; there is no package of MongoDB itself.

mod fake;
mod frame;

use std::{
    fs,
    io::{self, BufReader},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::LazyLock,
    time::Duration,
};

use crate::{
    daemon::{Daemon, Program, listens},
    free_port,
};

pub use fake::FakeMongodb;
pub use frame::MongodbCommand;

/// It keeps what it has confirmed without an orderly end.
static PROGRAM: Program = Program {
    title: "FerretDB",
    user: None,
    package: "golang",
    end: "KILL",
};

/// A running FerretDB with its own folder, which lets everybody in unless it is started with a user.
///
/// It has no change streams, no transactions, no decimal numbers and no lists within lists.
pub struct FerretDb {
    daemon: Daemon,
    port: u16,
    tls_port: u16,
    settings: Vec<String>,
}

impl FerretDb {
    /// Returns the server that all tests of a binary share; it is started at the first call and ends with the process of the
    /// tests, however that ends. Each test has collections of its own there.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn shared() -> &'static Self {
        // Not dropped, as no static is: the watchdog ends it.
        static SERVER: LazyLock<FerretDb> = LazyLock::new(FerretDb::start);
        &SERVER
    }

    /// Starts a server and waits until it takes commands.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start() -> Self {
        Self::start_with(|_| Vec::new())
    }

    /// Starts a server that knows one user, of the database `admin`, and lets in nobody else.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_with_user(name: &str, password: &str) -> Self {
        Self::start_with(|_| {
            vec![
                "--test-enable-new-auth".to_owned(),
                "--setup-database=admin".to_owned(),
                format!("--setup-username={name}"),
                format!("--setup-password={password}"),
            ]
        })
    }

    /// Starts a server that also speaks TLS, with a certificate and its key in PEM.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_with_tls(certificate: &str, key: &str) -> Self {
        Self::start_with(|server| {
            for (name, text) in [("server.pem", certificate), ("server.key", key)] {
                fs::write(server.daemon.folder().join(name), text).expect("a file can be written");
            }
            vec![
                format!("--listen-tls=127.0.0.1:{}", server.tls_port),
                "--listen-tls-cert-file=server.pem".to_owned(),
                "--listen-tls-key-file=server.key".to_owned(),
            ]
        })
    }

    fn start_with(settings: impl FnOnce(&Self) -> Vec<String>) -> Self {
        let mut server = Self {
            daemon: Daemon::new(&PROGRAM),
            port: free_port(),
            tls_port: free_port(),
            settings: Vec::new(),
        };
        fs::create_dir(server.daemon.folder().join("data")).expect("a folder can be made");
        server.settings = settings(&server);
        server.launch();
        server
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns its address, `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the address under which a server that was started with a certificate speaks TLS.
    pub fn tls_address(&self) -> String {
        format!("localhost:{}", self.tls_port)
    }

    /// Sends a command, a document of BSON, and returns the server's answer.
    ///
    /// # Panics
    /// If there is no answer.
    pub fn ask(&self, command: &[u8]) -> Vec<u8> {
        let answer = ask(self.port, command);
        answer.unwrap_or_else(|error| panic!("FerretDB does not answer: {error}"))
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Starts the killed or running server again on the same ports and data.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        let (port, tls_port) = (self.port, self.tls_port);
        let has_tls = self
            .settings
            .iter()
            .any(|each| each.starts_with("--listen-tls="));
        let fixed = [
            // It reports to nobody, and listens on this machine only.
            "--telemetry=disable".to_owned(),
            "--debug-addr=-".to_owned(),
            format!("--listen-addr=127.0.0.1:{port}"),
            "--handler=sqlite".to_owned(),
            "--sqlite-url=file:data/".to_owned(),
            "--state-dir=.".to_owned(),
            "--log-level=error".to_owned(),
        ];
        let arguments: Vec<String> = fixed.into_iter().chain(self.settings.clone()).collect();
        let program = installation().join("ferretdb");
        self.daemon.launch(&program, &arguments, || {
            listens(port) && (!has_tls || listens(tls_port))
        });
    }
}

/// Speaks the protocol by hand: what Hermod has written is read by something else than its own client.
fn ask(port: u16, command: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_mins(1)))?;
    frame::write(&mut stream, 1, 0, command)?;
    let (_, answer) = frame::read(&mut BufReader::new(stream))?;
    Ok(answer.body)
}

/// Returns where the server is; the project's script installs it at the first call.
fn installation() -> &'static Path {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/ferretdb");
        let output = Command::new(script)
            .stdin(Stdio::null())
            .output()
            .expect("`scripts/ferretdb` can be run");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
        String::from_utf8_lossy(&output.stdout).trim().into()
    });
    &FOLDER
}
