//! What the engine stores in the write-ahead log, and how it is encoded.
//!
//! [`log`] is the async handle and [`keys`] names every stream and register. The other modules each
//! define one stored format, built from the fields of [`wire`]. See `docs/formats/contents.md`.

pub(crate) mod attempts;
pub(crate) mod block;
pub(crate) mod cursor;
pub(crate) mod envelope;
pub(crate) mod epoch;
pub(crate) mod failure_clocks;
pub(crate) mod held;
pub(crate) mod kept;
pub(crate) mod keys;
pub(crate) mod log;
pub(crate) mod parked;
pub(crate) mod receipts;
pub(crate) mod resend_mark;
pub(crate) mod row_records;
pub(crate) mod row_schemas;
pub(crate) mod settled;
pub(crate) mod sink_renames;
pub(crate) mod source_position;
pub(crate) mod wire;
