//! Converts binlog events and rows to messages.
//!
//! [`binlog`] parses events, and [`table_map`] derives a table's columns from them. [`column_type`]
//! and [`value`] describe and encode values; [`table`] and [`change`] convert rows to messages.
//! [`literal`] converts values back.

pub(crate) mod binlog;
pub(crate) mod change;
pub(crate) mod column_type;
pub(crate) mod literal;
pub(crate) mod table;
pub(crate) mod table_map;
pub(crate) mod value;
