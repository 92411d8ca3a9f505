//! Finds the rows that the database rejects, and decides whether they or their table are at fault.

pub mod bisect;
pub(crate) mod deferred;
pub mod fault;
pub mod search;
pub(crate) mod streak;
pub(crate) mod transaction;
