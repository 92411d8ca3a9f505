//! Classifies the SQL statements in the binlog by their effect on tables.
//!
//! Schemas come from table map events and the catalog, so DDL is not parsed in full. The parser
//! only extracts what neither of them shows, such as that a column was renamed rather than
//! replaced. The server has already accepted every statement, so nothing is validated.

mod alter;
mod default;
mod lexer;

use crate::source::{catalog::TableName, schema::alteration::TableAlteration};
use lexer::{Token, Tokens, tokenize};

/// The session in which a statement ran.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StatementContext<'a> {
    /// The default database for unqualified names.
    pub(crate) database: &'a str,
    pub(crate) sql_mode: u64,
    pub(crate) is_mariadb: bool,
    /// Whether the server stores database and table names in lowercase.
    pub(crate) ignores_case: bool,
}

/// Source: MySQL, `sql/system_variables.h`; MariaDB, `sql/sql_class.h`.
impl StatementContext<'_> {
    fn has_ansi_quotes(self) -> bool {
        self.sql_mode & (1 << 2) != 0
    }

    fn has_backslash_escapes(self) -> bool {
        self.sql_mode & (1 << 20) == 0
    }

    /// Returns whether `STRICT_TRANS_TABLES` or `STRICT_ALL_TABLES` is set.
    fn is_strict(self) -> bool {
        self.sql_mode & (0b11 << 21) != 0
    }

    /// Returns whether MariaDB's `EMPTY_STRING_IS_NULL` is set.
    fn is_empty_string_null(self) -> bool {
        self.is_mariadb && self.sql_mode & (1 << 32) != 0
    }

    /// Returns a name in the form that the server stores and uses in row events.
    fn normalize(self, name: &str) -> String {
        if self.ignores_case {
            name.to_lowercase()
        } else {
            name.to_owned()
        }
    }

    /// Consumes `table` or `database.table`.
    fn table(self, tokens: &mut Tokens<'_>) -> Option<TableName> {
        let (mut database, mut table) = (self.database, tokens.identifier()?);
        if tokens.eat_symbol('.') {
            // A multi-table DELETE may name its target as `table.*`.
            if let Some(name) = tokens.identifier() {
                (database, table) = (table, name);
            }
        }
        Some((self.normalize(database), self.normalize(table)))
    }
}

/// The effect of a statement.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BinlogStatement {
    Begin,
    Commit,
    Rollback,
    Savepoint,
    /// Undoes row events that are already in the binlog. The server logs it instead of removing
    /// them if the transaction has also changed a nontransactional table.
    RollbackToSavepoint,
    XaStart,
    /// Commits the prepared transaction with this XID, whose rows are already in the binlog.
    XaCommit(String),
    /// Rolls back the prepared transaction with this XID.
    XaRollback(String),
    /// Removes all rows from a table.
    Truncate(TableName),
    /// DML that was logged as a statement instead of as rows, with the tables that it may change.
    Dml(Vec<TableName>),
    /// Changes tables, in this order.
    Ddl(Vec<TableChange>),
    DropDatabase(String),
    /// Irrelevant to CDC.
    Other,
}

/// What a DDL statement does to one table.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TableChange {
    Create {
        table: TableName,
        mode: CreateMode,
        /// Whether a query fills the table without row events.
        has_query: bool,
    },
    Alter(TableName, TableAlteration),
    Rename {
        from: TableName,
        to: TableName,
    },
    /// The server logs `DROP TABLE IF EXISTS` even if the table does not exist.
    Drop(TableName),
}

/// What `CREATE TABLE` does if the table exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CreateMode {
    /// It fails, so the table is new.
    New,
    /// `IF NOT EXISTS`, which MySQL logs even if it does nothing.
    IfMissing,
    /// `OR REPLACE`, which drops the table and its rows.
    Replace,
}

impl BinlogStatement {
    pub(crate) fn parse(text: &[u8], context: StatementContext<'_>) -> Self {
        // Every MySQL transaction starts with it.
        if text == b"BEGIN" {
            return Self::Begin;
        }
        let tokens = tokenize(&String::from_utf8_lossy(text), context);
        Self::from_tokens(Tokens(&tokens), context).unwrap_or(Self::Other)
    }

    fn from_tokens(mut tokens: Tokens<'_>, context: StatementContext<'_>) -> Option<Self> {
        while tokens.eat("SET STATEMENT") {
            tokens = tokens.after("FOR")?;
        }
        Some(match &*tokens.identifier()?.to_ascii_uppercase() {
            "BEGIN" => Self::Begin,
            "START" if tokens.has_any(&["TRANSACTION"]) => Self::Begin,
            "COMMIT" => Self::Commit,
            "ROLLBACK" if tokens.has_any(&["TO"]) => Self::RollbackToSavepoint,
            "ROLLBACK" => Self::Rollback,
            "SAVEPOINT" => Self::Savepoint,
            "XA" => match &*tokens.identifier()?.to_ascii_uppercase() {
                "START" | "BEGIN" => Self::XaStart,
                "COMMIT" => Self::XaCommit(format_xid(tokens)),
                "ROLLBACK" => Self::XaRollback(format_xid(tokens)),
                _ => Self::Other,
            },
            "TRUNCATE" => {
                tokens.eat("TABLE");
                Self::Truncate(context.table(&mut tokens)?)
            }
            "INSERT" | "REPLACE" => {
                while tokens.eat_any(&DML_MODIFIERS) {}
                Self::Dml(vec![context.table(&mut tokens)?])
            }
            "LOAD" => Self::Dml(vec![context.table(&mut tokens.after("INTO TABLE")?)?]),
            "UPDATE" | "DELETE" => Self::Dml(joined_tables(tokens, context)),
            "WITH" => {
                let statement = tokens.after("UPDATE").or_else(|| tokens.after("DELETE"))?;
                Self::Dml(joined_tables(statement, context))
            }
            "ALTER" => Self::Ddl(alter::parse(tokens, context)?),
            "CREATE" => Self::Ddl(vec![parse_create(tokens, context)?]),
            "RENAME" => Self::Ddl(parse_rename(tokens, context)?),
            "DROP" => parse_drop(tokens, context)?,
            _ => Self::Other,
        })
    }
}

/// Keywords that may precede the first table of a DML statement.
const DML_MODIFIERS: [&str; 8] = [
    "LOW_PRIORITY",
    "HIGH_PRIORITY",
    "DELAYED",
    "QUICK",
    "IGNORE",
    "INTO",
    "HISTORY FROM",
    "FROM",
];

/// Formats an XID as `xa::format_xid` does.
fn format_xid(tokens: Tokens<'_>) -> String {
    let mut id = String::new();
    for token in tokens.0 {
        match token {
            Token::Word(word) if !word.eq_ignore_ascii_case("ONE") => id.push_str(word),
            Token::Text(digits) => id.push_str(&format!("'{digits}'")),
            Token::Symbol(',') => id.push(','),
            _ => break,
        }
    }
    id.to_lowercase()
}

/// Returns the tables that an UPDATE or DELETE joins, any of which it may change.
fn joined_tables(mut tokens: Tokens<'_>, context: StatementContext<'_>) -> Vec<TableName> {
    while tokens.eat_any(&DML_MODIFIERS) {}
    let (mut tables, mut expects_table, mut depth) = (Vec::new(), true, 0_usize);
    while let Some(token) = tokens.0.first() {
        if depth == 0 && tokens.eat_any(&["SET", "WHERE", "ORDER BY", "LIMIT"]) {
            break;
        }
        if tokens.eat_symbol(',') || tokens.eat_any(&["FROM", "USING", "JOIN", "STRAIGHT_JOIN"]) {
            expects_table = true;
        } else if expects_table && let Some(table) = context.table(&mut tokens) {
            tables.push(table);
            expects_table = false;
        } else {
            match token {
                Token::Symbol('(') => depth += 1,
                Token::Symbol(')') => depth = depth.saturating_sub(1),
                _ => {}
            }
            tokens.0 = &tokens.0[1..];
        }
    }
    tables
}

/// Parses the text after `CREATE`.
fn parse_create(mut tokens: Tokens<'_>, context: StatementContext<'_>) -> Option<TableChange> {
    let replaces = tokens.eat("OR REPLACE");
    if !tokens.eat("TABLE") {
        let is_unique = tokens.eat("UNIQUE");
        let alteration = TableAlteration {
            changes_indexes: is_unique || replaces,
            ..TableAlteration::default()
        };
        if !tokens.eat("INDEX") {
            return None;
        }
        let table = context.table(&mut tokens.after("ON")?)?;
        return Some(TableChange::Alter(table, alteration));
    }
    let mode = match (replaces, tokens.eat("IF NOT EXISTS")) {
        (true, _) => CreateMode::Replace,
        (false, true) => CreateMode::IfMissing,
        (false, false) => CreateMode::New,
    };
    Some(TableChange::Create {
        table: context.table(&mut tokens)?,
        mode,
        // A row-based binlog has the resulting definition instead, followed by the rows.
        has_query: tokens.has_nested("SELECT") || tokens.has_any(&["TABLE", "VALUES"]),
    })
}

/// Parses the text after `DROP`.
fn parse_drop(mut tokens: Tokens<'_>, context: StatementContext<'_>) -> Option<BinlogStatement> {
    let object = tokens.identifier()?.to_ascii_uppercase();
    tokens.eat("IF EXISTS");
    let changes = match &*object {
        "DATABASE" | "SCHEMA" => {
            let name = context.normalize(tokens.identifier()?);
            return Some(BinlogStatement::DropDatabase(name));
        }
        "TABLE" | "TABLES" => {
            let tables = tokens.split().into_iter();
            let tables = tables.filter_map(|mut name| context.table(&mut name));
            tables.map(TableChange::Drop).collect()
        }
        "INDEX" => {
            let mut alteration = TableAlteration::default();
            alter::drop_index(&mut alteration, tokens.identifier()?);
            let table = context.table(&mut tokens.after("ON")?)?;
            vec![TableChange::Alter(table, alteration)]
        }
        _ => return None,
    };
    Some(BinlogStatement::Ddl(changes))
}

/// Parses `TABLE a TO b, c TO d` after `RENAME`.
fn parse_rename(mut tokens: Tokens<'_>, context: StatementContext<'_>) -> Option<Vec<TableChange>> {
    if !tokens.eat_any(&["TABLE", "TABLES"]) {
        return None;
    }
    tokens.eat("IF EXISTS");
    let renames = tokens.split().into_iter().map(|mut pair| {
        let from = context.table(&mut pair)?;
        let to = context.table(&mut pair.after("TO")?)?;
        Some(TableChange::Rename { from, to })
    });
    renames.collect()
}

#[cfg(test)]
mod tests;
