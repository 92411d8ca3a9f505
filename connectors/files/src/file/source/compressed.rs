//! Recognizes files that were compressed after they were read, as log rotation does.

use std::{fs::File, io};

use crc32fast::Hasher;
use hermod_formats::records::{
    detected::{Compression, DetectedFormat},
    sample::compression,
};

use super::{
    checkpoints::{FileCheckpoint, ReadPrefix},
    identity::{HEAD_BYTES, SourceFileIdentity, bytes_at},
    text::FileText,
    window::FillOutcome,
};

/// Extensions that compression tools append to a file name.
const EXTENSIONS: [&str; 4] = [".gz", ".zst", ".xz", ".bz2"];

/// Returns the original name of a compressed file.
pub(super) fn uncompressed_name(name: &str) -> Option<&str> {
    let mut names = EXTENSIONS
        .iter()
        .map(|extension| crate::file_name::strip_extension(name, extension));
    names.find_map(|stem| stem.filter(|stem| !stem.is_empty()))
}

/// A CRC-32 and the number of bytes it covers.
pub(super) type ContentChecksum = (u32, u64);

/// Returns the checksum of the decompressed content, stopping once it exceeds `max_bytes` bytes.
/// Returns `None` if the file is not compressed or is incomplete.
pub(super) fn checksum(file: &File, max_bytes: u64) -> io::Result<Option<ContentChecksum>> {
    let Some((mut text, _)) = open_decompressed(file)? else {
        return Ok(None);
    };
    let (mut hasher, mut length) = (Hasher::new(), 0);
    while length <= max_bytes {
        let unread = text.unread();
        hasher.update(unread);
        length += unread.len() as u64;
        text.consume(unread.len());
        match text.fill() {
            Ok(FillOutcome::More) => {}
            Ok(_) if text.finish().is_err() => return Ok(None),
            Ok(_) => break,
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Ok(None),
            Err(error) => return Err(error),
        }
    }
    Ok(Some((hasher.finalize(), length)))
}

/// Maps a checkpoint to a compressed copy of its file. Returns `None` if the copy does not match
/// what was read.
pub(super) fn locate_checkpoint(
    file: &File,
    checkpoint: &FileCheckpoint,
) -> io::Result<Option<FileCheckpoint>> {
    let (Some(checksum), Compression::None) = (checkpoint.checksum, checkpoint.format.compression)
    else {
        return Ok(None);
    };
    let Some((mut text, compression)) = open_decompressed(file)? else {
        return Ok(None);
    };
    let mut hasher = Hasher::new();
    // The first bytes are enough to rule out most files.
    let offset = checkpoint.position.offset;
    for (end, expected) in [
        (offset.min(HEAD_BYTES), checkpoint.position.head),
        (offset, checksum),
    ] {
        match text.advance(end, |text| hasher.update(text)) {
            Ok(()) if hasher.clone().finalize() == expected => {}
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            _ => return Ok(None),
        }
    }
    let mut format = checkpoint.format;
    format.compression = compression;
    let extent = ReadPrefix {
        bytes: text.window.offset(),
        checksum: None,
        stamp: SourceFileIdentity::from_file(file)?.stamp(),
        format: None,
    };
    let format = format.at(offset);
    let relocated =
        FileCheckpoint::from_read_prefix(&checkpoint.position.file, file, extent, format)?;
    Ok(relocated.map(|mut relocated| {
        relocated.position.series = checkpoint.position.series;
        relocated.position.past = checkpoint.position.past.clone();
        relocated.stamp = 0;
        relocated
    }))
}

/// Opens the decompressed content of a file from the start.
fn open_decompressed(file: &File) -> io::Result<Option<(FileText, Compression)>> {
    let compression = compression(&bytes_at(file, 0, 16)?);
    if matches!(
        compression,
        Compression::None | Compression::Workbook | Compression::Avro
    ) {
        return Ok(None);
    }
    let mut format = DetectedFormat::default();
    format.compression = compression;
    let text = FileText::open(file.try_clone()?, &format, None)?;
    Ok(Some((text, compression)))
}
