//! Finds, creates and alters the target tables, so that they follow the source's schema.
//!
//! [`target::TableManager`] has no state: it lends one batch the connection, the settings and the
//! connection's [`catalog`]. The catalog caches tables, their mappings ([`mapping_cache`]) and who
//! writes to them ([`origin_ledger`]).
//!
//! Before a batch's transaction begins, each message is resolved to a table, which may create or alter
//! it. If a table changes, the catalog's version does, and the messages are resolved again. New origins
//! are recorded next, and the rows are written last.
//!
//! A crash can therefore leave a table that was changed for rows that are not committed. The next
//! connection starts with an empty catalog, finds the change made, and writes the rows.

mod admission;
pub(crate) mod catalog;
mod creation;
pub(crate) mod deadline;
mod definition;
pub(crate) mod evolution;
mod hazards;
mod inferred;
pub(crate) mod isolation;
mod mapping_cache;
mod origin_ledger;
pub(crate) mod pending_definitions;
mod schema_event;
mod sharing;
mod survey;
pub(crate) mod target;
mod wider_key;
