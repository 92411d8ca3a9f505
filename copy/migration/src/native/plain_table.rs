//! Corrects what `SHOW CREATE TABLE` prints, so that the table can be loaded and has the right defaults.

use std::ops::Range;

use crate::{
    plan::{MigrationPlan, ObjectName},
    schema::{ColumnDefault, DatabaseEngine, SchemaTable},
    token::{SqlToken, TokenKind, split_group, split_list, tokenize},
};

/// I3: without transactions, the rows and the record of their progress could diverge.
const ENGINES_WITHOUT_TRANSACTIONS: [&str; 5] = ["MyISAM", "MEMORY", "Aria", "CSV", "ARCHIVE"];

/// A part of a statement, and its replacement.
type TextEdit = (Range<usize>, String);

/// Returns the statement for an `InnoDB` table without history. `table` is changed to match it.
pub(super) fn as_plain_table(
    sql: &str,
    table: &mut SchemaTable,
    plan: &mut MigrationPlan,
) -> String {
    let tokens = tokenize(sql, DatabaseEngine::Mysql);
    let open = tokens.iter().position(|token| token.is("(")).unwrap_or(0);
    let (items, options) = split_group(&tokens[open..]).unwrap_or_default();
    let object = ObjectName::new("table", &table.name);

    let mut edits = restore_defaults(items, table);
    if let Some(engine) = replace_engine(options, &mut edits) {
        let reason = format!("it uses InnoDB instead of {engine}, which has no transactions");
        plan.changed.push(object.clone().remark(reason));
    }

    let has_period = items
        .windows(2)
        .any(|words| words[0].is("FOR") && words[1].is("SYSTEM_TIME"));
    if has_period {
        let reason = "its system versioning has columns of its own, which cannot be loaded; \
            leave it out with `--tables`";
        plan.obstacles.push(object.remark(reason));
    } else if remove_versioning(&tokens, table, &mut edits) {
        let reason = "it has only the current rows, and no system versioning";
        plan.changed.push(object.remark(reason));
    }

    let mut statement = sql.to_owned();
    edits.sort_by_key(|(range, _)| range.start);
    for (range, text) in edits.into_iter().rev() {
        statement.replace_range(range, &text);
    }
    statement
}

/// Puts back the characters of a default for which the server prints `?`.
fn restore_defaults(items: &[SqlToken], table: &SchemaTable) -> Vec<TextEdit> {
    let mut edits = Vec::new();
    for item in split_list(items) {
        let default = item
            .first()
            .filter(|name| name.kind == TokenKind::QuotedName)
            .and_then(|name| table.column(&name.value)?.default.as_ref());
        let printed = item.windows(2).find(|words| words[0].is("DEFAULT"));

        if let (Some(ColumnDefault::Constant(real)), Some([_, value])) = (default, printed)
            && value.kind == TokenKind::String
            && real.chars().any(|c| c.len_utf8() == 4)
        {
            let escaped = real.replace('\\', "\\\\").replace('\'', "''");
            edits.push((value.start..value.end, format!("'{escaped}'")));
        }
    }
    edits
}

/// Returns the engine that was replaced, if any. Each partition names it too.
fn replace_engine<'a>(options: &'a [SqlToken], edits: &mut Vec<TextEdit>) -> Option<&'a str> {
    let mut engine = None;
    for words in options.windows(3).filter(|words| words[1].is("=")) {
        let name = &words[0];
        let value = &words[2];
        if name.is("ENGINE") && value.is_any(&ENGINES_WITHOUT_TRANSACTIONS) {
            edits.push((value.start..value.end, "InnoDB".to_owned()));
            engine = Some(&*value.value);
        } else if engine.is_some()
            && name.is_any(&["ROW_FORMAT", "TRANSACTIONAL", "KEY_BLOCK_SIZE"])
        {
            edits.push((name.start..value.end, String::new()));
        }
    }
    engine
}

/// Returns whether the table had system versioning.
fn remove_versioning(
    tokens: &[SqlToken],
    table: &mut SchemaTable,
    edits: &mut Vec<TextEdit>,
) -> bool {
    let end = tokens.last().map_or(0, |token| token.end);
    let mut is_versioned = false;
    for words in tokens.windows(3) {
        if words[1].is("SYSTEM") && words[2].is("VERSIONING") {
            edits.push((words[0].start..words[2].end, String::new()));
            table.traits.retain(|it| it != "system versioning");
            is_versioned = true;
        } else if words[1].is("BY") && words[2].is("SYSTEM_TIME") {
            edits.push((words[0].start..end, String::new()));
            table.traits.retain(|it| it != "partitioning");
        }
    }
    is_versioned
}
