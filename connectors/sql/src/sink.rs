//! Shared implementation of the SQL database sinks.
//!
//! Each batch is written in one transaction, together with its committed offset. The modules follow
//! a message through that process:
//!
//! - [`config`]: settings shared by the SQL sinks.
//! - [`catalog`], [`create`], [`table`], [`mapping`]: choose the target table, look it up or create
//!   it, and map fields to columns.
//! - [`unmatched`]: report fields that have no column.
//! - [`change`], [`coalesce`], [`key_normalization`]: turn messages into row changes and coalesce
//!   them into one row per key and table.
//! - [`history`]: tables that keep row versions.
//! - [`value`], [`epoch`], [`timestamp`]: convert fields to SQL values.
//! - [`offset_table`], [`origins`]: store committed offsets, and track which source tables feed
//!   each target table.
//! - [`table_sink`], [`store`]: the sink itself, generic over a small database-specific interface.
//! - [`read_back`]: read stored documents back, to replay dead letters.
//! - [`transaction`], [`bisect`], [`deferred`], [`error`], [`fault`], [`fast_path`],
//!   [`batch_limit`]: handle rejected rows and slow databases.
//!
//! The `postgres` sink has its own write path for a single table with a fixed column list, and
//! shares the last group of modules.

pub mod batch_limit;
pub mod bisect;
pub(crate) mod catalog;
pub(crate) mod change;
pub mod coalesce;
pub mod config;
pub(crate) mod create;
mod deferred;
pub mod epoch;
pub mod error;
pub mod fast_path;
pub mod fault;
pub mod history;
pub(crate) mod key_normalization;
pub(crate) mod mapping;
pub mod offset_table;
pub mod origins;
pub mod read_back;
pub mod store;
pub mod table;
pub mod table_sink;
pub mod timestamp;
mod transaction;
mod unmatched;
pub mod value;

pub use config::{SqlDelete, SqlMapping, SqlNewColumn};
pub use history::SqlHistory;
