//! The entries of an outcome ledger, in pages of which only the newest grows.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
};

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

/// Size at which a page is full, in units of about 30 bytes. Each checkpoint rewrites the newest.
const PAGE_SIZE: usize = 64;

/// Size of an entry without its [`SeqBits`], which take one unit each.
const ENTRY_SIZE: usize = 3;

/// Maximum number of pages if messages are retained. Every log segment begins with a copy of them.
const STORED_PAGES_MAX: usize = 128;

/// Maximum number of pages otherwise, when only tapped and test messages are looked up.
const RECENT_PAGES_MAX: usize = 16;

/// Up to 64 sequence numbers: their quotient by 64, and a bit for each remainder.
pub(crate) type SeqBits = (u64, u64);

/// Adds a sequence number to a set of lower ones.
pub(crate) fn insert_seq(set: &mut Vec<SeqBits>, seq: u64) {
    insert_bits(set, (seq / 64, 1 << (seq % 64)));
}

fn insert_bits(set: &mut Vec<SeqBits>, (index, bits): SeqBits) {
    match set.last_mut() {
        Some((last_index, last_bits)) if *last_index == index => *last_bits |= bits,
        _ => set.push((index, bits)),
    }
}

fn contains_seq(set: &[SeqBits], seq: u64) -> bool {
    set.iter()
        .any(|(index, bits)| *index == seq / 64 && bits & (1 << (seq % 64)) != 0)
}

/// What a ledger knows about one message at one sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SinkEvidence {
    Missing,
    /// The message is delivered once the sink's cursor has passed it.
    Routed,
    Filtered,
    Skipped,
    /// The numbers of its dead letters. A message that a step has split can have several.
    DeadLettered(Vec<u64>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum EntryKind {
    /// Routed to the sink, except for these messages.
    Routed(Vec<SeqBits>),
    Skipped,
    Uncertain,
    /// Stored as consecutive dead letters, starting with this one.
    DeadLettered(u64),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LedgerEntry {
    sink: Text,
    from: u64,
    until: u64,
    kind: EntryKind,
}

impl LedgerEntry {
    fn size(&self) -> usize {
        match &self.kind {
            EntryKind::Routed(filtered) => ENTRY_SIZE + filtered.len(),
            _ => ENTRY_SIZE,
        }
    }

    /// Extends the entry by one that continues it, and returns whether it did.
    fn absorb(&mut self, next: &Self) -> bool {
        if self.until != next.from {
            return false;
        }
        match (&mut self.kind, &next.kind) {
            (EntryKind::Routed(filtered), EntryKind::Routed(more)) => {
                for bits in more {
                    insert_bits(filtered, *bits);
                }
            }
            (EntryKind::DeadLettered(first), EntryKind::DeadLettered(number))
                if *first + (self.until - self.from) != *number =>
            {
                return false;
            }
            _ => {}
        }
        self.until = next.until;
        true
    }
}

#[derive(Debug, Default)]
pub(super) struct LedgerPage {
    pub(super) entries: Vec<LedgerEntry>,
    pub(super) is_unsaved: bool,
}

impl LedgerPage {
    fn size(&self) -> usize {
        self.entries.iter().map(LedgerEntry::size).sum()
    }

    fn end(&self) -> u64 {
        self.entries
            .iter()
            .map(|entry| entry.until)
            .max()
            .unwrap_or(0)
    }
}

#[derive(Debug)]
pub(super) struct LedgerEntries {
    pub(super) pages: VecDeque<LedgerPage>,
    /// Number of pages that were dropped.
    pub(super) first_page: u64,
    /// Entries about earlier messages may have been dropped.
    pub(super) known_from: u64,
    page_size: usize,
    pages_max: usize,
}

impl Default for LedgerEntries {
    fn default() -> Self {
        Self {
            pages: VecDeque::new(),
            first_page: 0,
            known_from: 0,
            page_size: PAGE_SIZE,
            pages_max: STORED_PAGES_MAX,
        }
    }
}

impl LedgerEntries {
    pub(super) fn set_limits(&mut self, sinks: usize, is_stored: bool) {
        // Each sink needs an entry in the newest page that it can keep extending.
        self.page_size = PAGE_SIZE + sinks * ENTRY_SIZE;
        if !is_stored {
            self.pages_max = RECENT_PAGES_MAX;
        }
    }

    pub(super) fn push_routed(
        &mut self,
        sink: &Text,
        mut seqs: Range<u64>,
        mut filtered: &[SeqBits],
    ) {
        while let Some((index, _)) = filtered.get(PAGE_SIZE) {
            let (head, rest) = filtered.split_at(PAGE_SIZE);
            let split = index * 64;
            self.push(sink, seqs.start..split, EntryKind::Routed(head.to_vec()));
            seqs.start = split;
            filtered = rest;
        }
        self.push(sink, seqs, EntryKind::Routed(filtered.to_vec()));
    }

    pub(super) fn push(&mut self, sink: &Text, seqs: Range<u64>, kind: EntryKind) {
        if seqs.is_empty() {
            return;
        }
        if self
            .pages
            .back()
            .is_none_or(|page| page.size() >= self.page_size)
        {
            self.pages.push_back(LedgerPage::default());
        }
        while self.pages.len() > self.pages_max {
            self.drop_oldest();
        }

        let entry = LedgerEntry {
            sink: sink.clone(),
            from: seqs.start,
            until: seqs.end,
            kind,
        };
        let page = self.pages.back_mut().expect("there is a page with space");
        page.is_unsaved = true;
        let previous = page.entries.iter_mut().rfind(|previous| {
            previous.sink == entry.sink
                && std::mem::discriminant(&previous.kind) == std::mem::discriminant(&entry.kind)
        });
        if !previous.is_some_and(|previous| previous.absorb(&entry)) {
            page.entries.push(entry);
        }
    }

    /// Drops the full pages that concern only messages below `first`.
    pub(super) fn trim(&mut self, first: u64) {
        while self.pages.len() > 1 && self.pages[0].end() <= first {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        if let Some(page) = self.pages.pop_front() {
            self.first_page += 1;
            self.known_from = self.known_from.max(page.end());
        }
    }

    /// Forgets how messages at or after their sink's cursor were routed. The next run evaluates
    /// them again, or discards them together with the sink. Dead letters remain.
    pub(super) fn rewind(&mut self, cursors: &BTreeMap<Text, u64>) {
        for page in &mut self.pages {
            for entry in &mut page.entries {
                let cursor = cursors.get(&entry.sink).copied().unwrap_or(u64::MAX);
                if entry.until <= cursor {
                    continue;
                }
                match &mut entry.kind {
                    EntryKind::Routed(filtered) => filtered.retain_mut(|(index, bits)| {
                        if *index == cursor / 64 {
                            *bits &= (1 << (cursor % 64)) - 1;
                        }
                        *index <= cursor / 64
                    }),
                    EntryKind::Skipped => {}
                    EntryKind::Uncertain | EntryKind::DeadLettered(_) => continue,
                }
                entry.until = cursor;
                page.is_unsaved = true;
            }
            page.entries.retain(|entry| entry.from < entry.until);
        }
    }

    /// Returns the entries that concern some of a sink's messages.
    pub(super) fn excerpt(&self, sink: &str, seqs: &Range<u64>) -> Self {
        let entries = self
            .pages
            .iter()
            .flat_map(|page| &page.entries)
            .filter(|entry| {
                entry.from < seqs.end && seqs.start < entry.until && *entry.sink == *sink
            });
        let page = LedgerPage {
            entries: entries.cloned().collect(),
            is_unsaved: false,
        };
        Self {
            pages: [page].into(),
            ..*self
        }
    }

    pub(super) fn evidence(&self, sink: &str, seq: u64) -> SinkEvidence {
        let entries = self
            .pages
            .iter()
            .flat_map(|page| &page.entries)
            .filter(|entry| (entry.from..entry.until).contains(&seq) && *entry.sink == *sink);

        let mut evidence = SinkEvidence::Missing;
        let mut dead_letters = Vec::new();
        let mut is_skipped = false;
        let mut is_uncertain = seq < self.known_from;
        for entry in entries {
            match &entry.kind {
                // If a message was evaluated twice, the sink got the later result.
                EntryKind::Routed(filtered) if contains_seq(filtered, seq) => {
                    evidence = SinkEvidence::Filtered;
                }
                EntryKind::Routed(_) => evidence = SinkEvidence::Routed,
                EntryKind::Skipped => is_skipped = true,
                EntryKind::Uncertain => is_uncertain = true,
                EntryKind::DeadLettered(first) => dead_letters.push(first + (seq - entry.from)),
            }
        }

        if !dead_letters.is_empty() {
            SinkEvidence::DeadLettered(dead_letters)
        } else if is_skipped {
            SinkEvidence::Skipped
        } else if is_uncertain {
            SinkEvidence::Missing
        } else {
            evidence
        }
    }
}
