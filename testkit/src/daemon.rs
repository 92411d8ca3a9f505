//! A server's process with its folder; both go with their value, and with the process of the tests.

use std::{
    fs,
    net::TcpStream,
    os::unix::{fs::chown, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use tempfile::TempDir;

use crate::{process, wait_until};

/// How long a server may take to start, or to end. One that fails says so earlier; one on a machine with much to do needs a while.
pub(crate) const WITHIN: Duration = Duration::from_mins(5);

/// Ends the server and removes its files once its standard input closes, so that nothing is left behind even
/// when the test process is killed. `$1` is the folder, `$2` the signal that ends the server.
///
/// Its waiting is bounded, for in a container nobody may bury a process without a parent.
const WATCHDOG: &str = r#"cat >/dev/null
pid=$(cat "$1/pid" 2>/dev/null)
[ -n "$pid" ] && kill "-$2" "$pid" 2>/dev/null
i=0; while [ -n "$pid" ] && kill -0 "$pid" 2>/dev/null && [ $i -lt 100 ]; do
[ $i -eq 50 ] && kill -KILL "$pid" 2>/dev/null
sleep 0.1; i=$((i+1)); done
rm -rf "$1""#;

/// The server writes its own number down before it becomes the server: a test process that is killed in
/// between leaves nothing that the watchdog does not know.
const LAUNCH: &str = r#"echo $$ >pid && exec "$@""#;

/// What has to be known of a server to run it.
pub(crate) struct Program {
    /// What people call it.
    pub(crate) title: &'static str,
    /// The user that it runs as where the tests run as root, if it refuses to run as that.
    pub(crate) user: Option<&'static str>,
    /// Debian's package of it.
    pub(crate) package: &'static str,
    /// The signal that ends it at once and lets it give back what it holds of the system.
    pub(crate) end: &'static str,
}

impl Program {
    /// Finds the folder that holds a program: the first of `places`, else of `PATH`.
    ///
    /// # Panics
    /// If there is none; the message names the package.
    pub(crate) fn find(&self, name: &str, places: impl IntoIterator<Item = PathBuf>) -> PathBuf {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut all = places.into_iter().chain(std::env::split_paths(&path));
        let found = all.find(|bin| bin.join(name).exists());
        found.unwrap_or_else(|| panic!("{}", self.missing()))
    }

    fn missing(&self) -> String {
        format!(
            "{} is not installed; on Debian: apt-get install {}",
            self.title, self.package
        )
    }

    /// Returns the ids of the server's user and group, if it has to be another than that of the tests.
    fn owner(&self) -> Option<(u32, u32)> {
        let name = self.user.filter(|_| process::is_root())?;
        Some(process::user(name).unwrap_or_else(|| panic!("{}", self.missing())))
    }
}

pub(crate) struct Daemon {
    program: &'static Program,
    folder: TempDir,
    owner: Option<(u32, u32)>,
    server: Option<Child>,
    watchdog: Child,
}

impl Daemon {
    /// Makes the folder, and starts nothing yet.
    pub(crate) fn new(program: &'static Program) -> Self {
        let folder = tempfile::Builder::new()
            .prefix(&format!("hermod-{}-", program.title.to_lowercase()))
            .tempdir()
            .expect("a temporary folder can be made");
        let watchdog = Command::new("sh")
            .args(["-c", WATCHDOG, "watchdog"])
            .arg(folder.path())
            .arg(program.end)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .expect("`sh` can be run");
        let daemon = Self {
            program,
            folder,
            owner: program.owner(),
            server: None,
            watchdog,
        };
        daemon.give(daemon.folder());
        daemon
    }

    /// Returns the folder of the server's own.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Gives a file to the user that the server runs as.
    pub(crate) fn give(&self, path: &Path) {
        if let Some((user, group)) = self.owner {
            chown(path, Some(user), Some(group)).expect("root may give a file away");
        }
    }

    /// Returns a command that runs in the folder, as the server's user.
    pub(crate) fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        // MariaDB, when it starts, removes the temporary tables of every server that shares the place for them.
        command
            .current_dir(self.folder())
            .env("TMPDIR", self.folder())
            .process_group(0);
        if let Some((user, group)) = self.owner {
            command.uid(user).gid(group);
        }
        command
    }

    /// Starts the server and waits until it is ready.
    pub(crate) fn launch(
        &mut self,
        program: &Path,
        arguments: &[String],
        mut ready: impl FnMut() -> bool,
    ) {
        let log = self.folder().join("server.log");
        let out = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(&log)
            .expect("the log can be opened");
        let errors = out.try_clone().expect("an open file can be shared");
        let mut server = self
            .command("sh")
            .args(["-c", LAUNCH, "launch"])
            .arg(program)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(errors)
            .spawn()
            .expect("`sh` can be run");
        let title = self.program.title;
        let failure = || {
            let text = fs::read(&log).unwrap_or_default();
            format!("{title} does not start: {}", String::from_utf8_lossy(&text))
        };
        wait_until(
            WITHIN,
            || {
                let ended = server.try_wait().expect("the server is a child of ours");
                assert!(ended.is_none(), "{}", failure());
                ready()
            },
            failure,
        );
        self.server = Some(server);
    }

    /// Kills the server and all of its children with SIGKILL, as a crash would.
    pub(crate) fn kill(&mut self) {
        let Some(mut server) = self.server.take() else {
            return;
        };
        // Stopped first, so that it cannot replace a child between the listing and the kill.
        process::signal("STOP", &[server.id()]);
        let mut processes = process::children(server.id());
        processes.push(server.id());
        process::signal("KILL", &processes);
        self.bury(&mut server);
        wait_until(
            WITHIN,
            || processes.iter().all(|id| !process::is_running(*id)),
            || format!("killed processes of {} do not end", self.program.title),
        );
    }

    /// Sends the server a signal.
    pub(crate) fn signal(&self, name: &str) {
        if let Some(server) = &self.server {
            process::signal(name, &[server.id()]);
        }
    }

    /// Ends the server as its administrator would, and waits until it has.
    pub(crate) fn end(&mut self) {
        self.signal("TERM");
        if let Some(mut server) = self.server.take() {
            self.bury(&mut server);
        }
    }

    /// Its number may be another's soon, which the watchdog must not end.
    fn bury(&self, server: &mut Child) {
        server.wait().expect("the server was a child of ours");
        fs::remove_file(self.folder().join("pid")).ok();
    }
}

/// Returns whether somebody takes connections at a port of 127.0.0.1. A server opens its ports one after the other, and is ready
/// when it listens at all of them.
pub(crate) fn listens(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).is_ok()
}

/// Runs a command that prepares a server's folder, to its end.
pub(crate) fn prepare(command: &mut Command) {
    let output = command.output().expect("the server's programs can be run");
    let (out, errors) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    let name = command.get_program().to_string_lossy();
    assert!(output.status.success(), "{name}: {out}{errors}");
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if let Some(mut server) = self.server.take() {
            process::signal(self.program.end, &[server.id()]);
            self.bury(&mut server);
        }
        drop(self.watchdog.stdin.take());
        self.watchdog.wait().ok();
    }
}
