//! Text encodings shared by several connectors: batches as lines or CSV, message keys, name
//! templates and timestamps.

pub(crate) mod csv_records;
pub(crate) mod event_time;
pub(crate) mod interpolation;
pub(crate) mod key;
pub(crate) mod lines;
pub(crate) mod name;
pub(crate) mod template;
pub(crate) mod timestamp;
