//! Converts rows from PostgreSQL's wire formats to messages, without any I/O.
//!
//! [`pgoutput`] and [`copy_row`] parse rows, [`column_type`] and [`relation`] describe them, and
//! [`value_json`] and [`encoder`] encode them. [`query_columns`] does the same for arbitrary
//! queries.

pub(crate) mod column_type;
pub(crate) mod copy_row;
pub(crate) mod encoder;
pub(crate) mod pgoutput;
pub(crate) mod query_columns;
pub(crate) mod relation;

use hermod_connectors_kit::postgres_json as value_json;
