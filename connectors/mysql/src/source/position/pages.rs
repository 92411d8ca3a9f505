//! Keeps long lists of tables out of a position's body, which must fit into 64 KiB (I9).
//!
//! The lists then go into *pages*, which are [details](Position::detail_name) of the position. The
//! body names them, and each position carries only the pages that have changed.

use std::{collections::BTreeSet, mem};

use hermod_sdk::{Position, PositionError, TypedPosition, fingerprint};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{MysqlCdcPosition, MysqlSnapshotRequest, PendingSchemaChange, TableName};

const BODY_BYTES_MAX: usize = 60 << 10;

/// More entries than this rarely fit into the body, so they are not even encoded.
const BODY_ENTRIES_MAX: usize = 1_200;

/// The size at which a page ends.
const PAGE_BYTES: usize = 16 << 10;

/// The numbers of each list's pages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PageIndex {
    pub(crate) again: Vec<u32>,
    pub(crate) altered: Vec<u32>,
    diverged: Vec<u32>,
    prepared_tables: Vec<u32>,
    pub(crate) repairing: Vec<u32>,
    /// The sum of the pages' fingerprints. Numbers are reused.
    checksum: u64,
}

/// A value that is stored as version 1, which earlier releases read.
#[derive(Serialize, Deserialize)]
struct FirstVersion<T>(T);

impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> TypedPosition for FirstVersion<T> {
    const VERSION: u16 = 1;

    fn covers(&self, _: &Self) -> bool {
        false
    }
}

/// Encodes a position without pages, if it fits. The position is handed back.
pub(crate) fn encode_whole(
    generation: u64,
    position: MysqlCdcPosition,
) -> (Option<Position>, MysqlCdcPosition) {
    let entries = position.again.len()
        + position.altered.len()
        + position.diverged.len()
        + position.prepared_tables.len()
        + position.repairing.len();
    let whole = FirstVersion(position);
    let encoded = (entries <= BODY_ENTRIES_MAX)
        .then(|| Position::encode(generation, &whole))
        .filter(|encoded| entries == 0 || encoded.text().len() <= BODY_BYTES_MAX);
    (encoded, whole.0)
}

/// Decodes a position with its pages. If those belong to another position, as they can after a restart
/// and a failover in a row, the lists are empty and `pages` stays set.
pub(crate) fn decode(stored: &Position) -> Result<MysqlCdcPosition, PositionError> {
    let body: MysqlCdcPosition = stored.decode()?;
    Ok(with_lists(&body, stored).unwrap_or(body))
}

fn with_lists(body: &MysqlCdcPosition, stored: &Position) -> Option<MysqlCdcPosition> {
    let index = body.pages.as_ref()?;
    let mut checksum = 0;
    let position = MysqlCdcPosition {
        again: read_list(&index.again, stored, &mut checksum)?,
        altered: read_list(&index.altered, stored, &mut checksum)?,
        diverged: read_list(&index.diverged, stored, &mut checksum)?,
        prepared_tables: read_list(&index.prepared_tables, stored, &mut checksum)?,
        repairing: read_list(&index.repairing, stored, &mut checksum)?,
        pages: None,
        ..body.clone()
    };
    (checksum == index.checksum).then_some(position)
}

fn read_list<T>(numbers: &[u32], stored: &Position, checksum: &mut u64) -> Option<Vec<T>>
where
    FirstVersion<Vec<T>>: TypedPosition,
{
    let mut list = Vec::new();
    for number in numbers {
        let page = stored.part(&Position::detail_name(*number))?;
        *checksum = checksum.wrapping_add(fingerprint(page.text().as_bytes()));
        list.extend(page.decode::<FirstVersion<Vec<T>>>().ok()?.0);
    }
    Some(list)
}

struct Page<T> {
    number: u32,
    entries: Vec<T>,
    is_full: bool,
    fingerprint: u64,
}

/// Encodes the positions of one run, in order.
#[derive(Default)]
pub(crate) struct PositionPager {
    store: PageStore,
    again: Vec<Page<MysqlSnapshotRequest>>,
    altered: Vec<Page<PendingSchemaChange>>,
    diverged: Vec<Page<(TableName, String)>>,
    prepared_tables: Vec<Page<TableName>>,
    repairing: Vec<Page<TableName>>,
}

#[derive(Default)]
struct PageStore {
    generation: u64,
    numbers: BTreeSet<u32>,
    checksum: u64,
    /// The changes that no message has carried yet. The engine may drop a position without messages.
    changes: Option<Position>,
}

impl PositionPager {
    /// The first position replaces all pages of the stored one.
    pub(crate) fn new(generation: u64, stored: Option<&Position>) -> Self {
        let mut store = PageStore {
            generation,
            ..PageStore::default()
        };
        for name in stored.into_iter().flat_map(Position::parts) {
            store.record(Position::part_tombstone(generation, name.clone()));
        }
        Self {
            store,
            ..Self::default()
        }
    }

    /// Returns whether there are no pages, and none are waiting to be removed.
    pub(crate) fn is_idle(&self) -> bool {
        self.store.numbers.is_empty() && self.store.changes.is_none()
    }

    /// Records that a message carries the latest position.
    pub(crate) fn confirm(&mut self) {
        self.store.changes = None;
    }

    pub(crate) fn encode(&mut self, position: MysqlCdcPosition) -> Position {
        let (whole, mut position) = encode_whole(self.store.generation, position);
        let mut encoded = if let Some(whole) = whole {
            self.move_lists(&mut MysqlCdcPosition::default());
            whole
        } else {
            position.pages = Some(Box::new(self.move_lists(&mut position)));
            Position::encode(self.store.generation, &position)
        };

        if let Some(changes) = &self.store.changes {
            encoded.merge(changes);
        }
        encoded
    }

    fn move_lists(&mut self, from: &mut MysqlCdcPosition) -> PageIndex {
        let store = &mut self.store;
        PageIndex {
            again: store.update(&mut self.again, &mem::take(&mut from.again)),
            altered: store.update(&mut self.altered, &mem::take(&mut from.altered)),
            diverged: store.update(&mut self.diverged, &mem::take(&mut from.diverged)),
            prepared_tables: store.update(
                &mut self.prepared_tables,
                &mem::take(&mut from.prepared_tables),
            ),
            repairing: store.update(&mut self.repairing, &mem::take(&mut from.repairing)),
            checksum: store.checksum,
        }
    }
}

impl PageStore {
    /// Rewrites the pages from a list's first change to its last, and returns the numbers of all.
    fn update<T>(&mut self, pages: &mut Vec<Page<T>>, mut list: &[T]) -> Vec<u32>
    where
        T: Clone + PartialEq + Serialize,
        FirstVersion<Vec<T>>: TypedPosition,
    {
        let mut changed = 0..pages.len();
        while let Some(page) = pages[changed.clone()].last()
            && let Some(rest) = list.strip_suffix(page.entries.as_slice())
        {
            list = rest;
            changed.end -= 1;
        }
        while let Some(page) = pages[changed.clone()].first()
            && let Some(rest) = list.strip_prefix(page.entries.as_slice())
            // Entries that are added one at a time must not each get a page.
            && (page.is_full || changed.len() > 1)
        {
            list = rest;
            changed.start += 1;
        }

        for page in &pages[changed.clone()] {
            self.numbers.remove(&page.number);
            self.checksum = self.checksum.wrapping_sub(page.fingerprint);
            self.record(Position::part_tombstone(
                self.generation,
                Position::detail_name(page.number),
            ));
        }
        let mut written = Vec::new();
        while !list.is_empty() {
            let page = self.write(list);
            list = &list[page.entries.len()..];
            written.push(page);
        }

        pages.splice(changed, written);
        pages.iter().map(|page| page.number).collect()
    }

    /// Makes a page of a list's first entries.
    fn write<T>(&mut self, list: &[T]) -> Page<T>
    where
        T: Clone + Serialize,
        FirstVersion<Vec<T>>: TypedPosition,
    {
        let mut bytes = 0;
        let end = list.iter().position(|entry| {
            bytes += serde_json::to_vec(entry).map_or(0, |json| json.len());
            bytes >= PAGE_BYTES
        });
        let entries = FirstVersion(end.map_or(list, |end| &list[..=end]).to_vec());

        let number = (0..u32::MAX)
            .find(|number| self.numbers.insert(*number))
            .expect("there are few pages");
        let name = Position::detail_name(number);
        let part = Position::for_part(self.generation, name.clone(), &entries)
            .expect("the lists are plain data");
        let fingerprint = part
            .part(&name)
            .map_or(0, |page| fingerprint(page.text().as_bytes()));
        self.checksum = self.checksum.wrapping_add(fingerprint);
        self.record(part);

        Page {
            number,
            entries: entries.0,
            is_full: end.is_some(),
            fingerprint,
        }
    }

    fn record(&mut self, change: Position) {
        match &mut self.changes {
            Some(changes) => changes.merge(&change),
            None => self.changes = Some(change),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_queue(tables: std::ops::Range<usize>) -> MysqlCdcPosition {
        let again = tables
            .map(|n| MysqlSnapshotRequest::replacing((format!("tenant_{n}"), "orders".to_owned())));
        MysqlCdcPosition {
            again: again.collect(),
            ..MysqlCdcPosition::default()
        }
    }

    #[test]
    fn i9_long_lists_are_stored_in_pages_that_change_one_at_a_time() {
        let mut pager = PositionPager::new(1, None);
        let first = pager.encode(with_queue(0..5000));
        assert!(
            first
                .rows()
                .all(|(_, row)| row.unwrap().to_bytes().len() < 2 * PAGE_BYTES)
        );

        let mut stored = first.clone();
        for tables in [1..5000, 1..5001, 1..5002, 2000..5002, 4990..5002] {
            pager.confirm();
            let position = pager.encode(with_queue(tables.clone()));
            assert!(position.parts().count() <= 1);
            assert!(position.covers::<MysqlCdcPosition>(&first).unwrap());

            stored.merge(&position);
            assert_eq!(decode(&stored).unwrap(), with_queue(tables));
        }
        assert!(stored.settled().unwrap().is_unpartitioned());
        assert!(stored.text().starts_with(r#"{"v":1,"#));
    }

    #[test]
    fn i12_pages_of_another_position_are_noticed() {
        let mut pager = PositionPager::new(1, None);
        let mut earlier = pager.encode(with_queue(0..2000));
        let mut stored = pager.encode(with_queue(1..2000));

        earlier.remove_details();
        stored.merge(&earlier);
        assert!(decode(&stored).unwrap().pages.is_some());
    }
}
