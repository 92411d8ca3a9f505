//! Everything that exists only for programs written against released versions.

mod file_sink;
mod file_source;

pub use file_sink::{FileSink, FileSinkConfig};
pub use file_source::{FileSource, FileSourceConfig};
