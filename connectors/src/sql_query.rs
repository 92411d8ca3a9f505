//! The `sql_query` source, which polls a table or a query.
//!
//! Rows are read with keyset pagination, ordered by an incrementing column or by their key. A
//! position is therefore the values of one row, and nothing stays open between pages.
//!
//! - [`config`]: configuration, and the choice of the database's reader; [`source`]: the source
//!   trait implementation; [`check`]: preflight checks.
//! - [`poller`]: the polling task; [`order`]: the sort columns; [`watermark`]: the bound below
//!   which no more rows can appear; [`position`]: the source position.
//! - [`lookup`]: row lookups by key for workflow steps; [`placeholders`]: placeholders in
//!   user-written statements.
//!
//! The interface that each database implements is [`hermod_connectors_sql::query`].

mod check;
mod config;
mod lookup;
mod order;
mod placeholders;
mod poller;
mod position;
mod source;
mod watermark;

pub use config::{SqlDriver, SqlQueryConfig};
pub use position::SqlQueryPosition;
pub use source::SqlQuerySource;
