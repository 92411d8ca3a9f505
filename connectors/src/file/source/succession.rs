//! Which files there are, which one comes after another, and under which name a file is by now.

use std::{
    cmp::Reverse,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use hermod_formats::records::record::line_end;
use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{
    LocalFilesConfig, ReadMode,
    identity::{FIRST_LINE_BYTES, HEAD_BYTES, Identity, bytes_at, is_read_again, keeps, sum_of},
    natural, packed,
    pattern::Pattern,
    places::FilePlace,
};
use crate::file::disk;

/// Where the files are.
pub(super) struct Place {
    directory: PathBuf,
    names: Names,
}

enum Names {
    One(Text),
    Pattern { text: String, pattern: Pattern },
}

/// A file in the directory.
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    pub(super) identity: Identity,
}

impl Place {
    pub(super) fn new(config: &LocalFilesConfig) -> Self {
        let path = Path::new(&config.local_path);
        if let Some(text) = &config.pattern {
            return Self {
                directory: path.to_path_buf(),
                names: Names::Pattern {
                    text: text.clone(),
                    pattern: Pattern::new(text),
                },
            };
        }
        let name = path.file_name().unwrap_or(path.as_os_str());
        Self {
            directory: disk::parent(path).to_path_buf(),
            names: Names::One(name.to_string_lossy().into_owned().into()),
        }
    }

    /// Checks that there is something to read, or will be; with `once` nothing is waited for.
    pub(super) fn probe(&self, mode: ReadMode) -> Result<(), ConnectorError> {
        let (ReadMode::Once, Err(error)) = (mode, self.look()) else {
            return self.look();
        };
        Err(ConnectorError::new(ErrorKind::Corrupt, error.report()))
    }

    fn look(&self) -> Result<(), ConnectorError> {
        let path = match &self.names {
            Names::One(name) => self.path(name),
            Names::Pattern { .. } => {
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

    /// Returns the path of a name.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Returns what is read, for people.
    pub(super) fn shown(&self) -> String {
        let name: &str = match &self.names {
            Names::One(name) => name,
            Names::Pattern { text, .. } => text,
        };
        self.path(name).display().to_string()
    }

    /// Returns the name of the only file that is read, if it is one.
    pub(super) fn only(&self) -> Option<&Text> {
        match &self.names {
            Names::One(name) => Some(name),
            Names::Pattern { .. } => None,
        }
    }

    /// Returns the files that are meant, in no order.
    pub(super) fn files(&self) -> Result<Vec<(Text, Identity)>, ConnectorError> {
        let mut files = Vec::new();
        for path in self.entries(|name| self.means(name))? {
            if let (Some(name), Some(found)) = (name_of(&path), identity_at(&path)?) {
                files.push((name.into(), found));
            }
        }
        Ok(files)
    }

    /// Returns the paths of all files that are meant and there, in their order.
    pub(super) fn paths(&self) -> Result<Vec<PathBuf>, ConnectorError> {
        let Some(only) = self.only() else {
            let mut files = self.files()?;
            files.sort_by_cached_key(|(name, found)| order_of(name, found));
            return Ok(files.iter().map(|(name, _)| self.path(name)).collect());
        };
        Ok(self
            .at(only)?
            .map(|_| self.path(only))
            .into_iter()
            .collect())
    }

    /// Returns the file that has a name, if there is one.
    pub(super) fn at(&self, name: &str) -> Result<Option<Identity>, ConnectorError> {
        identity_at(&self.path(name))
    }

    /// Returns what all messages of a file begin their ids with if nothing was read of it before; nothing if it is
    /// gone.
    pub(super) fn series(&self, name: &str) -> Result<Option<u64>, ConnectorError> {
        match Candidate::at(self.path(name))? {
            Some(candidate) => candidate.series().map(Some),
            None => Ok(None),
        }
    }

    /// Returns whether all of a file stands at the beginning of another one.
    pub(super) fn begins_with(&self, name: &str, part: &str) -> Result<bool, ConnectorError> {
        let Some(part) = Candidate::at(self.path(part))? else {
            return Ok(false);
        };
        let length = part.identity.bytes;
        let sum = part.look(None, |file| sum_of(file, length))?;
        match Candidate::at(self.path(name))? {
            Some(whole) if sum.is_some() && is_read_again(length) => {
                Ok(whole.look(None, |file| sum_of(file, length))? == sum)
            }
            _ => Ok(false),
        }
    }

    /// Returns the sum of all that a packed file holds, or of its first bytes if they are more than `most`; nothing if
    /// it is no such file, or is still being written.
    pub(super) fn packed(
        &self,
        name: &str,
        most: u64,
    ) -> Result<Option<packed::Sum>, ConnectorError> {
        match Candidate::at(self.path(name))? {
            Some(candidate) => candidate.look(None, |file| packed::sum(file, most)),
            None => Ok(None),
        }
    }

    /// Returns a packed copy of what a place's file held, and the place in it.
    pub(super) fn packed_copy_of(
        &self,
        place: &FilePlace,
    ) -> Result<Option<(PathBuf, FilePlace)>, ConnectorError> {
        if place.at.offset == 0 {
            return Ok(None);
        }
        for candidate in self.packed_relatives(&place.at.file)? {
            if let Some(there) = candidate.look(None, |file| packed::place_in(file, place))? {
                return Ok(Some((candidate.path, there)));
            }
        }
        Ok(None)
    }

    /// Returns whether a file is in the directory under the name that it is known by or one that it may have got.
    pub(super) fn has(&self, name: &str, file: &Identity) -> Result<bool, ConnectorError> {
        let others = self.entries(|other| self.is_relative(name, other))?;
        for path in std::iter::once(self.path(name)).chain(others) {
            if identity_at(&path)?.is_some_and(|found| found.is(file)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the file of a place, if it is still there with all that was read of it.
    pub(super) fn find(&self, place: &FilePlace) -> Result<Option<PathBuf>, ConnectorError> {
        let is_it = |path: &PathBuf| match Candidate::at(path.clone())? {
            Some(found) if found.identity.is_of(&place.at) => found.keeps(place),
            _ => Ok(false),
        };
        let usual = self.path(&place.at.file);
        // Without a look at the other names where that is enough.
        if is_it(&usual)? {
            return Ok(Some(usual));
        }
        for path in self.entries(|other| self.is_relative(&place.at.file, other))? {
            if is_it(&path)? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// Returns whether the file that has a name holds all that was read before a place.
    pub(super) fn keeps(&self, name: &str, place: &FilePlace) -> Result<bool, ConnectorError> {
        match Candidate::at(self.path(name))? {
            Some(candidate) => candidate.keeps(place),
            None => Ok(false),
        }
    }

    /// Returns whether a file may be a copy of what was read before a place, of which a part is still missing.
    pub(super) fn begins_like(
        &self,
        name: &str,
        place: &FilePlace,
    ) -> Result<bool, ConnectorError> {
        let compared = place.at.offset.min(HEAD_BYTES);
        let Some(candidate) = Candidate::at(self.path(name))? else {
            return Ok(false);
        };
        let head = candidate.look(Vec::new(), |file| bytes_at(file, 0, compared))?;
        let is_all = head.len() as u64 == compared;
        Ok(candidate.identity.bytes < place.at.offset
            && (!is_all || crc32fast::hash(&head) == place.at.head))
    }

    /// Returns a copy of what a place's file held before it was emptied.
    pub(super) fn copy_of(&self, place: &FilePlace) -> Result<Option<PathBuf>, ConnectorError> {
        if place.at.offset == 0 {
            return Ok(None);
        }
        let mut copies = self.relatives(&place.at.file)?;
        oldest_first(&mut copies);
        for candidate in copies {
            if !candidate.identity.is_of(&place.at)
                && !place.at.past.contains(&candidate.series()?)
                && candidate.keeps(place)?
            {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the oldest file that was rotated away from `name` after the file `before` was made. One whose name
    /// is meant as well is read under that.
    pub(super) fn rotated_after(
        &self,
        name: &str,
        before: &Identity,
        past: &[u64],
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.relatives(name)?;
        later.retain(|candidate| {
            let (found, before) = (candidate.identity, *before);
            // The clock of births is coarse: two files may have the same. A copy of what was there before is younger
            // too, but nothing was written to it since.
            let not_older = found.born_ns >= before.born_ns || found.born_ns == 0;
            let not_older = not_older && found.changed_ns >= before.changed_ns;
            let is_meant = name_of(&candidate.path).is_some_and(|name| self.means(&name));
            not_older && !found.is(&before) && !is_meant
        });
        oldest_first(&mut later);
        for candidate in later {
            if !past.contains(&candidate.series()?) {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the file that was rotated away from `name` whose content is the next younger one than that of a packed
    /// file: what is packed keeps the time of its last change, and is made long after that.
    pub(super) fn rotated_after_packed(
        &self,
        name: &str,
        before: &Identity,
        past: &[u64],
        with_packed: bool,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let mut later = self.relatives(name)?;
        if with_packed {
            later.extend(self.packed_relatives(name)?);
        }
        later.retain(|candidate| {
            let is_meant = name_of(&candidate.path).is_some_and(|name| self.means(&name));
            candidate.identity.changed_ns > before.changed_ns && !is_meant
        });
        later.sort_by_key(|candidate| candidate.identity.changed_ns);
        for candidate in later {
            if !past.contains(&candidate.series()?) {
                return Ok(Some(candidate.path));
            }
        }
        Ok(None)
    }

    /// Returns the paths of the files that were rotated away from `name`, the oldest file first.
    pub(super) fn rotated(&self, name: &str) -> Result<Vec<PathBuf>, ConnectorError> {
        let mut relatives = self.relatives(name)?;
        oldest_first(&mut relatives);
        Ok(relatives
            .into_iter()
            .map(|candidate| candidate.path)
            .collect())
    }

    /// Returns the files that were rotated away from `name`.
    fn relatives(&self, name: &str) -> Result<Vec<Candidate>, ConnectorError> {
        let mut relatives = Vec::new();
        for path in self.entries(|other| is_rotated(name, other))? {
            relatives.extend(Candidate::at(path)?);
        }
        Ok(relatives)
    }

    /// Returns the files that `name` or those that were rotated away from it were packed into, the youngest first.
    fn packed_relatives(&self, name: &str) -> Result<Vec<Candidate>, ConnectorError> {
        let mut relatives = Vec::new();
        let is_one = |other: &str| {
            let plain = packed::plain_name(other);
            plain.is_some_and(|plain| plain == name || is_rotated(name, plain))
        };
        for path in self.entries(is_one)? {
            relatives.extend(Candidate::at(path)?);
        }
        relatives.sort_by_key(|candidate| Reverse(candidate.identity.changed_ns));
        Ok(relatives)
    }

    fn is_relative(&self, name: &str, other: &str) -> bool {
        is_rotated(name, other) || self.means(other)
    }

    /// Returns whether a name is one of several that are read.
    fn means(&self, name: &str) -> bool {
        match &self.names {
            Names::One(_) => false,
            Names::Pattern { pattern, .. } => pattern.means(name),
        }
    }

    fn entries(&self, wanted: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, ConnectorError> {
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
                Some(name) if wanted(name) => paths.push(entry.path()),
                None if wanted(&name.to_string_lossy()) => warn_of_invalid_name(&entry.path()),
                _ => {}
            }
        }
        Ok(paths)
    }
}

/// Logs once for each file that it is not read: positions hold file names as text.
fn warn_of_invalid_name(path: &Path) {
    const REMEMBERED_MAX: usize = 1000;
    static WARNED: std::sync::Mutex<Vec<PathBuf>> = std::sync::Mutex::new(Vec::new());
    let mut warned = WARNED
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    if warned.len() < REMEMBERED_MAX && !warned.iter().any(|known| known == path) {
        warned.push(path.to_owned());
        let file = crate::unreadable::escaped(path.as_os_str().as_encoded_bytes());
        tracing::warn!(
            file,
            "a file is not read because its name is not valid UTF-8; rename it"
        );
    }
}

impl Candidate {
    fn at(path: PathBuf) -> Result<Option<Self>, ConnectorError> {
        Ok(identity_at(&path)?.map(|identity| Self { path, identity }))
    }

    fn keeps(&self, place: &FilePlace) -> Result<bool, ConnectorError> {
        self.look(false, |file| keeps(file, place))
    }

    fn series(&self) -> Result<u64, ConnectorError> {
        self.look(0, |file| plain_series(file, &self.identity))
    }

    /// Opens the file for a look; `gone` if it is not there any more.
    fn look<T>(
        &self,
        gone: T,
        look: impl FnOnce(&File) -> io::Result<T>,
    ) -> Result<T, ConnectorError> {
        match File::open(&self.path).and_then(|file| look(&file)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(gone),
            answer => answer.map_err(|source| disk::error("read", &self.path, source)),
        }
    }
}

/// Returns what files are ordered by: their names, and their age where those say nothing.
pub(super) fn order_of(name: &Text, found: &Identity) -> impl Ord + use<> {
    (natural::key(name), found.age(), name.clone())
}

fn oldest_first(candidates: &mut [Candidate]) {
    // Of two that were made at the same tick of the clock, rotation has moved the older one further.
    let moved = |candidate: &Candidate| name_of(&candidate.path).map(|name| natural::key(&name));
    candidates
        .sort_by_cached_key(|candidate| (candidate.identity.age(), Reverse(moved(candidate))));
}

fn identity_at(path: &Path) -> Result<Option<Identity>, ConnectorError> {
    Identity::at(path).map_err(|source| disk::error("read", path, source))
}

/// Returns the series of a file that nothing was read of before.
pub(super) fn plain_series(file: &File, identity: &Identity) -> io::Result<u64> {
    let first = bytes_at(file, 0, FIRST_LINE_BYTES as u64)?;
    let length = line_end(&first, b'\n').unwrap_or(first.len());
    Ok(identity.series(&first[..length]))
}

fn name_of(path: &Path) -> Option<String> {
    path.file_name()?.to_str().map(str::to_owned)
}

/// Returns whether `other` is a name that rotation gives to a file `name`: with a number or a time after the
/// name (`app.log.1`, `app.log-20260102`) or before its extension (`app-2026-01-02.log`).
fn is_rotated(name: &str, other: &str) -> bool {
    let is_mark = |mark: &str| {
        let fits = |c: char| c.is_ascii_digit() || matches!(c, '.' | '-' | '_' | ':' | 'T' | 'Z');
        mark.starts_with(['.', '-', '_'])
            && mark.contains(|c: char| c.is_ascii_digit())
            && mark.chars().all(fits)
    };
    if let Some(mark) = other.strip_prefix(name) {
        return is_mark(mark);
    }
    let Some((stem, extension)) = name.rsplit_once('.') else {
        return false;
    };
    other
        .strip_prefix(stem)
        .and_then(|rest| rest.strip_suffix(extension)?.strip_suffix('.'))
        .is_some_and(is_mark)
}

/// Returns the names from which rotation may have made a name.
pub(super) fn origins(name: &str) -> impl Iterator<Item = String> {
    let extension = name.rsplit_once('.');
    let marks = name.match_indices(['.', '-', '_']).map(|(at, _)| at);
    let marks = marks.filter(|&at| at > 0);
    let before = marks.flat_map(move |at| {
        let begin = &name[..at];
        let extension = extension.filter(|(stem, _)| stem.len() > at);
        let with_extension = extension.map(|(_, extension)| format!("{begin}.{extension}"));
        [Some(begin.to_owned()), with_extension]
    });
    before
        .flatten()
        .filter(move |origin| is_rotated(origin, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lead_back_to_those_that_rotation_made_them_from() {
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
    fn names_that_rotation_gives_are_known() {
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
