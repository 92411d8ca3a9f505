//! The sink itself, which writes each batch together with its committed offset.

mod batch_limit;
mod batch_write;
mod block_load;
mod definition_queue;
mod fast_path;
mod index_builders;
mod job_connections;
mod preload;
mod row_ids;
mod setup;
pub mod table_sink;
pub(super) mod truncate;
