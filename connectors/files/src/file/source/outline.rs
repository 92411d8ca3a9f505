//! Reads the header or footer of each file, and the folders in its path.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::Arc,
    vec,
};

use hermod_formats::internal::column_names;
use hermod_sdk::{ConnectorError, ErrorKind, Text};
use tracing::subscriber::{NoSubscriber, with_default};

use super::{
    LocalFilesConfig, ReadMode, detect::read_error, discovery::SourceDirectory,
    open_file::OpenSourceFile, window::FillOutcome,
};
use crate::inference::{DataSetOutline, FileHeader};

/// The default of `max_files` (I9).
pub const FILES_MAX: usize = 100_000;

/// Returns the columns of a source's files, unless each file has all of them, or none has a header.
/// This function blocks.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn uneven_columns(config: &LocalFilesConfig) -> Result<Vec<String>, ConnectorError> {
    let mut config = config.clone();
    config.mode = ReadMode::Once;

    let mut scan = OutlineScan::new(&config)?;
    while scan.advance(&config)? {}
    Ok(scan.outline.uneven_columns())
}

pub(super) fn check_file_count(
    count: usize,
    config: &LocalFilesConfig,
) -> Result<(), ConnectorError> {
    let files_max = config.max_files.unwrap_or(FILES_MAX);
    if count <= files_max {
        return Ok(());
    }

    let message = format!(
        "{count} files match `{}`, but `max_files` is {files_max}. Raise it, move files that are \
         no longer needed, or use a narrower pattern",
        SourceDirectory::new(config).display_path()
    );
    Err(ConnectorError::new(ErrorKind::Corrupt, message))
}

pub(super) struct OutlineScan {
    directory: SourceDirectory,
    paths: vec::IntoIter<PathBuf>,
    pub(super) outline: DataSetOutline,
    /// The delimiter of each file that has one.
    pub(super) delimiters: HashMap<Text, u8>,
}

impl OutlineScan {
    pub(super) fn new(config: &LocalFilesConfig) -> Result<Self, ConnectorError> {
        let directory = SourceDirectory::new(config);
        let paths = directory.paths()?;
        check_file_count(paths.len(), config)?;

        Ok(Self {
            directory,
            paths: paths.into_iter(),
            delimiters: HashMap::new(),
            outline: DataSetOutline::new(config.column_types.clone()),
        })
    }

    /// Adds the next file, and returns whether there was one.
    pub(super) fn advance(&mut self, config: &LocalFilesConfig) -> Result<bool, ConnectorError> {
        let Some(path) = self.paths.as_slice().first() else {
            return Ok(false);
        };

        // The source logs the same warnings when it reads the file.
        match with_default(NoSubscriber::new(), || read_header(path, config)) {
            Ok((header, delimiter)) => {
                let name = self.directory.name_of(path).unwrap_or_default();
                self.outline.add(name, header)?;
                self.delimiters
                    .extend(delimiter.map(|delimiter| (name.into(), delimiter)));
            }
            Err(error) if path.exists() => return Err(error),
            // It has been rotated or removed since it was listed.
            Err(_) => {}
        }
        self.paths.next();
        Ok(true)
    }
}

/// Returns the columns of a file, and its delimiter if it has rows of cells.
fn read_header(
    path: &Path,
    config: &LocalFilesConfig,
) -> Result<(FileHeader, Option<u8>), ConnectorError> {
    let mut file = OpenSourceFile::open(&Text::new(), path.to_owned(), Arc::default(), config)
        .map_err(|error| read_error(path, error))?;

    loop {
        let is_past_header = file.peek(config)?.is_some() || file.is_complete;
        if let Some(schema) = file.declared_schema() {
            let untyped = file.untyped_columns().to_vec();
            return Ok((FileHeader::Declared { schema, untyped }, None));
        }
        if is_past_header {
            let parser = file.parser();
            let names: Vec<_> = parser
                .into_iter()
                .flat_map(column_names)
                .map(str::to_owned)
                .collect();
            let delimiter = parser
                .filter(|_| !names.is_empty())
                .map(|parser| parser.manner.dialect().separator);
            return Ok((FileHeader::Names(names), delimiter));
        }
        file.is_complete = file.fill()? != FillOutcome::More;
    }
}
