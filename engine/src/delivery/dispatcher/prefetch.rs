//! Reads ahead in the buffer while a chunk is being evaluated. If steps inspect payloads, the JSON
//! is parsed here too: parsing costs about as much as most steps, and can run on another core in
//! parallel.

use std::time::Instant;

use tokio::sync::mpsc;

use super::{CHUNK_LIMIT, GraphVersions, TURN, chunk_size::ChunkSizer};
use crate::{
    buffer::{BufferEntry, BufferRead, BufferReadError, BufferReader},
    dead_letter::crash_guard::CrashWatch,
    primitives::{stop::StopReason, tasks::TaskGroup},
};

/// The dispatcher's source of chunks.
pub(crate) enum ChunkPrefetcher {
    /// Reads the buffer directly, when no step inspects payloads.
    Direct(BufferReader, ChunkSizer),
    /// A task that keeps one chunk queued and reads at most one more (I9). It ends when the
    /// receiver is dropped.
    Task(mpsc::Receiver<Result<BufferRead, BufferReadError>>),
}

impl ChunkPrefetcher {
    pub(crate) fn new(
        reader: BufferReader,
        versions: GraphVersions,
        crash_watch: Option<CrashWatch>,
    ) -> Self {
        if !versions.may_take_long() {
            return Self::Direct(reader, ChunkSizer::default());
        }
        let (sender, chunks) = mpsc::channel(1);
        TaskGroup::new().spawn("ahead", async move {
            tokio::select! {
                () = prefetch(reader, &versions, crash_watch.as_ref(), &sender) => {}
                () = sender.closed() => {}
            }
        });
        Self::Task(chunks)
    }

    /// Returns the next chunk of the buffer.
    ///
    /// # Cancel safety
    /// No messages are skipped if the future is dropped.
    pub(super) async fn next(&mut self) -> Result<BufferRead, StopReason> {
        match self {
            Self::Direct(reader, sizer) => Ok(sizer.read(reader, CHUNK_LIMIT.messages).await?),
            Self::Task(chunks) => match chunks.recv().await {
                Some(chunk) => Ok(chunk?),
                // This is never called after an error, so the task must have died.
                None => Err(StopReason::failed(
                    "the buffer prefetch task died. See stderr for details",
                )),
            },
        }
    }
}

/// Reads and forwards chunks until an error occurs.
async fn prefetch(
    mut reader: BufferReader,
    versions: &GraphVersions,
    crash_watch: Option<&CrashWatch>,
    sender: &mpsc::Sender<Result<BufferRead, BufferReadError>>,
) {
    let mut sizer = ChunkSizer::default();
    loop {
        let mut chunk = sizer.read(&mut reader, CHUNK_LIMIT.messages).await;
        // Do not parse watched entries here: a crash could not be attributed to its record.
        let is_watched =
            |entry: &BufferEntry| crash_watch.is_some_and(|watch| watch.covers(entry.seq));
        if let Ok(BufferRead::Entries(entries)) = &mut chunk
            && !entries.first().is_some_and(is_watched)
        {
            parse_payloads(entries, versions).await;
        }
        let has_failed = chunk.is_err();
        if sender.send(chunk).await.is_err() || has_failed {
            return;
        }
    }
}

async fn parse_payloads(entries: &mut [BufferEntry], versions: &GraphVersions) {
    let mut slice_start = Instant::now();
    for entry in entries {
        let version = versions.for_seq(entry.seq);
        if version.is_some_and(|version| version.graph.reads_json(&entry.message)) {
            // Invalid JSON is reported by the step that needs it.
            drop(entry.message.payload.value());
        }
        if slice_start.elapsed() > TURN {
            tokio::task::yield_now().await;
            slice_start = Instant::now();
        }
    }
}
