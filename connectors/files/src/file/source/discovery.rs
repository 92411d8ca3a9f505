//! File discovery: which files exist, in what order they follow each other, and what a file has
//! been renamed to.

use std::{
    cmp::Reverse,
    collections::HashMap,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use hermod_connectors_kit::disk;
use hermod_formats::records::record::line_end;
use hermod_sdk::{
    ConnectorError, ErrorKind, Text,
    internal::{DatasetName, OwnOutput},
};

use super::{
    LocalFilesConfig, ReadMode,
    checkpoints::FileCheckpoint,
    compressed,
    identity::{
        FIRST_LINE_BYTES, HEAD_BYTES, SourceFileIdentity, bytes_at, is_verifiable, prefix_checksum,
        verify_checkpoint,
    },
    natural,
    path_pattern::PathPattern,
};

/// The directory and names of the files to read.
pub(super) struct SourceDirectory {
    directory: PathBuf,
    selector: FileSelector,
    own_output: Option<OwnOutput>,
}

enum FileSelector {
    Single(Text),
    Pattern { text: String, pattern: PathPattern },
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
                own_output: config.own_output.clone(),
                selector: FileSelector::Pattern {
                    text: text.clone(),
                    pattern: PathPattern::new(text),
                },
            };
        }
        let name = path.file_name().unwrap_or(path.as_os_str());
        Self {
            directory: disk::parent(path).to_path_buf(),
            own_output: None,
            selector: FileSelector::Single(name.to_string_lossy().into_owned().into()),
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
        let path = match &self.selector {
            FileSelector::Single(name) => self.path(name),
            FileSelector::Pattern { .. } => {
                return fs::read_dir(&self.directory)
                    .map(drop)
                    .map_err(|source| disk::error("list", &self.directory, source));
            }
        };
        let file = disk::open(&path)
            .map_err(|source| self.with_wildcard_remedy(disk::error("read", &path, source)))?;
        let metadata = file
            .metadata()
            .map_err(|source| disk::error("read", &path, source))?;
        if metadata.is_file() {
            return Ok(());
        }
        let message = format!("`{}` is not a regular file", path.display());
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Adds the fix to the error for a missing file whose `local_path` was meant as a pattern.
    pub(super) fn with_wildcard_remedy(&self, error: ConnectorError) -> ConnectorError {
        match self.single_name() {
            Some(name) if name.contains(['*', '?']) && !self.path(name).exists() => error
                .with_remedy(format!(
                    "set `local_path` to `{}` and add `pattern: \"{name}\"`, because `local_path` \
                     does not expand wildcards",
                    self.directory.display()
                )),
            _ => error,
        }
    }

    /// Returns the path for a file name.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Returns a path relative to the directory, which is the name of its file.
    pub(super) fn name_of<'a>(&self, path: &'a Path) -> Option<&'a str> {
        path.strip_prefix(&self.directory).ok()?.to_str()
    }

    /// Returns the configured path or pattern for display.
    pub(super) fn display_path(&self) -> String {
        let name: &str = match &self.selector {
            FileSelector::Single(name) => name,
            FileSelector::Pattern { text, .. } => text,
        };
        self.path(name).display().to_string()
    }

    /// Returns the file name if the source reads a single file.
    pub(super) fn single_name(&self) -> Option<&Text> {
        match &self.selector {
            FileSelector::Single(name) => Some(name),
            FileSelector::Pattern { .. } => None,
        }
    }

    /// Returns the matching files in arbitrary order.
    pub(super) fn files(&self) -> Result<Vec<(Text, SourceFileIdentity)>, ConnectorError> {
        let mut files = Vec::new();
        let mut moved_ns = HashMap::new();
        for path in self.entries(|name| self.matches_pattern(name))? {
            if let (Some(name), Some(mut identity)) = (self.name_of(&path), identity_at(&path)?) {
                for (end, _) in name.match_indices('/') {
                    let moved = moved_ns
                        .entry(name[..end].to_owned())
                        .or_insert_with_key(|folder| move_time_ns(&self.path(folder)));
                    identity.ctime_ns = identity.ctime_ns.max(*moved);
                }
                files.push((name.into(), identity));
            }
        }
        Ok(files)
    }

    /// Returns the paths of all existing matching files in read order.
    pub(super) fn paths(&self) -> Result<Vec<PathBuf>, ConnectorError> {
        let Some(single_name) = self.single_name() else {
            let mut files = self.files()?;
            files.sort_by_cached_key(|(name, identity)| read_order_key(name, identity));
            return Ok(files.iter().map(|(name, _)| self.path(name)).collect());
        };
        Ok(self
            .identity(single_name)?
            .map(|_| self.path(single_name))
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
        match CandidateFile::from_path(self.path(name))? {
            Some(candidate) => candidate.series().map(Some),
            None => Ok(None),
        }
    }

    /// Returns whether the content of the file `prefix` is a prefix of the file `name`.
    pub(super) fn begins_with(&self, name: &str, prefix: &str) -> Result<bool, ConnectorError> {
        let Some(prefix) = CandidateFile::from_path(self.path(prefix))? else {
            return Ok(false);
        };
        let length = prefix.identity.bytes;
        let checksum = prefix.with_file(None, |file| prefix_checksum(file, length))?;
        match CandidateFile::from_path(self.path(name))? {
            Some(candidate) if checksum.is_some() && is_verifiable(length) => {
                Ok(candidate.with_file(None, |file| prefix_checksum(file, length))? == checksum)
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
        match CandidateFile::from_path(self.path(name))? {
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
        if checkpoint.position.offset == 0 {
            return Ok(None);
        }
        for candidate in self.compressed_candidates(&checkpoint.position.file)? {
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
            if identity_at(&path)?.is_some_and(|identity| identity.is_same_file(file)) {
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
        let is_same_file = |path: &PathBuf| match CandidateFile::from_path(path.clone())? {
            Some(candidate) if candidate.identity.matches_position(&checkpoint.position) => {
                candidate.matches_checkpoint(checkpoint)
            }
            _ => Ok(false),
        };
        let original_path = self.path(&checkpoint.position.file);
        // Fast path: avoid listing the directory.
        if is_same_file(&original_path)? {
            return Ok(Some(original_path));
        }
        for path in
            self.entries(|other| self.may_be_renamed_to(&checkpoint.position.file, other))?
        {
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
        match CandidateFile::from_path(self.path(name))? {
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
        let head_len = checkpoint.position.offset.min(HEAD_BYTES);
        let Some(candidate) = CandidateFile::from_path(self.path(name))? else {
            return Ok(false);
        };
        let head = candidate.with_file(Vec::new(), |file| bytes_at(file, 0, head_len))?;
        let has_full_head = head.len() as u64 == head_len;
        Ok(candidate.identity.bytes < checkpoint.position.offset
            && (!has_full_head || crc32fast::hash(&head) == checkpoint.position.head))
    }

    /// Returns a copy of a checkpoint's file that was made before the file was truncated.
    pub(super) fn find_copy(
        &self,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        if checkpoint.position.offset == 0 {
            return Ok(None);
        }
        let mut copies = self.rotated_candidates(&checkpoint.position.file)?;
        sort_oldest_first(&mut copies);
        for candidate in copies {
            if !candidate.identity.matches_position(&checkpoint.position)
                && !checkpoint.position.past.contains(&candidate.series()?)
                && candidate.matches_checkpoint(checkpoint)?
            {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the oldest rotated file of `name` that was created after the file `previous`. Files
    /// that match the pattern are excluded, because they are read under their own name.
    pub(super) fn rotated_after(
        &self,
        name: &str,
        previous: &SourceFileIdentity,
        past: &[u64],
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.rotated_candidates(name)?;
        later.retain(|candidate| {
            let (identity, previous) = (candidate.identity, *previous);
            // Creation times are coarse, so two files may share one. A copy of older content is
            // newer too, but has not been written to since.
            let not_older = identity.created_ns >= previous.created_ns || identity.created_ns == 0;
            let not_older = not_older && identity.modified_ns >= previous.modified_ns;
            let is_matched = self
                .name_of(&candidate.path)
                .is_some_and(|name| self.matches_pattern(name));
            not_older && !identity.is_same_file(&previous) && !is_matched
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
        previous: &SourceFileIdentity,
        past: &[u64],
        include_compressed: bool,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.rotated_candidates(name)?;
        if include_compressed {
            later.extend(self.compressed_candidates(name)?);
        }
        later.retain(|candidate| {
            let is_matched = self
                .name_of(&candidate.path)
                .is_some_and(|name| self.matches_pattern(name));
            candidate.identity.modified_ns > previous.modified_ns && !is_matched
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
            siblings.extend(CandidateFile::from_path(path)?);
        }
        Ok(siblings)
    }

    /// Returns the compressed versions of `name` and of its rotated files, newest first.
    fn compressed_candidates(&self, name: &str) -> Result<Vec<CandidateFile>, ConnectorError> {
        let mut siblings = Vec::new();
        let is_compressed_sibling = |other: &str| {
            let uncompressed = compressed::uncompressed_name(other);
            uncompressed
                .is_some_and(|uncompressed| uncompressed == name || is_rotated(name, uncompressed))
        };
        for path in self.entries(is_compressed_sibling)? {
            siblings.extend(CandidateFile::from_path(path)?);
        }
        siblings.sort_by_key(|candidate| Reverse(candidate.identity.modified_ns));
        Ok(siblings)
    }

    fn may_be_renamed_to(&self, name: &str, other: &str) -> bool {
        is_rotated(name, other) || self.matches_pattern(other)
    }

    /// Returns whether a name matches the pattern. Always false for a single file.
    fn matches_pattern(&self, name: &str) -> bool {
        match &self.selector {
            FileSelector::Single(_) => false,
            FileSelector::Pattern { pattern, .. } => pattern.matches(name),
        }
    }

    fn entries(&self, predicate: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, ConnectorError> {
        let pattern = match &self.selector {
            FileSelector::Pattern { pattern, .. } => pattern,
            FileSelector::Single(_) => &PathPattern::new("*"),
        };

        let mut paths = Vec::new();
        pattern
            .walk(&self.directory, |name, entry| {
                if !predicate(name) || self.is_own_output(name) {
                    return;
                }
                let path = entry.path();
                if self.name_of(&path).is_some() {
                    paths.push(path);
                } else {
                    warn_of_invalid_name(&path);
                }
            })
            .map_err(|source| disk::error("list", &self.directory, source))?;
        Ok(paths)
    }

    fn is_own_output(&self, name: &str) -> bool {
        self.own_output.as_ref().is_some_and(|own_output| {
            own_output.skips(&DatasetName::new(self.path(name).display().to_string()))
        })
    }
}

/// Logs once per file that it is skipped. Positions store file names as UTF-8.
fn warn_of_invalid_name(path: &Path) {
    const REMEMBERED_MAX: usize = 1000;
    static WARNED: std::sync::Mutex<Vec<PathBuf>> = std::sync::Mutex::new(Vec::new());
    let mut warned = WARNED
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    if warned.len() < REMEMBERED_MAX && !warned.iter().any(|warned_path| warned_path == path) {
        warned.push(path.to_owned());
        let file = hermod_connectors_kit::unreadable::escaped(path.as_os_str().as_encoded_bytes());
        tracing::warn!(
            file,
            "skipping file because its name is not valid UTF-8; rename it"
        );
    }
}

impl CandidateFile {
    fn from_path(path: PathBuf) -> Result<Option<Self>, ConnectorError> {
        Ok(identity_at(&path)?.map(|identity| Self { path, identity }))
    }

    fn matches_checkpoint(&self, checkpoint: &FileCheckpoint) -> Result<bool, ConnectorError> {
        self.with_file(false, |file| verify_checkpoint(file, checkpoint))
    }

    fn series(&self) -> Result<u64, ConnectorError> {
        self.with_file(0, |file| initial_series(file, &self.identity))
    }

    /// Opens the file and inspects it. Returns `default` if the file no longer exists.
    fn with_file<T>(
        &self,
        default: T,
        inspect: impl FnOnce(&File) -> io::Result<T>,
    ) -> Result<T, ConnectorError> {
        match File::open(&self.path).and_then(|file| inspect(&file)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(default),
            result => result.map_err(|source| disk::error("read", &self.path, source)),
        }
    }
}

/// Returns the sort key of a file: its name, with its age as a tiebreaker.
pub(super) fn read_order_key(name: &Text, identity: &SourceFileIdentity) -> impl Ord + use<> {
    (natural::sort_key(name), identity.age(), name.clone())
}

fn sort_oldest_first(candidates: &mut [CandidateFile]) {
    // Of two files created in the same clock tick, the older one has the higher rotation number.
    let name_key =
        |candidate: &CandidateFile| file_name(&candidate.path).map(|name| natural::sort_key(&name));
    candidates
        .sort_by_cached_key(|candidate| (candidate.identity.age(), Reverse(name_key(candidate))));
}

/// Returns when a folder was moved, which changes it without modifying it, or else 0.
fn move_time_ns(folder: &Path) -> i128 {
    fs::metadata(folder)
        .ok()
        .filter(|times| (times.ctime(), times.ctime_nsec()) != (times.mtime(), times.mtime_nsec()))
        .map_or(0, |times| {
            i128::from(times.ctime()) * 1_000_000_000 + i128::from(times.ctime_nsec())
        })
}

fn identity_at(path: &Path) -> Result<Option<SourceFileIdentity>, ConnectorError> {
    SourceFileIdentity::from_path(path).map_err(|source| disk::error("read", path, source))
}

/// Returns the series of a file that has not been read before.
pub(super) fn initial_series(file: &File, identity: &SourceFileIdentity) -> io::Result<u64> {
    let head = bytes_at(file, 0, FIRST_LINE_BYTES as u64)?;
    let length = line_end(&head, b'\n').unwrap_or(head.len());
    Ok(identity.series(&head[..length]))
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
    let separators = name.match_indices(['.', '-', '_']).map(|(index, _)| index);
    let separators = separators.filter(|&index| index > 0);
    let candidates = separators.flat_map(move |index| {
        let prefix = &name[..index];
        let extension = extension.filter(|(stem, _)| stem.len() > index);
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
