//! Shared implementation of the SQL database sinks.
//!
//! Each batch is written in one transaction, together with its committed offset. Each folder uses
//! only those listed before it:
//!
//! - [`model`]: settings, and descriptions of tables, values, statements and errors.
//! - [`backend`]: the interface that each database implements, and the offset table.
//! - [`schema`]: the names, columns and types that a target table needs.
//! - [`rows`]: turns messages into row changes, and those into write steps.
//! - [`tables`]: finds, creates and alters the target tables.
//! - [`rejection`]: finds the rows that the database rejects.
//! - [`write`](mod@write): the sink itself.
//!
//! The modules that the databases need are exported here.

mod backend;
mod model;
mod rejection;
mod rows;
mod schema;
pub(crate) mod tables;
mod write;

pub(crate) use backend::stream_offset::WatchedContext;
pub use backend::{offset_table, origins, read_back, store, stream_offset::WritePath};
pub use config::{SqlDelete, SqlMapping, SqlNewColumn, SqlUnsupportedValue, SqlWiderKey};
pub use history::SqlHistory;
pub use model::{
    alteration, block, config, configured, error, history, replica, step, table, value,
};
pub use replica::SqlApplyMode;
pub use rows::documents::is_complete as is_complete_document;
pub use rows::inference::{INFERRED_COLUMNS_MAX, SchemaInference};
pub use schema::{naming, widening};
pub use write::table_sink;
pub(crate) use write::truncate::truncate_tables;
