//! Snapshots of existing rows.
//!
//! [`initial`] copies all tables at the slot's consistent point, and [`tracker`] reports its
//! progress. [`incremental`] rereads a table in chunks, which [`window`] reconciles with concurrent
//! changes. [`lock_waits`] keeps a snapshot from blocking other sessions.

pub(crate) mod incremental;
pub(crate) mod initial;
mod lock_waits;
mod tracker;
pub(crate) mod window;
