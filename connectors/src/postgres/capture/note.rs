//! What the comment of a publication keeps: who works with it, and which of its tables came and went. It outlives a crash.

use std::{collections::BTreeMap, fmt::Write as _};

/// How the comment of a publication begins that was made here, and that may therefore be changed and dropped here.
pub(super) const OURS: &str = "made by Hermod";

const SLOTS: &str = "slots";
const UNREAD: &str = "to be read";
const READ: &str = "read by";
const LEFT: &str = "left out";
const NAMES: &str = "names";

/// How many names are remembered that no published table has any more.
const FORMER_NAMES_MAX: usize = 1_000;

/// The comment of a publication that was made here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Note {
    /// Slots whose captures work with it.
    pub(super) slots: Vec<String>,
    /// Tables that came to it later, and that stored places do not know of yet.
    pub(super) unread: Vec<Late>,
    /// Slots whose captures know of all of those, while others do not.
    pub(super) read_by: Vec<String>,
    /// Tables that were taken out of it. Nobody knows what becomes of their rows.
    pub(super) left: Vec<u32>,
    /// Which table was last published under a name, by the name's checksum.
    pub(super) names: BTreeMap<u32, u32>,
}

/// A table that came later than the capture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Late {
    pub(super) table: u32,
    /// Whether it was captured once before, so that rows may be left of then.
    pub(super) replaces: bool,
}

impl Note {
    /// Reads a comment; nothing if the publication was not made here.
    pub(super) fn read(comment: &str) -> Option<Self> {
        let mut note = Self::default();
        for part in comment.strip_prefix(OURS)?.split("; ") {
            let Some((title, words)) = part.split_once(": ") else {
                continue;
            };
            let words = words.split(' ');
            match title {
                SLOTS => note.slots = words.map(str::to_owned).collect(),
                UNREAD => note.unread = words.filter_map(late).collect(),
                READ => note.read_by = words.map(str::to_owned).collect(),
                LEFT => note.left = words.filter_map(|word| word.parse().ok()).collect(),
                NAMES => note.names = words.filter_map(named).collect(),
                _ => {}
            }
        }
        Some(note)
    }

    /// Writes the comment. Names of slots have no signs that would have to be quoted.
    pub(super) fn text(&self) -> String {
        let mut text = OURS.to_owned();
        let mut add = |title: &str, words: Vec<String>| {
            if !words.is_empty() {
                // Writing to text cannot fail.
                write!(text, "; {title}: {}", words.join(" ")).ok();
            }
        };
        let unread = self.unread.iter().map(|late| {
            let mark = if late.replaces { "!" } else { "" };
            format!("{}{mark}", late.table)
        });
        add(SLOTS, self.slots.clone());
        add(UNREAD, unread.collect());
        add(READ, self.read_by.clone());
        add(LEFT, self.left.iter().map(u32::to_string).collect());
        let names = self.names.iter().map(|(name, id)| format!("{name:x}={id}"));
        add(NAMES, names.collect());
        text
    }

    /// Whether another table was last published under a table's name.
    pub(super) fn is_successor(&self, name: &str, table: u32) -> bool {
        let known = self.names.get(&crc32fast::hash(name.as_bytes()));
        known.is_some_and(|known| *known != table)
    }

    /// Notes the names of all tables that are published now.
    pub(super) fn name(&mut self, tables: impl Iterator<Item = (String, u32)>) {
        let hashed = tables.map(|(name, id)| (crc32fast::hash(name.as_bytes()), id));
        let current: BTreeMap<u32, u32> = hashed.collect();
        let mut former = Vec::from_iter(std::mem::replace(&mut self.names, current));
        former.retain(|(name, _)| !self.names.contains_key(name));
        former.sort_by_key(|(_, table)| std::cmp::Reverse(*table));
        self.names.extend(former.into_iter().take(FORMER_NAMES_MAX));
    }

    /// Notes that a table has come, whose rows are to be read.
    pub(super) fn take_in(&mut self, table: u32) {
        let replaces = self.left.contains(&table);
        self.left.retain(|left| *left != table);
        self.unread.push(Late { table, replaces });
        // Who has read the others reads them again: one list is enough.
        self.read_by.clear();
    }

    /// Returns the tables that a slot's capture has to read.
    pub(super) fn unread_by(&self, slot: &str) -> Vec<Late> {
        if self.read_by.iter().any(|other| other == slot) {
            return Vec::new();
        }
        self.unread.clone()
    }

    /// Notes that a slot's capture has all tables. They are forgotten once that is true of every capture.
    pub(super) fn settle(&mut self, slot: &str) {
        if !self.read_by.iter().any(|other| other == slot) {
            self.read_by.push(slot.to_owned());
        }
        if self.unread.is_empty() || self.slots.iter().all(|slot| self.read_by.contains(slot)) {
            self.unread.clear();
            self.read_by.clear();
        }
    }

    /// Notes that a table has gone.
    pub(super) fn leave_out(&mut self, table: u32) {
        self.unread.retain(|late| late.table != table);
        if !self.left.contains(&table) {
            self.left.push(table);
        }
    }
}

fn named(word: &str) -> Option<(u32, u32)> {
    let (name, table) = word.split_once('=')?;
    Some((u32::from_str_radix(name, 16).ok()?, table.parse().ok()?))
}

fn late(word: &str) -> Option<Late> {
    let number = word.strip_suffix('!');
    Some(Late {
        table: number.unwrap_or(word).parse().ok()?,
        replaces: number.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_keeps_who_needs_the_publication_and_what_came_and_went() {
        let mut note = Note {
            slots: vec!["a".to_owned(), "b_2".to_owned()],
            ..Note::default()
        };
        note.take_in(7);
        note.leave_out(16_400);
        note.leave_out(5);
        note.take_in(16_400);
        let text = "made by Hermod; slots: a b_2; to be read: 7 16400!; left out: 5";
        assert_eq!(note.text(), text);
        assert_eq!(Note::read(text), Some(note));
        assert_eq!(Note::read(OURS), Some(Note::default()));
        assert_eq!(Note::read("somebody's own"), None);
    }

    #[test]
    fn a_table_is_to_be_read_until_every_capture_has_it() {
        let mut note = Note {
            slots: vec!["a".to_owned(), "b".to_owned()],
            ..Note::default()
        };
        note.take_in(7);
        note.settle("a");
        let text = "made by Hermod; slots: a b; to be read: 7; read by: a";
        assert_eq!(note.text(), text);
        let mut note = Note::read(text).unwrap();
        assert_eq!(
            (note.unread_by("a").len(), note.unread_by("b").len()),
            (0, 1)
        );
        note.settle("b");
        assert_eq!(note.text(), "made by Hermod; slots: a b");
    }
}
