//! The replication stream.
//!
//! [`replication`] acquires the slot, takes the initial snapshot and starts streaming. [`receiver`]
//! reads the stream and reports the durable LSN, and [`decoder`] turns it into messages.
//! [`history_check`] first makes sure that the server still has what was captured.
//! [`slot_monitor`] monitors the slot from a separate session, and [`resync`] recovers from a gap.

mod decoder;
mod history_check;
mod receiver;
pub(crate) mod replication;
pub(crate) mod resync;
pub(crate) mod slot_monitor;
