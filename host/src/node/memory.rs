//! Sizes the [`MemoryBudget`] by the kernel's limits, and measures the process for it.

mod control_group;
mod limit;

use std::{io, path::Path, thread, time::Duration};

use hermod_sdk::internal::MemoryBudget;
use prometheus::{PullingGauge, Registry};

use crate::config::MemorySize;
use control_group::ControlGroups;
use limit::MemoryLimit;

/// How often the limits are read. The kernel does not announce a change.
const LIMIT_INTERVAL: Duration = Duration::from_secs(1);

/// Below this budget, the process does without huge pages, whose unused parts are resident too.
const HUGE_PAGES_BUDGET_MIN: u64 = 4 << 30;

/// A metric's name, help text and accessor.
type MemoryMetric = (&'static str, &'static str, fn(&MemoryBudget) -> u64);

const METRICS: [MemoryMetric; 3] = [
    (
        "hermod_memory_budget_bytes",
        "The memory budget",
        MemoryBudget::limit_bytes,
    ),
    (
        "hermod_memory_used_bytes",
        "Memory that counts against the budget",
        MemoryBudget::used_bytes,
    ),
    (
        "hermod_memory_pressure",
        "Whether the budget reduces read-ahead, batches and caches (1) or not (0)",
        |budget| budget.is_under_pressure().into(),
    ),
];

pub(super) fn install(size: MemorySize, registry: &Registry) {
    let budget = MemoryBudget::installed().unwrap_or_else(|| start(size));

    for (name, help, read) in METRICS {
        let registered = PullingGauge::new(name, help, Box::new(move || read(budget) as f64))
            .and_then(|gauge| registry.register(Box::new(gauge)));
        if let Err(error) = registered {
            tracing::error!(%error, "cannot register memory metrics");
        }
    }
}

/// Creates the budget, and a thread that adjusts it for as long as the process runs.
fn start(size: MemorySize) -> &'static MemoryBudget {
    if used_bytes().is_none() {
        tracing::warn!(
            "cannot read `RssAnon` in /proc/self/status, so the memory budget is not enforced"
        );
    }

    let mut groups = ControlGroups::default();
    let mut limit = lowest_limit(&mut groups).unwrap_or_else(|_| limit::machine());
    let budget = MemoryBudget::install(adopt(size, &limit), || used_bytes().unwrap_or(0));

    let follow = move || {
        loop {
            thread::sleep(LIMIT_INTERVAL);
            if let Ok(current) = lowest_limit(&mut groups)
                && current != limit
            {
                limit = current;
                budget.resize(adopt(size, &limit));
            }
        }
    };
    let builder = thread::Builder::new().name("memory-limits".to_owned());
    if let Err(error) = builder.spawn(follow) {
        tracing::warn!(%error, "cannot start a thread, so the memory budget does not follow changed limits");
    }
    budget
}

fn lowest_limit(groups: &mut ControlGroups) -> io::Result<MemoryLimit> {
    let lowest = groups
        .limits(Path::new("/"))?
        .into_iter()
        .chain(limit::resource_limits())
        .min_by_key(|limit| limit.bytes);

    let machine = limit::machine();
    Ok(lowest
        .filter(|lowest| lowest.bytes < machine.bytes)
        .unwrap_or(machine))
}

/// Returns the budget under `limit`, logs where it comes from, and prepares the process for it.
fn adopt(size: MemorySize, limit: &MemoryLimit) -> u64 {
    let (budget_bytes, source) = match size {
        MemorySize::Bytes(bytes) => (bytes, "the `memory_budget` setting".to_owned()),
        MemorySize::Percent(percent) => (
            limit.bytes / 100 * percent,
            format!("{percent}% of {}", limit.source),
        ),
    };
    let limit_bytes = limit.bytes;
    tracing::info!(budget_bytes, limit_bytes, source, "memory budget");
    if budget_bytes > limit_bytes {
        tracing::warn!(
            budget_bytes,
            limit_bytes,
            "`memory_budget` exceeds {}, so the node may run out of memory; lower it, or use a percentage",
            limit.source
        );
    }

    if budget_bytes < HUGE_PAGES_BUDGET_MIN
        && let Err(error) = disable_huge_pages()
    {
        tracing::warn!(%error, "cannot disable transparent huge pages; the node may use more memory");
    }
    budget_bytes
}

fn used_bytes() -> Option<u64> {
    limit::read_kibibytes("/proc/self/status", "RssAnon:")
}

#[expect(unsafe_code, reason = "calls a C function")]
fn disable_huge_pages() -> io::Result<()> {
    const SET: libc::c_ulong = 1;
    const UNUSED: libc::c_ulong = 0;

    // SAFETY: this operation takes only integers, and sets a flag of the process.
    match unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, SET, UNUSED, UNUSED, UNUSED) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
