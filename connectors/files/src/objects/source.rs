//! Object storage sources. They list objects and read each new one in full.
//!
//! - [`config`]: which objects are read, and in what order. [`position`]: tracks progress.
//! - [`listing`]: finds new objects. [`current`]: parses the current object. [`reader`]: the read
//!   loop. [`connector`]: the source itself.
//! - [`check`]: the connection test.

mod check;
pub(crate) mod config;
pub(super) mod connector;
mod current;
mod encoded;
mod fetch;
mod listing;
#[cfg(feature = "parquet")]
mod parquet;

pub(super) mod position;
mod reader;
