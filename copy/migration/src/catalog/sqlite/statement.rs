//! Finds in SQLite's `CREATE` statements what no pragma reports.

use crate::{
    schema::{CheckConstraint, DatabaseEngine, SchemaIndex, SchemaTable},
    token::{SqlToken, split_group, split_list, text_of, tokenize},
};

/// Returns the items of a statement's first list, and the tokens after it.
fn first_list(tokens: &[SqlToken]) -> (Vec<&[SqlToken]>, &[SqlToken]) {
    tokens
        .iter()
        .position(|token| token.is("("))
        .and_then(|at| split_group(&tokens[at..]))
        .map_or_default(|(inner, after)| (split_list(inner), after))
}

/// Adds the checks, collations and generated columns, and the names and timing of foreign keys.
pub(super) fn add_table_clauses(table: &mut SchemaTable, sql: &str) {
    let tokens = tokenize(sql, DatabaseEngine::Sqlite);
    let mut keys_seen: usize = 0;

    // Columns come before the table's constraints.
    for (position, item) in first_list(&tokens).0.into_iter().enumerate() {
        let mut name = None;
        let mut rest = item;
        while let Some((token, after)) = rest.split_first() {
            let group = split_group(after);
            let argument = group.map(|(inner, _)| text_of(sql, inner).to_owned());
            let next = after.first().map(|token| token.value.clone());
            let column = table.columns.get_mut(position);
            let key = keys_seen
                .checked_sub(1)
                .and_then(|at| table.foreign_keys.get_mut(at));

            if token.is("CONSTRAINT") {
                name = next;
            } else if token.is_any(&["PRIMARY", "UNIQUE", "NULL", "DEFAULT"]) {
                name = None;
            } else if let Some(expression) = argument.clone().filter(|_| token.is("CHECK")) {
                let subject = column.map_or_default(|it| format!("_{}", it.name));
                table.checks.push(CheckConstraint {
                    name: name
                        .take()
                        .unwrap_or(format!("{}{subject}_check", table.name)),
                    expression,
                    is_not_valid: false,
                });
            } else if token.is("REFERENCES") {
                if let (Some(key), Some(name)) =
                    (table.foreign_keys.get_mut(keys_seen), name.take())
                {
                    key.name = name;
                }
                keys_seen += 1;
            } else if let Some(key) = key.filter(|_| is_deferred(rest)) {
                key.is_deferrable = true;
                key.is_deferred = true;
            } else if let Some(column) = column {
                if token.is("AS") {
                    column.generated = argument;
                } else if token.is("COLLATE") {
                    column.collation = next.filter(|name| !name.eq_ignore_ascii_case("BINARY"));
                }
            }

            rest = match after {
                [word, tail @ ..] if token.is("NOT") && word.is("DEFERRABLE") => tail,
                _ => group.map_or(after, |(_, tail)| tail),
            };
        }
    }
}

/// Any other form of the clause is immediate in SQLite.
fn is_deferred(tokens: &[SqlToken]) -> bool {
    matches!(tokens, [first, _, last, ..] if first.is("DEFERRABLE") && last.is("DEFERRED"))
}

/// Adds the expressions and the condition.
pub(super) fn add_index_clauses(index: &mut SchemaIndex, sql: &str) {
    let tokens = tokenize(sql, DatabaseEngine::Sqlite);
    let (items, after) = first_list(&tokens);

    for (part, item) in index.parts.iter_mut().zip(items) {
        if part.is_expression {
            let expression = match item {
                [expression @ .., order] if order.is_any(&["ASC", "DESC"]) => expression,
                _ => item,
            };
            text_of(sql, expression).clone_into(&mut part.text);
        }
    }
    if let Some((_, condition)) = after.split_first() {
        index.predicate = Some(text_of(sql, condition).to_owned());
    }
}
