//! The `postgres_cdc` source: change data capture through logical replication.
//!
//! A replication slot retains the WAL that Hermod has not stored yet, and a publication selects the
//! tables. The initial snapshot is taken at the slot's consistent point, so there is no gap between
//! the snapshot and the change stream.
//!
//! - [`config`]: user settings; [`source`]: the `Source` implementation; [`setup`]: preflight
//!   checks, discovery and cleanup.
//! - [`connect`]: connecting, with [`transport`], [`auth`] and [`connection`] for a single session
//!   and [`error`] for its errors.
//! - [`replication`]: acquires the slot, takes the snapshot and starts streaming; [`slot`],
//!   [`publication`] and [`tables`]: the server objects involved.
//! - [`identity`], [`guard`] and [`lock_waits`] keep the publication and the snapshot from
//!   disrupting the application.
//! - [`layout`]: detects DDL that changes rows without emitting change events.
//! - [`publication_metadata`]: metadata stored in the publication's comment; [`resync`]: recovery
//!   from a gap.
//! - [`initial_snapshot`]: the initial snapshot; [`incremental_snapshot`] and [`window`]:
//!   incremental snapshots. [`pending`] queues their tables, [`current_schema`] resolves current
//!   names, and [`visibility`] tracks the transactions that a read may have missed.
//! - [`receiver`] receives the stream and reports the durable LSN ([`progress`]); [`decoder`] turns
//!   the stream into messages and sends them to [`output`]. [`slot_monitor`] monitors the slot from
//!   a separate session.
//! - [`pgoutput`] and [`copy_row`]: wire formats of rows; [`types`], [`relation`] and [`catalog`]:
//!   their types and schemas; [`value_json`] and [`encoder`]: their encoding as messages, with
//!   [`code_page`] for databases that do not use UTF-8.
//! - [`position`] and [`lsn`]: source positions.

mod auth;
mod catalog;
mod code_page;
mod config;
mod connect;
mod connection;
mod copy_row;
mod current_schema;
mod decoder;
mod encoder;
mod error;
mod guard;
mod identity;
mod incremental_snapshot;
mod initial_snapshot;
mod layout;
mod lock_waits;
mod lsn;
mod output;
mod pending;
mod pgoutput;
mod position;
mod progress;
mod publication;
mod publication_metadata;
pub(super) mod query_columns;
mod queue;
pub(super) mod quote;
mod receiver;
mod relation;
mod replication;
mod resync;
mod setup;
mod slot;
mod slot_monitor;
mod snapshot_progress;
mod source;
mod tables;
mod transport;
mod types;
mod value_json;
mod visibility;
mod window;

pub use config::{PostgresCdcConfig, PostgresSnapshot};
pub use lsn::{Lsn, ParseLsnError};
pub use position::{
    PostgresCdcPosition, PostgresResnapshotState, PostgresSlot, PostgresSnapshotState,
};
pub use source::PostgresCdcSource;

use hermod_sdk::ConnectorError;

/// Converts a parse error into a fatal error, because later messages may depend on the unreadable
/// one.
fn parse_error(error: pgoutput::PgoutputParseError) -> ConnectorError {
    resync::gap(error.to_string())
}

#[cfg(test)]
mod tests;
