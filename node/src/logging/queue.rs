//! A bounded queue in front of standard error or standard output, so that a reader that stalls blocks one thread and nothing
//! else (I13).

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

/// The largest write that a pipe never interleaves with another writer's. Source: pipe(7), `PIPE_BUF`.
const ATOMIC_WRITE_BYTES: usize = 4096;

/// What a queued line costs beyond its text.
const LINE_OVERHEAD_BYTES: usize = 64;

/// How soon a full non-blocking descriptor is tried again.
const RETRY: Duration = Duration::from_millis(10);

/// Formats the line that reports how many lines are missing at its place.
pub(super) type DropNotice = Box<dyn Fn(u64) -> String + Send>;

/// Lines on their way to a stream. Clones share the queue.
#[derive(Clone)]
pub(super) struct LineQueue(Arc<Shared>);

struct Shared {
    capacity_bytes: usize,
    state: Mutex<State>,
    queued: Condvar,
    drained: Condvar,
}

#[derive(Default)]
struct State {
    entries: VecDeque<Entry>,
    bytes: usize,
    is_writing: bool,
    /// A flush has timed out, and no write has finished since.
    is_stalled: bool,
    dropped_total: u64,
}

enum Entry {
    Line(Vec<u8>),
    /// This many lines did not fit.
    Gap(u64),
}

/// What goes out in one write.
#[derive(Default)]
struct Chunk {
    /// Lines that are missing before the text.
    gap: u64,
    text: Vec<u8>,
    lines: u64,
}

impl LineQueue {
    /// Starts the thread that writes to `stream`. It runs as long as the process.
    pub(super) fn start(
        name: &str,
        stream: impl Write + Send + 'static,
        capacity_bytes: usize,
        notice: DropNotice,
    ) -> io::Result<Self> {
        let shared = Arc::new(Shared {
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
        // A line that is larger than the whole queue still passes when the queue is empty.
        if state.bytes == 0 || state.bytes + cost <= self.0.capacity_bytes {
            state.bytes += cost;
            state.entries.push_back(Entry::Line(line));
        } else {
            state.dropped_total += 1;
            match state.entries.back_mut() {
                Some(Entry::Gap(count)) => *count += 1,
                _ => state.entries.push_back(Entry::Gap(1)),
            }
        }
        if !state.is_writing {
            self.0.queued.notify_one();
        }
    }

    /// Waits until everything is written, for at most `deadline`.
    pub(super) fn flush(&self, deadline: Duration) {
        let is_busy = |state: &mut State| state.is_writing || !state.entries.is_empty();
        let drained = &self.0.drained;
        let waited = drained.wait_timeout_while(self.0.state(), deadline, is_busy);
        let (mut state, waited) = waited.unwrap_or_else(PoisonError::into_inner);
        state.is_stalled |= waited.timed_out();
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

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_to(&self, mut stream: impl Write, notice: &DropNotice) {
        // Lines that are lost and not yet reported, and whether a failed write may have left half a line.
        let (mut missing, mut is_torn) = (0, false);
        loop {
            let Chunk { gap, text, lines } = self.next_chunk();
            missing += gap;
            let mut head = String::new();
            if missing > 0 {
                head = format!("{}{}\n", if is_torn { "\n" } else { "" }, notice(missing));
            }
            let written = write_fully(&mut stream, head.as_bytes()).and_then(|()| {
                missing = 0;
                write_fully(&mut stream, &text)
            });
            // A closed pipe or a full disk costs these lines, and the next ones are tried again.
            is_torn = written.is_err();
            let mut state = self.state();
            state.is_stalled = false;
            if is_torn {
                missing += lines;
                state.dropped_total += lines;
            }
        }
    }

    fn next_chunk(&self) -> Chunk {
        let mut state = self.state();
        while state.entries.is_empty() {
            state.is_writing = false;
            self.drained.notify_all();
            let woken = self.queued.wait(state);
            state = woken.unwrap_or_else(PoisonError::into_inner);
        }
        state.is_writing = true;
        let mut chunk = Chunk::default();
        while let Some(entry) = state.entries.pop_front() {
            match entry {
                Entry::Gap(count) if chunk.lines == 0 => chunk.gap += count,
                Entry::Line(line)
                    if chunk.lines == 0 || chunk.text.len() + line.len() <= ATOMIC_WRITE_BYTES =>
                {
                    state.bytes -= line.len() + LINE_OVERHEAD_BYTES;
                    chunk.text.extend_from_slice(&line);
                    chunk.lines += 1;
                }
                later => {
                    state.entries.push_front(later);
                    break;
                }
            }
        }
        chunk
    }
}

/// Like `write_all`, and also for a descriptor that the parent process has made non-blocking.
fn write_fully(stream: &mut impl Write, mut text: &[u8]) -> io::Result<()> {
    while !text.is_empty() {
        match stream.write(text) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => text = &text[written..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => thread::sleep(RETRY),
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
    fn i13_a_stalled_reader_blocks_no_push_and_every_line_is_written_or_counted() {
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
