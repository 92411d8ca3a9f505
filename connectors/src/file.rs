//! Source and sink `file`, and what they share: what a disk wants.

pub(crate) mod disk;
mod sink;
mod source;

pub use hermod_formats::records::{
    RecordFormat,
    manner::{Compression, JsonLayout, LineEnd, Manner, Quote},
};
pub use sink::{FileAppender, FileFormat, FileSink, FileSinkConfig, FileSinkSettings};
pub(crate) use source::files_to_vet;
pub use source::{
    FilePlaces, FilePosition, FileSource, FileSourceConfig, LocalFiles, LocalFilesConfig,
    Oversized, ReadMode,
};
