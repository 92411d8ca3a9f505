//! Matches the files found by a scan to their followers.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

use hermod_sdk::{ConnectorError, Text};

use super::{
    super::{
        checkpoints::ReadPrefix,
        compressed::uncompressed_name,
        discovery::{origins, read_order_key},
        follower::{FileFollower, FileReadContext},
        identity::SourceFileIdentity,
    },
    FileScheduler, TrackedFile,
};

/// How many removed files are remembered in case they are restored, and for how long.
const TOMBSTONES_MAX: usize = 64;
const TOMBSTONE_TTL: Duration = Duration::from_hours(24);

impl FileScheduler {
    /// Returns the index of each file's follower, or `None` for files that must wait for others.
    /// Sorts the files if any are unread.
    pub(super) fn reconcile(
        &mut self,
        context: &FileReadContext,
        scanned: &mut Vec<(Text, SourceFileIdentity)>,
    ) -> Result<Vec<Option<usize>>, ConnectorError> {
        self.expire_tombstones();
        let mut owners = self.owners(scanned);
        let is_read = |(owner, (_, file)): (&Option<usize>, &(Text, SourceFileIdentity))| {
            let entry = owner.and_then(|index| self.files.get(index));
            entry.is_some_and(|entry| entry.is_tailing || entry.follower.is_caught_up(file))
        };
        if !owners.iter().zip(&*scanned).all(is_read) {
            let mut files: Vec<_> = owners.into_iter().zip(scanned.drain(..)).collect();
            files.sort_by_cached_key(|(_, (name, file))| read_order_key(name, file));
            (owners, *scanned) = files.into_iter().unzip();
        }
        if owners.contains(&None) {
            let names = self.index_by_name();
            let past = self.files.iter().flat_map(|entry| entry.follower.past());
            let past: HashSet<u64> = past.copied().collect();
            let mut discovered = Vec::new();
            for (owner, (name, identity)) in owners.iter_mut().zip(&*scanned) {
                if owner.is_none()
                    && let Some(follower) =
                        self.track_new_file(context, &names, &past, name, identity)?
                {
                    *owner = Some(self.files.len() + discovered.len());
                    discovered.push(TrackedFile::new(follower));
                }
            }
            self.files.extend(discovered);
        }
        self.sorted_before = None;
        let mut is_present = vec![false; self.files.len()];
        for index in owners.iter().flatten() {
            is_present[*index] = true;
        }
        for (entry, is_present) in self.files.iter_mut().zip(is_present) {
            entry.follower.set_owns_name(is_present);
            if is_present {
                (entry.gone_since, entry.is_missing) = (None, false);
            } else {
                entry.gone_since.get_or_insert_with(Instant::now);
            }
        }
        Ok(owners)
    }

    /// Drops entries for files removed long ago and, beyond the limit, those read least recently.
    fn expire_tombstones(&mut self) {
        let tombstones = self.files.iter().filter(|entry| entry.is_tombstone());
        let mut turns: Vec<u64> = tombstones.map(|entry| entry.turn).collect();
        turns.sort_unstable_by_key(|&turn| Reverse(turn));
        let cutoff = turns.get(TOMBSTONES_MAX).copied();
        self.files.retain(|entry| {
            let is_old = entry
                .gone_since
                .is_some_and(|gone_since| gone_since.elapsed() > TOMBSTONE_TTL);
            !entry.is_tombstone() || (!is_old && Some(entry.turn) > cutoff)
        });
    }

    /// Finds each file's follower, first by file identity regardless of name, then by name.
    fn owners(&mut self, scanned: &[(Text, SourceFileIdentity)]) -> Vec<Option<usize>> {
        let entries = self.files.iter().enumerate();
        let by_key =
            entries.filter_map(|(index, entry)| Some((entry.follower.unique_key()?, index)));
        let by_key: HashMap<(u64, u64), usize> = by_key.collect();
        let mut is_claimed = vec![false; self.files.len()];
        let mut owners = vec![None; scanned.len()];
        for (owner, (name, identity)) in owners.iter_mut().zip(scanned) {
            let matched = by_key.get(&identity.unique_key()).copied();
            if let Some(index) = matched.filter(|&index| !is_claimed[index]) {
                is_claimed[index] = true;
                *owner = Some(index);
                let entry = &mut self.files[index];
                if entry.follower.name != *name {
                    entry.follower.rename(name);
                    // Its remainder must be read before the file that replaced it.
                    entry.is_tailing = false;
                }
            }
        }
        let names = self.index_by_name();
        for (owner, (name, _)) in owners.iter_mut().zip(scanned) {
            let matched = names.get(name).copied();
            if let (None, Some(index)) = (&owner, matched.filter(|&index| !is_claimed[index])) {
                is_claimed[index] = true;
                *owner = Some(index);
            }
        }
        owners
    }

    fn index_by_name(&self) -> HashMap<Text, usize> {
        let mut names = HashMap::with_capacity(self.files.len());
        for (index, entry) in self.files.iter().enumerate() {
            let owner = names.entry(entry.follower.name.clone()).or_insert(index);
            // If two followers have had the same name, the one read most recently owns it.
            if self.files[*owner].turn < entry.turn {
                *owner = index;
            }
        }
        names
    }

    /// Creates the follower for a newly discovered file. Returns `None` if other files must be read
    /// first.
    fn track_new_file(
        &mut self,
        context: &FileReadContext,
        names: &HashMap<Text, usize>,
        past: &HashSet<u64>,
        name: &Text,
        identity: &SourceFileIdentity,
    ) -> Result<Option<FileFollower>, ConnectorError> {
        let already_read = || {
            Some(FileFollower::from_read_prefix(
                name.clone(),
                ReadPrefix {
                    bytes: identity.bytes,
                    checksum: None,
                    stamp: identity.stamp(),
                    format: None,
                },
            ))
        };
        let is_before = self
            .sorted_before
            .as_ref()
            .is_some_and(|cutoff| name < cutoff);
        // A file keeps its times when its folder is moved here, and the first scan has found all old ones.
        let may_be_old = self.scanned_at.is_none() || !name.contains('/');
        if is_before || (may_be_old && self.watermarks.covers(name, identity)) {
            return Ok(already_read());
        }
        match self.compressed_copy_state(context, name)? {
            CompressedCopyState::NotACopy => {}
            CompressedCopyState::InProgress => return Ok(None),
            CompressedCopyState::AlreadyRead => return Ok(already_read()),
        }
        // It was already read under another name, before or after a rotation.
        if !past.is_empty()
            && let Some(series) = context.directory.series(name)?
            && past.contains(&series)
        {
            return Ok(already_read());
        }
        let uncompressed_name = uncompressed_name(name);
        let decompressed = uncompressed_name.map(str::to_owned).into_iter();
        for origin in decompressed.chain(origins(uncompressed_name.unwrap_or(name))) {
            let Some(&index) = names.get(&*origin) else {
                continue;
            };
            let entry = &mut self.files[index];
            // The original was truncated or removed, so its remainder may be read from this very
            // file.
            if !entry.is_missing && !entry.follower.is_intact(context)? {
                return Ok(None);
            }
            if name.starts_with(&origin) && context.directory.begins_with(&origin, name)? {
                return Ok(already_read());
            }
        }
        Ok(Some(FileFollower::new(name.clone())))
    }

    /// Checks whether a file is a compressed copy of one already read. Returns `InProgress` if
    /// compression may still be in progress.
    fn compressed_copy_state(
        &mut self,
        context: &FileReadContext,
        name: &Text,
    ) -> Result<CompressedCopyState, ConnectorError> {
        let Some(uncompressed_name) = uncompressed_name(name) else {
            return Ok(CompressedCopyState::NotACopy);
        };
        let family = |name: &str| -> Vec<String> {
            let itself = std::iter::once(name.to_owned());
            itself.chain(origins(name)).collect()
        };
        let related_names = family(uncompressed_name);
        let mut read_checksums = Vec::new();
        for entry in &mut self.files {
            let is_related = family(&entry.follower.name)
                .iter()
                .any(|name| related_names.contains(name));
            if is_related
                && let Some(extent) = entry.follower.extent()?
                && let Some(checksum) = extent.checksum
                && extent.bytes > 0
            {
                read_checksums.push((checksum, extent.bytes));
            }
        }
        let Some(max_bytes) = read_checksums.iter().map(|(_, bytes)| *bytes).max() else {
            return Ok(CompressedCopyState::NotACopy);
        };
        Ok(
            match context.directory.decompressed_checksum(name, max_bytes)? {
                Some(checksum) if read_checksums.contains(&checksum) => {
                    CompressedCopyState::AlreadyRead
                }
                // The original is removed once compression finishes.
                None if context.directory.identity(uncompressed_name)?.is_some() => {
                    CompressedCopyState::InProgress
                }
                _ => CompressedCopyState::NotACopy,
            },
        )
    }
}

/// Whether a file is a compressed copy of one that was already read.
enum CompressedCopyState {
    NotACopy,
    InProgress,
    AlreadyRead,
}
