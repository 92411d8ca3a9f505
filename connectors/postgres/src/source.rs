//! The `postgres_cdc` source: change data capture through logical replication.
//!
//! A replication slot retains the WAL that Hermod has not stored yet, and a publication selects the
//! tables. The initial snapshot is taken at the slot's consistent point, so there is no gap between
//! the snapshot and the change stream.
//!
//! - [`config`]: user settings; [`position`]: source positions; [`error`]: gaps.
//! - [`client`]: the wire protocol; [`codec`]: rows as messages; [`catalog`]: table metadata.
//! - [`scope`]: what is captured; [`schema`]: schema changes and table status.
//! - [`slot`] and [`publication`]: the server objects involved.
//! - [`snapshot`]: initial and incremental snapshots; [`stream`]: the replication stream. Both send
//!   messages through [`output`] and its [`queue`], and report to [`progress`].
//! - [`setup`]: preflight checks, discovery and cleanup; [`connector`]: the `Source`
//!   implementation; [`cutover`]: what a target needs before it replaces the source.

pub(crate) mod catalog;
pub(crate) mod client;
pub(crate) mod codec;
mod config;
mod connector;
pub(crate) mod cutover;
pub(crate) mod error;
mod output;
mod position;
mod progress;
mod publication;
mod queue;
mod schema;
pub(crate) mod scope;
mod setup;
mod slot;
pub(crate) mod snapshot;
pub(crate) mod stream;

pub use config::{PostgresCdcConfig, PostgresSnapshot};
pub use connector::PostgresCdcSource;
pub use position::lsn::{Lsn, ParseLsnError};
pub use position::{
    PostgresCdcPosition, PostgresResnapshotState, PostgresSlot, PostgresSnapshotState,
};

#[cfg(test)]
mod tests;
