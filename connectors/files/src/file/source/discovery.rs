//! File discovery: which files exist, in what order they follow each other, and what a file has
//! been renamed to.

use std::{
    cmp::Reverse,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use hermod_connectors_kit::disk;
use hermod_formats::records::record::line_end;
use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{
    LocalFilesConfig, ReadMode,
    checkpoints::FileCheckpoint,
    compressed,
    identity::{
        FIRST_LINE_BYTES, HEAD_BYTES, SourceFileIdentity, bytes_at, is_verifiable, prefix_checksum,
        verify_checkpoint,
    },
    natural,
    pattern::FileNamePattern,
};

/// The directory and names of the files to read.
pub(super) struct SourceDirectory {
    directory: PathBuf,
    names: FileSelector,
}

enum FileSelector {
    One(Text),
    Pattern {
        text: String,
        pattern: FileNamePattern,
    },
}

/// A file in the directory.
pub(super) struct CandidateFile {
    pub(super) path: PathBuf,
    pub(super) identity: SourceFileIdentity,
}

impl SourceDirectory {
    pub(super) fn new(config: &LocalFilesConfig) -> Self {
        let path = Path::new(&config.local_path);
        if let Some(text) = &config.pattern {
            return Self {
                directory: path.to_path_buf(),
                names: FileSelector::Pattern {
                    text: text.clone(),
                    pattern: FileNamePattern::new(text),
                },
            };
        }
        let name = path.file_name().unwrap_or(path.as_os_str());
        Self {
            directory: disk::parent(path).to_path_buf(),
            names: FileSelector::One(name.to_string_lossy().into_owned().into()),
        }
    }

    /// Checks that there is something to read, or that there may be later. In `once` mode the
    /// source does not wait for it.
    pub(super) fn probe(&self, mode: ReadMode) -> Result<(), ConnectorError> {
        let (ReadMode::Once, Err(error)) = (mode, self.check_readable()) else {
            return self.check_readable();
        };
        Err(ConnectorError::new(ErrorKind::Corrupt, error.report()))
    }

    fn check_readable(&self) -> Result<(), ConnectorError> {
        let path = match &self.names {
            FileSelector::One(name) => self.path(name),
            FileSelector::Pattern { .. } => {
                return fs::read_dir(&self.directory)
                    .map(drop)
                    .map_err(|source| disk::error("list", &self.directory, source));
            }
        };
        let file = disk::open(&path).map_err(|source| disk::error("read", &path, source))?;
        let metadata = file
            .metadata()
            .map_err(|source| disk::error("read", &path, source))?;
        if metadata.is_file() {
            return Ok(());
        }
        let message = format!("`{}` is not a regular file", path.display());
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Returns the path for a file name.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Returns the configured path or pattern for display.
    pub(super) fn display_path(&self) -> String {
        let name: &str = match &self.names {
            FileSelector::One(name) => name,
            FileSelector::Pattern { text, .. } => text,
        };
        self.path(name).display().to_string()
    }

    /// Returns the file name if the source reads a single file.
    pub(super) fn single_name(&self) -> Option<&Text> {
        match &self.names {
            FileSelector::One(name) => Some(name),
            FileSelector::Pattern { .. } => None,
        }
    }

    /// Returns the matching files in arbitrary order.
    pub(super) fn files(&self) -> Result<Vec<(Text, SourceFileIdentity)>, ConnectorError> {
        let mut files = Vec::new();
        for path in self.entries(|name| self.matches_pattern(name))? {
            if let (Some(name), Some(found)) = (file_name(&path), identity_at(&path)?) {
                files.push((name.into(), found));
            }
        }
        Ok(files)
    }

    /// Returns the paths of all existing matching files in read order.
    pub(super) fn paths(&self) -> Result<Vec<PathBuf>, ConnectorError> {
        let Some(only) = self.single_name() else {
            let mut files = self.files()?;
            files.sort_by_cached_key(|(name, found)| read_order_key(name, found));
            return Ok(files.iter().map(|(name, _)| self.path(name)).collect());
        };
        Ok(self
            .identity(only)?
            .map(|_| self.path(only))
            .into_iter()
            .collect())
    }

    /// Returns the identity of the file with this name, if it exists.
    pub(super) fn identity(
        &self,
        name: &str,
    ) -> Result<Option<SourceFileIdentity>, ConnectorError> {
        identity_at(&self.path(name))
    }

    /// Returns the message ID prefix of a file that has not been read before, or `None` if the file
    /// no longer exists.
    pub(super) fn series(&self, name: &str) -> Result<Option<u64>, ConnectorError> {
        match CandidateFile::at(self.path(name))? {
            Some(candidate) => candidate.series().map(Some),
            None => Ok(None),
        }
    }

    /// Returns whether the content of the file `part` is a prefix of the file `name`.
    pub(super) fn begins_with(&self, name: &str, part: &str) -> Result<bool, ConnectorError> {
        let Some(part) = CandidateFile::at(self.path(part))? else {
            return Ok(false);
        };
        let length = part.identity.bytes;
        let sum = part.with_file(None, |file| prefix_checksum(file, length))?;
        match CandidateFile::at(self.path(name))? {
            Some(whole) if sum.is_some() && is_verifiable(length) => {
                Ok(whole.with_file(None, |file| prefix_checksum(file, length))? == sum)
            }
            _ => Ok(false),
        }
    }

    /// Returns the checksum of a compressed file's content, stopping once it exceeds `max_bytes`
    /// bytes. Returns `None` if the file is not compressed or is still being written.
    pub(super) fn decompressed_checksum(
        &self,
        name: &str,
        max_bytes: u64,
    ) -> Result<Option<compressed::ContentChecksum>, ConnectorError> {
        match CandidateFile::at(self.path(name))? {
            Some(candidate) => {
                candidate.with_file(None, |file| compressed::checksum(file, max_bytes))
            }
            None => Ok(None),
        }
    }

    /// Returns a compressed copy of a checkpoint's file, and the matching checkpoint in that copy.
    pub(super) fn find_compressed_copy(
        &self,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<(PathBuf, FileCheckpoint)>, ConnectorError> {
        if checkpoint.at.offset == 0 {
            return Ok(None);
        }
        for candidate in self.compressed_candidates(&checkpoint.at.file)? {
            if let Some(relocated) =
                candidate.with_file(None, |file| compressed::locate_checkpoint(file, checkpoint))?
            {
                return Ok(Some((candidate.path, relocated)));
            }
        }
        Ok(None)
    }

    /// Returns whether a file is still in the directory, under its tracked name or one it may have
    /// been renamed to.
    pub(super) fn contains(
        &self,
        name: &str,
        file: &SourceFileIdentity,
    ) -> Result<bool, ConnectorError> {
        let others = self.entries(|other| self.may_be_renamed_to(name, other))?;
        for path in std::iter::once(self.path(name)).chain(others) {
            if identity_at(&path)?.is_some_and(|found| found.is_same_file(file)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the path of a checkpoint's file, if it still exists and still contains everything
    /// that was read.
    pub(super) fn find(
        &self,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let is_same_file = |path: &PathBuf| match CandidateFile::at(path.clone())? {
            Some(found) if found.identity.matches_position(&checkpoint.at) => {
                found.matches_checkpoint(checkpoint)
            }
            _ => Ok(false),
        };
        let original_path = self.path(&checkpoint.at.file);
        // Fast path: avoid listing the directory.
        if is_same_file(&original_path)? {
            return Ok(Some(original_path));
        }
        for path in self.entries(|other| self.may_be_renamed_to(&checkpoint.at.file, other))? {
            if is_same_file(&path)? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// Returns whether the named file contains everything that was read up to a checkpoint.
    pub(super) fn matches_checkpoint(
        &self,
        name: &str,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        match CandidateFile::at(self.path(name))? {
            Some(candidate) => candidate.matches_checkpoint(checkpoint),
            None => Ok(false),
        }
    }

    /// Returns whether a file may be a still incomplete copy of what was read up to a checkpoint.
    pub(super) fn may_be_partial_copy(
        &self,
        name: &str,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        let compared = checkpoint.at.offset.min(HEAD_BYTES);
        let Some(candidate) = CandidateFile::at(self.path(name))? else {
            return Ok(false);
        };
        let head = candidate.with_file(Vec::new(), |file| bytes_at(file, 0, compared))?;
        let is_all = head.len() as u64 == compared;
        Ok(candidate.identity.bytes < checkpoint.at.offset
            && (!is_all || crc32fast::hash(&head) == checkpoint.at.head))
    }

    /// Returns a copy of a checkpoint's file that was made before the file was truncated.
    pub(super) fn find_copy(
        &self,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        if checkpoint.at.offset == 0 {
            return Ok(None);
        }
        let mut copies = self.rotated_candidates(&checkpoint.at.file)?;
        sort_oldest_first(&mut copies);
        for candidate in copies {
            if !candidate.identity.matches_position(&checkpoint.at)
                && !checkpoint.at.past.contains(&candidate.series()?)
                && candidate.matches_checkpoint(checkpoint)?
            {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the oldest rotated file of `name` that was created after the file `before`. Files
    /// that match the pattern are excluded, because they are read under their own name.
    pub(super) fn rotated_after(
        &self,
        name: &str,
        before: &SourceFileIdentity,
        past: &[u64],
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.rotated_candidates(name)?;
        later.retain(|candidate| {
            let (found, before) = (candidate.identity, *before);
            // Creation times are coarse, so two files may share one. A copy of older content is
            // newer too, but has not been written to since.
            let not_older = found.created_ns >= before.created_ns || found.created_ns == 0;
            let not_older = not_older && found.modified_ns >= before.modified_ns;
            let is_matched =
                file_name(&candidate.path).is_some_and(|name| self.matches_pattern(&name));
            not_older && !found.is_same_file(&before) && !is_matched
        });
        sort_oldest_first(&mut later);
        for candidate in later {
            if !past.contains(&candidate.series()?) {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the rotated file of `name` that follows a compressed file by modification time.
    /// Compression preserves the modification time, but creates the file much later.
    pub(super) fn rotated_after_compressed(
        &self,
        name: &str,
        before: &SourceFileIdentity,
        past: &[u64],
        include_compressed: bool,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.rotated_candidates(name)?;
        if include_compressed {
            later.extend(self.compressed_candidates(name)?);
        }
        later.retain(|candidate| {
            let is_matched =
                file_name(&candidate.path).is_some_and(|name| self.matches_pattern(&name));
            candidate.identity.modified_ns > before.modified_ns && !is_matched
        });
        later.sort_by_key(|candidate| candidate.identity.modified_ns);
        for candidate in later {
            if !past.contains(&candidate.series()?) {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the paths of the rotated files of `name`, oldest first.
    pub(super) fn rotated(&self, name: &str) -> Result<Vec<PathBuf>, ConnectorError> {
        let mut siblings = self.rotated_candidates(name)?;
        sort_oldest_first(&mut siblings);
        Ok(siblings
            .into_iter()
            .map(|candidate| candidate.path)
            .collect())
    }

    /// Returns the rotated files of `name`.
    fn rotated_candidates(&self, name: &str) -> Result<Vec<CandidateFile>, ConnectorError> {
        let mut siblings = Vec::new();
        for path in self.entries(|other| is_rotated(name, other))? {
            siblings.extend(CandidateFile::at(path)?);
        }
        Ok(siblings)
    }

    /// Returns the compressed versions of `name` and of its rotated files, newest first.
    fn compressed_candidates(&self, name: &str) -> Result<Vec<CandidateFile>, ConnectorError> {
        let mut siblings = Vec::new();
        let is_compressed_sibling = |other: &str| {
            let plain = compressed::plain_name(other);
            plain.is_some_and(|plain| plain == name || is_rotated(name, plain))
        };
        for path in self.entries(is_compressed_sibling)? {
            siblings.extend(CandidateFile::at(path)?);
        }
        siblings.sort_by_key(|candidate| Reverse(candidate.identity.modified_ns));
        Ok(siblings)
    }

    fn may_be_renamed_to(&self, name: &str, other: &str) -> bool {
        is_rotated(name, other) || self.matches_pattern(other)
    }

    /// Returns whether a name matches the pattern. Always false for a single file.
    fn matches_pattern(&self, name: &str) -> bool {
        match &self.names {
            FileSelector::One(_) => false,
            FileSelector::Pattern { pattern, .. } => pattern.matches(name),
        }
    }

    fn entries(&self, predicate: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, ConnectorError> {
        let failed = |source| disk::error("list", &self.directory, source);
        let mut paths = Vec::new();
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(paths),
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name();
            match name.to_str() {
                Some(name) if predicate(name) => paths.push(entry.path()),
                None if predicate(&name.to_string_lossy()) => warn_of_invalid_name(&entry.path()),
                _ => {}
            }
        }
        Ok(paths)
    }
}

/// Logs once per file that it is skipped. Positions store file names as UTF-8.
fn warn_of_invalid_name(path: &Path) {
    const REMEMBERED_MAX: usize = 1000;
    static WARNED: std::sync::Mutex<Vec<PathBuf>> = std::sync::Mutex::new(Vec::new());
    let mut warned = WARNED
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    if warned.len() < REMEMBERED_MAX && !warned.iter().any(|known| known == path) {
        warned.push(path.to_owned());
        let file = hermod_connectors_kit::unreadable::escaped(path.as_os_str().as_encoded_bytes());
        tracing::warn!(
            file,
            "skipping file because its name is not valid UTF-8; rename it"
        );
    }
}

impl CandidateFile {
    fn at(path: PathBuf) -> Result<Option<Self>, ConnectorError> {
        Ok(identity_at(&path)?.map(|identity| Self { path, identity }))
    }

    fn matches_checkpoint(&self, checkpoint: &FileCheckpoint) -> Result<bool, ConnectorError> {
        self.with_file(false, |file| verify_checkpoint(file, checkpoint))
    }

    fn series(&self) -> Result<u64, ConnectorError> {
        self.with_file(0, |file| initial_series(file, &self.identity))
    }

    /// Opens the file and inspects it. Returns `gone` if the file no longer exists.
    fn with_file<T>(
        &self,
        gone: T,
        inspect: impl FnOnce(&File) -> io::Result<T>,
    ) -> Result<T, ConnectorError> {
        match File::open(&self.path).and_then(|file| inspect(&file)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(gone),
            result => result.map_err(|source| disk::error("read", &self.path, source)),
        }
    }
}

/// Returns the sort key of a file: its name, with its age as a tiebreaker.
pub(super) fn read_order_key(name: &Text, found: &SourceFileIdentity) -> impl Ord + use<> {
    (natural::sort_key(name), found.age(), name.clone())
}

fn sort_oldest_first(candidates: &mut [CandidateFile]) {
    // Of two files created in the same clock tick, the older one has the higher rotation number.
    let moved =
        |candidate: &CandidateFile| file_name(&candidate.path).map(|name| natural::sort_key(&name));
    candidates
        .sort_by_cached_key(|candidate| (candidate.identity.age(), Reverse(moved(candidate))));
}

fn identity_at(path: &Path) -> Result<Option<SourceFileIdentity>, ConnectorError> {
    SourceFileIdentity::from_path(path).map_err(|source| disk::error("read", path, source))
}

/// Returns the series of a file that has not been read before.
pub(super) fn initial_series(file: &File, identity: &SourceFileIdentity) -> io::Result<u64> {
    let first = bytes_at(file, 0, FIRST_LINE_BYTES as u64)?;
    let length = line_end(&first, b'\n').unwrap_or(first.len());
    Ok(identity.series(&first[..length]))
}

fn file_name(path: &Path) -> Option<String> {
    path.file_name()?.to_str().map(str::to_owned)
}

/// Returns whether `other` is a rotated name of `name`, with a number or timestamp after the name
/// (`app.log.1`, `app.log-20260102`) or before its extension (`app-2026-01-02.log`).
fn is_rotated(name: &str, other: &str) -> bool {
    let is_rotation_suffix = |suffix: &str| {
        let is_allowed =
            |c: char| c.is_ascii_digit() || matches!(c, '.' | '-' | '_' | ':' | 'T' | 'Z');
        suffix.starts_with(['.', '-', '_'])
            && suffix.contains(|c: char| c.is_ascii_digit())
            && suffix.chars().all(is_allowed)
    };
    if let Some(suffix) = other.strip_prefix(name) {
        return is_rotation_suffix(suffix);
    }
    let Some((stem, extension)) = name.rsplit_once('.') else {
        return false;
    };
    other
        .strip_prefix(stem)
        .and_then(|rest| rest.strip_suffix(extension)?.strip_suffix('.'))
        .is_some_and(is_rotation_suffix)
}

/// Returns the names that `name` could be a rotation of.
pub(super) fn origins(name: &str) -> impl Iterator<Item = String> {
    let extension = name.rsplit_once('.');
    let separators = name.match_indices(['.', '-', '_']).map(|(at, _)| at);
    let separators = separators.filter(|&at| at > 0);
    let candidates = separators.flat_map(move |at| {
        let prefix = &name[..at];
        let extension = extension.filter(|(stem, _)| stem.len() > at);
        let with_extension = extension.map(|(_, extension)| format!("{prefix}.{extension}"));
        [Some(prefix.to_owned()), with_extension]
    });
    candidates
        .flatten()
        .filter(move |origin| is_rotated(origin, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_original_names_from_rotated_names() {
        for (name, expected) in [
            ("app.log.1", &["app.log"][..]),
            ("app.log-20260102", &["app.log"]),
            (
                "app-2026-01-02.log",
                &["app.log", "app-2026.log", "app-2026-01.log"],
            ),
            ("app.log", &[]),
            (".1", &[]),
        ] {
            assert_eq!(origins(name).collect::<Vec<_>>(), expected, "{name}");
        }
    }

    #[test]
    fn recognizes_rotated_names() {
        for other in [
            "app.log.1",
            "app.log-20260102",
            "app.log.20260102T030405.678Z",
            "app-2026-01-02.log",
            "app.1.log",
        ] {
            assert!(is_rotated("app.log", other), "{other}");
        }
        for other in [
            "app.log",
            "app.log.gz",
            "app.log.1.gz",
            "app.log.bak",
            "app.log.torn-20260102T030405.678Z",
            "app.log1",
            "app-new.log",
            "apple.log",
        ] {
            assert!(!is_rotated("app.log", other), "{other}");
        }
    }
}
