//! FerretDB servers for tests: dedicated, or shared by all tests in a binary. FerretDB implements
//! the MongoDB protocol on top of SQLite and is used because MongoDB itself is not packaged.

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
    daemon::{ServerDaemon, ServerProgram, is_listening},
    free_port,
};

pub use fake::FakeMongodb;
pub use frame::RawMongodbCommand;

/// Acknowledged writes survive without a graceful shutdown.
static PROGRAM: ServerProgram = ServerProgram {
    title: "FerretDB",
    user: None,
    package: "golang",
    stop_signal: "KILL",
};

/// A running FerretDB server with its own directory. Authentication is off unless it is started
/// with a user.
///
/// It does not support change streams, transactions, decimals or nested arrays.
pub struct FerretDbTestServer {
    daemon: ServerDaemon,
    port: u16,
    tls_port: u16,
    settings: Vec<String>,
}

impl FerretDbTestServer {
    /// Returns the server shared by all tests in a binary. It starts on first use and stops when
    /// the test process exits for any reason. Each test uses its own collections.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn shared() -> &'static Self {
        // Statics are never dropped, so the watchdog stops the server.
        static SERVER: LazyLock<FerretDbTestServer> = LazyLock::new(FerretDbTestServer::start);
        &SERVER
    }

    /// Starts a server and waits until it accepts commands.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn start() -> Self {
        Self::start_with(|_| Vec::new())
    }

    /// Starts a server that requires authentication and has one user in the `admin` database.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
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

    /// Starts a server that also has a TLS listener, using a PEM certificate and key.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn start_with_tls(certificate: &str, key: &str) -> Self {
        Self::start_with(|server| {
            for (name, text) in [("server.pem", certificate), ("server.key", key)] {
                fs::write(server.daemon.dir().join(name), text)
                    .expect("failed to write a TLS file");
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
            daemon: ServerDaemon::new(&PROGRAM),
            port: free_port(),
            tls_port: free_port(),
            settings: Vec::new(),
        };
        fs::create_dir(server.daemon.dir().join("data"))
            .expect("failed to create the data directory");
        server.settings = settings(&server);
        server.launch();
        server
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the server's address as `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the address of the TLS listener, for a server that was started with a certificate.
    pub fn tls_address(&self) -> String {
        format!("localhost:{}", self.tls_port)
    }

    /// Sends a BSON command document and returns the server's response.
    ///
    /// # Panics
    /// If the server does not respond.
    pub fn ask(&self, command: &[u8]) -> Vec<u8> {
        let response = send_command(self.port, command);
        response.unwrap_or_else(|error| panic!("FerretDB did not respond: {error}"))
    }

    /// Kills the server with SIGKILL, simulating a crash.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Restarts the server with the same ports and data.
    ///
    /// # Panics
    /// If it fails to start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    fn launch(&mut self) {
        let (port, tls_port) = (self.port, self.tls_port);
        let has_tls = self
            .settings
            .iter()
            .any(|setting| setting.starts_with("--listen-tls="));
        let defaults = [
            // Disable telemetry and listen on loopback only.
            "--telemetry=disable".to_owned(),
            "--debug-addr=-".to_owned(),
            format!("--listen-addr=127.0.0.1:{port}"),
            "--handler=sqlite".to_owned(),
            "--sqlite-url=file:data/".to_owned(),
            "--state-dir=.".to_owned(),
            "--log-level=error".to_owned(),
        ];
        let arguments: Vec<String> = defaults.into_iter().chain(self.settings.clone()).collect();
        let program = install_dir().join("ferretdb");
        self.daemon.launch(&program, &arguments, || {
            is_listening(port) && (!has_tls || is_listening(tls_port))
        });
    }
}

/// Sends a command with a minimal hand-written client, so that Hermod's writes are verified
/// independently of its own driver.
fn send_command(port: u16, command: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_mins(1)))?;
    frame::write(&mut stream, 1, 0, command)?;
    let (_, response) = frame::read(&mut BufReader::new(stream))?;
    Ok(response.body)
}

/// Returns the installation directory. `scripts/ferretdb` installs the server on first use.
fn install_dir() -> &'static Path {
    static INSTALL_DIR: LazyLock<PathBuf> = LazyLock::new(|| {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/ferretdb");
        let output = Command::new(script)
            .stdin(Stdio::null())
            .output()
            .expect("failed to run `scripts/ferretdb`");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
        String::from_utf8_lossy(&output.stdout).trim().into()
    });
    &INSTALL_DIR
}
