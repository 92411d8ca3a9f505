//! Reads back the appended lines, starting with the oldest rotated file.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, BufRead, BufReader},
    path::{Path, PathBuf},
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::{connection::offload::BlockingState, disk};
use hermod_sdk::{ConnectorError, TargetScan};

use super::output::rotated_files;

/// Bytes read per call, plus at most one more line.
const CHUNK_BYTES: usize = 1 << 20;

/// The sink's files that remain to be read.
pub(super) struct SinkFileScan {
    remaining: VecDeque<PathBuf>,
    current: Option<(PathBuf, BufReader<File>)>,
}

impl SinkFileScan {
    /// Lists the rotated files and the active file.
    pub(super) fn new(path: &Path) -> Result<Self, ConnectorError> {
        let mut paths = match rotated_files(path) {
            Ok(rotated) => rotated,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(disk::error("list", disk::parent(path), error)),
        };
        paths.sort();
        paths.push(path.to_owned());
        Ok(Self {
            remaining: paths.into(),
            current: None,
        })
    }

    fn read_lines(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        let (mut lines, mut bytes) = (Vec::new(), 0);
        while bytes < CHUNK_BYTES {
            let Some((path, file)) = &mut self.current else {
                let Some(path) = self.remaining.pop_front() else {
                    break;
                };
                match disk::open(&path) {
                    Ok(file) => self.current = Some((path, BufReader::new(file))),
                    // The file was deleted in the meantime, or nothing has been written yet.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    Err(error) => return Err(disk::error("read", &path, error)),
                }
                continue;
            };
            let mut line = Vec::new();
            let read = file.read_until(b'\n', &mut line);
            bytes += read.map_err(|error| disk::error("read", path, error))?;
            // A line truncated by a crash was never confirmed, so skip it.
            if line.pop() == Some(b'\n') {
                lines.push(line.into());
            } else {
                self.current = None;
            }
        }
        Ok(lines)
    }
}

/// Runs a [`SinkFileScan`] on the blocking thread pool.
pub(super) struct BlockingFileScan(
    pub(super) BlockingState<SinkFileScan, Result<Vec<Bytes>, ConnectorError>>,
);

#[async_trait]
impl TargetScan for BlockingFileScan {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        self.0.run(SinkFileScan::read_lines).await?
    }
}
