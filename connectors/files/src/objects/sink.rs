//! Object storage sinks. Messages are buffered and written as objects on the next flush.
//!
//! - [`config`]: object format and naming. [`window`]: the objects of one flush, each a
//!   [`pending`].
//! - [`encode`]: encodes a buffered object, in its format. [`table_log`]: row changes as Parquet.
//! - [`writer`]: drives buffering and uploads. [`connector`]: the sink for a bucket, and [`folder`] for a local
//!   directory, each a [`target`]. [`existing`]:
//!   detects data that is already stored. [`check`]: the connection test.
//!
//! An object's key contains the sequence number of its first message, and its metadata records the
//! last one and a digest. When messages are redelivered, for example after a crash, the sink
//! generates the same keys, finds its earlier objects, ends new ones at the same boundaries, and
//! skips those that already exist.

mod check;
pub(crate) mod config;
pub(super) mod connector;
mod encode;
mod existing;
pub(super) mod folder;
mod pending;
mod spill;
#[cfg(feature = "parquet")]
mod table_log;
mod target;
mod window;
mod writer;

#[cfg(test)]
mod tests;
