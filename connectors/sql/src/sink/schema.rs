//! The names, columns and types that a target table needs, and what the sink remembers about it.

pub(crate) mod create;
pub(crate) mod fit;
pub mod naming;
pub(crate) mod table_state;
pub mod widening;
