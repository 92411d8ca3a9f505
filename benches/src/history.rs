//! What a node's memory of thirty days takes with a thousand workflows. Time is made up; the book and what is written in it are not.

use std::path::Path;

use anyhow::Context as _;
use hermod_history::{Book, KEPT_MS, Recorder, SinkSight, WorkflowSight};
use tokio::runtime::Runtime;

use crate::{case::Case, pace::Pace, report::Report};

/// Most bytes on the disk, in MB, and most of a processor core, in per cent.
const MOST_MB: f64 = 200.0;
const MOST_CORE: f64 = 1.0;

const HOUR_MS: u64 = 3_600_000;

/// When the node began, in milliseconds since 1970.
const BEGUN_MS: u64 = 1_790_000_000_000;

/// How often is looked, by how long ago that is: as fine as what is kept of that time. In the end a node looks every five seconds.
const STEPS: [(u64, u64); 4] = [
    (48 * HOUR_MS, HOUR_MS),
    (12 * HOUR_MS, 600_000),
    (HOUR_MS, 60_000),
    (0, LOOK_MS),
];
const LOOK_MS: u64 = 5_000;

/// Processor time is measured over the last so many minutes.
const MEASURED_MS: u64 = 10 * 60_000;

pub(crate) fn run(pace: &Pace, report: &mut Report) -> anyhow::Result<()> {
    let runtime = Runtime::new()?;
    let workflows = pace.pick(100, 1_000);
    let mut size = Case::new("size", "MB", "limit");
    let mut processor = Case::new("processor", "% core", "limit");
    // One run takes minutes, and writes the same each time.
    let dir = report.fresh_dir()?;
    let (bytes, seconds) = runtime.block_on(live(dir.path(), workflows))?;
    size.sample("limit", MOST_MB);
    size.sample("hermod", bytes as f64 / 1e6);
    processor.sample("limit", MOST_CORE);
    processor.sample("hermod", 1e5 * seconds / MEASURED_MS as f64);
    report.add(&size)?;
    report.add(&processor)
}

/// Lives for thirty days; returns the bytes on the disk, and the processor time of the last minutes in seconds.
async fn live(dir: &Path, workflows: usize) -> anyhow::Result<(u64, f64)> {
    let book = Book::open(&dir.join("history.db")).await?;
    let mut recorder = Recorder::new("node");
    let mut sights: Vec<_> = (0..workflows).map(sight).collect();
    let end_ms = BEGUN_MS + KEPT_MS;
    let (mut now_ms, mut thinned_ms) = (BEGUN_MS, 0);
    let mut before = 0.0;
    while now_ms < end_ms {
        let left = end_ms - now_ms;
        let step = STEPS.iter().find(|(until, _)| left > *until);
        let step = step.map_or(LOOK_MS, |(_, step)| *step);
        if left > MEASURED_MS {
            before = used()?;
        }
        for sight in &mut sights {
            goes_on(sight, now_ms, step);
        }
        recorder.look(now_ms, &sights, &[], (1 << 39, 1 << 40));
        book.keep(now_ms, &recorder.news()).await?;
        if now_ms - thinned_ms >= 60_000 {
            thinned_ms = now_ms;
            book.coarsen().await?;
            book.forget(now_ms).await?;
        }
        now_ms += step;
    }
    let seconds = used()? - before;
    let mut bytes = 0;
    for file in std::fs::read_dir(dir)? {
        bytes += file?.metadata()?.len();
    }
    book.close(now_ms).await?;
    Ok((bytes, seconds))
}

fn sight(number: usize) -> WorkflowSight {
    WorkflowSight {
        id: format!("workflow-{number}"),
        source: format!("source-{number}"),
        epoch: 1,
        sinks: vec![SinkSight {
            id: format!("sink-{number}"),
            ..SinkSight::default()
        }],
        ..WorkflowSight::default()
    }
}

/// A hundred messages have come in each second, and were delivered but for a few.
fn goes_on(sight: &mut WorkflowSight, now_ms: u64, step_ms: u64) {
    let messages = step_ms / 10;
    sight.taken += messages;
    sight.latency = (
        sight.latency.0 + 1_800 * messages,
        sight.latency.1 + messages,
    );
    for sink in &mut sight.sinks {
        sink.delivered += messages;
        sink.waiting = now_ms / 1_000 % 17;
        sink.oldest_ms = Some(now_ms - 40);
    }
}

/// Returns the processor time of this process, in seconds.
fn used() -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    // Behind the name, which may hold anything, `utime` is the twelfth and `stime` the one after it, in hundredths (proc(5)).
    let (_, fields) = stat.rsplit_once(')').context("the process has no name")?;
    let ticks = fields.split_whitespace().skip(11).take(2);
    let ticks: Vec<f64> = ticks.map(str::parse).collect::<Result<_, _>>()?;
    Ok(ticks.iter().sum::<f64>() / 100.0)
}
