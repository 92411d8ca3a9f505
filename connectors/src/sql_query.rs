//! The `sql_query` source, which polls a table or a query.
//!
//! Rows are read with keyset pagination, ordered by an incrementing column or by their key. A
//! position is therefore the values of one row, and nothing stays open between pages.
//!
//! - [`config`]: configuration; [`source`]: the source trait implementation; [`check`]: preflight
//!   checks.
//! - [`poller`]: the polling task; [`watermark`]: the bound below which no more rows can appear;
//!   [`position`]: the source position.
//! - [`reader`]: the database-specific interface, implemented in each database's own directory.
//! - [`lookup`]: row lookups by key for workflow steps; [`placeholders`]: placeholders in
//!   user-written statements.
//! - [`select`]: builds the statement for a page; [`rows`]: converts rows to messages.

mod check;
mod config;
mod lookup;
mod order;
mod placeholders;
mod poller;
mod position;
pub(crate) mod reader;
pub(crate) mod rows;
pub(crate) mod select;
mod source;
mod watermark;

pub use config::{SqlDriver, SqlQueryConfig};
pub use position::SqlQueryPosition;
pub use source::SqlQuerySource;
