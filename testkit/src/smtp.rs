//! A mail server of the test's own.

use std::fs;

use tempfile::TempDir;

use crate::{
    daemon::{Daemon, Program, listens},
    free_port, pypi,
};

static PROGRAM: Program = Program {
    title: "aiosmtpd",
    user: None,
    package: "python3-venv",
    end: "KILL",
};

/// A running aiosmtpd, which takes every mail and keeps it in a file.
pub struct Smtp {
    _daemon: Daemon,
    port: u16,
    mails: TempDir,
}

impl Smtp {
    /// Starts one.
    ///
    /// # Panics
    /// If it cannot be installed, or does not start.
    pub fn start() -> Self {
        let mails = tempfile::tempdir().expect("a folder can be made");
        let (mut daemon, port) = (Daemon::new(&PROGRAM), free_port());
        let folder = mails.path().join("mails").display().to_string();
        let listen = format!("127.0.0.1:{port}");
        let handler = "aiosmtpd.handlers.Mailbox";
        let arguments = ["-n", "-l", &listen, "-c", handler, &folder].map(str::to_owned);
        daemon.launch(&pypi::program("aiosmtpd"), &arguments, || listens(port));
        Self {
            _daemon: daemon,
            port,
            mails,
        }
    }

    /// Returns its port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the mails that have come, as they came.
    ///
    /// # Panics
    /// If one cannot be read.
    pub fn mails(&self) -> Vec<String> {
        let Ok(folder) = fs::read_dir(self.mails.path().join("mails/new")) else {
            return Vec::new();
        };
        let read = |entry: std::io::Result<fs::DirEntry>| {
            let path = entry.expect("the folder can be read").path();
            fs::read_to_string(path).expect("mails are text")
        };
        folder.map(read).collect()
    }
}
