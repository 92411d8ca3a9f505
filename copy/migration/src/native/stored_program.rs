//! A MySQL view, routine, trigger or event, as `SHOW CREATE` prints it.

use super::database_rename::DatabaseRename;
use crate::{
    schema::{DatabaseEngine, SchemaObject},
    session::{TextRows, first_text},
    token::{SqlDialect, SqlToken, TokenKind, split_group, tokenize},
};

/// A definition, with the settings under which it was written.
pub(super) struct StoredProgram<'a> {
    pub(super) object: &'a SchemaObject,
    pub(super) sql_mode: String,
    /// Set for an event.
    pub(super) time_zone: Option<String>,
    /// That of its strings.
    pub(super) collation: String,
    client_charset: String,
    sql: String,
    tokens: Vec<SqlToken>,
    /// Whether it runs SQL from strings, or may pass its strings to a program that does.
    is_dynamic: bool,
}

/// Why a program is left out.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnfitProgram {
    #[error("the source's user may not read its definition")]
    Hidden,
    #[error(
        "it runs dynamic SQL or supplies it, and one of its strings names the source database. Create it yourself with the target's name"
    )]
    NamesSource,
    #[error(
        "one of its strings has a character set of its own, and cannot be read exactly. Create it yourself"
    )]
    InexactString,
}

impl<'a> StoredProgram<'a> {
    pub(super) fn parse(object: &'a SchemaObject, rows: &TextRows) -> Self {
        let (sql_mode, sql_column) = match &*object.kind {
            "view" => ("", 1),
            "event" => (first_text(rows, 1), 3),
            _ => (first_text(rows, 1), 2),
        };
        let sql = first_text(rows, sql_column);
        let tokens = tokenize(sql, SqlDialect::of_mysql_mode(sql_mode));
        let is_dynamic = tokens.windows(3).any(|words| {
            (words[0].is("PREPARE") && words[2].is("FROM"))
                || (words[0].is("EXECUTE") && words[1].is("IMMEDIATE"))
        });

        Self {
            object,
            sql_mode: sql_mode.to_owned(),
            time_zone: (object.kind == "event").then(|| first_text(rows, 2).to_owned()),
            client_charset: first_text(rows, sql_column + 1).to_owned(),
            collation: first_text(rows, sql_column + 2).to_owned(),
            sql: sql.to_owned(),
            tokens,
            is_dynamic,
        }
    }

    /// Returns the statement that creates it in the target, under its `sql_mode`.
    pub(super) fn statement(&self, rename: &DatabaseRename<'_>) -> Result<String, UnfitProgram> {
        if self.sql.is_empty() {
            return Err(UnfitProgram::Hidden);
        }
        // I11, I12: such a string can neither stay nor be changed, because it may also be data.
        if self.is_dynamic && rename.is_named_in_strings(&self.tokens) {
            return Err(UnfitProgram::NamesSource);
        }
        if self.has_inexact_string() {
            return Err(UnfitProgram::InexactString);
        }

        let dialect = SqlDialect::of_mysql_mode(&self.sql_mode);
        let mut sql = self.sql.clone();
        if !dialect.has_backslash_escapes {
            self.unescape_header(&mut sql);
        }
        Ok(rename.apply(&without_definer(&sql, dialect), dialect))
    }

    /// A string such as `_binary'…'` stands for its bytes, which may not survive as UTF-8.
    fn has_inexact_string(&self) -> bool {
        let was_converted = !self.client_charset.starts_with("utf8");
        self.tokens.windows(2).any(|pair| {
            let introducer = &pair[0];
            let string = &pair[1];
            if introducer.kind != TokenKind::Word
                || !introducer.value.starts_with('_')
                || string.kind != TokenKind::String
            {
                return false;
            }

            if was_converted {
                return !string.value.is_ascii();
            }
            !introducer.value.starts_with("_utf8")
                && string.value.contains(char::REPLACEMENT_CHARACTER)
        })
    }

    /// The server prints a comment and a return type with backslash escapes, whatever the mode.
    fn unescape_header(&self, sql: &mut String) {
        for token in self.generated_header().unwrap_or_default().iter().rev() {
            let range = token.start..token.end;
            if token.kind == TokenKind::String
                && let [string] = &tokenize(&self.sql[range.clone()], DatabaseEngine::Mysql)[..]
            {
                sql.replace_range(range, &format!("'{}'", string.value.replace('\'', "''")));
            }
        }
    }

    /// Returns the tokens before the body that the server has not kept as they were written.
    fn generated_header(&self) -> Option<&[SqlToken]> {
        match &*self.object.kind {
            "event" => self.tokens.split(|token| token.is("DO")).next(),
            "function" | "procedure" => {
                let open = self.tokens.iter().position(|token| token.is("("))?;
                let (_parameters, rest) = split_group(&self.tokens[open..])?;
                // The body starts on the first line that is not indented.
                rest.split(|token| self.sql[..token.start].ends_with('\n'))
                    .next()
            }
            _ => None,
        }
    }

    /// Strings travel as arguments, and come back as results.
    fn may_pass_strings_to(&self, other: &Self) -> bool {
        let name = &self.object.name.name;
        let is_called_as_function = self.object.kind == "function"
            && other
                .tokens
                .windows(2)
                .any(|pair| pair[0].value.eq_ignore_ascii_case(name) && pair[1].is("("));
        is_called_as_function || other.calls(name) || self.calls(&other.object.name.name)
    }

    fn calls(&self, procedure: &str) -> bool {
        self.tokens
            .split(|token| token.is("CALL"))
            .skip(1)
            .any(|call| {
                call.iter()
                    .take_while(|token| !token.is_any(&["(", ";"]))
                    .any(|token| token.value.eq_ignore_ascii_case(procedure))
            })
    }
}

/// Marks the programs that can pass their strings to a procedure that runs them as SQL.
pub(super) fn mark_dynamic_programs(programs: &mut [StoredProgram<'_>]) {
    let mut pending: Vec<_> = (0..programs.len())
        .filter(|index| programs[*index].is_dynamic)
        .collect();

    while let Some(dynamic) = pending.pop() {
        for other in 0..programs.len() {
            if !programs[other].is_dynamic
                && programs[other].may_pass_strings_to(&programs[dynamic])
            {
                programs[other].is_dynamic = true;
                pending.push(other);
            }
        }
    }
}

/// Only a superuser may name another definer, who need not exist on the target's server.
fn without_definer(sql: &str, dialect: SqlDialect) -> String {
    let tokens = tokenize(sql, dialect);
    let (clause, after) = match tokens.iter().take(6).position(|token| token.is("DEFINER")) {
        Some(at) => (&tokens[at], &tokens[at + 1..]),
        None => return sql.to_owned(),
    };
    match after {
        [_, _, at, _, next, ..] if at.is("@") => {
            format!("{}{}", &sql[..clause.start], &sql[next.start..])
        }
        [equals, _, next, ..] if equals.is("=") => {
            format!("{}{}", &sql[..clause.start], &sql[next.start..])
        }
        _ => sql.to_owned(),
    }
}
