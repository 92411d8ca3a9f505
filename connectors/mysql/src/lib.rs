//! Connectors for MySQL and MariaDB.
//!
//! - [`config`]: connection settings; [`client`]: a single connection; [`error`]: error
//!   classification.
//! - [`source`]: the `mysql_cdc` source; [`reader`]: rows for the `sql_query` source; [`sink`]: the
//!   `mysql` sink.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

mod client;
mod config;
mod error;
mod feedback;
mod long_input;
mod managed;
pub mod reader;
mod scan;
pub mod session;
mod sink;
pub mod source;

pub use config::MysqlTlsMode;
pub use config::connection_targets;
pub use sink::{MysqlOptions, MysqlSink};
