//! Parses `ALTER TABLE`. Clauses that change neither columns, keys nor rows are skipped.
//!
//! Source: MySQL manual and MariaDB documentation, "ALTER TABLE".

use super::{StatementContext, TableChange, default::existing_value, lexer::Tokens};
use crate::source::{
    catalog::TableName,
    schema::alteration::{TableAlteration, is_same_column},
};

/// Clauses that add or remove rows without row events.
const BULK_CLAUSES: [&str; 7] = [
    "DROP PARTITION",
    "TRUNCATE PARTITION",
    "EXCHANGE PARTITION",
    "CONVERT PARTITION",
    "CONVERT TABLE",
    "DISCARD",
    "IMPORT",
];
const BULK_REASON: &str = "partitions or tablespaces were removed, truncated or exchanged";

/// Parses the text after `ALTER`.
pub(super) fn parse(
    mut tokens: Tokens<'_>,
    context: StatementContext<'_>,
) -> Option<Vec<TableChange>> {
    let mut alteration = TableAlteration {
        is_lenient: !context.is_strict(),
        ..TableAlteration::default()
    };
    tokens.eat("ONLINE");
    if tokens.eat("IGNORE") {
        alteration.rewrite("`ALTER IGNORE` may have removed rows");
    }
    tokens.eat("ONLINE");
    if !tokens.eat("TABLE") {
        return None;
    }
    tokens.eat("IF EXISTS");
    let table = context.table(&mut tokens)?;
    if tokens.eat("WAIT") {
        tokens.skip();
    }
    tokens.eat("NOWAIT");
    // Rows whose value none of the new list partitions has are deleted.
    if tokens.has_any(&["REORGANIZE PARTITION"]) && tokens.has_nested("IN") {
        alteration.rewrite("list partitions were reorganized");
    }
    let mut parser = AlterParser {
        context,
        table,
        alteration,
        others: Vec::new(),
    };
    for clause in tokens.split() {
        if parser.clause(clause).is_none() {
            // I12: never assume that an unknown clause is harmless.
            let reason = "an `ALTER TABLE` clause is not recognized";
            parser.alteration.rewrite(reason);
        }
    }
    let mut changes = vec![TableChange::Alter(parser.table, parser.alteration)];
    changes.extend(parser.others);
    Some(changes)
}

/// Records that an index or constraint was dropped.
pub(super) fn drop_index(alteration: &mut TableAlteration, name: &str) {
    alteration.redefines |= name.eq_ignore_ascii_case("PRIMARY");
    alteration.changes_indexes = true;
}

struct AlterParser<'a> {
    context: StatementContext<'a>,
    table: TableName,
    alteration: TableAlteration,
    /// Changes to other tables, and to the table's name.
    others: Vec<TableChange>,
}

impl AlterParser<'_> {
    /// Returns `None` if the clause affects columns or rows in an unknown way.
    fn clause(&mut self, mut tokens: Tokens<'_>) -> Option<()> {
        let mut start = tokens;
        if tokens.eat_any(&BULK_CLAUSES) {
            self.alteration.rewrite(BULK_REASON);
            return self.other_table(start);
        }
        if tokens.eat("ADD") {
            self.add(tokens)?;
        } else if tokens.eat("DROP") {
            self.remove(tokens)?;
        } else if tokens.eat_any(&["CHANGE", "MODIFY"]) {
            self.redefine(tokens, start.eat("CHANGE"))?;
        } else if tokens.eat("RENAME") {
            self.rename(tokens)?;
        } else if tokens.eat("ALTER") {
            // A default that the same statement sets for an added column applies to existing rows.
            tokens.eat("COLUMN");
            tokens.eat("IF EXISTS");
            let name = column_name(&mut tokens)?;
            let mut added = self.alteration.added.iter_mut();
            if let Some((_, value)) = added.find(|(added, _)| is_same_column(added, &name)) {
                *value = None;
            }
        } else if tokens.eat("CONVERT TO") {
            self.alteration.redefines = true;
            if !tokens.has_any(&["utf8mb4"]) {
                self.alteration.rewrite("its character set was converted");
            }
        } else if tokens.has_any(&["ENGINE"]) && tokens.has_any(&["BLACKHOLE"]) {
            self.alteration.rewrite("its engine discards all rows");
        }
        Some(())
    }

    /// Records the table that a partition is exchanged with, converted to, or made from.
    fn other_table(&mut self, mut clause: Tokens<'_>) -> Option<()> {
        let Some(mut name) = clause.after("TABLE") else {
            return Some(());
        };
        let table = self.context.table(&mut name)?;
        self.others.push(if clause.eat("CONVERT TABLE") {
            TableChange::Drop(table)
        } else {
            let mut alteration = TableAlteration::default();
            alteration.rewrite(BULK_REASON);
            TableChange::Alter(table, alteration)
        });
        Some(())
    }

    fn add(&mut self, mut tokens: Tokens<'_>) -> Option<()> {
        let others = [
            "INDEX",
            "KEY",
            "FULLTEXT",
            "SPATIAL",
            "VECTOR INDEX",
            "VECTOR KEY",
            "FOREIGN KEY",
            "CHECK",
            "PARTITION",
            "PERIOD FOR",
            "PERIOD IF NOT EXISTS",
        ];
        let clause = tokens;
        if tokens.eat_any(&["CONSTRAINT", "PRIMARY KEY", "UNIQUE"]) {
            self.alteration.redefines |= clause.has_any(&["PRIMARY KEY"]);
            self.alteration.changes_indexes |= clause.has_any(&["UNIQUE"]);
            return Some(());
        }
        if tokens.eat("SYSTEM VERSIONING") {
            self.alteration.rewrite("system versioning was added");
            return Some(());
        }
        if tokens.eat_any(&others) {
            return Some(());
        }
        tokens.eat("COLUMN");
        // Only the previous schema shows whether the column existed.
        self.alteration.redefines |= tokens.eat("IF NOT EXISTS");
        if let Some(definitions) = tokens.group() {
            let mut definitions = definitions.split().into_iter();
            return definitions.try_for_each(|definition| self.add(definition));
        }
        let name = column_name(&mut tokens)?;
        self.alteration.redefines |= tokens.has_any(&["KEY", "UNIQUE"]);
        let value = existing_value(tokens, self.context);
        self.alteration.added.push((name, value));
        Some(())
    }

    fn remove(&mut self, mut tokens: Tokens<'_>) -> Option<()> {
        let others = ["FOREIGN KEY", "CHECK", "PERIOD FOR", "PERIOD IF EXISTS"];
        if tokens.eat("PRIMARY KEY") {
            self.alteration.redefines = true;
        } else if tokens.eat_any(&["INDEX", "KEY", "CONSTRAINT"]) {
            tokens.eat("IF EXISTS");
            drop_index(&mut self.alteration, tokens.identifier()?);
        } else if tokens.eat("SYSTEM VERSIONING") {
            self.alteration.rewrite("system versioning was removed");
        } else if !tokens.eat_any(&others) {
            tokens.eat("COLUMN");
            tokens.eat("IF EXISTS");
            self.alteration.dropped.push(column_name(&mut tokens)?);
        }
        Some(())
    }

    /// Parses `MODIFY`, or `CHANGE`, which also has a new name.
    fn redefine(&mut self, mut tokens: Tokens<'_>, has_new_name: bool) -> Option<()> {
        tokens.eat("COLUMN");
        tokens.eat("IF EXISTS");
        let from = column_name(&mut tokens)?;
        let to = if has_new_name {
            column_name(&mut tokens)?
        } else {
            from.clone()
        };
        // These can change values without changing the type that the binlog reports.
        let mut kind = tokens;
        let is_rounded = kind.eat_any(&["FLOAT", "DOUBLE PRECISION", "DOUBLE", "REAL"])
            && kind.group().is_some();
        if is_rounded || tokens.has_any(&["AS", "AUTO_INCREMENT", "SERIAL"]) {
            let reason = format!("the values of column `{to}` may have been recomputed");
            self.alteration.rewrite(reason);
        }
        self.alteration.redefines = true;
        if from == to {
            self.alteration.modified.push(to);
        } else {
            self.alteration.renamed.push((from, to));
        }
        Some(())
    }

    fn rename(&mut self, mut tokens: Tokens<'_>) -> Option<()> {
        if tokens.eat("COLUMN") {
            tokens.eat("IF EXISTS");
            let from = column_name(&mut tokens)?;
            let to = column_name(&mut tokens.after("TO")?)?;
            self.alteration.renamed.push((from, to));
        } else if !tokens.eat_any(&["INDEX", "KEY", "CONSTRAINT"]) {
            tokens.eat_any(&["TO", "AS"]);
            tokens.eat_symbol('=');
            // An unqualified name is in the session's default database, not in the table's.
            let (from, mut to) = (self.table.clone(), self.context.table(&mut tokens)?);
            if to.0.is_empty() {
                to.0.clone_from(&from.0);
            }
            if from != to {
                self.others.push(TableChange::Rename { from, to });
            }
        }
        Some(())
    }
}

/// Consumes a column name, which MariaDB allows to be qualified.
fn column_name(tokens: &mut Tokens<'_>) -> Option<String> {
    let mut name = tokens.identifier()?;
    while tokens.eat_symbol('.') {
        name = tokens.identifier()?;
    }
    Some(name.to_owned())
}
