//! Source `mysql_cdc`: every change of chosen tables, from the server's own log.
//!
//! The server keeps a log of changed rows for its replicas, and this source reads it as one of them. The rows that are there
//! already are copied in pieces while the log is followed, so that nothing lies between them and the changes.
//!
//! - [`config`]: what a user sets; [`source`]: the contract of sources; [`setup`]: what is looked at before.
//! - [`pump`]: the task that follows the log, which [`replica`] asks the server for, or another one after a [`failover`], and
//!   gives messages out through [`outlet`].
//! - [`binlog`]: events by their bytes; [`decoder`]: what they mean, with [`statement`] for those that are text; [`change`] and
//!   [`table`]: how rows become messages.
//! - [`kind`], [`charset`] and [`value`]: what a column is, and how its values are written; [`catalog`]: what the server says.
//! - [`copier`] copies earlier rows in pieces ([`piece`]), [`window`] keeps them apart from what changes meanwhile, and
//!   [`rest`] is what remains of a row then; [`whole`] copies tables that no key parts. [`visibility`] and
//!   [`prepared`] make sure, without locks, that a read sees what the log has.
//! - [`position`]: how far all of this has come; [`scope`]: which tables are meant.

mod binlog;
mod catalog;
mod change;
mod charset;
mod config;
mod copier;
mod decoder;
mod failover;
mod kind;
mod outlet;
mod piece;
mod position;
mod prepared;
mod pump;
mod replica;
mod rest;
mod scope;
mod setup;
mod source;
pub(super) mod spelled;
mod statement;
mod table;
mod value;
mod visibility;
mod whole;
mod window;

pub use config::{MysqlCaptureConfig, MysqlSnapshot};
pub use position::{MysqlAgain, MysqlAhead, MysqlCopied, MysqlPlace};
pub use source::MysqlCapture;

#[cfg(test)]
mod tests;
