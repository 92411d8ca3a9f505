//! The contents of one simulated file: cached, durable, and not yet synced.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use rand::RngExt;
use rand::rngs::StdRng;

/// The file system's unit of write-back.
const PAGE: usize = 4096;
/// The disk's unit of atomic writes.
const SECTOR: usize = 512;
/// Number of versions of a page that are retained until the next sync. A power loss may leave any
/// of them.
const VERSIONS_MAX: usize = 8;

/// A copy-on-write page, shared between file copies. `None` is a page of zeros.
type SimPage = Option<Arc<SimPageData>>;

#[derive(Debug)]
struct SimPageData {
    bytes: [u8; PAGE],
    digest: OnceLock<u32>,
}

fn new_page(bytes: &[u8; PAGE]) -> SimPage {
    let data = || SimPageData {
        bytes: *bytes,
        digest: OnceLock::new(),
    };
    (*bytes != [0; PAGE]).then(|| Arc::new(data()))
}

fn page_bytes(page: Option<&SimPage>) -> &[u8; PAGE] {
    match page {
        Some(Some(data)) => &data.bytes,
        _ => &[0; PAGE],
    }
}

/// A file's size and pages.
#[derive(Clone, Default, Debug)]
struct SimFileImage {
    bytes: usize,
    pages: Vec<SimPage>,
}

impl SimFileImage {
    fn resize(&mut self, bytes: usize) {
        self.bytes = bytes;
        self.pages.resize(bytes.div_ceil(PAGE), None);
    }
}

/// How a power loss affects unsynced data.
#[derive(Clone, Copy, Debug)]
pub(super) enum PowerLossMode {
    /// Everything written before this step survives, as do some sectors of the step itself.
    InOrder(u64),
    /// Each block of `unit` bytes independently holds any version written to it. With probability
    /// `lost`, it holds none of the new ones.
    AnyOrder { unit: usize, lost: f64 },
}

impl PowerLossMode {
    /// Picks a random mode. `steps` are the steps that wrote unsynced data.
    pub(super) fn choose(rng: &mut StdRng, steps: impl Iterator<Item = u64>) -> Self {
        let (first, last) = steps.fold((u64::MAX, 0), |(first, last), step| {
            (first.min(step), last.max(step))
        });
        if rng.random_bool(0.4) {
            return Self::InOrder(rng.random_range(first.min(last)..=last + 1));
        }
        Self::AnyOrder {
            unit: [SECTOR, PAGE][rng.random_range(0..2)],
            lost: [0.0, 0.1, 0.5, 0.9, 1.0][rng.random_range(0..5)],
        }
    }
}

/// The contents of one file.
#[derive(Clone, Default, Debug)]
pub(super) struct SimFileContent {
    /// The page cache, which reads see.
    cached: SimFileImage,
    /// The data that is known to be on disk.
    durable: SimFileImage,
    /// Each page's versions since the last sync, oldest first, with the step that wrote each one.
    dirty: BTreeMap<usize, Vec<(u64, SimPage)>>,
    /// Whether a failed sync left pages marked clean that are not on disk.
    has_failed_sync: bool,
}

impl SimFileContent {
    pub(super) fn bytes(&self) -> usize {
        self.cached.bytes
    }

    pub(super) fn to_vec(&self) -> Vec<u8> {
        let mut contents = vec![0; self.cached.bytes];
        self.read(&mut contents, 0);
        contents
    }

    /// Creates a fully synced file with the given contents.
    pub(super) fn synced(contents: &[u8]) -> Self {
        let mut content = Self::default();
        content.write(contents, 0, 0);
        content.sync();
        content
    }

    /// Returns whether a power loss would change nothing.
    pub(super) fn is_synced(&self) -> bool {
        self.dirty.is_empty() && !self.has_failed_sync && self.cached.bytes == self.durable.bytes
    }

    /// Returns the steps that wrote unsynced data.
    pub(super) fn dirty_steps(&self) -> impl Iterator<Item = u64> {
        self.dirty.values().flatten().map(|(step, _)| *step)
    }

    pub(super) fn read(&self, buffer: &mut [u8], offset: usize) -> usize {
        let start = offset.min(self.cached.bytes);
        let len = buffer.len().min(self.cached.bytes - start);
        let mut copied = 0;
        while copied < len {
            let position = start + copied;
            let chunk_len = (PAGE - position % PAGE).min(len - copied);
            let source = page_bytes(self.cached.pages.get(position / PAGE));
            buffer[copied..copied + chunk_len]
                .copy_from_slice(&source[position % PAGE..position % PAGE + chunk_len]);
            copied += chunk_len;
        }
        len
    }

    pub(super) fn write(&mut self, data: &[u8], offset: usize, step: u64) {
        if self.cached.bytes < offset + data.len() {
            self.cached.resize(offset + data.len());
        }
        let mut copied = 0;
        while copied < data.len() {
            let position = offset + copied;
            let (number, page_offset) = (position / PAGE, position % PAGE);
            let chunk_len = (PAGE - page_offset).min(data.len() - copied);
            let mut page = *page_bytes(self.cached.pages.get(number));
            page[page_offset..page_offset + chunk_len]
                .copy_from_slice(&data[copied..copied + chunk_len]);
            self.put(number, new_page(&page), step);
            copied += chunk_len;
        }
    }

    /// Extends the file with zeros.
    pub(super) fn extend(&mut self, bytes: usize) {
        self.cached.resize(self.cached.bytes.max(bytes));
    }

    fn put(&mut self, number: usize, page: SimPage, step: u64) {
        let is_zero = |page: Option<&SimPage>| page.is_none_or(Option::is_none);
        let was_zero = is_zero(self.cached.pages.get(number))
            && is_zero(self.durable.pages.get(number))
            && !self.dirty.contains_key(&number);
        if page.is_none() && was_zero {
            return;
        }
        let versions = self.dirty.entry(number).or_default();
        if versions.len() == VERSIONS_MAX {
            versions.remove(0);
        }
        versions.push((step, page.clone()));
        self.cached.pages[number] = page;
    }

    pub(super) fn sync(&mut self) {
        self.durable.resize(self.cached.bytes);
        for number in std::mem::take(&mut self.dirty).into_keys() {
            self.durable.pages[number].clone_from(&self.cached.pages[number]);
        }
    }

    /// Simulates a failed sync: only some dirty data reaches the disk, but all of it is marked
    /// clean.
    pub(super) fn fail_sync(&mut self, rng: &mut StdRng) {
        let loss = PowerLossMode::choose(rng, self.dirty_steps());
        self.durable = self.surviving_image(rng, loss);
        self.dirty.clear();
        self.has_failed_sync = true;
    }

    /// Reloads clean pages from the disk.
    pub(super) fn evict(&mut self) {
        for (number, page) in self.cached.pages.iter_mut().enumerate() {
            if !self.dirty.contains_key(&number) {
                *page = self.durable.pages.get(number).cloned().flatten();
            }
        }
    }

    /// Returns the file after a power loss.
    pub(super) fn after_power_loss(&self, rng: &mut StdRng, loss: PowerLossMode) -> Self {
        let durable = self.surviving_image(rng, loss);
        Self {
            cached: durable.clone(),
            durable,
            ..Self::default()
        }
    }

    fn surviving_image(&self, rng: &mut StdRng, loss: PowerLossMode) -> SimFileImage {
        let mut image = self.durable.clone();
        for (number, versions) in &self.dirty {
            let before = image.pages.get(*number).cloned().flatten();
            let after = surviving_page(rng, loss, &before, versions);
            let is_same = match (&before, &after) {
                (Some(before), Some(after)) => Arc::ptr_eq(before, after),
                (before, after) => before.is_none() && after.is_none(),
            };
            if !is_same {
                if image.pages.len() <= *number {
                    image.resize(((number + 1) * PAGE).min(self.cached.bytes));
                }
                image.pages[*number] = after;
            }
        }
        if image.bytes < self.cached.bytes {
            // The size may be persisted ahead of the data.
            let pages = (self.cached.bytes - image.bytes).div_ceil(PAGE);
            let extra_pages = [0, rng.random_range(0..=pages), pages][rng.random_range(0..3)];
            image.resize((image.bytes + extra_pages * PAGE).min(self.cached.bytes));
        }
        image
    }

    /// Feeds the whole file into `hasher`.
    pub(super) fn digest(&self, hasher: &mut impl std::hash::Hasher) {
        hasher.write_usize(self.cached.bytes);
        for page in &self.cached.pages {
            let digest = page.as_ref().map_or(0, |data| {
                *data.digest.get_or_init(|| crc32fast::hash(&data.bytes))
            });
            hasher.write_u32(digest);
        }
    }
}

/// Picks the contents of a page that survive a power loss.
fn surviving_page(
    rng: &mut StdRng,
    loss: PowerLossMode,
    before: &SimPage,
    versions: &[(u64, SimPage)],
) -> SimPage {
    let mut pick = || match loss {
        PowerLossMode::InOrder(step) => {
            let complete = versions.partition_point(|(index, _)| *index < step);
            let torn = versions
                .get(complete)
                .is_some_and(|(index, _)| *index == step);
            complete + usize::from(torn && rng.random_bool(0.5))
        }
        PowerLossMode::AnyOrder { lost, .. } if rng.random_bool(lost) => 0,
        PowerLossMode::AnyOrder { .. } => rng.random_range(1..=versions.len()),
    };
    let version = |index: usize| match index {
        0 => before,
        _ => &versions[index - 1].1,
    };
    if let PowerLossMode::AnyOrder { unit: PAGE, .. } = loss {
        return version(pick()).clone();
    }
    let picked: [usize; PAGE / SECTOR] = std::array::from_fn(|_| pick());
    if picked.iter().all(|index| *index == picked[0]) {
        return version(picked[0]).clone();
    }
    let mut mixed = [0; PAGE];
    for (sector, index) in picked.into_iter().enumerate() {
        let extent = sector * SECTOR..(sector + 1) * SECTOR;
        mixed[extent.clone()].copy_from_slice(&page_bytes(Some(version(index)))[extent]);
    }
    new_page(&mixed)
}
