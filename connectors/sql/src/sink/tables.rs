//! Finds, creates and alters the target tables, so that they follow the source's schema.

mod admission;
pub(crate) mod catalog;
mod creation;
pub(crate) mod deadline;
mod definition;
pub(crate) mod evolution;
mod hazards;
mod inferred;
pub(crate) mod isolation;
pub(crate) mod pending_definitions;
mod schema_event;
mod sharing;
mod survey;
pub(crate) mod target;
