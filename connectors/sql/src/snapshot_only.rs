//! `snapshot: only`: a source that copies tables once, with plain queries, and then ends.
//!
//! Tables are read in name order from one consistent view of the database. That view is lost with
//! the connection, and no change stream corrects what happens afterward, so a copy resumes in a way
//! that neither skips nor repeats a row:
//!
//! - A table with a key is read in key order, and resumes after the last key.
//! - Any other table is read again from the start. The rows that were already emitted are skipped if
//!   their checksum is unchanged. Otherwise the sinks truncate the table, and it is copied again.
//!
//! Each database implements [`SnapshotReader`]. [`task`] drives it, [`source`] hands out the
//! messages, and [`position`] records the progress.

mod position;
mod reader;
mod source;
mod task;

pub use position::{SnapshotOnlyPosition, SnapshotStart};
pub use reader::{
    BlocksOthers, CHUNK_BYTES, CHUNK_ROWS, OpenedTable, SnapshotListing, SnapshotReader,
    SnapshotRow, SnapshotTable,
};
pub use source::SnapshotOnlySource;
