//! Finds the rows that the database rejects, and decides whether they or their table are at fault.

pub(crate) mod bisect;
pub(crate) mod deferred;
pub(crate) mod fault;
pub(crate) mod search;
pub(crate) mod streak;
pub(crate) mod transaction;
