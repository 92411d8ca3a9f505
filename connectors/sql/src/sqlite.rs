//! The SQLite connector.
//!
//! [`sink`] and [`source`] are the `sqlite` sink and source, and [`reader`] reads rows for the
//! `sql_query` source. They use
//! [`file`](mod@file) to diagnose unusable files, [`column_type`] to map types, [`statement`] to
//! build statements, and [`error`] to classify errors.

mod column_type;
mod error;
mod file;
pub mod reader;
mod scan;
pub mod session;
mod sink;
mod size_guard;
mod source;
mod statement;

pub use sink::SqliteSink;
pub use sink::config::SqliteSinkOptions;
pub use source::{SqlitePosition, SqliteSource, SqliteSourceConfig};
