//! Former names of this module's public items, for programs written against released versions.

#[doc(hidden)]
pub use super::{
    DiskCapacity as Space, DiskDirEntry as Listed, DiskFile as File, DiskLockGuard as Held,
    FileAccessMode as Access, MirroredDisk as Mirror, NativeDisk as Native,
    ReplicaRestorer as Restore, SegmentReplica as Copies, SegmentReplicaOp as Piece,
    UringDisk as Uring,
};

#[cfg(feature = "sim")]
#[doc(hidden)]
pub use super::{
    SimDisk as Sim, SimDiskCounters as Counts, SimDiskFault as Fault, SimDiskSnapshot as Moment,
    SimFaultPlan as Faults,
};
