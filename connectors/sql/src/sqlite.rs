//! The SQLite connector.
//!
//! [`sink`] is the `sqlite` sink, and [`reader`] reads rows for the `sql_query` source. Both use
//! [`file`](mod@file) to diagnose unusable files, [`column_type`] to map types, [`statement`] to
//! build statements, and [`error`] to classify errors.

mod column_type;
mod error;
mod file;
pub mod reader;
mod scan;
mod sink;
mod statement;

pub use sink::SqliteSink;
pub use sink::config::SqliteSinkOptions;
