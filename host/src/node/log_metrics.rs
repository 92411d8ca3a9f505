//! Prometheus metrics of the write-ahead log.

use std::path::{Path, PathBuf};

use hermod_wal::{Log, LogStats, LogWriteState};
use prometheus::{
    IntGauge, Opts, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};

/// A metric's name, help text and accessor.
type LogMetric = (&'static str, &'static str, fn(&LogStats) -> u64);

const LOG_METRICS: [LogMetric; 12] = [
    (
        "hermod_log_groups",
        "Commit groups written since startup",
        |stats| stats.groups,
    ),
    (
        "hermod_log_syncs",
        "Group commit syncs since startup",
        |stats| stats.syncs,
    ),
    (
        "hermod_log_batches",
        "Batches made durable since startup",
        |stats| stats.batches,
    ),
    (
        "hermod_log_records",
        "Records made durable since startup",
        |stats| stats.records,
    ),
    (
        "hermod_log_bytes",
        "Bytes made durable since startup",
        |stats| stats.bytes,
    ),
    (
        "hermod_log_failed_batches",
        "Batches that failed to be written",
        |stats| stats.failed_batches,
    ),
    (
        "hermod_log_poisoned_files",
        "Files abandoned after a failed write or sync (I7)",
        |stats| stats.poisoned_files,
    ),
    (
        "hermod_log_damage",
        "Corruptions detected (I6); investigate any nonzero value",
        |stats| stats.damage,
    ),
    ("hermod_log_segments", "Segments", |stats| stats.segments),
    (
        "hermod_log_disk_bytes",
        "Disk space used by the log, in bytes",
        |stats| stats.disk_bytes,
    ),
    (
        "hermod_log_pending_bytes",
        "Bytes appended but not yet durable",
        |stats| stats.pending_bytes,
    ),
    (
        "hermod_log_moved_bytes",
        "Bytes relocated from old segments since startup",
        |stats| stats.moved_bytes,
    ),
];

/// Reads the log's counters on each scrape.
struct LogCollector {
    log: Log,
    gauges: Vec<IntGauge>,
    full: IntGauge,
    available: IntGauge,
    directory: PathBuf,
    quota: Option<u64>,
}

/// Registers the log's metrics. The directory and the quota determine the available space.
pub fn register(registry: &Registry, log: &Log, directory: &Path, quota: Option<u64>) {
    let collector = LogCollector::new(log.clone(), directory.to_owned(), quota);
    let registered = collector.and_then(|collector| registry.register(Box::new(collector)));
    if let Err(error) = registered {
        tracing::error!(%error, "cannot register write-ahead log metrics");
    }
}

impl LogCollector {
    fn new(log: Log, directory: PathBuf, quota: Option<u64>) -> prometheus::Result<Self> {
        let gauges: Result<Vec<_>, _> = LOG_METRICS
            .iter()
            .map(|(name, help, _)| IntGauge::with_opts(Opts::new(*name, *help)))
            .collect();
        let full = Opts::new(
            "hermod_log_full",
            "Whether the log is full (1) or not (0) (I8)",
        );
        let available = Opts::new(
            "hermod_log_room_bytes",
            "Disk space still available to the log, in bytes, limited by free space and `data_quota`",
        );
        Ok(Self {
            log,
            gauges: gauges?,
            full: IntGauge::with_opts(full)?,
            available: IntGauge::with_opts(available)?,
            directory,
            quota,
        })
    }

    /// Returns the space still available to the log, or `None` if the file system does not report
    /// it.
    fn available_bytes(&self, used_bytes: u64) -> Option<u64> {
        let disk = rustix::fs::statvfs(&self.directory).ok()?;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        let allowed = self.quota.map(|quota| quota.saturating_sub(used_bytes));
        Some(allowed.map_or(free, |allowed| allowed.min(free)))
    }
}

impl Collector for LogCollector {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges
            .iter()
            .chain([&self.full, &self.available])
            .flat_map(Collector::desc)
            .collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let stats = self.log.stats();
        for (gauge, (_, _, read)) in self.gauges.iter().zip(LOG_METRICS) {
            gauge.set(i64::try_from(read(&stats)).unwrap_or(i64::MAX));
        }
        self.full.set(i64::from(matches!(
            self.log.state(),
            LogWriteState::Full { .. }
        )));
        let available = self.available_bytes(stats.disk_bytes).map(|bytes| {
            self.available.set(i64::try_from(bytes).unwrap_or(i64::MAX));
            &self.available
        });
        self.gauges
            .iter()
            .chain([&self.full])
            .chain(available)
            .flat_map(Collector::collect)
            .collect()
    }
}
