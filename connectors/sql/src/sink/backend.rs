//! The interface that each database implements, and the offset table behind it.

pub mod offset_table;
pub mod origins;
pub mod read_back;
pub mod store;
pub(crate) mod stream_offset;
