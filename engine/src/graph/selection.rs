//! Describes a step that chooses rows by their values: a filter, a route, or a script that may drop.

use std::collections::HashSet;

use hermod_sdk::{ColumnChange, Message, TableEvent};
use serde_json::{Map, Value};

use super::{lineage::DIVERGED_REASON, script};
use crate::plan::{DocumentSection, ValidationReport};

/// Key for what happens to a copied row once an update keeps it from its branch.
pub(crate) const ON_ROW_EXIT: &str = "on_row_exit";

/// What happens to the copy of a row that no longer takes its branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowExitPolicy {
    /// It stays, and the table is marked as diverged.
    Diverge,
    /// It stays on purpose.
    Keep,
    Delete,
}

impl RowExitPolicy {
    const ALL: [(&str, Self); 3] = [
        ("diverge", Self::Diverge),
        ("keep", Self::Keep),
        ("delete", Self::Delete),
    ];
}

/// What a step's choice depends on.
pub(super) struct RowSelection {
    /// Whether the step also changes the rows, so that nothing may bypass it.
    pub(super) is_script: bool,
    /// Whether it also tests something outside the payload, such as the table's name.
    pub(super) reads_message: bool,
    pub(super) on_exit: RowExitPolicy,
    /// Its field paths and programs, and the words in them.
    text: String,
    words: HashSet<String>,
}

fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

impl RowSelection {
    /// Reads the selection of a step of this type, and adds its policy to the normalized configuration.
    pub(super) fn read(
        kind: &str,
        section: &mut DocumentSection<'_>,
        normalized: &mut Map<String, Value>,
        report: &mut ValidationReport,
    ) -> Option<Self> {
        let is_script = match kind {
            "filter" | "condition" | "switch" | "router" => false,
            "mapping" | "lua" => true,
            _ => return None,
        };
        // A delete that bypassed a script would lack the key and the table that the script sets.
        let policies = &RowExitPolicy::ALL[..if is_script { 2 } else { 3 }];
        let on_exit = section.one_of(ON_ROW_EXIT, policies, report);
        let mut selection = Self {
            is_script,
            reads_message: false,
            on_exit: on_exit.unwrap_or(RowExitPolicy::Diverge),
            text: String::new(),
            words: HashSet::new(),
        };
        selection.collect(normalized);
        let words = selection
            .text
            .split(|character| !is_word_character(character));
        selection.words = words.map(str::to_owned).collect();
        if let Some((name, _)) = policies[1..].iter().find(|(_, it)| Some(*it) == on_exit) {
            normalized.insert(ON_ROW_EXIT.to_owned(), (*name).into());
        }
        Some(selection)
    }

    fn collect(&mut self, settings: &Map<String, Value>) {
        for (key, value) in settings {
            match (key.as_str(), value) {
                ("field", Value::String(path)) if path.starts_with('@') => {
                    self.reads_message = true;
                }
                ("field" | "script" | script::KEY, Value::String(text)) => {
                    self.reads_message |= key == script::KEY && text.contains('%');
                    self.text.push_str(text);
                    self.text.push('\n');
                }
                (_, Value::Array(items)) => {
                    for item in items.iter().filter_map(Value::as_object) {
                        self.collect(item);
                    }
                }
                _ => {}
            }
        }
    }

    /// Returns whether the step names a column.
    pub(super) fn uses(&self, column: &str) -> bool {
        if column.chars().all(is_word_character) {
            self.words.contains(column)
        } else {
            self.text.contains(column)
        }
    }

    /// I12: flags a schema change after which the step would choose other rows than it has.
    pub(super) fn check_event(&self, event: &mut Message) {
        let Some(TableEvent::SchemaChange { changes, .. }) = event.table_event() else {
            return;
        };
        let columns = changes.iter().flat_map(|change| match change {
            ColumnChange::Added { column, .. } | ColumnChange::Dropped { column } => vec![column],
            ColumnChange::Renamed { from, to } => vec![from, to],
            _ => Vec::new(),
        });
        let reasons = columns.filter(|column| self.uses(column)).map(|column| {
            format!("a step selects rows by column `{column}`, which was added, renamed or dropped")
        });
        if let Some(reason) = reasons.into_iter().next() {
            event.metadata.set(DIVERGED_REASON, reason);
        }
    }
}
