//! Shared implementation of the SQL database sinks.
//!
//! Each batch is written in one transaction, together with its committed offset. The modules follow
//! a message through that process:
//!
//! - [`config`]: settings shared by the SQL sinks.
//! - [`naming`], [`catalog`], [`target`], [`create`], [`table`]: choose the target table, and look it
//!   up or create it.
//! - [`schema_event`], [`evolution`], [`definition`], [`alteration`], [`table_state`]: follow the
//!   source's schema. [`notices`] reports the outcome, and [`deadline`] allows time for it.
//! - [`payload`], [`mapping`], [`documents`]: map fields to columns.
//! - [`fit`], [`widening`]: check that columns store their values unchanged, and find wider types.
//! - [`unmatched`]: report fields that have no column.
//! - [`change`], [`coalesce`], [`key_normalization`]: turn messages into row changes and coalesce
//!   them into one row per key and table.
//! - [`history`]: tables that keep row versions.
//! - [`value`], [`epoch`], [`timestamp`]: convert fields to SQL values.
//! - [`offset_table`], [`origins`]: store committed offsets, and track which source tables feed
//!   each target table.
//! - [`table_sink`], [`batch_write`], [`store`]: the sink itself, generic over a small
//!   database-specific interface.
//! - [`read_back`]: read stored documents back, to replay dead letters.
//! - [`transaction`], [`bisect`], [`deferred`], [`error`], [`fault`], [`isolation`],
//!   [`fast_path`], [`batch_limit`]: handle rejected rows, failing tables and slow databases.
//!
//! The `postgres` sink has its own write path for a single table with a fixed column list, and
//! shares the last group of modules.

pub mod alteration;
pub mod batch_limit;
mod batch_write;
pub mod bisect;
pub(crate) mod catalog;
pub(crate) mod change;
pub mod coalesce;
pub mod config;
pub(crate) mod create;
mod deadline;
mod deferred;
mod definition;
pub mod documents;
pub mod epoch;
pub mod error;
mod evolution;
pub mod fast_path;
pub mod fault;
mod fit;
pub mod history;
mod isolation;
pub(crate) mod key_normalization;
pub(crate) mod mapping;
pub mod naming;
pub mod notices;
pub mod offset_table;
pub mod origins;
mod payload;
pub mod read_back;
mod schema_event;
mod sharing;
pub mod store;
pub mod table;
pub mod table_sink;
mod table_state;
pub(crate) mod target;
pub mod timestamp;
mod transaction;
mod unmatched;
pub mod value;
mod widening;

pub use config::{SqlDelete, SqlMapping, SqlNewColumn, SqlUnsupportedValue};
pub use history::SqlHistory;
