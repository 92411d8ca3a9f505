//! Fault injection for the simulated disk.

use std::io;

/// An injected failure of one kind of call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SimDiskFault {
    /// Number of calls that succeed first.
    pub after: u32,
    /// Number of calls that fail before calls succeed again.
    pub times: u32,
    /// The error to return.
    pub kind: io::ErrorKind,
}

impl SimDiskFault {
    /// Creates a fault that fails the next `times` calls.
    pub const fn next(times: u32, kind: io::ErrorKind) -> Self {
        Self {
            after: 0,
            times,
            kind,
        }
    }
}

/// The faults to inject, by kind of call.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct SimFaultPlan {
    /// Fails file syncs. The data is marked clean afterward, although some of it never reached the
    /// disk.
    pub sync: Option<SimDiskFault>,
    /// Fails file writes. A prefix of the data may be written.
    pub write: Option<SimDiskFault>,
    /// Fails creations, renames, links, deletions and directory syncs.
    pub name: Option<SimDiskFault>,
    /// Makes the disk disappear after this many more steps. From then on, every mutating call fails
    /// and has no effect.
    pub gone_after: Option<u64>,
}

fn inject(fault: &mut Option<SimDiskFault>) -> io::Result<()> {
    let Some(SimDiskFault { after, times, kind }) = fault else {
        return Ok(());
    };
    if *after > 0 {
        *after -= 1;
        return Ok(());
    }
    let kind = *kind;
    *times = times.saturating_sub(1);
    if *times == 0 {
        *fault = None;
    }
    Err(kind.into())
}

impl SimFaultPlan {
    pub(super) fn step(&mut self) -> io::Result<()> {
        match &mut self.gone_after {
            Some(0) => Err(io::Error::other("the disk is gone")),
            Some(remaining) => {
                *remaining -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    pub(super) fn sync(&mut self) -> io::Result<()> {
        inject(&mut self.sync)
    }

    pub(super) fn write(&mut self) -> io::Result<()> {
        inject(&mut self.write)
    }

    pub(super) fn directory_op(&mut self) -> io::Result<()> {
        inject(&mut self.name)
    }
}
