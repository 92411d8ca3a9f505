//! Splits text into records: lines, JSON values and CSV rows.
//!
//! - [`options`]: options set by the user. [`sample`] detects everything else from the start of the
//!   input, using [`encoding`], [`table`] and [`json`]. [`detected`] holds the result.
//! - [`unpack`] and [`workbook`]: extract text from compressed data and spreadsheets.
//! - [`record`]: finds record boundaries in [`csv`] and JSON. [`columns`] converts rows to
//!   payloads. [`reading`] combines both for one input.
//! - [`whole`]: reads an input that is fully in memory. [`pieces`] reads one that arrives in
//!   chunks.
//! - [`formula`]: protects against CSV formula injection.

pub(crate) mod backslash;
pub mod columns;
pub(crate) mod container;
pub mod csv;
mod cursor;
mod decimal_mark;
pub mod detected;
pub mod encoding;
mod fence;
pub mod formula;
pub mod json;
pub mod options;
pub mod pieces;
pub mod reading;
pub mod record;
pub mod sample;
pub mod table;
pub mod unpack;
pub mod whole;
pub mod workbook;

#[doc(hidden)]
pub use crate::compat::records::*;
pub use cursor::ParsedRecord;
pub use options::RecordFormat;
#[doc(hidden)]
pub use {detected as manner, options as told};
