//! Reports if the rows of several source tables are stored under their keys in one place (I12).

use std::collections::{HashMap, HashSet};

use hermod_sdk::{Batch, Message, Operation, TableNotice, TableNoticeKind, Text};

/// Maximum number of source tables that are tracked (I9).
const TABLES_MAX: usize = 10_000;

/// The source tables that a sink has seen since it was opened.
#[derive(Default)]
pub struct SharedTargets {
    is_intended: bool,
    /// The database, schema and name of each, and its source's label.
    seen: HashSet<(Text, Text, Text, Option<Text>)>,
    /// The notices that the sink has yet to report.
    pub notices: Vec<TableNotice>,
    /// The first source table of each collection or index.
    owners: HashMap<Text, Text>,
}

impl SharedTargets {
    /// Creates a tracker, which reports nothing if sharing is intended.
    pub fn new(is_intended: bool) -> Self {
        Self {
            is_intended,
            ..Self::default()
        }
    }

    /// Marks both tables as diverged if a target already has another. `key` is the configuration key that
    /// names the target.
    pub fn check(
        &mut self,
        batch: &Batch,
        key: &str,
        target_of: impl Fn(&Message) -> Option<Text>,
    ) {
        self.check_with(
            batch,
            target_of,
            |target| format!("{key} `{target}`"),
            &format!("`{key}` or `id`"),
        );
    }

    /// Like [`check`](Self::check), with a name for the target, and the options that can tell tables apart.
    pub fn check_with(
        &mut self,
        batch: &Batch,
        target_of: impl Fn(&Message) -> Option<Text>,
        name_of: impl Fn(&str) -> String,
        options: &str,
    ) {
        for message in batch.records.iter().map(|record| &record.message) {
            if let Some((target, owner)) = self.find_owner(message, &target_of) {
                let target = name_of(&target);
                let table = message.qualified_table();
                let detail = format!(
                    "{target} gets the rows of both `{owner}` and `{table}`, which overwrite \
                     each other if their keys are equal. Use `{{database}}`, `{{schema}}` and \
                     `{{table}}` in {options}, or set `merge_tables` if this is intended"
                );
                for table in [owner, table].into_iter().filter(|table| !table.is_empty()) {
                    let notice = TableNotice::new(table, TableNoticeKind::Diverged, &detail);
                    self.notices.push(notice);
                }
            }
        }
    }

    /// For the first row of a table, returns its target and the other table that already has it.
    fn find_owner(
        &mut self,
        message: &Message,
        target_of: impl Fn(&Message) -> Option<Text>,
    ) -> Option<(Text, Text)> {
        let is_row = message.operation != Operation::Event && message.key.is_some();
        if self.is_intended || !is_row || self.seen.len() >= TABLES_MAX {
            return None;
        }
        let (database, schema) = (message.database.clone(), message.schema.clone());
        let (table, source) = (message.table.clone(), message.metadata.source().cloned());
        if !self.seen.insert((database, schema, table, source)) {
            return None;
        }
        let target = target_of(message)?;
        if let Some(owner) = self.owners.get(&target) {
            return Some((target, owner.clone()));
        }
        self.owners.insert(target, message.qualified_table());
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_second_table_of_a_target_is_found_once() {
        let mut targets = SharedTargets::default();
        let mut find = |database: &str, table: &str| {
            let row = Message::new("1", "{}").with_operation(Operation::Create);
            let mut row = row.with_key("1").with_table(table.to_owned());
            row.database = database.to_owned().into();
            targets.find_owner(&row, |row| Some(row.table.clone()))
        };
        assert_eq!(find("east", "accounts"), None);
        assert_eq!(find("west", "orders"), None);
        let expected = ("accounts".into(), "east.accounts".into());
        assert_eq!(find("west", "accounts"), Some(expected));
        assert_eq!(find("west", "accounts"), None);
    }

    #[test]
    fn i12_both_tables_diverge_unless_they_are_merged_on_purpose() {
        let record = |(table, seq): (&str, u64)| {
            let row = Message::new("1", "{}").with_operation(Operation::Create);
            let message = row.with_key("1").with_table(table.to_owned());
            hermod_sdk::SinkRecord { seq, message }
        };
        let batch = Batch {
            records: ["a", "b", "b"].into_iter().zip(0..).map(record).collect(),
            token: hermod_sdk::BatchToken {
                stream: "s".into(),
                epoch: 1,
                first: 0,
                last: 2,
                position: None,
            },
        };
        for (is_intended, expected) in [(false, &["a", "b"][..]), (true, &[])] {
            let mut targets = SharedTargets::new(is_intended);
            targets.check(&batch, "index", |_| Some("all".into()));
            let notices = targets.notices.iter();
            let diverged = notices.filter(|notice| notice.kind == TableNoticeKind::Diverged);
            let tables: Vec<&str> = diverged.map(|notice| &*notice.table).collect();
            assert_eq!(tables, expected);
        }
    }
}
