//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

#[doc(hidden)]
pub use crate::{
    AppendTicket as Ticket, BatchCompression as Compression, DamagedSegmentPart as Part,
    LogCapacityFuture as Room, LogCloseError as CloseError, LogDamage as Damage,
    LogInspection as Inspection, LogIoBackend as Backend, LogOpenError as OpenError,
    LogOptions as Options, LogReadError as ReadError, LogReadLimit as ReadLimit,
    LogRecoveryReport as Recovery, LogRepairError as RepairError, LogRepairReport as Repaired,
    LogSnapshot as Snapshot, LogSnapshotFile as SnapshotFile, LogStats as Stats,
    LogStreamBounds as Bounds, LogStreamInfo as StreamInfo, LogStreamReader as Reader,
    LogStreamRecord as Record, LogStreamSummary as StreamTotal, LogVerification as Verification,
    LogWaitError as WaitError, LogWriteState as State, LostRecordRange as Lost,
    ReadVisibility as Visibility, RecordArrivalFuture as Arrival, StreamDumpItem as Dumped,
};

pub(crate) mod disk {
    #[doc(hidden)]
    pub use crate::disk::{
        DiskCapacity as Space, DiskDirEntry as Listed, DiskFile as File, DiskLockGuard as Held,
        FileAccessMode as Access, MirroredDisk as Mirror, NativeDisk as Native,
        ReplicaRestorer as Restore, SegmentReplica as Copies, SegmentReplicaOp as Piece,
        UringDisk as Uring,
    };

    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub use crate::disk::{
        SimDisk as Sim, SimDiskCounters as Counts, SimDiskFault as Fault,
        SimDiskSnapshot as Moment, SimFaultPlan as Faults,
    };
}
