//! Reads SQL tables for `hermod verify`.
//!
//! Each database implements [`reader`]. [`table`] builds the statements on top of it, and
//! [`target`] finds the table that a SQL sink writes. A [`pool`] keeps their connections open.

pub mod claims;
pub mod pool;
pub mod reader;
pub mod sequences;
pub mod table;
pub mod target;

/// Time limit for one statement, in milliseconds. Most take a fraction of a second, but a MySQL
/// table without a key can only be read whole.
pub const STATEMENT_TIMEOUT_MS: u64 = 600_000;
