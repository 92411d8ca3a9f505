//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

mod methods;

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
