//! A look at the beginning of a file, before it is read.

use std::{fs::File, io, path::Path, time::Duration};

use hermod_formats::records::{
    manner::{Compression, Manner},
    record::HOLE_BYTES_MIN,
    sample::{Doubt, SAMPLE_BYTES, Sample, compression, judge, other_line},
    unpack::Unpacker,
    workbook,
};
use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    LocalFilesConfig, ReadMode,
    identity::{Identity, bytes_at, now_ns},
};
use crate::file::disk;

/// How much is read at once of the zeros at the beginning of a file.
const HOLE_STEP_BYTES: u64 = 1 << 20;

/// How long after its last change a workbook that cannot be read may still be being written.
const WRITTEN_FOR: Duration = Duration::from_secs(10);

/// Finds out how a file is read; nothing if what is there does not say yet and more may come.
///
/// # Errors
/// What is unclear, with the key that settles it.
pub(super) fn look(
    path: &Path,
    file: &File,
    config: &LocalFilesConfig,
    is_complete: bool,
) -> Result<Option<Manner>, ConnectorError> {
    look_at(path, file, config, is_complete).map_err(|error| match error.kind() {
        // One of many holds back no other one, and is looked at again until it is mended or taken away.
        ErrorKind::Corrupt if config.pattern.is_some() && config.mode == ReadMode::Follow => {
            ConnectorError::new(ErrorKind::Unavailable, error.report())
        }
        _ => error,
    })
}

fn look_at(
    path: &Path,
    file: &File,
    config: &LocalFilesConfig,
    is_complete: bool,
) -> Result<Option<Manner>, ConnectorError> {
    let told = config.told();
    let ends = is_complete || config.mode == ReadMode::Once;
    let sample = match sample(file, config, ends) {
        Ok(Some(sample)) => sample,
        Ok(None) => return Ok(None),
        Err(error) => return Err(unreadable(path, error)),
    };
    let found = judge(&sample, &told).map_err(|doubt| unclear(path, &doubt))?;
    if let Some(manner) = &found {
        let found = manner.findings(&told, &sample).join(", ");
        tracing::info!(file = %path.display(), found, "file is read as it was found to be");
        if let Some(line) = other_line(&sample, manner, &told) {
            tracing::warn!(
                file = %path.display(),
                line,
                "this line is no JSON, and perhaps others; they are delivered as they are (`format: csv` reads tables, \
                 `format: raw` lines)"
            );
        }
    }
    if let Some(sheet) = sample
        .sheet
        .filter(|sheet| sheet.sheets > 1 && config.sheet.is_none())
    {
        tracing::warn!(
            file = %path.display(),
            sheet = sheet.name,
            "only the first sheet that is not empty is read; `sheet` names another one"
        );
    }
    Ok(found)
}

/// Says what is found of a file, for people.
pub(super) fn findings(
    path: &Path,
    config: &LocalFilesConfig,
) -> Result<Vec<String>, ConnectorError> {
    let told = config.told();
    let file = disk::open(path).map_err(|source| disk::error("read", path, source))?;
    let sample = sample(&file, config, true).map_err(|error| unreadable(path, error))?;
    let Some(sample) = sample.filter(|sample| !sample.bytes.is_empty()) else {
        return Ok(vec!["nothing stands in it".to_owned()]);
    };
    let found = judge(&sample, &told).map_err(|doubt| unclear(path, &doubt))?;
    Ok(found.map_or_else(Vec::new, |manner| {
        let mut found = manner.findings(&told, &sample);
        let other = other_line(&sample, &manner, &told);
        if let Some(line) = other.filter(|_| manner.begins_as_json(&sample)) {
            found.push(format!("line {line} is no JSON (`format`)"));
        }
        found
    }))
}

/// Makes an error of what was met in a file: what does not come right by itself stops the source.
pub(super) fn unreadable(path: &Path, error: io::Error) -> ConnectorError {
    if error.kind() == io::ErrorKind::InvalidData {
        let message = format!("`{}` {error}", path.display());
        return ConnectorError::new(ErrorKind::Corrupt, message);
    }
    disk::error("read", path, error)
}

/// Makes an error of what is unclear about a file.
fn unclear(path: &Path, doubt: &Doubt) -> ConnectorError {
    let message = doubt.of(&format!("`{}`", path.display()));
    ConnectorError::new(ErrorKind::Corrupt, message)
}

/// Reads and unpacks the first bytes of a file; nothing if they are too few and more may come.
fn sample(file: &File, config: &LocalFilesConfig, ends: bool) -> io::Result<Option<Sample>> {
    let Some(begin) = hole(file)?.or_else(|| ends.then_some(0)) else {
        return Ok(None);
    };
    let mut packed = bytes_at(file, begin, SAMPLE_BYTES)?;
    let is_whole = (packed.len() as u64) < SAMPLE_BYTES;
    let is_all = !is_whole || ends;
    if packed.len() < 4 && !is_all {
        return Ok(None);
    }
    let compression = config.compression.unwrap_or_else(|| compression(&packed));
    if compression == Compression::Workbook {
        return match workbook::read(file, config.sheet.as_deref()) {
            Ok(mut sheet) => Ok(Some(Sample {
                bytes: std::mem::take(&mut sheet.text),
                compression,
                sheet: Some(sheet),
                is_all: true,
            })),
            Err(error) if error.kind() == io::ErrorKind::InvalidData && !ends => {
                let since_ns = now_ns() - Identity::of(file)?.changed_ns;
                let is_written = since_ns < WRITTEN_FOR.as_nanos() as i128;
                if is_written { Ok(None) } else { Err(error) }
            }
            Err(error) => Err(error),
        };
    }
    let mut is_cut = false;
    if let Some(mut unpacker) = Unpacker::new(compression)? {
        let mut text = Vec::new();
        let used = unpacker.unpack(&packed, &mut text)?;
        is_cut = used < packed.len();
        packed = text;
    }
    Ok(Some(Sample {
        bytes: packed,
        compression,
        sheet: None,
        is_all: is_all || is_cut,
    }))
}

/// Returns how many zeros stand at the beginning of a file, if something follows: a program that goes on writing where
/// it was leaves them in a file that was emptied.
fn hole(file: &File) -> io::Result<Option<u64>> {
    let first = bytes_at(file, 0, HOLE_BYTES_MIN as u64)?;
    // Text in UTF-16 may begin with a zero.
    if first.len() < HOLE_BYTES_MIN || first.iter().any(|&byte| byte != 0) {
        return Ok(Some(0));
    }
    let mut passed = 0;
    loop {
        let bytes = bytes_at(file, passed, HOLE_STEP_BYTES)?;
        if let Some(at) = bytes.iter().position(|&byte| byte != 0) {
            return Ok(Some(passed + at as u64));
        }
        if bytes.is_empty() {
            return Ok(None);
        }
        passed += bytes.len() as u64;
    }
}
