//! Infers a table's column types from all of its records, and converts the records to rows.
//!
//! I12: a column gets a type only if every value has it, and only if there is one way to read the
//! values. Any other column is text, exactly as written.
//!
//! - [`number`] and [`timestamp`] parse single values.
//! - [`mod@column`] narrows down the type of one column, and [`profile`] those of a table.
//! - [`table`] holds the result, and converts records.

mod column;
mod number;
mod profile;
mod table;
mod timestamp;

pub(crate) use profile::{InferenceOptions, TableProfile};
pub(crate) use table::InferredTable;
pub use timestamp::DateOrder;

#[cfg(test)]
mod tests;
