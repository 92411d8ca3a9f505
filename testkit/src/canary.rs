//! An application that runs beside a CDC test and fails it if Hermod harms the source (I11).
//!
//! In every round it runs write statements on each table, and reads the server's lock views. The statements match no row: they
//! take a writer's table locks and pass the server's checks, and add no change that the test would have to expect. Row locks
//! are found in the lock views.

mod mysql;
mod postgres;

use std::{
    collections::{BTreeSet, HashMap},
    ffi::OsString,
    process::{Command, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    thread::{self, JoinHandle},
    time::Duration,
};

/// Pause between two rounds.
const PAUSE: Duration = Duration::from_millis(250);
/// DDL has to wait for any reader. It counts as blocked once the same wait for Hermod is seen in this many rounds in a row.
const WAITING_ROUNDS_MAX: u32 = 16;

/// A running canary. Dropping it runs a last round, and panics if Hermod has harmed the application.
pub struct Canary {
    requests: Option<Sender<Sender<Vec<String>>>>,
    thread: Option<JoinHandle<()>>,
}

/// What a round has seen.
#[derive(Default)]
struct Observations {
    /// Statements that failed, and locks of Hermod's that conflict with writers.
    harm: Vec<String>,
    /// Sessions that wait for a read lock of Hermod's.
    waits: Vec<String>,
}

impl Observations {
    /// Sorts the lines of a client's output by their prefix.
    fn read(output: &str) -> Self {
        let marked = |mark: &str| {
            let lines = output.lines().filter_map(|line| line.split_once(mark));
            lines.map(|(_, text)| text.to_owned()).collect()
        };
        Self {
            harm: marked("HARM: "),
            waits: marked("WAIT: "),
        }
    }
}

/// The command line of a server's own client.
struct Client {
    program: OsString,
    arguments: Vec<OsString>,
}

impl Client {
    fn of(command: &Command) -> Self {
        Self {
            program: command.get_program().to_owned(),
            arguments: command.get_args().map(ToOwned::to_owned).collect(),
        }
    }

    /// Runs the client, and returns its output and its errors.
    fn run(&self, more: &[&str]) -> (String, String) {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).args(more);
        let output = command.stdin(Stdio::null()).output();
        let output = output.expect("the server's client can be run");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (text(&output.stdout), text(&output.stderr))
    }
}

impl Canary {
    pub(crate) fn postgres(client: &Command, schema: &str) -> Self {
        let (client, schema) = (Client::of(client), schema.to_owned());
        Self::start(move || postgres::round(&client, &schema))
    }

    pub(crate) fn mysql(client: &Command, database: &str, is_mariadb: bool) -> Self {
        let (client, database) = (Client::of(client), database.to_owned());
        if is_mariadb {
            mysql::install_lock_view(&client);
        }
        Self::start(move || mysql::round(&client, &database, is_mariadb))
    }

    fn start(round: impl Fn() -> Observations + Send + 'static) -> Self {
        let (requests, requested) = channel();
        Self {
            requests: Some(requests),
            thread: Some(thread::spawn(move || watch(&round, &requested))),
        }
    }

    /// Runs one more round, and returns the harm that was seen since the last call. For tests that cause it on purpose.
    pub fn take_harm(&self) -> Vec<String> {
        let (reply, replied) = channel();
        if let Some(requests) = &self.requests {
            requests.send(reply).ok();
        }
        let harm = replied.recv();
        harm.unwrap_or_else(|_| vec!["the canary has died".to_owned()])
    }
}

fn watch(round: &impl Fn() -> Observations, requested: &Receiver<Sender<Vec<String>>>) {
    let (mut harm, mut waits) = (BTreeSet::new(), HashMap::<String, u32>::new());
    loop {
        let reply = match requested.recv_timeout(PAUSE) {
            Ok(reply) => Some(reply),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let seen = round();
        harm.extend(seen.harm);
        let count = |wait: String| {
            let rounds = waits.get(&wait).map_or(1, |rounds| rounds + 1);
            (wait, rounds)
        };
        waits = seen.waits.into_iter().map(count).collect();
        let long = waits.iter().filter(|(_, n)| **n >= WAITING_ROUNDS_MAX);
        harm.extend(long.map(|(wait, _)| wait.clone()));
        if let Some(reply) = reply {
            let all = std::mem::take(&mut harm);
            reply.send(all.into_iter().collect()).ok();
        }
    }
}

impl Drop for Canary {
    fn drop(&mut self) {
        let harm = self.take_harm();
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
        assert!(
            harm.is_empty() || thread::panicking(),
            "I11: the source's application was harmed: {harm:#?}"
        );
    }
}
