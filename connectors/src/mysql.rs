//! Connectors for MySQL and MariaDB.
//!
//! - [`address`]: connection settings; [`session`]: a single connection; [`error`]: error
//!   classification.
//! - [`cdc`]: the `mysql_cdc` source; [`reader`]: rows for the `sql_query` source; [`sink`]: the
//!   `mysql` sink.

mod address;
pub(crate) mod cdc;
mod error;
pub(crate) mod reader;
mod session;
mod sink;

pub use address::MysqlTlsMode;
pub(crate) use address::connection_targets;
pub use sink::{MysqlOptions, MysqlSink};
