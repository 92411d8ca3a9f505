//! Reads on in the buffer while a chunk is evaluated. Where nodes look into payloads, their JSON is read on the way: that takes about as
//! long as what most nodes do with it, and another processor does it meanwhile.

use std::time::Instant;

use tokio::sync::mpsc;

use super::{CHUNK, TURN, Versions};
use crate::{
    buffer::{Entry, Found, ReadError, Reader},
    crash_guard::CrashWatch,
    stop::Stop,
    tasks::Tasks,
};

/// What the pass gets its chunks from.
pub(crate) enum Ahead {
    /// The buffer itself, where nobody looks into payloads.
    Buffer(Reader),
    Task(Task),
}

/// A task that is one chunk ahead, and another one while that waits (I9).
pub(crate) struct Task {
    found: mpsc::Receiver<Result<Found, ReadError>>,
    reading: Tasks,
}

impl Drop for Task {
    fn drop(&mut self) {
        self.reading.cancel();
    }
}

impl Ahead {
    pub(crate) fn of(reader: Reader, versions: Versions, crash_watch: Option<CrashWatch>) -> Self {
        if !versions.may_take_long() {
            return Self::Buffer(reader);
        }
        let (sender, found) = mpsc::channel(1);
        let reading = Tasks::new();
        let over = reading.cancelled().clone();
        reading.spawn("ahead", async move {
            tokio::select! {
                () = read(reader, (&versions, crash_watch.as_ref()), &sender) => {}
                () = over.cancelled() => {}
            }
        });
        Self::Task(Task { found, reading })
    }

    /// Returns what comes next in the buffer.
    ///
    /// # Cancel safety
    /// Dropping the future skips nothing.
    pub(super) async fn next(&mut self) -> Result<Found, Stop> {
        match self {
            Self::Buffer(reader) => Ok(reader.read(CHUNK).await?),
            Self::Task(task) => match task.found.recv().await {
                Some(found) => Ok(found?),
                // Behind an error nobody asks for more.
                None => Err(Stop::failed(
                    "the task that reads the buffer has died; see stderr",
                )),
            },
        }
    }
}

/// Hands on what it reads, until an error.
async fn read(
    mut reader: Reader,
    (versions, crash_watch): (&Versions, Option<&CrashWatch>),
    sender: &mpsc::Sender<Result<Found, ReadError>>,
) {
    loop {
        let mut found = reader.read(CHUNK).await;
        // A crash while parsing here could not be attributed to its record.
        let is_watched = |entry: &Entry| crash_watch.is_some_and(|watch| watch.covers(entry.seq));
        if let Ok(Found::Entries(entries)) = &mut found
            && !entries.first().is_some_and(is_watched)
        {
            read_json(entries, versions).await;
        }
        let is_over = found.is_err();
        if sender.send(found).await.is_err() || is_over {
            return;
        }
    }
}

async fn read_json(entries: &mut [Entry], versions: &Versions) {
    let mut turn = Instant::now();
    for entry in entries {
        let version = versions.of(entry.seq);
        if version.is_some_and(|version| version.graph.reads_json(&entry.message)) {
            // What is no JSON is told by the node that needs it.
            drop(entry.message.payload.value());
        }
        if turn.elapsed() > TURN {
            tokio::task::yield_now().await;
            turn = Instant::now();
        }
    }
}
