//! Disk and CPU cost of 30 days of metrics history for 1,000 workflows. The clock is simulated, but
//! the store and its writes are real.

use std::path::Path;

use anyhow::Context as _;
use hermod_history::{
    HistoryRecorder, HistoryStore, RETENTION_MS, SinkCounterSample, WorkflowCounterSample,
};
use tokio::runtime::Runtime;

use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

/// Limits on disk usage, in MB, and on CPU usage, in percent of one core.
const MAX_DISK_MB: f64 = 200.0;
const MAX_CPU_PERCENT: f64 = 1.0;

const HOUR_MS: u64 = 3_600_000;

/// Simulated node start time, as a Unix timestamp in milliseconds.
const START_MS: u64 = 1_790_000_000_000;

/// Sampling interval by age, matching the resolution retained for that age. The most recent period
/// uses the node's real five-second interval.
const SAMPLE_INTERVALS: [(u64, u64); 4] = [
    (48 * HOUR_MS, HOUR_MS),
    (12 * HOUR_MS, 600_000),
    (HOUR_MS, 60_000),
    (0, SAMPLE_INTERVAL_MS),
];
const SAMPLE_INTERVAL_MS: u64 = 5_000;

/// Length of the final period over which CPU time is measured.
const MEASURED_MS: u64 = 10 * 60_000;

pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = Runtime::new()?;
    let workflows = options.pick(100, 1_000);
    let mut disk_case = BenchCase::new("size", "MB", "limit");
    let mut cpu_case = BenchCase::new("processor", "% core", "limit");
    // Runs only once: it takes minutes and always writes the same data.
    let dir = report.fresh_dir()?;
    let (bytes, seconds) = runtime.block_on(simulate(dir.path(), workflows))?;
    disk_case.sample("limit", MAX_DISK_MB);
    disk_case.sample("hermod", bytes as f64 / 1e6);
    cpu_case.sample("limit", MAX_CPU_PERCENT);
    cpu_case.sample("hermod", 1e5 * seconds / MEASURED_MS as f64);
    report.add(&disk_case)?;
    report.add(&cpu_case)
}

/// Simulates 30 days. Returns the bytes on disk and the CPU seconds used in the final period.
async fn simulate(dir: &Path, workflows: usize) -> anyhow::Result<(u64, f64)> {
    let store = HistoryStore::open(&dir.join("history.db")).await?;
    let mut recorder = HistoryRecorder::new("node");
    let mut samples: Vec<_> = (0..workflows).map(workflow_sample).collect();
    let end_ms = START_MS + RETENTION_MS;
    let (mut now_ms, mut compacted_ms) = (START_MS, 0);
    let mut cpu_before = 0.0;
    while now_ms < end_ms {
        let remaining = end_ms - now_ms;
        let step_ms = SAMPLE_INTERVALS
            .iter()
            .find(|(min_age_ms, _)| remaining > *min_age_ms);
        let step_ms = step_ms.map_or(SAMPLE_INTERVAL_MS, |(_, step_ms)| *step_ms);
        if remaining > MEASURED_MS {
            cpu_before = cpu_seconds()?;
        }
        for sample in &mut samples {
            advance_sample(sample, now_ms, step_ms);
        }
        recorder.observe(now_ms, &samples, &[], (1 << 39, 1 << 40));
        store.store(now_ms, &recorder.take_updates()).await?;
        if now_ms - compacted_ms >= 60_000 {
            compacted_ms = now_ms;
            store.downsample().await?;
            store.expire(now_ms).await?;
        }
        now_ms += step_ms;
    }
    let seconds = cpu_seconds()? - cpu_before;
    let mut bytes = 0;
    for file in std::fs::read_dir(dir)? {
        bytes += file?.metadata()?.len();
    }
    store.close(now_ms).await?;
    Ok((bytes, seconds))
}

fn workflow_sample(index: usize) -> WorkflowCounterSample {
    WorkflowCounterSample {
        id: format!("workflow-{index}"),
        source: format!("source-{index}"),
        epoch: 1,
        sinks: vec![SinkCounterSample {
            id: format!("sink-{index}"),
            ..SinkCounterSample::default()
        }],
        ..WorkflowCounterSample::default()
    }
}

/// Advances the counters by 100 messages per second, nearly all of them delivered.
fn advance_sample(sample: &mut WorkflowCounterSample, now_ms: u64, step_ms: u64) {
    let messages = step_ms / 10;
    sample.taken += messages;
    sample.latency = (
        sample.latency.0 + 1_800 * messages,
        sample.latency.1 + messages,
    );
    for sink in &mut sample.sinks {
        sink.delivered += messages;
        sink.waiting = now_ms / 1_000 % 17;
        sink.oldest_ms = Some(now_ms - 40);
    }
}

/// Returns the CPU time of this process, in seconds.
pub(crate) fn cpu_seconds() -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    // After the process name, which may contain any character, `utime` is field 12 and `stime`
    // field 13, in hundredths of a second (proc(5)).
    let (_, fields) = stat
        .rsplit_once(')')
        .context("no process name in `/proc/self/stat`")?;
    let ticks = fields.split_whitespace().skip(11).take(2);
    let ticks: Vec<f64> = ticks.map(str::parse).collect::<Result<_, _>>()?;
    Ok(ticks.iter().sum::<f64>() / 100.0)
}
