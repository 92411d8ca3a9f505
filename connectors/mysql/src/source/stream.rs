//! The binlog stream.
//!
//! [`task`] streams the binlog and interleaves snapshot rows. [`replica`] requests the binlog from
//! the server, or from another one after a [`failover`]. [`decoder`] interprets events, with
//! [`statement`] for SQL text.

mod decoder;
mod failover;
mod gap;
pub(crate) mod replica;
mod statement;
pub(crate) mod task;
