//! The stored form of an outcome ledger: a register each for its head, its runs and every page.

use std::{collections::BTreeMap, mem, ops::Range};

use hermod_sdk::Text;
use hermod_wal::{Batch, Log};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    LedgerState, OutcomeLedger,
    entries::{EntryKind, LedgerPage},
    skips,
};
use crate::storage::keys;

const HEAD: &str = "head";
const RUNS: &str = "runs";

/// A larger value is stored empty, which makes the outcomes unknown after a restart.
const VALUE_BYTES_MAX: usize = 60 << 10;

#[derive(Serialize, Deserialize)]
struct LedgerHead {
    stream: Text,
    cursors: BTreeMap<Text, u64>,
    pages: Range<u64>,
    known_from: u64,
    dead_letters_end: u64,
}

/// Register changes that have yet to be written. `None` removes a register.
#[derive(Default)]
pub(crate) struct LedgerUpdate {
    registers: BTreeMap<String, Option<Vec<u8>>>,
    /// The pages as of the previous change; `None` before the first of a run.
    pages: Option<Range<u64>>,
    cursors: Vec<u64>,
}

impl LedgerUpdate {
    pub(crate) fn is_empty(&self) -> bool {
        self.registers.is_empty()
    }

    pub(crate) fn add_to(&self, batch: &mut Batch) {
        for (name, value) in &self.registers {
            match value {
                Some(value) => batch.set(name, value),
                None => batch.unset(name),
            }
        }
    }

    pub(crate) fn mark_written(&mut self) {
        self.registers.clear();
    }

    fn set(&mut self, name: String, value: &impl Serialize) {
        let value = serde_json::to_vec(value)
            .ok()
            .filter(|value| value.len() <= VALUE_BYTES_MAX);
        self.registers.insert(name, Some(value.unwrap_or_default()));
    }
}

impl OutcomeLedger {
    /// Adds the ledger's changes to `update`, which must be written together with `cursors`.
    pub(crate) fn collect_changes(
        &self,
        log: &Log,
        scope: &str,
        stream: &Text,
        cursors: &[u64],
        first_retained: u64,
        update: &mut LedgerUpdate,
    ) {
        // A run replaces all that earlier runs have stored. Skips are not written with the cursors.
        let is_first = update.pages.is_none();
        if is_first {
            let skips = skips::prefix(scope);
            let replaced = log
                .registers(&keys::outcomes(scope, ""))
                .into_iter()
                .filter(|(name, _)| !name.starts_with(&skips));
            update
                .registers
                .extend(replaced.map(|(name, _)| (name, None)));
        }
        let previous_pages = update.pages.get_or_insert(0..0).clone();
        if !self.is_stored {
            return;
        }

        let mut state = self.state.lock();
        state.entries.trim(first_retained);
        let first_page = state.entries.first_page;
        let pages = first_page..first_page + state.entries.pages.len() as u64;
        for number in previous_pages.take_while(|number| *number < first_page) {
            update.registers.insert(keys::outcomes(scope, number), None);
        }
        for (number, page) in pages.clone().zip(&mut state.entries.pages) {
            if mem::take(&mut page.is_unsaved) || is_first {
                update.set(keys::outcomes(scope, number), &page.entries);
            }
        }
        if mem::take(&mut state.has_unsaved_runs) {
            update.set(keys::outcomes(scope, RUNS), &state.runs);
        }

        if !update.is_empty() || update.cursors != cursors {
            let head = LedgerHead {
                stream: stream.clone(),
                cursors: self
                    .sinks
                    .iter()
                    .cloned()
                    .zip(cursors.iter().copied())
                    .collect(),
                pages: pages.clone(),
                known_from: state.entries.known_from,
                dead_letters_end: state.dead_letters_end,
            };
            update.set(keys::outcomes(scope, HEAD), &head);
            cursors.clone_into(&mut update.cursors);
        }
        update.pages = Some(pages);
    }
}

pub(super) fn load(log: &Log, workflow: &str, stream: &str, end: u64) -> LedgerState {
    let dead_letters_end = log
        .find_stream(&keys::dead_letter_stream(workflow))
        .and_then(|queue| log.bounds(queue))
        .map_or(0, |bounds| bounds.next.0);
    let mut state = LedgerState {
        dead_letters_end,
        ..LedgerState::default()
    };
    let skips = skips::load(log, workflow, stream);
    let Some((head, pages)) = read_pages(log, workflow).filter(|(head, _)| *head.stream == *stream)
    else {
        // An earlier run may have dead-lettered any message of the backlog.
        if dead_letters_end > 0 {
            state.entries.known_from = end;
        }
        doubt_skips(&mut state, skips, &BTreeMap::new());
        return state;
    };

    state.runs = read(log, &keys::outcomes(workflow, RUNS)).unwrap_or_default();
    state.entries.pages = pages.into();
    state.entries.first_page = head.pages.start;
    state.entries.known_from = head.known_from;
    state.entries.rewind(&head.cursors);

    // The run ended between a dead letter and the next checkpoint. A sink that has committed later
    // messages will confirm that message as a repeat, although it never wrote it.
    if head.dead_letters_end != dead_letters_end {
        for (sink, cursor) in &head.cursors {
            state.entries.push(sink, *cursor..end, EntryKind::Uncertain);
        }
    }
    doubt_skips(&mut state, skips, &head.cursors);
    state
}

/// Makes the outcome unknown where a skip got further than the sink's stored cursor.
fn doubt_skips(state: &mut LedgerState, skips: BTreeMap<Text, u64>, cursors: &BTreeMap<Text, u64>) {
    for (sink, until) in skips {
        let cursor = cursors.get(&sink).copied().unwrap_or(0);
        state
            .entries
            .push(&sink, cursor..until, EntryKind::Uncertain);
    }
}

fn read_pages(log: &Log, workflow: &str) -> Option<(LedgerHead, Vec<LedgerPage>)> {
    let head: LedgerHead = read(log, &keys::outcomes(workflow, HEAD))?;
    let mut pages = Vec::new();
    for number in head.pages.clone() {
        pages.push(LedgerPage {
            entries: read(log, &keys::outcomes(workflow, number))?,
            is_unsaved: false,
        });
    }
    Some((head, pages))
}

fn read<T: DeserializeOwned>(log: &Log, name: &str) -> Option<T> {
    serde_json::from_slice(&log.register(name)?).ok()
}
