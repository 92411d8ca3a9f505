//! The directory entries and files of a simulated disk, both as currently visible and as a power
//! loss would leave them.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::content::{PowerLossMode, SimFileContent};

type SimDirEntries = BTreeMap<Arc<Path>, u64>;

/// A change to a file's directory entries that is not durable until the directory is synced.
#[derive(Clone, Debug)]
struct SimDirChange {
    file: u64,
    /// The name that is removed. `to` is the name that is added.
    from: Option<Arc<Path>>,
    to: Option<Arc<Path>>,
}

impl SimDirChange {
    fn is_in(&self, dir: &Path) -> bool {
        let mut paths = self.from.iter().chain(&self.to);
        paths.any(|path| path.parent() == Some(dir))
    }

    fn apply(&self, names: &mut SimDirEntries) {
        if let Some(from) = &self.from {
            names.remove(from);
        }
        if let Some(to) = &self.to {
            names.insert(Arc::clone(to), self.file);
        }
    }
}

/// Directory entries and files. Cloning is cheap and shares unchanged data.
#[derive(Clone, Default, Debug)]
pub(super) struct SimVolume {
    names: SimDirEntries,
    durable_names: SimDirEntries,
    changes: Vec<SimDirChange>,
    files: BTreeMap<u64, Arc<SimFileContent>>,
    next_file: u64,
    pub(super) salt: u64,
}

impl SimVolume {
    pub(super) fn new(salt: u64) -> Self {
        Self {
            salt,
            ..Self::default()
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = (&Arc<Path>, &SimFileContent)> {
        let content = |file| self.files.get(file).map(AsRef::as_ref);
        self.names
            .iter()
            .filter_map(move |(path, file)| Some((path, content(file)?)))
    }

    pub(super) fn find(&self, path: &Path) -> io::Result<u64> {
        let file = self.names.get(path).copied();
        file.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(super) fn file(&self, file: u64) -> io::Result<&SimFileContent> {
        let content = self.files.get(&file).map(AsRef::as_ref);
        content.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(super) fn file_mut(&mut self, file: u64) -> io::Result<&mut SimFileContent> {
        let content = self.files.get_mut(&file).map(Arc::make_mut);
        content.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Returns the total size of all files.
    pub(super) fn bytes(&self) -> u64 {
        self.names().map(|(_, file)| file.bytes() as u64).sum()
    }

    fn change(&mut self, file: u64, from: Option<&Path>, to: Option<&Path>) {
        let change = SimDirChange {
            file,
            from: from.map(Arc::from),
            to: to.map(Arc::from),
        };
        change.apply(&mut self.names);
        self.changes.push(change);
    }

    pub(super) fn create(&mut self, path: &Path) -> u64 {
        let file = self.next_file;
        self.next_file += 1;
        self.files.insert(file, Arc::default());
        self.change(file, None, Some(path));
        file
    }

    /// Durably stores a file without going through the log.
    pub(super) fn insert_synced(&mut self, path: &Path, content: SimFileContent) {
        let file = self.names.get(path).copied().unwrap_or(self.next_file);
        self.next_file = self.next_file.max(file + 1);
        self.files.insert(file, Arc::new(content));
        self.names.insert(path.into(), file);
        self.durable_names.insert(path.into(), file);
    }

    /// Durably removes a file without going through the log.
    pub(super) fn remove_synced(&mut self, path: &Path) {
        self.names.remove(path);
        self.durable_names.remove(path);
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let file = self.find(from)?;
        self.change(file, Some(from), Some(to));
        Ok(())
    }

    pub(super) fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let file = self.find(from)?;
        if self.names.contains_key(to) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.change(file, None, Some(to));
        Ok(())
    }

    pub(super) fn remove(&mut self, path: &Path) -> io::Result<()> {
        let file = self.find(path)?;
        self.change(file, Some(path), None);
        Ok(())
    }

    pub(super) fn sync_dir(&mut self, dir: &Path) {
        let is_in_dir = |path: &Arc<Path>| path.parent() == Some(dir);
        self.durable_names.retain(|path, _| !is_in_dir(path));
        let names = self.names.iter().filter(|(path, _)| is_in_dir(path));
        let names = names.map(|(path, file)| (Arc::clone(path), *file));
        self.durable_names.extend(names);
        self.changes.retain(|change| !change.is_in(dir));
    }

    /// Frees files that have no directory entry and no open handle.
    pub(super) fn free_unlinked(&mut self, is_open: impl Fn(u64) -> bool) {
        let (names, durable) = (&self.names, &self.durable_names);
        let changes = &self.changes;
        let has_name = |file: u64| {
            let mut files = names.values().chain(durable.values());
            files.any(|id| *id == file) || changes.iter().any(|change| change.file == file)
        };
        if self.files.len() > names.len() {
            self.files
                .retain(|file, _| has_name(*file) || is_open(*file));
        }
    }

    /// Reloads clean pages from the disk.
    pub(super) fn evict(&mut self) {
        for content in self.files.values_mut() {
            if !content.is_synced() {
                Arc::make_mut(content).evict();
            }
        }
    }

    /// Returns a copy that includes the page cache and generates different salts.
    pub(super) fn copy(&self) -> Self {
        Self {
            salt: next_salt(self.salt),
            ..self.clone()
        }
    }

    /// Returns the disk after a power loss, in which only some directory changes and some unsynced
    /// data survive.
    pub(super) fn crash(&self, seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut names = self.durable_names.clone();
        if !self.changes.is_empty() {
            // Journaling file systems mostly persist changes in order, but syncing one file may
            // persist its entries ahead of others.
            let in_order = rng.random_bool(0.7);
            let cutoff = rng.random_range(0..=self.changes.len());
            let mut stale_files = BTreeSet::new();
            for (index, change) in self.changes.iter().enumerate() {
                let is_lost = if in_order {
                    index >= cutoff
                } else {
                    rng.random()
                };
                if is_lost {
                    stale_files.insert(change.file);
                }
                if !stale_files.contains(&change.file) {
                    change.apply(&mut names);
                }
            }
        }
        let steps = self.files.values().flat_map(|file| file.dirty_steps());
        let loss = PowerLossMode::choose(&mut rng, steps);
        let mut files = BTreeMap::new();
        for file in names.values() {
            let Some(content) = self.files.get(file) else {
                continue;
            };
            files.entry(*file).or_insert_with(|| {
                if content.is_synced() {
                    Arc::clone(content)
                } else {
                    Arc::new(content.after_power_loss(&mut rng, loss))
                }
            });
        }
        Self {
            durable_names: names.clone(),
            names,
            changes: Vec::new(),
            files,
            next_file: self.next_file,
            salt: next_salt(self.salt),
        }
    }

    /// Returns a digest of all names and contents.
    pub(super) fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for (path, content) in self.names() {
            hasher.write(path.as_os_str().as_encoded_bytes());
            content.digest(&mut hasher);
        }
        hasher.finish()
    }

    /// Writes all files to a real directory.
    pub(super) fn save(&self, to: &Path) -> io::Result<()> {
        std::fs::create_dir_all(to)?;
        for (path, content) in self.names() {
            let name = path.file_name().unwrap_or_default();
            std::fs::write(to.join(name), content.to_vec())?;
        }
        Ok(())
    }

    pub(super) fn paths(&self) -> Vec<PathBuf> {
        self.names.keys().map(|path| path.to_path_buf()).collect()
    }
}

/// Returns the next value of a full-period linear congruential sequence.
pub(super) fn next_salt(salt: u64) -> u64 {
    salt.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1)
}
