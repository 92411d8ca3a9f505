//! The `mysql_cdc` source: change data capture from the binlog for selected tables.
//!
//! The source connects as a replica and reads the row-based binlog. Existing rows are snapshotted
//! in chunks while the binlog is being streamed, so there is no gap between the snapshot and the
//! changes.
//!
//! - [`config`]: user configuration; [`source`]: the source trait implementation; [`setup`]:
//!   preflight checks.
//! - [`task`]: the task that streams the binlog and emits messages through [`output`]. [`replica`]
//!   requests the binlog from the server, or from another one after a [`failover`].
//! - [`binlog`]: event parsing; [`decoder`]: event interpretation, with [`statement`] for SQL text;
//!   [`change`] and [`table`]: conversion of rows to messages.
//! - [`column_type`], [`charset`] and [`value`]: column types and value encoding; [`catalog`]:
//!   server metadata.
//! - [`snapshot`] snapshots existing rows in chunks ([`chunk`]), [`window`] reconciles them with
//!   concurrent changes, and [`partial_row`] handles what remains of such a row; [`keyless`]
//!   snapshots tables that have no key to chunk by. [`visibility`] and [`xa`] ensure, without
//!   locks, that a read sees everything in the binlog.
//! - [`position`]: the source position; [`scope`]: table selection.

mod binlog;
mod catalog;
mod change;
mod charset;
mod chunk;
mod column_type;
mod config;
mod decoder;
mod failover;
mod keyless;
mod output;
mod partial_row;
mod position;
mod replica;
mod scope;
mod setup;
mod snapshot;
mod source;
mod statement;
mod table;
mod task;
pub(super) mod text_result;
mod value;
mod visibility;
mod window;
mod xa;

pub use config::{MysqlCdcConfig, MysqlSnapshot};
pub use position::{
    MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, MysqlSnapshotWatermark,
};
pub use source::MysqlCdcSource;

#[cfg(test)]
mod tests;
