//! Encodes buffered lines as an object body.

use std::{
    io::{self, Seek as _},
    sync::Arc,
};

use flate2::{Compression, write::GzEncoder};
use hermod_sdk::{ConnectorError, ErrorKind};
use tempfile::{SpooledData, SpooledTempFile};

use super::{
    config::{ObjectCompression, ObjectFormat, ObjectSinkSettings},
    pending::{FinishedObject, spool},
    spill::ObjectText,
};
use crate::objects::client::ObjectBody;

/// Maximum size of an encoded object kept in memory. Larger objects spill to disk (I9).
const MEMORY_BYTES: usize = 32 << 20;

/// Encodes and compresses an object. This function blocks.
pub(super) fn encode_object(
    object: FinishedObject,
    settings: &ObjectSinkSettings,
) -> Result<ObjectBody, ConnectorError> {
    let FinishedObject { name, mut text, .. } = object;
    let unreadable = |error: io::Error| {
        let message = format!("cannot read `{name}` back from the spool");
        ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
    };

    let encoded = match (settings.format, settings.compression) {
        #[cfg(feature = "parquet")]
        (ObjectFormat::Parquet, _) => {
            let output = spool(MEMORY_BYTES, settings.spool_dir.as_deref());
            let written = hermod_formats::parquet::write(text, object.columns, output);
            // Nothing has been uploaded yet, so no partial object can exist.
            written.map_err(|error| {
                let message = format!("cannot encode `{name}` as Parquet");
                ConnectorError::new(ErrorKind::Internal, message).with_source(error)
            })?
        }
        #[cfg(not(feature = "parquet"))]
        (ObjectFormat::Parquet, _) => {
            let message = "this build of Hermod does not include Parquet support";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        }
        (_, ObjectCompression::None) if text.is_in_memory() => {
            return Ok(ObjectBody::Memory(text.tail.into()));
        }
        (_, ObjectCompression::None) => {
            let mut output = spool(MEMORY_BYTES, settings.spool_dir.as_deref());
            io::copy(&mut text, &mut output).map_err(unreadable)?;
            output
        }
        (_, compression) => compress(text, compression, settings).map_err(|error| {
            let message = format!("cannot compress `{name}`");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })?,
    };
    into_body(encoded).map_err(unreadable)
}

fn compress(
    mut text: ObjectText,
    compression: ObjectCompression,
    settings: &ObjectSinkSettings,
) -> io::Result<SpooledTempFile> {
    let output = spool(MEMORY_BYTES, settings.spool_dir.as_deref());
    if compression == ObjectCompression::Zstd {
        let mut encoder = zstd::Encoder::new(output, zstd::DEFAULT_COMPRESSION_LEVEL)?;
        io::copy(&mut text, &mut encoder)?;
        return encoder.finish();
    }
    let mut encoder = GzEncoder::new(output, Compression::default());
    io::copy(&mut text, &mut encoder)?;
    encoder.finish()
}

fn into_body(mut output: SpooledTempFile) -> io::Result<ObjectBody> {
    output.rewind()?;
    Ok(match output.into_inner() {
        SpooledData::InMemory(bytes) => ObjectBody::Memory(bytes.into_inner().into()),
        SpooledData::OnDisk(file) => {
            let length = file.metadata()?.len();
            ObjectBody::File(Arc::new(file), length)
        }
    })
}

#[cfg(test)]
pub(super) fn read_text(mut object: ObjectText) -> String {
    use std::io::Read as _;

    let mut text = String::new();
    object
        .read_to_string(&mut text)
        .expect("the spool contains UTF-8 text");
    text
}
