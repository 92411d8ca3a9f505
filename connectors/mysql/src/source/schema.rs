//! What a schema change means for the rows that sinks already have (I12).
//!
//! The binlog has the DDL statement, but not the resulting schema, and the catalog may already be
//! several statements ahead. A change therefore stays pending in the position ([`alteration`])
//! until its schema is certain: from the table's next table map event, or from the catalog once the
//! stream has reached the time of that reading without further DDL ([`tracker`]). [`compare`] then
//! decides whether sinks can derive the new rows or the table needs a snapshot.

pub(crate) mod alteration;
pub(crate) mod compare;
pub(crate) mod tracker;
