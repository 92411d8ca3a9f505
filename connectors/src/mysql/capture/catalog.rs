//! What the server says of its tables, as they are today.

use std::collections::HashMap;

use super::{
    binlog::table_map::MappedColumn,
    charset::{Charset, Charsets},
    kind::Kind,
    scope::Scope,
    value::Reading,
};
use crate::mysql::{
    failure::Failure,
    session::{Session, quoted},
};

/// A table of the catalog.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) database: String,
    pub(super) name: String,
    pub(super) columns: Vec<MappedColumn>,
    /// Names of the primary key's columns, in its order.
    pub(super) key: Vec<String>,
    /// What the key's columns are, in its order: a key that was read under another definition means nothing.
    pub(super) key_columns: Vec<String>,
    /// About how many rows there are.
    pub(super) rows: u64,
    pub(super) bytes: u64,
    pub(super) engine: String,
    /// Whether it keeps earlier versions of its rows.
    pub(super) is_versioned: bool,
    /// Columns whose type is not known here, as the server spells it.
    pub(super) unknown: Vec<(String, String)>,
}

/// Puts a name into backquotes.
pub(super) fn named(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

impl Found {
    /// Returns the table's name for a statement.
    pub(super) fn sql(&self) -> String {
        format!("{}.{}", named(&self.database), named(&self.name))
    }

    /// Whether its engine has table locks only, so that a read keeps writers waiting.
    pub(super) fn locks_writers_out(&self) -> bool {
        let engines = ["MyISAM", "MRG_MyISAM", "Aria", "MEMORY", "CSV"];
        let mut engines = engines.iter();
        engines.any(|engine| self.engine.eq_ignore_ascii_case(engine))
    }

    /// Returns the list of a SELECT that [`Reading::write_selected`] reads.
    pub(super) fn select(&self) -> String {
        let columns = self.columns.iter().map(|column| match column.kind {
            // The text of a FLOAT has six digits; that of a product has all.
            Kind::Float | Kind::Double => format!("{} * 1e0", named(&column.name)),
            _ => named(&column.name),
        });
        columns.collect::<Vec<_>>().join(", ")
    }
}

/// Returns how the text of a SELECT is read.
pub(super) fn reading(kind: &Kind) -> Reading {
    let labels = Vec::new;
    match kind {
        Kind::Integer { width, is_unsigned } if *is_unsigned => Reading::Unsigned(*width),
        Kind::Integer { width, .. } => Reading::Signed(*width),
        Kind::Float => Reading::Float,
        Kind::Double => Reading::Double,
        Kind::Decimal { digits, places } => Reading::Decimal(*digits, *places),
        Kind::Year => Reading::Year,
        Kind::Date => Reading::Date,
        Kind::Time(digits) => Reading::Time(*digits),
        Kind::DateTime(digits) => Reading::DateTime(*digits),
        Kind::Timestamp(digits) => Reading::Timestamp(*digits),
        Kind::Bit(bits) => Reading::Bits(bits.div_ceil(8)),
        Kind::Enum(_) => Reading::Enum(1, labels()),
        Kind::Set(_) => Reading::Set(1, labels()),
        Kind::Char(_) | Kind::Varchar(_) | Kind::Text(_) => Reading::Text(1, Charset::Utf8),
        Kind::Binary(_) | Kind::Varbinary(_) | Kind::Blob(_) | Kind::Geometry | Kind::Vector => {
            Reading::Bytes(1, 0)
        }
        Kind::Json => Reading::Json(4),
        Kind::Uuid => Reading::Uuid,
        Kind::Inet6 => Reading::Inet6,
        Kind::Inet4 => Reading::Inet4,
    }
}

/// Returns the tables of a scope, in the order of their names.
pub(super) async fn tables(
    session: &mut Session,
    scope: &Scope,
    charsets: &Charsets,
) -> Result<Vec<Found>, Failure> {
    loop {
        // A table may get another name or key between two questions.
        if let Some(found) = tables_at_once(session, scope, charsets).await? {
            return Ok(found);
        }
    }
}

/// Returns nothing where keys have changed meanwhile.
async fn tables_at_once(
    session: &mut Session,
    scope: &Scope,
    charsets: &Charsets,
) -> Result<Option<Vec<Found>>, Failure> {
    let databases = scope.databases();
    let databases: Vec<String> = databases.iter().map(|name| quoted(name)).collect();
    let inside = if databases.is_empty() {
        "TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
            .to_owned()
    } else {
        format!("TABLE_SCHEMA IN ({})", databases.join(", "))
    };
    let sql = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_ROWS, DATA_LENGTH, ENGINE, TABLE_TYPE \
         FROM information_schema.TABLES WHERE {inside} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')"
    );
    let mut found = HashMap::new();
    for row in session.rows(&sql).await? {
        let table = Found {
            database: row.text(0),
            name: row.text(1),
            columns: Vec::new(),
            key: Vec::new(),
            key_columns: Vec::new(),
            rows: row.number(2).unwrap_or(0),
            bytes: row.number(3).unwrap_or(0),
            engine: row.text(4),
            is_versioned: row.text(5) == "SYSTEM VERSIONED",
            unknown: Vec::new(),
        };
        if scope.holds(&table.database, &table.name) {
            found.insert((table.database.clone(), table.name.clone()), table);
        }
    }
    let keys = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM information_schema.STATISTICS \
         WHERE {inside} AND INDEX_NAME = 'PRIMARY' ORDER BY TABLE_SCHEMA, TABLE_NAME, SEQ_IN_INDEX"
    );
    let before = session.rows(&keys).await?;
    for row in &before {
        if let Some(table) = found.get_mut(&(row.text(0), row.text(1))) {
            table.key.push(row.text(2));
        }
    }
    columns(session, &inside, charsets, &mut found).await?;
    if session.rows(&keys).await? != before {
        return Ok(None);
    }
    // One without columns has just gone.
    let is_there = |found: &Found| !found.columns.is_empty() || !found.unknown.is_empty();
    let mut found: Vec<Found> = found.into_values().filter(is_there).collect();
    found.sort_by(|a, b| (&a.database, &a.name).cmp(&(&b.database, &b.name)));
    Ok(Some(found))
}

/// Adds their columns to tables whose keys are known.
async fn columns(
    session: &mut Session,
    inside: &str,
    charsets: &Charsets,
    found: &mut HashMap<(String, String), Found>,
) -> Result<(), Failure> {
    let sql = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, CHARACTER_SET_NAME, COLLATION_NAME \
         FROM information_schema.COLUMNS WHERE {inside} ORDER BY ORDINAL_POSITION"
    );
    for row in session.rows(&sql).await? {
        let Some(table) = found.get_mut(&(row.text(0), row.text(1))) else {
            continue;
        };
        let (name, native, set) = (row.text(2), row.text(3), row.text(5));
        if let Some(nth) = table.key.iter().position(|column| *column == name) {
            table.key_columns.resize(table.key.len(), String::new());
            table.key_columns[nth] = format!("{name} {native} {}", row.text(6));
        }
        let is_text_known = set.is_empty() || charsets.named(&set).is_some();
        match Kind::of_catalog(&native).filter(|_| is_text_known) {
            Some(kind) => table.columns.push(MappedColumn {
                reading: reading(&kind),
                is_key: table.key.contains(&name),
                is_nullable: row.text(4) == "YES",
                name,
                kind,
            }),
            None => table.unknown.push((name, native)),
        }
    }
    Ok(())
}

/// Returns the columns of a table that the log holds as bytes although they are something else.
pub(super) async fn hidden(
    session: &mut Session,
    (database, table): (&str, &str),
) -> Result<HashMap<String, Kind>, Failure> {
    let sql = format!(
        "SELECT COLUMN_NAME, COLUMN_TYPE FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {} \
         AND TABLE_NAME = {} AND DATA_TYPE IN ('uuid', 'inet6', 'inet4')",
        quoted(database),
        quoted(table)
    );
    let rows = session.rows(&sql).await?;
    let column =
        |row: &crate::mysql::session::TextRow| Some((row.text(0), Kind::of_catalog(&row.text(1))?));
    Ok(rows.iter().filter_map(column).collect())
}
