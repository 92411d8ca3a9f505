//! Object storage sources. They list objects and read each new one in full.
//!
//! - [`settings`]: which objects are read, and in what order. [`position`]: tracks progress.
//! - [`listing`]: finds new objects. [`current`]: parses the current object. [`reader`]: the read
//!   loop. [`connector`]: the source itself.
//! - [`hints`]: the connection test.

pub(super) mod connector;
mod current;
mod fetch;
mod hints;
mod listing;
#[cfg(feature = "parquet")]
mod parquet;
pub(super) mod position;
mod reader;
pub(super) mod settings;
