//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

#[doc(hidden)]
pub use crate::MachineInfo as Machine;

pub(crate) mod cluster;

pub(crate) mod prove {
    #[doc(hidden)]
    pub use crate::prove::{CrashTestOptions as Options, CrashTestReport as Report};
}
