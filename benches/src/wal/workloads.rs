//! Sets up the subjects and the initial state for each WAL workload.

use anyhow::Context as _;

use super::contention::{BackgroundLoad, ColocatedLogs};
use super::{
    HERMOD, LIMIT, RAW, SteadyState, WalBench, WalSubject, hermod::BenchLog, memory, reference,
    settle, streams::MultiStreamLog,
};
use crate::{
    case::BenchCase,
    drive,
    group_commit::CommitTarget as _,
    raw::{DirectIoFile, PreallocatedFile},
    records::{RECORD_BYTES, framed_within},
    report::BenchReport,
    steady,
};

/// Number of streams and producers in `streams-1000`.
const STREAMS: usize = 1000;
/// Memory limit for a process that serves a 20 GiB backlog, in MB.
const MAX_MEMORY_MB: f64 = 64.0;

impl WalBench {
    /// Runs `w1`: single records, each awaited.
    pub(super) fn single_record(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.measure_awaited_groups(case, report, 1, None)
    }

    /// Runs `group`: groups of as many records as fit in `bytes`. Also measures direct I/O.
    pub(super) fn grouped(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
        bytes: usize,
    ) -> anyhow::Result<()> {
        let dir = report.fresh_dir()?;
        let direct = DirectIoFile::create(dir.path())?;
        self.measure_awaited_groups(case, report, framed_within(bytes), Some(direct))
    }

    fn measure_awaited_groups(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
        count: usize,
        direct: Option<DirectIoFile>,
    ) -> anyhow::Result<()> {
        let (records, window) = (self.records, self.window);
        let mut steady = self.take_steady(report)?;
        let SteadyState { raw, hermod, .. } = &mut steady;
        let raw = raw.as_mut().context("the reference file is in use")?;
        let mut buffered = || reference::groups(records, count, window, |group| raw.commit(group));
        let mut hermod = || hermod.groups(records, count, window);
        let mut subjects: Vec<WalSubject<'_>> = vec![(RAW, &mut buffered), (HERMOD, &mut hermod)];
        let mut direct_io = direct.map(|mut direct| {
            move || reference::groups(records, count, window, |group| Ok(direct.commit(group)?))
        });
        if let Some(measure) = &mut direct_io {
            subjects.push(("raw-direct", measure));
        }
        self.interleave(case, report, window.as_secs_f64(), &mut subjects)?;
        self.steady = Some(steady);
        Ok(())
    }

    /// Runs `w2`: `producers` threads that each wait for their record.
    pub(super) fn blocking(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
        producers: usize,
    ) -> anyhow::Result<()> {
        let (records, window) = (self.records, self.window);
        let mut steady = self.take_steady(report)?;
        let SteadyState { raw, hermod, .. } = &mut steady;
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || {
                measure_by_value(raw, |raw| {
                    drive::run_blocking(raw, records, producers, window)
                })
            }),
            (HERMOD, &mut || hermod.blocking(records, producers, window)),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)?;
        self.steady = Some(steady);
        Ok(())
    }

    /// Runs `w2p`: 256 records in flight.
    pub(super) fn pipelined(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        let (records, window) = (self.records, self.window);
        let mut steady = self.take_steady(report)?;
        let SteadyState { raw, hermod, .. } = &mut steady;
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || {
                measure_by_value(raw, |raw| drive::run_pipelined(raw, records, 256, window))
            }),
            (HERMOD, &mut || hermod.pipelined(records, 256, window)),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)?;
        self.steady = Some(steady);
        Ok(())
    }

    /// Runs `w5`: a producer with a concurrent consumer.
    pub(super) fn with_consumer(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        let (records, window) = (self.records, self.window);
        let mut steady = self.take_steady(report)?;
        let SteadyState { raw, hermod, .. } = &mut steady;
        let raw = raw.as_mut().context("the reference file is in use")?;
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || reference::batches(raw, records, window)),
            (HERMOD, &mut || hermod.with_consumer(records, window)),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)?;
        self.steady = Some(steady);
        Ok(())
    }

    /// Runs `untrimmed`: compares a log that only grows with a reused file.
    pub(super) fn untrimmed(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let (records, window) = (self.records, self.window);
        let dir = report.fresh_dir()?;
        let mut raw = PreallocatedFile::create(dir.path())?;
        let prefill_count = self.options.pick(steady::RECORDS / 8, steady::RECORDS);
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || reference::batches(&mut raw, records, window)),
            (HERMOD, &mut || {
                let rate =
                    BenchLog::untrimmed(report.fresh_dir()?, records, prefill_count, window)?;
                settle();
                Ok(rate)
            }),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)
    }

    /// Runs `streams`: compares one stream per producer with a single shared stream.
    pub(super) fn streams(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let window = self.window;
        let log = MultiStreamLog::warmed_up(report.fresh_dir()?, self.records, STREAMS)?;
        let subjects: &mut [WalSubject<'_>] = &mut [
            ("one-stream", &mut || log.produce(1, window)),
            (HERMOD, &mut || log.produce(STREAMS, window)),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)
    }

    /// Runs `beside`: sync latency of the metadata store's log while the WAL is idle, in its steady
    /// state, or only growing.
    pub(super) fn contention(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let window = 2 * self.window;
        let logs = ColocatedLogs::recycling(report.fresh_dir()?, self.records)?;
        let subjects: &mut [WalSubject<'_>] = &mut [
            ("idle", &mut || logs.p99_us(BackgroundLoad::Idle, window)),
            (HERMOD, &mut || {
                logs.p99_us(BackgroundLoad::Recycled, window)
            }),
            ("untrimmed", &mut || {
                logs.p99_us(BackgroundLoad::Untrimmed, window)
            }),
        ];
        self.interleave(case, report, window.as_secs_f64(), subjects)
    }

    /// Runs `w3`: 64 records per call, written through.
    pub(super) fn bulk(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let mib = self.options.pick(64, 256);
        let batch_count = (mib << 20) / (64 * RECORD_BYTES);
        let dir = report.fresh_dir()?;
        let mut raw = PreallocatedFile::with_size(dir.path(), 288 << 20)?;
        let mut hermod = Some(BenchLog::warmed_up_unsynced(
            report.fresh_dir()?,
            self.records,
        )?);
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || {
                reference::bulk(&mut raw, self.records, batch_count)
            }),
            (HERMOD, &mut || {
                measure_by_value(&mut hermod, |hermod| hermod.bulk(self.records, batch_count))
            }),
        ];
        self.interleave(case, report, mib as f64, subjects)
    }

    /// Runs `w4`: the cost of reading a backlog. The first repetition warms the page cache and is
    /// not counted.
    pub(super) fn scan(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let mib = self.options.pick(128, 1024);
        let count = (mib << 20) / RECORD_BYTES;
        let dir = report.fresh_dir()?;
        let mut raw =
            PreallocatedFile::with_size(dir.path(), count as u64 * (RECORD_BYTES as u64 + 16))?;
        reference::fill(&mut raw, self.records, count)?;
        let hermod = BenchLog::fresh(report.fresh_dir()?)?;
        hermod.fill(self.records, count)?;
        let mut hermod = Some(hermod.close_and_keep()?);
        let subjects: &mut [WalSubject<'_>] = &mut [
            (RAW, &mut || reference::scan(&raw, count)),
            (HERMOD, &mut || {
                measure_by_value(&mut hermod, |hermod| hermod.scan(count))
            }),
        ];
        for (_, warm_up) in &mut *subjects {
            warm_up()?;
        }
        self.interleave(case, report, mib as f64, subjects)
    }

    /// Runs `open`: the time to open a log with a backlog after a reboot.
    pub(super) fn cold_open(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let mib = self.options.pick(256, 2048);
        let hermod = BenchLog::fresh(report.fresh_dir()?)?;
        hermod.fill(self.records, (mib << 20) / RECORD_BYTES)?;
        let mut hermod = Some(hermod.close_and_keep()?);
        let subjects: &mut [WalSubject<'_>] = &mut [(HERMOD, &mut || {
            measure_by_value(&mut hermod, super::hermod::ClosedBenchLog::open)
        })];
        self.interleave(case, report, mib as f64, subjects)
    }

    /// Runs `memory`: the memory needed to serve a backlog, compared with a fixed limit.
    pub(super) fn serving_memory(
        &mut self,
        case: &mut BenchCase,
        report: &BenchReport,
    ) -> anyhow::Result<()> {
        self.steady = None;
        let mib = self.options.pick(2048, 20 << 10);
        let hermod = BenchLog::fresh_unsynced(report.fresh_dir()?)?;
        hermod.fill(self.records, (mib << 20) / RECORD_BYTES)?;
        let closed = hermod.close_and_keep()?;
        let subjects: &mut [WalSubject<'_>] = &mut [
            (LIMIT, &mut || Ok(MAX_MEMORY_MB)),
            (HERMOD, &mut || memory::measure_peak_mb(&closed.log_dir())),
        ];
        self.interleave(case, report, mib as f64, subjects)
    }

    fn take_steady(&mut self, report: &BenchReport) -> anyhow::Result<SteadyState> {
        if let Some(steady) = self.steady.take() {
            return Ok(steady);
        }
        let dir = report.fresh_dir()?;
        let raw = Some(PreallocatedFile::create(dir.path())?);
        let hermod = BenchLog::warmed_up(report.fresh_dir()?, self.records)?;
        Ok(SteadyState {
            raw,
            hermod,
            _dir: dir,
        })
    }
}

/// Moves the value out of `slot` for the duration of a measurement and then puts it back.
fn measure_by_value<T>(
    slot: &mut Option<T>,
    measure: impl FnOnce(T) -> anyhow::Result<(T, f64)>,
) -> anyhow::Result<f64> {
    let subject = slot.take().context("an earlier measurement failed")?;
    let (returned, value) = measure(subject)?;
    *slot = Some(returned);
    Ok(value)
}
