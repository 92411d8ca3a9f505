//! Standard error and standard output of this process. A node writes to them through queues; commands write directly.

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    io::{self, Write},
    panic::PanicHookInfo,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use prometheus::{
    IntCounter, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};

use super::{json_line, queue::LineQueue, timestamp};
use crate::console::bars::AboveBars;

/// Maximum bytes queued for standard error (I9).
const STDERR_BYTES: usize = 8 << 20;

/// Maximum bytes queued for standard output, which only carries the startup banner.
const STDOUT_BYTES: usize = 1 << 20;

/// How long an exiting node waits for the reader of standard error.
const EXIT_DEADLINE: Duration = Duration::from_secs(2);

/// How long to wait for the banner to be written, or for a panic message that may precede an abort.
const BRIEF_DEADLINE: Duration = Duration::from_millis(250);

struct OutputQueues {
    stderr: LineQueue,
    stdout: LineQueue,
}

static QUEUES: OnceLock<OutputQueues> = OnceLock::new();

/// Whether drop notices and panics are written as JSON, like the rest of the log.
static IS_JSON: AtomicBool = AtomicBool::new(false);

/// Flushes the queues on drop, including when the main thread panics.
#[must_use = "the queues are flushed when this guard is dropped"]
pub struct FlushOnExit;

impl Drop for FlushOnExit {
    fn drop(&mut self) {
        if let Some(queues) = QUEUES.get() {
            queues.stdout.flush(BRIEF_DEADLINE);
            queues.stderr.flush(EXIT_DEADLINE);
        }
    }
}

/// Starts the queues. From then on, no thread blocks on a slow log reader (I13).
pub fn start_queues() -> io::Result<()> {
    let notice = |dropped: u64| {
        let message = format!(
            "dropped {dropped} log lines because standard error was blocked or not writable"
        );
        format_line("WARN", &message)
    };
    let banner_notice = |dropped: u64| format!("({dropped} lines dropped)");
    let queues = OutputQueues {
        stderr: LineQueue::start("stderr", AboveBars, STDERR_BYTES, Box::new(notice))?,
        stdout: LineQueue::start(
            "stdout",
            io::stdout(),
            STDOUT_BYTES,
            Box::new(banner_notice),
        )?,
    };
    if QUEUES.set(queues).is_ok() {
        // The default hook writes to standard error from the thread that panics.
        std::panic::set_hook(Box::new(log_panic));
    }
    Ok(())
}

pub(super) fn set_json(is_json: bool) {
    IS_JSON.store(is_json, Ordering::Relaxed);
}

/// Returns whether standard error carries JSON lines.
pub fn writes_json() -> bool {
    IS_JSON.load(Ordering::Relaxed)
}

/// Formats a line without `tracing`, which may be the source of the panic and whose filter must not
/// suppress it.
fn format_line(level: &str, message: &str) -> String {
    if writes_json() {
        let mut line = json_line(level, message);
        line["target"] = "hermod".into();
        return line.to_string();
    }
    format!("{} {level:>5} hermod: {message}", timestamp())
}

fn log_panic(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let mut message = format!("thread '{}' {panic}", thread.name().unwrap_or("unnamed"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        message += &format!("\n{backtrace}");
    }
    if let Some(queues) = QUEUES.get() {
        let line = format_line("ERROR", &message) + "\n";
        queues.stderr.push(line.into_bytes());
        queues.stderr.flush_unless_stalled(BRIEF_DEADLINE);
    }
}

/// Queues a line for standard output. Returns `false` if this process has no queues.
pub fn queue_for_stdout(text: &str) -> bool {
    let Some(queues) = QUEUES.get() else {
        return false;
    };
    queues.stdout.push(format!("{text}\n").into_bytes());
    // Ensures that the banner is printed by the time "ready" is logged.
    queues.stdout.flush_unless_stalled(BRIEF_DEADLINE);
    true
}

/// Writer for standard error. Each write must consist of whole lines.
pub(crate) struct StderrWriter;

impl Write for StderrWriter {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        match QUEUES.get() {
            Some(queues) => queues.stderr.push(lines.to_vec()),
            // There is nowhere to report a failure to write to standard error.
            None => drop(AboveBars.write_all(lines)),
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads the number of dropped lines at each scrape.
struct DroppedLines(IntCounter);

impl DroppedLines {
    fn counter() -> prometheus::Result<IntCounter> {
        IntCounter::new(
            "hermod_stderr_dropped_lines_total",
            "Log lines dropped because standard error was blocked or not writable",
        )
    }
}

impl Collector for DroppedLines {
    fn desc(&self) -> Vec<&Desc> {
        self.0.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let (Some(queues), Ok(counter)) = (QUEUES.get(), Self::counter()) else {
            return Vec::new();
        };
        counter.inc_by(queues.stderr.dropped_total());
        counter.collect()
    }
}

/// Adds the number of dropped log lines to the metrics.
pub fn register_metrics(registry: &Registry) -> prometheus::Result<()> {
    registry.register(Box::new(DroppedLines(DroppedLines::counter()?)))
}

/// Prints a line to standard error.
pub fn error_line(text: impl AsRef<str>) {
    let line = format!("{}\n", text.as_ref());
    // There is nowhere to report a failure to write to standard error.
    drop(StderrWriter.write_all(line.as_bytes()));
}
