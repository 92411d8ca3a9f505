//! Sizes the [`MemoryBudget`], and measures the process for it.

use std::{fs, io, path::Path};

use hermod_sdk::internal::MemoryBudget;
use prometheus::{PullingGauge, Registry};

use crate::config::MemorySize;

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
    let limit_bytes = match size {
        MemorySize::Bytes(bytes) => bytes,
        MemorySize::Percent(percent) => {
            available_bytes(Path::new("/")).unwrap_or(u64::MAX) / 100 * percent
        }
    };
    if limit_bytes < HUGE_PAGES_BUDGET_MIN
        && let Err(error) = disable_huge_pages()
    {
        tracing::warn!(%error, "cannot disable transparent huge pages; the node may use more memory");
    }

    if used_bytes().is_none() {
        tracing::warn!(
            "cannot read `RssAnon` in /proc/self/status, so the memory budget is not enforced"
        );
    }
    let budget = MemoryBudget::install(limit_bytes, || used_bytes().unwrap_or(0));

    for (name, help, read) in METRICS {
        let registered = PullingGauge::new(name, help, Box::new(move || read(budget) as f64))
            .and_then(|gauge| registry.register(Box::new(gauge)));
        if let Err(error) = registered {
            tracing::error!(%error, "cannot register memory metrics");
        }
    }
}

fn used_bytes() -> Option<u64> {
    read_kibibytes(Path::new("/proc/self/status"), "RssAnon:")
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

/// Returns the lowest of the machine's memory, and the limits of the control group and its ancestors.
/// A container may see its own group as the root.
fn available_bytes(root: &Path) -> Option<u64> {
    let mut limits = vec![read_kibibytes(&root.join("proc/meminfo"), "MemTotal:")];

    let memberships = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    for line in memberships.lines() {
        let (mount, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = fs::read_to_string(root.join(mount).join(group).join(file));
            limits.push(limit.ok().and_then(|text| text.trim().parse().ok()));
        }
    }
    limits.into_iter().flatten().min()
}

/// Reads a line such as `MemTotal: 1024 kB`, and returns it in bytes.
fn read_kibibytes(path: &Path, label: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let (_, rest) = text.split_once(label)?;
    Some(rest.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_limit_of_the_machine_and_the_control_groups_applies() {
        let root = tempfile::tempdir().unwrap();
        for (path, contents, expected) in [
            ("proc/meminfo", "MemTotal:   4 kB\n", 4_096),
            (
                "proc/self/cgroup",
                "4:memory:/docker/a\n0::/pods/b\n",
                4_096,
            ),
            ("sys/fs/cgroup/pods/b/memory.max", "max\n", 4_096),
            ("sys/fs/cgroup/pods/memory.max", "3000\n", 3_000),
            (
                "sys/fs/cgroup/memory/memory.limit_in_bytes",
                "2000\n",
                2_000,
            ),
        ] {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, contents).unwrap();
            assert_eq!(available_bytes(root.path()), Some(expected));
        }
    }
}
