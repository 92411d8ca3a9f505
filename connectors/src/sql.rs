//! Shared implementation of the SQL database sinks.
//!
//! Each batch is written in one transaction, together with its committed offset. The modules follow
//! a message through that process:
//!
//! - [`name`], [`catalog`], [`create`], [`mapping`]: choose the target table, look it up or create
//!   it, and map fields to columns.
//! - [`change`], [`coalesce`], [`key_normalization`]: turn messages into row changes and coalesce
//!   them into one row per key and table.
//! - [`history`]: tables that keep row versions.
//! - [`value`], [`epoch`], [`timestamp`]: convert fields to SQL values.
//! - [`origins`]: track which source tables feed each target table.
//! - [`table_sink`], [`store`]: the sink itself, generic over a small database-specific interface.
//! - [`transaction`], [`bisect`], [`deferred`], [`fault`], [`outcome`], [`fast_path`],
//!   [`batch_limit`]: handle rejected rows and slow databases.
//! - [`read_back`]: read stored documents back, to replay dead letters.
//! - [`finding`]: convert errors into configuration findings.
//!
//! The `postgres` sink has its own write path for a single table with a fixed column list, and
//! shares the last group of modules.

pub(crate) mod batch_limit;
pub(crate) mod bisect;
pub(crate) mod catalog;
pub(crate) mod change;
pub(crate) mod coalesce;
pub(crate) mod create;
mod deferred;
pub(crate) mod epoch;
pub(crate) mod error;
pub(crate) mod fast_path;
pub(crate) mod fault;
pub(crate) mod finding;
pub(crate) mod history;
pub(crate) mod key_normalization;
pub(crate) mod mapping;
pub(crate) mod name;
pub(crate) mod offset;
pub(crate) mod offset_table;
pub(crate) mod options;
pub(crate) mod origins;
pub(crate) mod outcome;
pub(crate) mod read_back;
pub(crate) mod store;
pub(crate) mod table;
pub(crate) mod table_sink;
pub(crate) mod timestamp;
mod transaction;
pub(crate) mod value;

pub use history::SqlHistory;
pub use options::{SqlDelete, SqlMapping, SqlNewColumn};
