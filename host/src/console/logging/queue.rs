//! A bounded queue in front of standard error or standard output, so that a stalled reader blocks
//! only the writer thread (I13).

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

/// The largest write that a pipe never interleaves with another writer's. Source: pipe(7), `PIPE_BUF`.
const ATOMIC_WRITE_BYTES: usize = 4096;

/// Memory overhead of a queued line, in addition to its text.
const LINE_OVERHEAD_BYTES: usize = 64;

/// Delay before retrying a full non-blocking descriptor.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Formats the notice that replaces a run of dropped lines.
pub(super) type DropNotice = Box<dyn Fn(u64) -> String + Send>;

/// A queue of lines to write to a stream. Clones share the queue.
#[derive(Clone)]
pub(super) struct LineQueue(Arc<LineQueueInner>);

struct LineQueueInner {
    capacity_bytes: usize,
    state: Mutex<LineQueueState>,
    queued: Condvar,
    drained: Condvar,
}

#[derive(Default)]
struct LineQueueState {
    entries: VecDeque<LineQueueEntry>,
    bytes: usize,
    is_writing: bool,
    /// A flush has timed out, and no write has finished since.
    is_stalled: bool,
    dropped_total: u64,
}

enum LineQueueEntry {
    Line(Vec<u8>),
    /// Number of lines dropped because the queue was full.
    Gap(u64),
}

/// The lines sent in one write.
#[derive(Default)]
struct LineChunk {
    /// Number of lines dropped before `text`.
    gap: u64,
    text: Vec<u8>,
    lines: u64,
}

impl LineQueue {
    /// Starts the thread that writes to `stream`. It runs for the lifetime of the process.
    pub(super) fn start(
        name: &str,
        stream: impl Write + Send + 'static,
        capacity_bytes: usize,
        notice: DropNotice,
    ) -> io::Result<Self> {
        let shared = Arc::new(LineQueueInner {
            capacity_bytes,
            state: Mutex::default(),
            queued: Condvar::new(),
            drained: Condvar::new(),
        });
        let writer = shared.clone();
        thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || writer.write_to(stream, &notice))?;
        Ok(Self(shared))
    }

    /// Queues a line with its line break, or drops and counts it if the queue is full (I9). Never waits for the stream.
    pub(super) fn push(&self, line: Vec<u8>) {
        let cost = line.len() + LINE_OVERHEAD_BYTES;
        let mut state = self.0.state();
        // An empty queue accepts a line even if it exceeds the capacity.
        if state.bytes == 0 || state.bytes + cost <= self.0.capacity_bytes {
            state.bytes += cost;
            state.entries.push_back(LineQueueEntry::Line(line));
        } else {
            state.dropped_total += 1;
            match state.entries.back_mut() {
                Some(LineQueueEntry::Gap(count)) => *count += 1,
                _ => state.entries.push_back(LineQueueEntry::Gap(1)),
            }
        }
        if !state.is_writing {
            self.0.queued.notify_one();
        }
    }

    /// Waits until everything is written, for at most `deadline`.
    pub(super) fn flush(&self, deadline: Duration) {
        let is_busy = |state: &mut LineQueueState| state.is_writing || !state.entries.is_empty();
        let drained = &self.0.drained;
        let wait = drained.wait_timeout_while(self.0.state(), deadline, is_busy);
        let (mut state, wait) = wait.unwrap_or_else(PoisonError::into_inner);
        state.is_stalled |= wait.timed_out();
    }

    /// Like [`flush`](Self::flush), but returns at once if the reader is known to be stalled.
    pub(super) fn flush_unless_stalled(&self, deadline: Duration) {
        let is_stalled = self.0.state().is_stalled;
        if !is_stalled {
            self.flush(deadline);
        }
    }

    /// Returns how many lines were dropped since the start.
    pub(super) fn dropped_total(&self) -> u64 {
        self.0.state().dropped_total
    }
}

impl LineQueueInner {
    fn state(&self) -> MutexGuard<'_, LineQueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_to(&self, mut stream: impl Write, notice: &DropNotice) {
        // Dropped lines not yet reported, and whether a failed write may have left a partial line.
        let (mut unreported, mut is_torn) = (0, false);
        loop {
            let LineChunk { gap, text, lines } = self.next_chunk();
            unreported += gap;
            let mut prefix = String::new();
            if unreported > 0 {
                prefix = format!(
                    "{}{}\n",
                    if is_torn { "\n" } else { "" },
                    notice(unreported)
                );
            }
            let written = write_fully(&mut stream, prefix.as_bytes()).and_then(|()| {
                unreported = 0;
                write_fully(&mut stream, &text)
            });
            // On a closed pipe or a full disk these lines are lost, but later ones are still
            // attempted.
            is_torn = written.is_err();
            let mut state = self.state();
            state.is_stalled = false;
            if is_torn {
                unreported += lines;
                state.dropped_total += lines;
            }
        }
    }

    fn next_chunk(&self) -> LineChunk {
        let mut state = self.state();
        while state.entries.is_empty() {
            state.is_writing = false;
            self.drained.notify_all();
            let woken = self.queued.wait(state);
            state = woken.unwrap_or_else(PoisonError::into_inner);
        }
        state.is_writing = true;
        let mut chunk = LineChunk::default();
        while let Some(entry) = state.entries.pop_front() {
            match entry {
                LineQueueEntry::Gap(count) if chunk.lines == 0 => chunk.gap += count,
                LineQueueEntry::Line(line)
                    if chunk.lines == 0 || chunk.text.len() + line.len() <= ATOMIC_WRITE_BYTES =>
                {
                    state.bytes -= line.len() + LINE_OVERHEAD_BYTES;
                    chunk.text.extend_from_slice(&line);
                    chunk.lines += 1;
                }
                next_entry => {
                    state.entries.push_front(next_entry);
                    break;
                }
            }
        }
        chunk
    }
}

/// Like `write_all`, but also handles a descriptor that the parent process has made non-blocking.
fn write_fully(stream: &mut impl Write, mut text: &[u8]) -> io::Result<()> {
    while !text.is_empty() {
        match stream.write(text) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => text = &text[written..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => thread::sleep(RETRY_DELAY),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    fn queue_to(stream: io::PipeWriter) -> LineQueue {
        let notice = Box::new(|count| format!("dropped {count}"));
        LineQueue::start("test", stream, 1 << 16, notice).unwrap()
    }

    #[test]
    fn i13_stalled_reader_never_blocks_and_lines_are_written_or_counted() {
        const LINES: u64 = 20_000;
        let (reader, writer) = io::pipe().unwrap();
        let queue = queue_to(writer);
        for number in 0..LINES {
            queue.push(format!("{number:0100}\n").into_bytes());
        }
        queue.flush(Duration::from_millis(10));
        let (mut next, mut reported) = (0, 0);
        let mut lines = BufReader::new(reader).lines();
        while next < LINES {
            let line = lines.next().unwrap().unwrap();
            if let Some(count) = line.strip_prefix("dropped ") {
                let count: u64 = count.parse().unwrap();
                (next, reported) = (next + count, reported + count);
            } else {
                assert_eq!(line.parse::<u64>().unwrap(), next);
                next += 1;
            }
        }
        assert!(reported > 0);
        assert_eq!((next, reported), (LINES, queue.dropped_total()));
    }

    #[test]
    fn lines_for_a_closed_pipe_are_counted() {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        let queue = queue_to(writer);
        for _ in 0..3 {
            queue.push(b"line\n".to_vec());
        }
        queue.flush(Duration::from_mins(1));
        assert_eq!(queue.dropped_total(), 3);
    }
}
