//! The limits on this process's memory that need no control group.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

use rustix::process::{Resource, getrlimit};

/// The address space that holds no data is rounded up to this, so that a new thread does not change
/// the budget.
const ADDRESS_SPACE_STEP_BYTES: u64 = 64 << 20;

/// An amount of memory that the process cannot exceed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MemoryLimit {
    pub(super) bytes: u64,
    pub(super) source: LimitSource,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LimitSource {
    Machine,
    /// The file that holds the limit.
    ControlGroup(PathBuf),
    AddressSpace,
    DataSize,
}

impl fmt::Display for LimitSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Machine => f.write_str("the machine's memory"),
            Self::ControlGroup(file) => write!(f, "the cgroup limit in {}", file.display()),
            Self::AddressSpace => f.write_str("RLIMIT_AS, less the size of the program"),
            Self::DataSize => f.write_str("RLIMIT_DATA"),
        }
    }
}

/// Returns the machine's memory, which needs no file. Some containers report less in `/proc/meminfo`.
pub(super) fn machine() -> MemoryLimit {
    let system = rustix::system::sysinfo();
    let total_bytes = (system.totalram as u64).saturating_mul(system.mem_unit.into());
    let reported_bytes = read_kibibytes("/proc/meminfo", "MemTotal:");

    MemoryLimit {
        bytes: total_bytes.min(reported_bytes.unwrap_or(u64::MAX)),
        source: LimitSource::Machine,
    }
}

/// Returns the limits from `ulimit`, or from `LimitAS=` and `LimitDATA=` in a systemd unit.
pub(super) fn resource_limits() -> impl Iterator<Item = MemoryLimit> {
    let address_space = getrlimit(Resource::As).current.map(|bytes| MemoryLimit {
        bytes: bytes.saturating_sub(mapped_bytes_without_data().unwrap_or(0)),
        source: LimitSource::AddressSpace,
    });
    let data_size = getrlimit(Resource::Data).current.map(|bytes| MemoryLimit {
        bytes,
        source: LimitSource::DataSize,
    });
    address_space.into_iter().chain(data_size)
}

/// Returns the address space of the program, its libraries and their reserved ranges.
fn mapped_bytes_without_data() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let bytes = kibibytes(&status, "VmSize:")?.checked_sub(kibibytes(&status, "VmData:")?)?;
    Some(bytes.next_multiple_of(ADDRESS_SPACE_STEP_BYTES))
}

/// Reads a line such as `MemTotal: 1024 kB`, and returns it in bytes.
pub(super) fn read_kibibytes(path: &str, label: &str) -> Option<u64> {
    kibibytes(&fs::read_to_string(path).ok()?, label)
}

fn kibibytes(text: &str, label: &str) -> Option<u64> {
    let (_, rest) = text.split_once(label)?;
    Some(rest.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

/// Returns `None` if the file is missing or hidden from this process, and fails only if it is worth
/// trying again.
pub(super) fn read_if_visible(path: &Path) -> io::Result<Option<String>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) => match error.raw_os_error() {
            Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM) => Err(error),
            _ => Ok(None),
        },
    }
}
