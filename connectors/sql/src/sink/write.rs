//! The sink itself, which writes each batch together with its committed offset.

pub mod batch_limit;
mod batch_write;
pub mod fast_path;
pub mod table_sink;
