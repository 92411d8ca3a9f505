//! Text encodings shared by several connectors: batches as lines or CSV, message keys, name
//! templates and timestamps.

pub mod csv_records;
pub mod event_time;
pub mod interpolation;
pub mod key;
pub mod lines;
pub mod name;
pub mod template;
pub mod timestamp;
