//! Lines that were appended, read from the oldest file on that was put aside.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, BufRead, BufReader},
    path::{Path, PathBuf},
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{ConnectorError, Scan};

use super::target::put_aside;
use crate::{connection::offload::Offload, file::disk};

/// Bytes that are read at once, and one line more.
const CHUNK_BYTES: usize = 1 << 20;

/// The files of a sink that are still to be read.
pub(super) struct Files {
    next: VecDeque<PathBuf>,
    open: Option<(PathBuf, BufReader<File>)>,
}

impl Files {
    /// Finds the file and those that were put aside.
    pub(super) fn of(path: &Path) -> Result<Self, ConnectorError> {
        let mut next = match put_aside(path) {
            Ok(aside) => aside,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(disk::error("list", disk::parent(path), error)),
        };
        next.sort();
        next.push(path.to_owned());
        Ok(Self {
            next: next.into(),
            open: None,
        })
    }

    fn lines(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        let (mut lines, mut bytes) = (Vec::new(), 0);
        while bytes < CHUNK_BYTES {
            let Some((path, file)) = &mut self.open else {
                let Some(path) = self.next.pop_front() else {
                    break;
                };
                match disk::open(&path) {
                    Ok(file) => self.open = Some((path, BufReader::new(file))),
                    // It was deleted meanwhile, or nothing was written yet.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    Err(error) => return Err(disk::error("read", &path, error)),
                }
                continue;
            };
            let mut line = Vec::new();
            let read = file.read_until(b'\n', &mut line);
            bytes += read.map_err(|error| disk::error("read", path, error))?;
            // What a crash has cut off was never confirmed.
            if line.pop() == Some(b'\n') {
                lines.push(line.into());
            } else {
                self.open = None;
            }
        }
        Ok(lines)
    }
}

#[async_trait]
impl Scan for Offload<Files, Result<Vec<Bytes>, ConnectorError>> {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        self.run(Files::lines).await?
    }
}
