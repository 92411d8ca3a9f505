//! Shows progress on standard error: as bars on a terminal, and as occasional lines elsewhere.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, IsTerminal},
    time::{Duration, Instant},
};

use indicatif::{HumanBytes, HumanCount, ProgressBar, ProgressStyle};

use super::{bars, logging, output};

/// How often callers should update the display.
pub const REFRESH_INTERVAL: Duration = Duration::from_millis(200);

/// Interval between progress lines.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of tasks shown at once, so that they fit on a screen.
const TASKS_SHOWN_MAX: usize = 12;

const NAME_CHARS_MAX: usize = 200;

/// What a task's progress is measured in.
#[derive(Clone, Copy)]
pub enum ProgressUnit {
    Rows,
    Bytes,
}

/// The progress of one table or file.
pub struct TaskProgress {
    pub name: String,
    pub unit: ProgressUnit,
    pub done: u64,
    pub estimate: Option<u64>,
    pub is_finished: bool,
}

impl TaskProgress {
    /// Returns the estimate, unless it has proved too low.
    fn total(&self) -> Option<u64> {
        self.estimate
            .filter(|total| *total >= self.done.max(1) && !self.is_finished)
    }

    fn amount(&self) -> String {
        let done = match self.unit {
            ProgressUnit::Rows => count(self.done, "row"),
            ProgressUnit::Bytes => HumanBytes(self.done).to_string(),
        };
        match self.total() {
            Some(total) => format!("{done} ({}%)", self.done.saturating_mul(100) / total),
            None => done,
        }
    }

    /// Returns the name without control characters, which a terminal would execute.
    fn label(&self) -> String {
        output::truncate(&self.name, NAME_CHARS_MAX)
    }
}

/// Shows the tasks under way, and prints a line for each that finishes.
pub struct ProgressDisplay {
    /// The line below the bars. `None` if progress is shown as lines.
    footer: Option<ProgressBar>,
    bars: BTreeMap<String, ProgressBar>,
    finished: BTreeSet<String>,
    printed_at: Instant,
    /// The lines printed then, which are not repeated.
    printed: Vec<String>,
}

impl ProgressDisplay {
    /// Creates a display. Bars would garble data that shares the terminal.
    pub fn new(shares_terminal: bool) -> Self {
        let draws_bars = !shares_terminal
            && !logging::writes_json()
            && io::stderr().is_terminal()
            && std::env::var_os("TERM").is_some_and(|name| name != "dumb");
        Self {
            footer: draws_bars.then(|| bar("{spinner} {elapsed_precise} {wide_msg}")),
            bars: BTreeMap::new(),
            finished: BTreeSet::new(),
            printed_at: Instant::now(),
            printed: Vec::new(),
        }
    }

    /// Shows the tasks, and below their bars a summary. Returns whether they were printed as lines.
    pub fn update(&mut self, tasks: &[TaskProgress], summary: &str) -> bool {
        for task in tasks.iter().filter(|task| task.is_finished) {
            if self.finished.insert(task.name.clone()) {
                note(format!("{}: {}, done", task.label(), task.amount()));
            }
        }

        let mut active: Vec<_> = tasks.iter().filter(|task| !task.is_finished).collect();
        active.sort_by_key(|task| task.done == 0);
        active.truncate(TASKS_SHOWN_MAX);

        if let Some(footer) = &self.footer {
            footer.set_message(output::truncate(summary, NAME_CHARS_MAX));
            footer.tick();
            self.draw(&active);
        } else if self.printed_at.elapsed() >= LINE_INTERVAL {
            self.printed_at = Instant::now();
            let lines: Vec<_> = active
                .iter()
                .filter(|task| task.done > 0)
                .map(|task| format!("{}: {}", task.label(), task.amount()))
                .collect();
            for line in lines.iter().filter(|line| !self.printed.contains(line)) {
                note(line);
            }
            self.printed = lines;
            return true;
        }
        false
    }

    fn draw(&mut self, active: &[&TaskProgress]) {
        self.bars
            .retain(|name, _| active.iter().any(|task| task.name == *name));
        for task in active.iter().rev() {
            let shown = self.bars.entry(task.name.clone()).or_insert_with(|| {
                bar("{prefix:28!} [{bar:22}] {wide_msg}").with_prefix(task.label())
            });
            shown.set_length(task.total().unwrap_or(u64::MAX));
            shown.set_position(task.done);
            shown.set_message(task.amount());
        }
    }
}

/// Tells the user something on standard error, in the format of the log.
pub fn note(text: impl AsRef<str>) {
    if logging::writes_json() {
        tracing::info!("{}", text.as_ref());
    } else {
        output::error_line(text);
    }
}

/// Formats a number with a noun, such as `1 row` or `1,377 rows`.
pub fn count(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", HumanCount(number))
}

fn bar(template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the templates are valid constants");
    bars::add().with_style(style.progress_chars("=> "))
}
