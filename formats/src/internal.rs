//! Items for Hermod's own crates. They are not part of the public API.

use hermod_sdk::RowMetadata;

use crate::records::{
    pieces::StreamingRecordReader, reading::RecordParser, unpack::StreamDecompressor,
};

/// Returns the number of fields in a table's header, including unnamed ones.
pub fn header_fields(parser: &RecordParser) -> Option<usize> {
    Some(parser.columns.as_ref()?.header_fields)
}

/// Returns the field types of the records in an Avro container file.
pub fn container_row(decompressor: &StreamDecompressor) -> Option<RowMetadata> {
    decompressor.container()?.row()
}

/// Returns [`header_fields`] for an input that arrives in chunks.
pub fn streamed_header_fields(reader: &StreamingRecordReader) -> Option<usize> {
    header_fields(reader.parser()?)
}

/// Returns [`container_row`] for an input that arrives in chunks.
pub fn streamed_container_row(reader: &StreamingRecordReader) -> Option<RowMetadata> {
    container_row(reader.decompressor()?)
}
