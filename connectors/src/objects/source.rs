//! Sources of object storage: objects are listed, and those that are new are read whole.
//!
//! - [`rules`]: what is read and in which order; [`position`]: what is remembered of that.
//! - [`listing`]: which objects are new; [`current`]: the one that is read; [`reader`]: all of it put together; [`connector`]: the source.
//! - [`advice`]: what a connection test finds.

mod advice;
pub(super) mod connector;
mod current;
mod fetch;
mod listing;
#[cfg(feature = "parquet")]
mod parquet;
pub(super) mod position;
mod reader;
pub(super) mod rules;
