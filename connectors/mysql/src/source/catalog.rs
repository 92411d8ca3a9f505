//! Reads current table definitions from `information_schema`.

pub(crate) mod definition;
pub(crate) mod foreign_keys;
mod keys;
pub(crate) mod scope;

use std::{collections::HashMap, mem::take};

use super::codec::{
    column_type::MysqlCdcType,
    table::MysqlCapturedTable,
    table_map::MappedColumn,
    value::{
        BinlogValueEncoding,
        charset::{MysqlCharset, MysqlCharsets, is_case_sensitive},
    },
};
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal},
    error::MysqlSessionError,
};
use scope::MysqlTableFilter;

/// A database and the name of a table in it.
pub(crate) type TableName = (String, String);

/// Returns `database.table`, as messages and reports name a table.
pub(crate) fn qualified_name((database, table): &TableName) -> String {
    format!("{database}.{table}")
}

/// A table as described by `information_schema`.
#[derive(Clone, Debug)]
pub(crate) struct MysqlCatalogTable {
    pub(crate) database: String,
    pub(crate) name: String,
    /// The captured columns.
    pub(crate) columns: Vec<MappedColumn>,
    /// The names of all columns, captured or not.
    pub(crate) column_names: Vec<String>,
    /// The name and the expression of each generated column, captured or not.
    pub(crate) generated: Vec<(String, String)>,
    /// Key column names, in key order.
    pub(crate) key: Vec<String>,
    /// Whether the key is a declared primary key, rather than a unique index.
    pub(crate) has_primary_key: bool,
    /// Definitions of the key columns, in key order. Key values read under a different definition
    /// are meaningless.
    pub(crate) key_definitions: Vec<String>,
    /// Estimated row count.
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    pub(crate) engine: String,
    /// Whether the table is system-versioned.
    pub(crate) is_versioned: bool,
    /// Columns of unsupported types, with the server's name for each type.
    pub(crate) unsupported_columns: Vec<(String, String)>,
}

impl MysqlCatalogTable {
    pub(crate) fn table_name(&self) -> TableName {
        (self.database.clone(), self.name.clone())
    }

    /// Returns the quoted, qualified table name.
    pub(crate) fn quoted_name(&self) -> String {
        format!(
            "{}.{}",
            quote_identifier(&self.database),
            quote_identifier(&self.name)
        )
    }

    /// Returns whether the storage engine has only table-level locks, so that reads block writers.
    pub(crate) fn reads_block_writers(&self) -> bool {
        let engines = ["MyISAM", "MRG_MyISAM", "Aria", "MEMORY", "CSV"];
        let mut engines = engines.iter();
        engines.any(|engine| self.engine.eq_ignore_ascii_case(engine))
    }

    /// Returns the encoder of the table's snapshot rows.
    pub(crate) fn snapshot_encoder(&self) -> MysqlCapturedTable {
        MysqlCapturedTable::new(&self.database, &self.name, self.columns.clone())
    }

    /// Returns the statement that reads all rows, in any order.
    pub(crate) fn select_all(&self) -> String {
        format!("SELECT {} FROM {}", self.select_list(), self.quoted_name())
    }

    /// Returns the select list whose results [`BinlogValueEncoding::write_text_value`] decodes.
    pub(crate) fn select_list(&self) -> String {
        let columns = self.columns.iter().map(|column| match column.kind {
            // The server prints a FLOAT with only six digits. Multiplying yields full precision.
            MysqlCdcType::Float | MysqlCdcType::Double => {
                format!("{} * 1e0", quote_identifier(&column.name))
            }
            _ => quote_identifier(&column.name),
        });
        columns.collect::<Vec<_>>().join(", ")
    }
}

/// Returns the encoding used to decode a type's values from a SELECT result.
pub(crate) fn text_encoding(kind: &MysqlCdcType) -> BinlogValueEncoding {
    let labels = Vec::new;
    match kind {
        MysqlCdcType::Integer { width, is_unsigned } if *is_unsigned => {
            BinlogValueEncoding::Unsigned(*width)
        }
        MysqlCdcType::Integer { width, .. } => BinlogValueEncoding::Signed(*width),
        MysqlCdcType::Float => BinlogValueEncoding::Float,
        MysqlCdcType::Double => BinlogValueEncoding::Double,
        MysqlCdcType::Decimal {
            precision: digits,
            scale: places,
        } => BinlogValueEncoding::Decimal(*digits, *places),
        MysqlCdcType::Year => BinlogValueEncoding::Year,
        MysqlCdcType::Date => BinlogValueEncoding::Date,
        MysqlCdcType::Time(digits) => BinlogValueEncoding::Time(*digits),
        MysqlCdcType::DateTime(digits) => BinlogValueEncoding::DateTime(*digits),
        MysqlCdcType::Timestamp(digits) => BinlogValueEncoding::Timestamp(*digits),
        MysqlCdcType::Bit(bits) => BinlogValueEncoding::Bits(bits.div_ceil(8)),
        MysqlCdcType::Enum(_) => BinlogValueEncoding::Enum(1, labels()),
        MysqlCdcType::Set(_) => BinlogValueEncoding::Set(1, labels()),
        MysqlCdcType::Char(_) | MysqlCdcType::Varchar(_) | MysqlCdcType::Text(_) => {
            BinlogValueEncoding::Text(1, MysqlCharset::Utf8)
        }
        MysqlCdcType::Binary(_)
        | MysqlCdcType::Varbinary(_)
        | MysqlCdcType::Blob(_)
        | MysqlCdcType::Geometry
        | MysqlCdcType::Vector => BinlogValueEncoding::Bytes(1, 0),
        MysqlCdcType::Json => BinlogValueEncoding::Json(4),
        MysqlCdcType::Uuid => BinlogValueEncoding::Uuid,
        MysqlCdcType::Inet6 => BinlogValueEncoding::Inet6,
        MysqlCdcType::Inet4 => BinlogValueEncoding::Inet4,
    }
}

/// Returns the tables in scope, sorted by name.
pub(crate) async fn list_tables(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
) -> Result<Vec<MysqlCatalogTable>, MysqlSessionError> {
    list_tables_after(session, None, scope, charsets).await
}

/// Like [`list_tables`], but first runs a statement in the same round trip, such as one that locks
/// the tables.
pub(crate) async fn list_tables_after(
    session: &mut MysqlSession,
    first: Option<&str>,
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
) -> Result<Vec<MysqlCatalogTable>, MysqlSessionError> {
    loop {
        // A table may be renamed or get a new key between two queries.
        let [tables, keys, columns, keys_after] = read_catalog(session, first, scope).await?;
        if keys == keys_after {
            return Ok(assemble_tables(&tables, &keys, &columns, scope, charsets));
        }
    }
}

/// Returns a captured table, or `None` if it does not exist or the account has no privileges on it.
pub(crate) async fn find_table(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
    (database, table): &TableName,
) -> Result<Option<MysqlCatalogTable>, MysqlSessionError> {
    let tables = list_tables(session, &scope.only(database, table), charsets).await?;
    Ok(tables.into_iter().next())
}

/// Returns the rows about the tables, their unique indexes, their columns, and the indexes again.
async fn read_catalog(
    session: &mut MysqlSession,
    first: Option<&str>,
    scope: &MysqlTableFilter,
) -> Result<[Vec<MysqlTextRow>; 4], MysqlSessionError> {
    const UNKNOWN_VARIABLE: u16 = 1193;
    // The binlog has generated invisible primary keys even if the server hides them.
    const SHOW_GENERATED_KEYS: &str =
        "SET SESSION show_gipk_in_create_table_and_information_schema = ON";

    let condition = scope.catalog_condition();
    let tables = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_ROWS, DATA_LENGTH, ENGINE, TABLE_TYPE \
         FROM information_schema.TABLES WHERE {condition} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')"
    );
    let keys = keys::unique_indexes_sql(&condition);
    let columns = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, CHARACTER_SET_NAME, COLLATION_NAME, COLUMN_KEY, \
         GENERATION_EXPRESSION FROM information_schema.COLUMNS WHERE {condition} ORDER BY ORDINAL_POSITION"
    );
    let queries = [&*tables, &keys, &columns, &keys];
    let statements: Vec<&str> = first
        .into_iter()
        .chain((!session.is_mariadb()).then_some(SHOW_GENERATED_KEYS))
        .chain(queries)
        .collect();

    let mut results = match session.rows_of_all(&statements).await {
        Err(error) if error.code() == Some(UNKNOWN_VARIABLE) => {
            return session.rows_of(&queries).await;
        }
        results => results?,
    };
    let start = results.len() - queries.len();
    Ok(std::array::from_fn(|index| {
        take(&mut results[start + index])
    }))
}

fn assemble_tables(
    table_rows: &[MysqlTextRow],
    key_rows: &[MysqlTextRow],
    column_rows: &[MysqlTextRow],
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
) -> Vec<MysqlCatalogTable> {
    let mut tables = HashMap::new();
    for row in table_rows {
        let table = MysqlCatalogTable {
            database: row.text(0),
            name: row.text(1),
            columns: Vec::new(),
            column_names: Vec::new(),
            generated: Vec::new(),
            key: Vec::new(),
            has_primary_key: false,
            key_definitions: Vec::new(),
            rows: row.number(2).unwrap_or(0),
            bytes: row.number(3).unwrap_or(0),
            engine: row.text(4),
            is_versioned: row.text(5) == "SYSTEM VERSIONED",
            unsupported_columns: Vec::new(),
        };
        if scope.contains(&table.database, &table.name) {
            tables.insert(table.table_name(), table);
        }
    }

    let marked = column_rows.iter().filter(|row| row.text(7) == "PRI");
    let marked = marked.map(|row| ((row.text(0), row.text(1)), row.text(2)));
    keys::assign(&mut tables, key_rows, marked);
    add_columns(column_rows, scope, charsets, &mut tables);
    // A table without columns was just dropped.
    let exists = |tables: &MysqlCatalogTable| {
        !tables.columns.is_empty() || !tables.unsupported_columns.is_empty()
    };
    let mut tables: Vec<MysqlCatalogTable> = tables.into_values().filter(exists).collect();
    tables.sort_by(|a, b| (&a.database, &a.name).cmp(&(&b.database, &b.name)));
    tables
}

/// Adds the captured columns to tables whose keys are already known.
fn add_columns(
    rows: &[MysqlTextRow],
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
    tables: &mut HashMap<TableName, MysqlCatalogTable>,
) {
    for row in rows {
        let Some(table) = tables.get_mut(&(row.text(0), row.text(1))) else {
            continue;
        };
        let (name, native, charset) = (row.text(2), row.text(3), row.text(5));
        table.column_names.push(name.clone());
        if !row.text(8).is_empty() {
            table.generated.push((name.clone(), row.text(8)));
        }
        if let Some(index) = table.key.iter().position(|column| *column == name) {
            table.key_definitions.resize(table.key.len(), String::new());
            table.key_definitions[index] = format!("{name} {native} {}", row.text(6));
        } else if !scope.contains_column(&table.database, &table.name, &name) {
            continue;
        }
        let is_charset_supported = charset.is_empty() || charsets.by_name(&charset).is_some();
        match MysqlCdcType::parse(&native).filter(|_| is_charset_supported) {
            Some(kind) => table.columns.push(MappedColumn {
                encoding: text_encoding(&kind),
                key_position: table.key.iter().position(|key| *key == name),
                is_nullable: row.text(4) == "YES",
                is_captured: true,
                is_case_sensitive: is_case_sensitive(&row.text(6)),
                charset: if charset == "binary" {
                    String::new()
                } else {
                    charset
                },
                name,
                kind,
            }),
            None => table.unsupported_columns.push((name, native)),
        }
    }
}

/// Returns the columns of a table that the binlog records as plain binary although they have a more
/// specific type.
pub(crate) async fn binary_backed_columns(
    session: &mut MysqlSession,
    database: &str,
    table: &str,
) -> Result<HashMap<String, MysqlCdcType>, MysqlSessionError> {
    let sql = format!(
        "SELECT COLUMN_NAME, COLUMN_TYPE FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {} \
         AND TABLE_NAME = {} AND DATA_TYPE IN ('uuid', 'inet6', 'inet4')",
        quote_literal(database),
        quote_literal(table)
    );
    let rows = session.rows(&sql).await?;
    let column = |row: &MysqlTextRow| Some((row.text(0), MysqlCdcType::parse(&row.text(1))?));
    Ok(rows.iter().filter_map(column).collect())
}
