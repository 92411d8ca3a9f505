//! Metadata stored in a publication's comment: the slots that use it, and the tables that were
//! added or removed. Storing it there makes it survive a crash.

use std::{collections::BTreeMap, fmt::Write as _};

/// Comment prefix that marks a publication as created by Hermod, which may therefore alter and drop
/// it.
pub(crate) const MANAGED_PREFIX: &str = "made by Hermod";

const SLOTS_LABEL: &str = "slots";
const BACKFILL_LABEL: &str = "to be read";
const BACKFILLED_BY_LABEL: &str = "read by";
const EXCLUDED_LABEL: &str = "left out";
const NAMES_LABEL: &str = "names";
const BASELINE_LABEL: &str = "schemas";

/// Maximum number of remembered names that no longer belong to a published table.
const FORMER_NAMES_MAX: usize = 1_000;

/// The parsed comment of a managed publication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PublicationMetadata {
    /// Slots that use the publication.
    pub(crate) slots: Vec<String>,
    /// Tables that were added later and are not yet recorded in the stored positions.
    pub(crate) backfills: Vec<AddedTable>,
    /// Slots whose positions record all of those tables, while other slots are still catching up.
    pub(crate) confirmed_by: Vec<String>,
    /// Tables that were removed from the publication, so that their changes are unknown.
    pub(crate) excluded: Vec<u32>,
    /// OID of the table last published under each name, keyed by the name's checksum.
    pub(crate) names: BTreeMap<u32, u32>,
    /// The slot that was created last, and the encoded schema baseline from just before that.
    pub(crate) baseline: Option<(String, String)>,
}

/// A table that was added after CDC started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AddedTable {
    pub(crate) table: u32,
    /// Whether it was captured before, so that the target may still have stale rows.
    pub(crate) replaces: bool,
}

impl PublicationMetadata {
    /// Parses a comment. Returns `None` if the publication was not created by Hermod.
    pub(crate) fn parse(comment: &str) -> Option<Self> {
        let mut metadata = Self::default();
        for part in comment.strip_prefix(MANAGED_PREFIX)?.split("; ") {
            let Some((label, words)) = part.split_once(": ") else {
                continue;
            };
            let pair = words.split_once(' ');
            let words = words.split(' ');
            match label {
                SLOTS_LABEL => metadata.slots = words.map(str::to_owned).collect(),
                BACKFILL_LABEL => {
                    metadata.backfills = words.filter_map(parse_added_table).collect();
                }
                BACKFILLED_BY_LABEL => metadata.confirmed_by = words.map(str::to_owned).collect(),
                EXCLUDED_LABEL => {
                    metadata.excluded = words.filter_map(|word| word.parse().ok()).collect();
                }
                NAMES_LABEL => metadata.names = words.filter_map(parse_name_entry).collect(),
                BASELINE_LABEL => {
                    metadata.baseline = pair.map(|(slot, text)| (slot.to_owned(), text.to_owned()));
                }
                _ => {}
            }
        }
        Some(metadata)
    }

    /// Formats the comment. Slot names contain no characters that need quoting.
    pub(crate) fn to_comment(&self) -> String {
        let mut text = MANAGED_PREFIX.to_owned();
        let mut add = |label: &str, words: Vec<String>| {
            if !words.is_empty() {
                // Writing to a `String` cannot fail.
                write!(text, "; {label}: {}", words.join(" ")).ok();
            }
        };
        let backfill = self.backfills.iter().map(|added| {
            let suffix = if added.replaces { "!" } else { "" };
            format!("{}{suffix}", added.table)
        });
        add(SLOTS_LABEL, self.slots.clone());
        add(BACKFILL_LABEL, backfill.collect());
        add(BACKFILLED_BY_LABEL, self.confirmed_by.clone());
        add(
            EXCLUDED_LABEL,
            self.excluded.iter().map(u32::to_string).collect(),
        );
        let names = self.names.iter().map(|(name, id)| format!("{name:x}={id}"));
        add(NAMES_LABEL, names.collect());
        let baseline = self
            .baseline
            .iter()
            .map(|(slot, text)| format!("{slot} {text}"));
        add(BASELINE_LABEL, baseline.collect());
        text
    }

    /// Returns whether a different table was last published under this table's name.
    pub(crate) fn is_successor(&self, name: &str, table: u32) -> bool {
        let previous = self.names.get(&crc32fast::hash(name.as_bytes()));
        previous.is_some_and(|previous| *previous != table)
    }

    /// Returns whether a table was ever published under this name.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.names.contains_key(&crc32fast::hash(name.as_bytes()))
    }

    /// Records the names of all currently published tables.
    pub(crate) fn record_names(&mut self, tables: impl Iterator<Item = (String, u32)>) {
        let hashed = tables.map(|(name, id)| (crc32fast::hash(name.as_bytes()), id));
        let current: BTreeMap<u32, u32> = hashed.collect();
        let mut former = Vec::from_iter(std::mem::replace(&mut self.names, current));
        former.retain(|(name, _)| !self.names.contains_key(name));
        former.sort_by_key(|(_, table)| std::cmp::Reverse(*table));
        self.names.extend(former.into_iter().take(FORMER_NAMES_MAX));
    }

    /// Records a name under which changes were streamed, unless no names are kept.
    pub(crate) fn remember_name(&mut self, name: &str, table: u32) {
        if !self.names.is_empty() {
            let name = crc32fast::hash(name.as_bytes());
            self.names.entry(name).or_insert(table);
        }
    }

    /// Records that a table was added and needs a backfill.
    pub(crate) fn add_table(&mut self, table: u32) {
        let replaces = self.excluded.contains(&table);
        self.excluded.retain(|excluded| *excluded != table);
        self.backfills.push(AddedTable { table, replaces });
        // Slots that have already backfilled the other tables repeat them, so that a single list
        // suffices.
        self.confirmed_by.clear();
    }

    /// Returns the tables that a slot still has to backfill.
    pub(crate) fn backfills_for(&self, slot: &str) -> Vec<AddedTable> {
        if self.confirmed_by.iter().any(|other| other == slot) {
            return Vec::new();
        }
        self.backfills.clone()
    }

    /// Records that a slot has picked up all added tables. The list is cleared once every slot has.
    pub(crate) fn confirm(&mut self, slot: &str) {
        if !self.confirmed_by.iter().any(|other| other == slot) {
            self.confirmed_by.push(slot.to_owned());
        }
        if self.backfills.is_empty()
            || self
                .slots
                .iter()
                .all(|slot| self.confirmed_by.contains(slot))
        {
            self.backfills.clear();
            self.confirmed_by.clear();
        }
    }

    /// Records that a table was removed.
    pub(crate) fn exclude_table(&mut self, table: u32) {
        self.backfills.retain(|added| added.table != table);
        if !self.excluded.contains(&table) {
            self.excluded.push(table);
        }
    }
}

fn parse_name_entry(word: &str) -> Option<(u32, u32)> {
    let (name, table) = word.split_once('=')?;
    Some((u32::from_str_radix(name, 16).ok()?, table.parse().ok()?))
}

fn parse_added_table(word: &str) -> Option<AddedTable> {
    let number = word.strip_suffix('!');
    Some(AddedTable {
        table: number.unwrap_or(word).parse().ok()?,
        replaces: number.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comment_round_trips_slots_and_table_changes() {
        let mut metadata = PublicationMetadata {
            slots: vec!["a".to_owned(), "b_2".to_owned()],
            ..PublicationMetadata::default()
        };
        metadata.add_table(7);
        metadata.exclude_table(16_400);
        metadata.exclude_table(5);
        metadata.add_table(16_400);
        let text = "made by Hermod; slots: a b_2; to be read: 7 16400!; left out: 5";
        assert_eq!(metadata.to_comment(), text);
        assert_eq!(PublicationMetadata::parse(text), Some(metadata));
        assert_eq!(
            PublicationMetadata::parse(MANAGED_PREFIX),
            Some(PublicationMetadata::default())
        );
        assert_eq!(PublicationMetadata::parse("somebody's own"), None);
    }

    #[test]
    fn backfill_is_pending_until_every_slot_confirms() {
        let mut metadata = PublicationMetadata {
            slots: vec!["a".to_owned(), "b".to_owned()],
            ..PublicationMetadata::default()
        };
        metadata.add_table(7);
        metadata.confirm("a");
        let text = "made by Hermod; slots: a b; to be read: 7; read by: a";
        assert_eq!(metadata.to_comment(), text);
        let mut metadata = PublicationMetadata::parse(text).unwrap();
        assert_eq!(
            (
                metadata.backfills_for("a").len(),
                metadata.backfills_for("b").len()
            ),
            (0, 1)
        );
        metadata.confirm("b");
        assert_eq!(metadata.to_comment(), "made by Hermod; slots: a b");
    }
}
