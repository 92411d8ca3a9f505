//! The database-specific side of the `sql_query` source.
//!
//! [`reader`] is the trait that each database implements, and [`config`] holds its connection
//! settings. [`select`] builds the statement for a page, [`cursor`] holds the sort values that a
//! page starts after, and [`rows`] converts rows to messages, within a [`size_limit`].

pub mod config;
pub mod cursor;
pub mod reader;
pub mod rows;
pub mod select;
pub mod size_limit;
