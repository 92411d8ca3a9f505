//! Finds, creates and alters the target tables, so that they follow the source's schema.

mod admission;
pub(crate) mod catalog;
pub(crate) mod deadline;
mod definition;
pub(crate) mod evolution;
mod hazards;
mod inferred;
pub(crate) mod isolation;
mod schema_event;
mod sharing;
pub(crate) mod target;
