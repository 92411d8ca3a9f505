//! The `mysql_cdc` source: change data capture from the binlog for selected tables.
//!
//! The source connects as a replica and reads the row-based binlog. Existing rows are snapshotted
//! in chunks while the binlog is being streamed, so there is no gap between the snapshot and the
//! changes.
//!
//! - [`config`]: user configuration; [`position`]: the source position.
//! - [`codec`]: events and rows as messages; [`catalog`]: server metadata and table selection;
//!   [`text_result`]: the same encoding for arbitrary queries.
//! - [`snapshot`]: existing rows; [`stream`]: the binlog. Both send messages through [`output`].
//! - [`schema`]: how sinks follow schema changes.
//! - [`coverage`]: tables that cannot be captured; [`unverified`]: tables whose copies may differ;
//!   [`cutover`]: what a target needs before it replaces the source.
//! - [`setup`]: preflight checks; [`connector`]: the source trait implementation.

pub(crate) mod catalog;
pub(crate) mod codec;
mod config;
mod connector;
mod coverage;
pub(crate) mod cutover;
mod dropped;
mod output;
mod position;
mod schema;
pub(crate) mod setup;
mod snapshot;
pub(crate) mod stream;
pub(crate) mod text_result;
mod unverified;

pub use config::{MysqlCdcConfig, MysqlSnapshot};
pub use connector::MysqlCdcSource;
pub use position::{
    MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, MysqlSnapshotWatermark,
};

#[cfg(test)]
mod tests;
